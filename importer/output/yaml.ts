/** Writes YAML in the style of the manual: flow style where it fits on a line, and comments beside or above. */

const WIDTH = 120;
const MAX_COMMENT_LENGTH = 1_000;

const PLAIN = /^(?:[A-Za-z0-9_/]|--?[A-Za-z])[A-Za-z0-9_./@=+ -]*$/;
const AGENT = /^[A-Za-z][\w.-]*:[A-Za-z][\w.-]*$/;
/** What YAML 1.1 or 1.2 reads as a boolean, null, number or date. */
const NO_TEXT =
  /^(?:true|false|null|yes|no|on|off|y|n|0[xob][0-9a-f_]+|\d[\d_]*(?:\.[\d_]*)?(?:e[-+]?\d+)?|\d{4}-\d\d?-\d\d?)$/i;
/** Control characters, line separators and invisible characters. */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\p{Zl}\p{Zp}]/gu;

export function scalar(text: string): string {
  if ((PLAIN.test(text) && !text.endsWith(' ') && !NO_TEXT.test(text)) || AGENT.test(text)) return text;
  const escaped = (unit: string) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
  return JSON.stringify(text).replace(UNPRINTABLE, (one) => one.split('').map(escaped).join(''));
}

export function entriesOf(value: object): [string, unknown][] {
  return Object.entries(value).filter(([, one]) => one !== undefined);
}

export function flow(value: unknown): string {
  if (typeof value === 'string') return scalar(value);
  if (Array.isArray(value)) return `[${value.map(flow).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return String(value);
  const pairs = entriesOf(value).map(([key, one]) => `${scalar(key)}: ${flow(one)}`);
  return pairs.length === 0 ? '{}' : `{ ${pairs.join(', ')} }`;
}

/** @param key already quoted if necessary. */
export function pairLines(key: string, value: unknown, indent: string): string[] {
  const line = `${indent}${key}: ${flow(value)}`;
  if (line.length <= WIDTH || typeof value !== 'object' || value === null) return [line];
  const inner = `${indent}  `;
  const below = Array.isArray(value) ? value.flatMap((one) => itemLines(one, inner)) : mappingLines(value, inner);
  return [`${indent}${key}:`, ...below];
}

function mappingLines(value: object, indent: string): string[] {
  return entriesOf(value).flatMap(([key, one]) => pairLines(scalar(key), one, indent));
}

/** An item of a list. A mapping of one key needs no braces. */
export function itemLines(value: unknown, indent: string): string[] {
  const line = `${indent}- ${flow(value)}`;
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return [line];
  if (line.length <= WIDTH && entriesOf(value).length !== 1) return [line];
  const [first = '', ...others] = mappingLines(value, `${indent}  `);
  return [`${indent}- ${first.trimStart()}`, ...others];
}

/** The text on one line, without characters that end a comment or control a terminal. */
export function oneLine(text: string, maxLength = MAX_COMMENT_LENGTH): string {
  const cut = text.length > maxLength ? `${text.slice(0, maxLength)}…` : text;
  return /^[ -~]*$/.test(cut) ? cut : cut.replace(/\s+/g, ' ').replace(UNPRINTABLE, '?');
}

/** Breaks a line at blanks. A word that is longer than `width` stays whole. */
export function wrapped(line: string, width: number): string[] {
  const lines: string[] = [];
  let from = 0;
  while (line.length - from > width) {
    const before = line.lastIndexOf(' ', from + width);
    const end = before > from ? before : line.indexOf(' ', from + width);
    if (end === -1) break;
    lines.push(line.slice(from, end));
    from = end + 1;
  }
  lines.push(line.slice(from));
  return lines;
}

export function commentLines(text: string, indent: string): string[] {
  return wrapped(oneLine(text), WIDTH - indent.length - 2).map((line) => `${indent}# ${line}`.trimEnd());
}

/** Puts the comment beside the first line if it fits there, else above it. */
export function commented(lines: readonly string[], comment: string | undefined): string[] {
  const [first = '', ...others] = lines;
  if (comment === undefined || comment.trim() === '') return [...lines];
  const beside = `${first} # ${oneLine(comment).trim()}`;
  if (beside.length <= WIDTH) return [beside, ...others];
  return [...commentLines(comment, ' '.repeat(first.length - first.trimStart().length)), ...lines];
}
