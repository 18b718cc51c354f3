/** The text report: summary, the verdict on every line, and the steps. */
import { count, namesText, someOf } from '../../schemas/phrases.ts';
import type { Finding } from '../draft.ts';
import { type JudgedFile, NOT_UNDERSTOOD, type Passage, worstOf } from './lines.ts';
import { type Output, redacted } from './output.ts';
import type { Instruction } from './steps.ts';
import { oneLine, wrapped } from './yaml.ts';

const WIDTH = 120;
const VERDICT_WIDTH = 'not possible  '.length;
const MAX_FINDING_LENGTH = 2_000;
/** The maximum number of left-out groups, and of line ranges per file, in the summary. */
const MAX_IN_SUMMARY = 20;

export function reportText(output: Output): string {
  const { general, sources, steps, config } = output;
  const parts = [summaryText(output), ...sources.map(fileText)];
  if (general.length > 0)
    parts.push(['Without a line', ...general.map((one) => row('  ', one, sentence(one)))].join('\n'));
  let number = 0;
  const section = (heading: string, instructions: readonly Instruction[]) =>
    parts.push([heading, ...instructions.flatMap((one) => stepLines(++number, one, config.nodes))].join('\n'));
  section(
    'Before apply (in the directory of --out; docs/import.md says when to stop the old cluster manager)',
    steps.before,
  );
  section('Apply', [steps.apply]);
  section('After apply', steps.after);
  return `${parts.join('\n\n')}\n`;
}

export function summaryText({ whole, config, groups, lines, sources }: Output): string {
  const leftOut = groups.filter((group) => group.leftOut !== undefined);
  const made = `${count(groups.length - leftOut.length, 'group')} on ${count(config.nodes.length, 'node')}`;
  const counts = Object.entries(lines).map(([verdict, number]) => `${number} ${verdict}`);
  const others = leftOut.slice(MAX_IN_SUMMARY).map(({ name }) => name);
  const text = [
    `Carried over ${whole ? 'whole' : 'in part'}: ${made} (cluster: ${config.cluster}).`,
    `Lines: ${counts.join(', ')}.`,
    ...sources.flatMap(({ name, passages }) => {
      const ranges = rangesThatAreNotPossible(passages);
      const more = ranges.length > MAX_IN_SUMMARY ? ' and more' : '';
      return ranges.length === 0
        ? []
        : [`Not possible in ${name}: ${ranges.slice(0, MAX_IN_SUMMARY).join(', ')}${more}.`];
    }),
    ...leftOut.slice(0, MAX_IN_SUMMARY).map((group) => `Left out: ${group.name}: ${redacted(group.leftOut ?? '')}`),
    ...(others.length > 0 ? [`Left out as well: ${someOf(others, ', ')}.`] : []),
  ];
  return text.map((line) => wrapped(oneLine(line), WIDTH - 2).join('\n  ')).join('\n');
}

const rangeText = (first = 0, last = first) => (first === last ? `${first}` : `${first}-${last}`);

function rangesThatAreNotPossible(passages: readonly Passage[]): string[] {
  const ranges: string[] = [];
  let first: number | undefined;
  for (let index = 0; index < passages.length && ranges.length <= MAX_IN_SUMMARY; index++) {
    const { verdict, lines = [] } = passages[index] ?? {};
    if (verdict !== 'not possible') continue;
    first ??= lines[0];
    if (passages[index + 1]?.verdict === verdict) continue;
    ranges.push(rangeText(first, lines.at(-1)));
    first = undefined;
  }
  return ranges;
}

const sentence = ({ old, what }: Finding) => `${old}: ${what}`;

function row(start: string, { verdict }: Pick<Finding, 'verdict'>, text: string): string {
  const head = start + verdict.padEnd(VERDICT_WIDTH);
  const line = oneLine(text, MAX_FINDING_LENGTH);
  if (head.length + line.length <= WIDTH) return head + line;
  return head + wrapped(line, WIDTH - head.length).join(`\n${' '.repeat(head.length)}`);
}

/** The first row of a passage has the verdict of its lines. A finding is spelled out once, at its first line. */
function fileText({ name, passages }: JudgedFile): string {
  const width = 2 * `${passages.at(-1)?.lines.at(-1) ?? 0}`.length + 3;
  const blank = ' '.repeat(width + 2);
  const rows = [oneLine(name)];
  for (const { lines, verdict, findings } of joined(passages)) {
    const first = lines[0] ?? 0;
    const isEarlier = (one: Finding) => one !== NOT_UNDERSTOOD && (one.at?.line ?? first) < first;
    const start = `  ${rangeText(first, lines.at(-1)).padEnd(width)}`;
    const earlier = findings.filter(isEarlier);
    const entries = findings.flatMap((one) => (isEarlier(one) ? [] : { verdict: one.verdict, text: sentence(one) }));
    if (earlier.length > 0) entries.push({ verdict: worstOf(earlier), text: `as line ${earlier[0]?.at?.line}` });
    const worstFirst = entries.toSorted((a, b) => Number(b.verdict === verdict) - Number(a.verdict === verdict));
    for (const [index, one] of worstFirst.entries()) rows.push(row(index === 0 ? start : blank, one, one.text));
  }
  return rows.join('\n');
}

/** Merges adjacent passages that are not needed for the same reason. `lines` keeps only the first and last. */
function joined(passages: readonly Passage[]): Passage[] {
  const needless = (index: number) => {
    const { verdict, findings } = passages[index] ?? {};
    return verdict === 'not needed' && findings?.length === 1 ? findings[0] : undefined;
  };
  const rows: Passage[] = [];
  for (let index = 0; index < passages.length; index++) {
    const [passage, first] = [passages[index], needless(index)];
    if (passage === undefined) continue;
    if (first === undefined || needless(index + 1)?.what !== first.what) {
      rows.push(passage);
      continue;
    }
    const olds = new Set([first.old]);
    while (needless(index + 1)?.what === first.what) olds.add(needless(++index)?.old ?? '');
    const finding = { verdict: first.verdict, old: someOf([...olds], ', '), what: first.what };
    rows.push({ ...passage, lines: [passage.lines[0] ?? 0, passages[index]?.lines.at(-1) ?? 0], findings: [finding] });
  }
  return rows;
}

function stepLines(number: number, { nodes, why, commands }: Instruction, all: readonly string[]): string[] {
  const where =
    nodes === undefined
      ? ''
      : `On ${nodes.length === all.length && all.length > 1 ? 'every node' : namesText(nodes)}: `;
  const text = oneLine(`${where}${why}`, MAX_FINDING_LENGTH).replace(/[.:]?$/, commands.length === 0 ? '.' : ':');
  return [
    `${`${number}.`.padStart(4)} ${wrapped(text, WIDTH - 5).join('\n     ')}`,
    ...commands.map((command) => `       ${oneLine(command, Number.POSITIVE_INFINITY)}`),
  ];
}
