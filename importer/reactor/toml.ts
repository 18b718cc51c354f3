/** A TOML file with the line numbers of its keys, which the TOML library does not report. */
import { parse, TomlError } from 'smol-toml';
import { splitWords } from '../commands.ts';
import { ImportError, type Source, type Span, type Word } from '../source.ts';

/** Strings, brackets and other tokens per file. */
const MAX_TOKENS = 50_000;
/** Applies to strings, keys and other tokens. */
const MAX_TOKEN_LENGTH = 16_384;
/** Applies to a whole dotted key. */
const MAX_KEY_LENGTH = 256;

export type Table = Readonly<Record<string, unknown>>;
/** Keys, and indexes of arrays. */
export type Path = readonly (string | number)[];

export interface Statement {
  readonly path: Path;
  readonly at: Span;
}

export interface Toml {
  readonly source: Source;
  readonly table: Table;
  /** Each `[header]` and each `key = value`. */
  readonly statements: readonly Statement[];
  /** The lines of a key or of a string in an array, or else those of its closest ancestor. */
  readonly spanOf: (path: Path) => Span;
}

export const isTable = (value: unknown): value is Table =>
  typeof value === 'object' && value !== null && !Array.isArray(value) && !(value instanceof Date);

/** @throws {ImportError} if the file is not TOML or exceeds a limit. */
export function readToml(source: Source): Toml {
  const { statements, spans } = locate(source);
  const spanOf = (path: Path): Span =>
    spans.get(JSON.stringify(path)) ??
    (path.length === 0 ? { file: source.name, line: 1, lastLine: 1 } : spanOf(path.slice(0, -1)));
  try {
    return { source, table: parse(source.text), statements, spanOf };
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    // the further lines of the message quote the file, which may hold a password
    const reason = error.message.split('\n', 1)[0] ?? '';
    const at = { file: source.name, line: error.line };
    throw new ImportError(reason, 'correct it: drbd-reactor cannot read it either', at);
  }
}

const WORD = /[^\s#"'[\]{}=,]+/y;

/** @returns the index after the token that begins at `start`. */
function endOf(text: string, start: number): number {
  const char = text.charAt(start);
  if (char !== '"' && char !== "'") {
    WORD.lastIndex = start;
    return WORD.test(text) ? WORD.lastIndex : start + 1;
  }
  const quote = text.startsWith(char.repeat(3), start) ? char.repeat(3) : char;
  let index = start + quote.length;
  while (index < text.length && !text.startsWith(quote, index)) {
    if (quote === char && text[index] === '\n') return index;
    index += char === '"' && text[index] === '\\' ? 2 : 1;
  }
  // a long string may end with quotes of its own
  while (quote !== char && text[index + quote.length] === char) index++;
  return index + quote.length;
}

function* tokensOf({ name: file, text }: Source): Generator<Word> {
  for (let index = 0, line = 1, count = 0; index < text.length;) {
    const char = text.charAt(index);
    if (char === '#') index = text.includes('\n', index) ? text.indexOf('\n', index) : text.length;
    else if (char <= ' ') {
      if (char === '\n') line++;
      index++;
    } else {
      const token = text.slice(index, endOf(text, index));
      if (++count > MAX_TOKENS || token.length > MAX_TOKEN_LENGTH)
        throw new ImportError(
          `there are more than ${MAX_TOKENS} words, or one has more than ${MAX_TOKEN_LENGTH} characters`,
          'check that this is a drbd-reactor file, and that its quotes are closed',
          { file, line },
        );
      const lastLine = line + token.split('\n').length - 1;
      yield { text: token, at: { file, line, lastLine } };
      index += token.length;
      line = lastLine;
    }
  }
}

/** A statement ends with its line unless a bracket is open. */
function* statementsIn(source: Source): Generator<Word[]> {
  let tokens: Word[] = [];
  let depth = 0;
  for (const token of tokensOf(source)) {
    if (depth <= 0 && token.at.line > (tokens.at(-1) ?? token).at.lastLine) {
      yield tokens;
      tokens = [];
    }
    tokens.push(token);
    depth += nesting(token);
  }
  if (tokens.length > 0) yield tokens;
}

const nesting = ({ text }: Word) => (text === '[' || text === '{' ? 1 : text === ']' || text === '}' ? -1 : 0);

const keysOf = (tokens: readonly Word[]): string[] =>
  tokens.flatMap(({ text }) => (/^["']/.test(text) ? splitWords(text) : text.split('.').filter((key) => key !== '')));

function locate(source: Source): { statements: Statement[]; spans: Map<string, Span> } {
  const statements: Statement[] = [];
  const spans = new Map<string, Span>();
  /** The index of the latest `[[table]]` of each name at the top. */
  const latest = new Map<string, number>();
  let header: Path = [];
  for (const tokens of statementsIn(source)) {
    const [first] = tokens;
    if (first === undefined) continue;
    const at = { ...first.at, lastLine: (tokens.at(-1) ?? first).at.lastLine };
    const equals = tokens.findIndex(({ text }) => text === '=');
    const isHeader = first.text === '[';
    const keys = keysOf(
      isHeader ? tokens.filter((token) => nesting(token) === 0) : tokens.slice(0, Math.max(equals, 0)),
    );
    if (keys.join('.').length > MAX_KEY_LENGTH)
      throw new ImportError(`a key has more than ${MAX_KEY_LENGTH} characters`, 'check if the file is damaged', at);
    if (isHeader) {
      const [name = '', ...inner] = keys;
      if (tokens[1]?.text === '[' && inner.length === 0) latest.set(name, (latest.get(name) ?? -1) + 1);
      const index = latest.get(name);
      header = [name, ...(index === undefined ? [] : [index]), ...inner];
    }
    const path = isHeader ? header : [...header, ...keys];
    statements.push({ path, at });
    if (path[0] !== 'promoter' && path.length > 1) continue;
    spans.set(JSON.stringify(path), at);
    // a dotted key also makes the table that its first part names
    const outer = JSON.stringify([...header, ...keys.slice(0, 1)]);
    if (!isHeader && !spans.has(outer)) spans.set(outer, at);
    if (path.at(-1) !== 'start' || tokens[equals + 1]?.text !== '[') continue;
    const strings = tokens.slice(equals).filter(({ text }) => /^["']/.test(text));
    for (const [index, token] of strings.entries()) spans.set(JSON.stringify([...path, index]), token.at);
  }
  return { statements, spans };
}
