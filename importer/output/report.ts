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
    'Before apply (in the directory of --out; docs/migrate.md explains when to stop the old cluster manager)',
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
      const ranges = runsOf(passages, ({ verdict }) => verdict)
        .filter(([{ verdict }]) => verdict === 'not possible')
        .map((run) => rangeText(run.flatMap(({ lines }) => lines)));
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

const rangeText = (lines: readonly number[]) => (lines.length === 1 ? `${lines[0]}` : `${lines[0]}-${lines.at(-1)}`);

/** Splits the passages into runs of neighbours with the same key. A passage without a key is a run of its own. */
function runsOf(passages: readonly Passage[], keyOf: (passage: Passage) => string | undefined) {
  const runs: [Passage, ...Passage[]][] = [];
  for (const passage of passages) {
    const run = runs.at(-1);
    const key = keyOf(passage);
    if (run !== undefined && key !== undefined && key === keyOf(run[0])) run.push(passage);
    else runs.push([passage]);
  }
  return runs;
}

const sentence = ({ old, what }: Finding) => `${old}: ${what}`;

function row(start: string, { verdict }: Pick<Finding, 'verdict'>, text: string): string {
  const head = start + verdict.padEnd(VERDICT_WIDTH);
  const line = oneLine(text, MAX_FINDING_LENGTH);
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
    const start = `  ${rangeText(lines).padEnd(width)}`;
    const earlier = findings.filter(isEarlier);
    const entries = findings.flatMap((one) => (isEarlier(one) ? [] : { verdict: one.verdict, text: sentence(one) }));
    if (earlier.length > 0) entries.push({ verdict: worstOf(earlier), text: `as line ${earlier[0]?.at?.line}` });
    const worstFirst = entries.toSorted((a, b) => Number(b.verdict === verdict) - Number(a.verdict === verdict));
    for (const [index, one] of worstFirst.entries()) rows.push(row(index === 0 ? start : blank, one, one.text));
  }
  return rows.join('\n');
}

/** Merges adjacent passages that are not needed for the same reason. */
function joined(passages: readonly Passage[]): Passage[] {
  const reasonOf = ({ verdict, findings }: Passage) =>
    verdict === 'not needed' && findings.length === 1 ? findings[0]?.what : undefined;
  return runsOf(passages, reasonOf).map((run) => {
    const [{ verdict }] = run;
    const what = reasonOf(run[0]);
    if (what === undefined || run.length === 1) return run[0];
    const old = someOf([...new Set(run.flatMap(({ findings }) => findings.map((one) => one.old)))], ', ');
    return { verdict, lines: run.flatMap(({ lines }) => lines), findings: [{ verdict, old, what }] };
  });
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
