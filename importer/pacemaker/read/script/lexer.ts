/** Splits lines into words: as a shell does, or as crmsh does, which knows only quotes and backslashes. */
import type { Span, Word } from '../../../source.ts';
import { OBJECT_STEPS } from '../limits.ts';
import type { Statements } from '../statements.ts';

/** Markers that enclose a variable's name in a shell word until the word is expanded. */
export const QUOTED = '\u0001';
export const UNQUOTED = '\u0002';

/** A quote that is still open after this many lines is an error. */
const MAX_QUOTED_LINES = 20;

/** Some lines of a file. */
export interface Lines {
  readonly statements: Statements;
  readonly file: string;
  readonly lines: readonly string[];
  /** The number of `lines[0]`. */
  readonly first: number;
}

export function spanOf({ file, first }: Lines, index: number, last = index): Span {
  return { file, line: first + index, lastLine: first + last };
}

export interface Simple {
  readonly words: Word[];
  /** `<<END` */
  here?: { readonly end: string; readonly expands: boolean };
  /** `> FILE` */
  output?: string;
  /** `< FILE`. Empty for a here-string. */
  input?: string;
  /** The commands inside `$(…)` and backquotes. */
  readonly substitutions: string[];
  /** The operator that ends the command. */
  operator?: string;
}

export interface Lexed {
  /** Undefined: a quote is not closed. */
  readonly commands: readonly Simple[] | undefined;
  /** The index of its last line. */
  readonly last: number;
}

