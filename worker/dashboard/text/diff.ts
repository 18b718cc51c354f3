import { count } from '../../../schemas/phrases.ts';

interface DiffLine {
  readonly kind: 'added' | 'gone' | 'omitted' | undefined;
  readonly text: string;
}

const KINDS: Readonly<Record<string, DiffLine['kind']>> = { '+': 'added', '-': 'gone' };

const linesOf = (text: string) => text.replace(/\n$/, '').split('\n');
const marker = (lines: number): DiffLine[] =>
  lines > 0 ? [{ kind: 'omitted', text: `… ${count(lines, 'unchanged line')}` }] : [];

/** The lines of a unified diff without its headers, and markers for omitted lines. @param document the new text. */
export function diffLines(diff: string, document: string): DiffLine[] {
  const firstHunk = diff.search(/^@@ /m);
  if (firstHunk < 0) return [{ kind: undefined, text: diff }];
  let nextLine = 1;
  const lines = linesOf(diff.slice(firstHunk)).flatMap((text): DiffLine[] => {
    const [, start, length = 1] = /^@@ \S+ \+(\d+)(?:,(\d+))? /.exec(text) ?? [];
    if (start === undefined) return text.startsWith('\\') ? [] : [{ kind: KINDS[text.charAt(0)], text }];
    const omitted = Number(start) - nextLine;
    nextLine = Number(start) + Number(length);
    return marker(omitted);
  });
  return [...lines, ...marker(linesOf(document).length + 1 - nextLine)];
}
