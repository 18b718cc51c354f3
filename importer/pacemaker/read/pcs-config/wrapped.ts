/**
 * Joins the lines that pcs 0.11 and later wrap for a terminal. pcs nests by two columns and continues a line by four.
 * It uses Python's `textwrap`, which breaks at a space, after a hyphen, or inside a word that is longer than a line.
 */
import type { Word } from '../../../source.ts';
import type { Statements } from '../statements.ts';

const CONTINUATION_INDENT = 4;
const MIN_WIDTH = 40;

const indentOf = (line: string) => line.length - line.trimStart().length;
/** The start of a line, up to the first place where it could be broken. */
const firstChunk = (line: string) => /^\S*?(?:[a-z_]{2}-(?=[a-z_]{2})|(?=\s|$))/i.exec(line.trimStart())?.[0] ?? '';

/** Words that follow a space wherever pcs prints them. */
const FIELD =
  /^(?:\(|(?:provider|type|score|timeout|interval|role|on-fail|enabled|start-delay|record-pending|OCF_CHECK_LEVEL)=)/;

/** @returns what the line break replaced, or undefined if it may have been a space or nothing. */
function separator(joined: string, line: string, next: string, width: number): string | undefined {
  if (/\w-$/.test(line)) return '';
  const tail = line.slice(line.lastIndexOf(' ') + 1);
  const isLongWord = tail.length + firstChunk(next).length > width - indentOf(line);
  const isQuoted = joined.split('"').length % 2 === 0;
  // pcs quotes a value that has a space.
  if (!isQuoted && /^\s*[^\s=]+=\S*$/.test(joined) && !/^[\w-]+[=-]|^\(/.test(next)) return '';
  if (line.length < width || !isLongWord) return ' ';
  if (isQuoted) return next.startsWith('"') || line.endsWith('"') ? '' : undefined;
  return FIELD.test(next) || /^\s*[\w ]+:$|\(id:$|\w',?$/.test(joined.slice(-80)) ? ' ' : '';
}

/** `textwrap` drops the indentation of a word that fits a line only without it. @returns that indentation, or 0. */
export function lostIndent(previous: string, line: string, width: number): number {
  const indent = indentOf(previous) + (/^ *[\w ]+:(?: |$)/.test(previous) ? 2 : 0);
  return /^[\w-]+=/.test(line) && indent + firstChunk(line).length > width ? indent : 0;
}

export function unwrapped(statements: Statements, file: string, content: string): Word[] {
  /** `head` is the first line, with its indentation restored. */
  const runs: { head: string; lines: string[]; first: number }[] = [];
  let width = MIN_WIDTH;
  for (const [index, whole] of content.split('\n').entries()) {
    const line = whole.trimEnd();
    const { head = '', lines = [] } = runs.at(-1) ?? {};
    const previous = lines.at(-1) ?? '';
    const isIndented = previous !== '' && indentOf(line) === indentOf(head) + CONTINUATION_INDENT;
    const isLabelled = /^ *[A-Z][A-Za-z ]{0,40}:(?: |$)/.test(line) && !/Description:|"/.test(head);
    const wouldFit =
      !line.endsWith('-') && previous.length + 1 + firstChunk(line).length < MIN_WIDTH && !previous.endsWith('-');
    if (isIndented && !isLabelled && !wouldFit) {
      lines.push(line);
      width = Math.max(width, previous.length, line.length);
    } else runs.push({ head: ' '.repeat(lostIndent(head, line, MIN_WIDTH)) + line, lines: [line], first: index + 1 });
  }
  return runs.map(({ head, lines, first }) => {
    const at = { file, line: first, lastLine: first + lines.length - 1 };
    const text = lines.with(0, head).reduce((joined, line, index) => {
      statements.spend(joined.length, at);
      const between = separator(joined, lines[index - 1] ?? '', line.trimStart(), width);
      const what =
        'pcs wrapped this value for the terminal, and a space may be lost: import the output of `pcs config 2>&1 | cat`';
      if (between === undefined) statements.reject({ old: 'wrapped line', what }, at);
      return joined + (between ?? '') + line.trimStart();
    });
    return { text, at };
  });
}
