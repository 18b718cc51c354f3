/** Assigns findings and a verdict to each line of a file, as `Finding` describes. */
import { type Finding, VERDICTS, type Verdict } from '../draft.ts';
import type { Source } from '../source.ts';
import { withoutXmlComments } from '../text.ts';

/** Lines that have the same findings, with only blank lines and comments between them. */
export interface Passage {
  /** The numbers of the lines, ascending. */
  readonly lines: readonly number[];
  readonly verdict: Verdict;
  readonly findings: readonly Finding[];
}

export interface JudgedFile {
  readonly name: string;
  readonly passages: readonly Passage[];
}

export const NOT_UNDERSTOOD: Finding = {
  old: 'not understood',
  verdict: 'not possible',
  what: 'the import does not recognise this line; if it has an effect, add that to the document by hand',
};

/** Findings with the same first and last line. */
interface Statement {
  readonly line: number;
  readonly lastLine: number;
  readonly findings: Finding[];
}

/**
 * @param findings the findings in this file.
 * @param isWhole false for a file that was only consulted: its lines without a finding are not judged.
 */
export function judged(source: Source, findings: readonly Finding[], isWhole: boolean): JudgedFile {
  const significant = significantLines(source.text);
  const covering = coveringFindings(statementsOf(findings, significant.length - 1), significant);
  const unknown = [NOT_UNDERSTOOD];
  const passages: Passage[] = [];
  let open: (Passage & { readonly lines: number[] }) | undefined;
  for (let line = 1; line < significant.length; line++) {
    if (significant[line] === 0) continue;
    const own = covering[line] ?? (isWhole ? unknown : undefined);
    if (own === undefined) open = undefined;
    else if (open !== undefined && areSame(open.findings, own)) open.lines.push(line);
    else {
      open = { lines: [line], verdict: worstOf(own), findings: own };
      passages.push(open);
    }
  }
  return { name: source.name, passages };
}

export function worstOf(findings: readonly Finding[]): Verdict {
  return VERDICTS.findLast((verdict) => findings.some((one) => one.verdict === verdict)) ?? 'not needed';
}

function areSame(one: readonly Finding[], other: readonly Finding[]): boolean {
  const isSame = ({ old, verdict, what }: Finding, index: number) =>
    other[index]?.old === old && other[index].what === what && other[index].verdict === verdict;
  return one === other || (one.length === other.length && one.every(isSame));
}

/** By line, counted from 1: 1 if it is neither blank nor a comment. */
function significantLines(text: string): Uint8Array {
  const lines = withoutXmlComments(text).split('\n');
  const content = /^\s*[^\s#!]/;
  return Uint8Array.from(['', ...lines], (line) => Number(content.test(line)));
}

/** @returns the narrowest first. */
function statementsOf(findings: readonly Finding[], lines: number): Statement[] {
  const byRange = new Map<number, Statement>();
  for (const finding of findings) {
    const line = Math.min(lines, Math.max(1, finding.at?.line ?? 1));
    const lastLine = Math.min(lines, Math.max(line, finding.at?.lastLine ?? line));
    const range = line * (lines + 1) + lastLine;
    const statement = byRange.get(range) ?? { line, lastLine, findings: [] };
    statement.findings.push(finding);
    byRange.set(range, statement);
  }
  return [...byRange.values()].sort((a, b) => a.lastLine - a.line - (b.lastLine - b.line));
}

/** Findings by line. Also marks each finding's first line as significant: after a `#` prompt it is not a comment. */
function coveringFindings(
  statements: readonly Statement[],
  significant: Uint8Array,
): (readonly Finding[] | undefined)[] {
  const covering = new Array<readonly Finding[] | undefined>(significant.length);
  // Per line: the length of the narrowest statement on it, and the end of the widest one so far that starts there.
  const spans = new Int32Array(significant.length);
  const ends = new Int32Array(significant.length);
  for (const { line: first, lastLine, findings } of statements) {
    const span = lastLine - first + 1;
    significant[first] = 1;
    for (let line = first; line <= lastLine; line++) {
      const known = covering[line];
      if (known === undefined) {
        covering[line] = findings;
        spans[line] = span;
      } else if (line === first || spans[line] === span) covering[line] = findings.concat(known);
      // Skip lines that narrower statements cover.
      const end = ends[line] ?? 0;
      if (end > line && end - line + 1 < span) line = end;
    }
    ends[first] = lastLine;
  }
  return covering;
}