const PLAIN = { shell: /[^\s\\'"“”$`;&|<>()]+/y, crmsh: /[^\s\\'"“”]+/y };
const IN_QUOTES = { shell: /[^\\"”$`]+/y, crmsh: /[^\\"”]+/y };
const VARIABLE =
  /\$(?:([A-Za-z_]\w*|[\d@*#?$!])|\{([^{}]{1,200})\}|(\((?:[^()]|\([^()]{0,200}\)){0,200}\)))|(`[^`]{0,400}`)/y;
const REDIRECTION = /<<<|<<-?|&?>>?[&|]?|<&?/y;
const OPERATOR = /&&|\|[|&]?|;;&?|;&|\( *\)|[;&()]/y;
const ARITHMETIC = /\(\((.{0,200}?)\)\)/y;
const BRACE_EXPANSION = /\{[^{},]{0,200}(?:,|\.\.)[^{}]{0,200}\}/;

/** A shell would treat these as comments, but the author meant a node attribute. */
const NODE_ATTRIBUTE = /#(?:uname|kind|id|site-name|cluster-name)\s/y;

function matchAt(pattern: RegExp, line: string, column: number): RegExpExecArray | null {
  pattern.lastIndex = column;
  return pattern.exec(line);
}

/**
 * Reads the line `index` from `column` on, with the lines that continue it.
 * @param prompted a continuation line may begin with the prompt `> `.
 */
export function lex(source: Lines, index: number, from: number, dialect: 'shell' | 'crmsh', prompted = false): Lexed {
  const { lines, statements } = source;
  let row = index;
  let line = lines[row] ?? '';
  let column = from;
  let at = spanOf(source, row);
  let command: Simple = { words: [], substitutions: [] };
  const commands = [command];
  let text: string | undefined;
  let start = at;
  let quote: '"' | "'" | undefined;
  let quotedLines = 0;
  let wasQuoted = false;
  let redirection: string | undefined;
  let inArray = false;

  const add = (part: string, length = part.length) => {
    if (text === undefined) start = at;
    text = (text ?? '') + part;
    column += length;
  };
  const endWord = () => {
    if (text === undefined) return;
    statements.spend(OBJECT_STEPS / 2, at);
    if (redirection === undefined)
      command.words.push({ text, at: start === at ? at : { ...start, lastLine: at.line } });
    else if (redirection === '<<' || redirection === '<<-') command.here = { end: text, expands: !wasQuoted };
    else if (redirection === '>' || redirection === '>>') command.output = text;
    else if (redirection === '<' || redirection === '<<<') command.input = redirection === '<' ? text : '';
    text = redirection = undefined;
    wasQuoted = false;
  };
  const endCommand = (operator: string) => {
    endWord();
    redirection = undefined;
    statements.spend(10 * OBJECT_STEPS, at);
    command.operator = operator;
    command = { words: [], substitutions: [] };
    commands.push(command);
  };
  const readOperator = () => {
    const redirect = matchAt(REDIRECTION, line, column)?.[0];
    const operator = matchAt(OPERATOR, line, column)?.[0];
    const arithmetic = matchAt(ARITHMETIC, line, column);
    // The number before `>` is a file descriptor.
    if (redirect !== undefined && (text === '1' || text === '2')) text = undefined;
    endWord();
    column += (arithmetic?.[0] ?? redirect ?? operator ?? ' ').length;
    const { words } = command;
    const inTest = words.slice(0, 3).some((word) => word.text === '[[') && words.at(-1)?.text !== ']]';
    if (inTest) return;
    if (arithmetic !== null) words.push({ text: 'let', at }, { text: arithmetic[1] ?? '', at });
    else if (redirect !== undefined) redirection = redirect;
    else if (operator === '(') endCommand(redirection === undefined ? '(' : '$(');
    else if (operator?.startsWith('(')) {
      // `name()` is `function name`.
      if (words.at(-2)?.text !== 'function') words.splice(-1, 0, { text: 'function', at });
      endCommand(';');
    } else if (operator !== undefined) endCommand(operator.replace(/^;.+/, ';;').replace('|&', '|'));
  };
  const nextLine = () => {
    line = lines[++row] ?? '';
    at = spanOf(source, row);
    column = prompted ? (/^\s{0,40}[>#] /.exec(line)?.[0].length ?? 0) : 0;
    statements.spend(line.length >> 2, at);
  };

  for (;;) {
    statements.spend(3, at);
    const character = line[column];
    if (character === undefined) {
      if (quote === undefined && !inArray) break;
      const next = lines[row + 1];
      if (next === undefined || ++quotedLines > MAX_QUOTED_LINES || /^\s*(?:sudo )?(?:pcs|crm|primitive) /.test(next))
        return { commands: undefined, last: index };
      add('\n');
      nextLine();
    } else if (character === '\\' && (quote !== "'" || dialect === 'crmsh') && matchAt(/\\\s*$/y, line, column)) {
      if (column + 1 < line.length && quote === undefined) endWord();
      if (row + 1 >= lines.length) column = line.length;
      else nextLine();
    } else if (quote === "'") {
      const end = line.indexOf("'", column);
      const continued = end < 0 && dialect === 'crmsh' && line.endsWith('\\');
      add(line.slice(column, end >= 0 ? end : continued ? -1 : undefined));
      if (end >= 0) [quote, column] = [undefined, end + 1];
    } else if (character === '\\') {
      const next = line[column + 1] ?? '';
      const escapes = quote === undefined || (dialect === 'shell' ? '"\\$`' : '"\\').includes(next);
      wasQuoted = true;
      add(escapes ? next : `\\${next}`, 2);
    } else if (character === '"' || character === '”' || (quote === undefined && "“'".includes(character))) {
      quote = quote !== undefined ? undefined : character === "'" ? character : '"';
      wasQuoted = true;
      add('', 1);
    } else if (dialect === 'shell' && (character === '$' || character === '`')) {
      statements.spend(OBJECT_STEPS, at);
      const variable = matchAt(VARIABLE, line, column);
      const mark = quote === undefined ? UNQUOTED : QUOTED;
      const inner = variable?.[3] ?? variable?.[4] ?? /\$(\(.*\))/.exec(variable?.[2] ?? '')?.[1];
      if (inner !== undefined) command.substitutions.push(inner.slice(1, -1));
      if (variable !== null) add(mark + (variable[1] ?? variable[2] ?? '(…)') + mark, variable[0].length);
      else if (quote === undefined && line.startsWith('$(', column)) {
        add(`${mark}(…)${mark}`, 2);
        endCommand('$(');
      } else if (matchAt(quote === undefined ? /`|\$[[{'"]/y : /`|\$[[{(]/y, line, column)) add(`${mark}(…)${mark}`, 1);
      else add(character);
    } else if (quote === '"') add(matchAt(IN_QUOTES[dialect], line, column)?.[0] ?? character);
    else if (inArray || (dialect === 'shell' && character === '(' && /^\w+\+?=$/.test(text ?? ''))) {
      // The value of an array is unknown.
      inArray = character !== ')';
      add(inArray ? '' : `${QUOTED}(…)${QUOTED}`, 1);
    } else if (character === '#' && dialect === 'shell' && text === undefined && !matchAt(NODE_ATTRIBUTE, line, column))
      break;
    else {
      const plain = character === ' ' ? null : matchAt(PLAIN[dialect], line, column);
      if (plain === null && character === ' ') {
        endWord();
        column++;
      } else if (plain === null) readOperator();
      else if (dialect === 'crmsh' || !BRACE_EXPANSION.test(plain[0])) add(plain[0]);
      else {
        const isWholeWord = text === undefined && /^[\s;]?$/.test(line.charAt(column + plain[0].length));
        const name = /^\w+=/.exec(plain[0])?.[0] ?? '';
        add(name + UNQUOTED + (isWholeWord && name === '' ? plain[0] : '{…}') + UNQUOTED, plain[0].length);
      }
    }
  }
  endWord();
  return { commands, last: row };
}
