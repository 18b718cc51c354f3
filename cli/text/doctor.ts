/** The findings of `doctor` as text. Pure. */
import { count } from '../../schemas/phrases.ts';
import type { Finding, Level } from '../doctor/index.ts';
import type { Io, Style } from '../io.ts';
import { oneLine } from './format.ts';

type Paint = Pick<Io, 'paint'>;

const WORDS: Readonly<Record<Level, { readonly word: string; readonly style: Style }>> = {
  ok: { word: 'ok', style: 'green' },
  warning: { word: 'WARNING', style: 'yellow' },
  error: { word: 'ERROR', style: 'red' },
  unknown: { word: 'UNKNOWN', style: 'yellow' },
};
const WIDTH = Math.max(...Object.values(WORDS).map(({ word }) => word.length));

/** @param head lines that say what was checked. */
export function doctorText(head: readonly string[], findings: readonly Finding[], io: Paint): string {
  const checks = [...Map.groupBy(findings, ({ check }) => check)];
  const parts = checks.map(([check, found]) => [
    io.paint('bold', check),
    ...found.flatMap((finding, index) => lines(finding, found[index + 1], io)),
  ]);
  return [...head, '', ...parts.flatMap((part) => [...part, '']), summary(findings)].join('\n');
}

/** Findings with the same fix print it once, below the last of them. */
function lines(finding: Finding, next: Finding | undefined, { paint }: Paint): string[] {
  const { word, style } = WORDS[finding.level];
  const first = `  ${paint(style, word)}${' '.repeat(WIDTH - word.length)}  ${oneLine(finding.subject)}: ${oneLine(finding.detail)}`;
  if (finding.fix === undefined || finding.fix === next?.fix) return [first];
  const indent = ' '.repeat(WIDTH + 4);
  const [head = '', ...rest] = finding.fix.split('\n').map(oneLine);
  return [first, `${indent}fix: ${head}`, ...rest.map((line) => `${indent}     ${line}`)];
}

export function summary(findings: readonly Finding[]): string {
  const of = (level: Level) => findings.filter((finding) => finding.level === level).length;
  const counts = (['error', 'warning'] as const).flatMap((level) => (of(level) === 0 ? [] : count(of(level), level)));
  const unknown = of('unknown') === 0 ? [] : [`${of('unknown')} could not be checked`];
  const all = [...counts, ...unknown];
  return all.length === 0
    ? `nothing is wrong (${count(findings.length, 'finding')})`
    : `${all.join(', ')}, ${of('ok')} ok`;
}
