/** Parses keepalived's syntax. A statement ends at a newline or brace; a block belongs to the preceding statement. */
import { ImportError, type Span, type Word } from '../source.ts';
import type { Budget } from './expand.ts';
import { MAX_DEPTH } from './limits.ts';

export interface Statement {
  readonly word: string;
  /** The unquoted arguments. */
  readonly values: readonly string[];
  /** The original text, without the block. */
  readonly text: string;
  /** Includes the block. */
  readonly at: Span;
  readonly block?: readonly Statement[];
}

interface Open extends Statement {
  at: Span;
  block?: Statement[];
}

/** A brace, or a word with optional quoted parts and `${NAME}`. An unclosed quote ends with the line. */
const TOKEN = /[{}]|(?:\$\{\w+\}|[^\s{}"']|"(?:[^"\\]|\\.?)*"?|'[^']*'?)+/gs;

/** keepalived 1 needed no blank before a quote. */
const GLUED = /^(?:script|notify(?:_\w+)?)(?=")/;

/** Removes only the outer quotes. Inner quotes group a command's arguments. */
function unquoted(token: string): string {
  const [quote] = token;
  if (quote !== '"' && quote !== "'") return token;
  const inside = token.slice(1, token.length > 1 && token.endsWith(quote) ? -1 : undefined);
  return quote === '"' ? inside.replace(/\\(["\\])/g, '$1') : inside;
}

/**
 * @returns the top-level statements. A `}` is a statement if it is unmatched or closes a block of another file.
 * @throws {ImportError} if a block is not closed.
 */
export function parse(lines: readonly Word[], budget: Budget): Statement[] {
  const top: Open[] = [];
  const open: Open[] = [];
  let last: Open | undefined;
  const add = (tokens: readonly string[], at: Span): Open => {
    const [word = '', ...values] = tokens.map(unquoted);
    const statement = { word, values, text: tokens.join(' '), at };
    (open.at(-1)?.block ?? top).push(statement);
    return statement;
  };
  for (const { text, at } of lines) {
    if (text.includes('{{') || text.startsWith('{%') || text.includes('<%')) refuseTemplate(text, at);
    if (/^(<{7}|>{7}) /.test(text))
      throw new ImportError('this is a merge conflict marker', 'import the file that is deployed on the node', at);
    let tokens: string[] = [];
    for (const token of text.replace(GLUED, '$& ').match(TOKEN) ?? []) {
      if (token !== '{' && token !== '}') {
        tokens.push(token);
        continue;
      }
      budget.line(at);
      if (tokens.length > 0) last = add(tokens, at);
      tokens = [];
      if (token === '{') {
        const owner = last ?? add(['{'], at);
        owner.block = [];
        if (open.push(owner) > MAX_DEPTH)
          throw new ImportError(`blocks are nested more than ${MAX_DEPTH} deep`, 'close each block with }', at);
      } else {
        const owner = open.pop();
        if (owner?.at.file === at.file) owner.at = { ...owner.at, lastLine: Math.max(owner.at.line, at.lastLine) };
        else add(['}'], at);
      }
      last = undefined;
    }
    if (tokens.length > 0) last = add(tokens, at);
  }
  const [unclosed] = open;
  if (unclosed !== undefined)
    throw new ImportError(
      `the block of ${unclosed.word.slice(0, 40)} is not closed`,
      'add the missing }, or copy the file again if it was cut off; `keepalived -t -f FILE` checks it',
      unclosed.at,
    );
  return top;
}

function refuseTemplate(text: string, at: Span): void {
  if (!/\{\{|^\{%|<%/.test(text.replace(/"[^"]*"|'[^']*'/g, ''))) return;
  throw new ImportError('this is a template with placeholders', 'import the file that is deployed on the node', at);
}

/** If a keyword is repeated, the last occurrence wins. */
export function lastOf(block: readonly Statement[] | undefined, word: string): Statement | undefined {
  return block?.findLast((statement) => statement.word === word);
}

export const settingOf = (block: readonly Statement[] | undefined, word: string): string | undefined =>
  lastOf(block, word)?.values[0];

export function numberOf(block: readonly Statement[] | undefined, word: string): number | undefined {
  const number = Number(settingOf(block, word) || Number.NaN);
  return Number.isFinite(number) ? number : undefined;
}

/** The entries of a list such as `track_script { … }`. Without braces, the rest of the line is the only entry. */
export function entriesOf(list: Statement): readonly Statement[] {
  if (list.block !== undefined) return list.block;
  const [word, ...values] = list.values;
  return word === undefined ? [] : [{ word, values, text: list.values.join(' '), at: list.at }];
}

/** The value after a keyword: `eth0` in `192.0.2.1 dev eth0`. */
export function after(words: readonly string[], word: string): string | undefined {
  const index = words.indexOf(word);
  return index === -1 ? undefined : words[index + 1];
}

/** Writes statements as keepalived reads them. */
export function written(statements: readonly Statement[], indent = ''): string[] {
  return statements.flatMap(({ word, text, block }) => {
    if (block === undefined) return word === '}' ? [] : [indent + text];
    return [`${indent}${text} {`, ...written(block, `${indent}    `), `${indent}}`];
  });
}
