/** The text report: summary, the verdict on every line, and the steps. */
import { count, namesText, someOf } from '../../schemas/phrases.ts';
import type { Finding } from '../draft.ts';
import { type JudgedFile, type Passage, worstOf } from './lines.ts';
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

export function summaryText({ whole, config, groups, lines, sources, findings }: Output): string {
  const leftOut = groups.filter((group) => group.leftOut !== undefined);
  const made = `${count(groups.length - leftOut.length, 'group')} on ${count(config.nodes.length, 'node')}`;
  const counts = Object.entries(lines).map(([verdict, number]) => `${number} ${verdict}`);
  const namesOf = (some: typeof groups) =>
    someOf(
      some.map(({ name }) => name),
      ', ',
    );
  const reasons = [...Map.groupBy(leftOut, (group) => group.leftOut ?? '')];
  const others = reasons.slice(MAX_IN_SUMMARY).flatMap(([, some]) => some);
  const moved = new Set(
    findings.flatMap(({ affects, secondary, group, old }) => (affects && !secondary ? (group ?? old) : [])),
  );
  const text = [
    `Carried over ${whole ? 'whole' : 'in part'}: ${made} (cluster: ${config.cluster}).`,
    `Lines: ${counts.join(', ')}.`,
    ...sources.flatMap(({ name, passages }) => {
      const isCause = (one: Finding) => isImpossible(one) && !one.secondary;
      const ranges = rangesText(
        passages,
        passages.flatMap((one, index) => (one.findings.some(isCause) ? index : [])),
      );
      return ranges === '' ? [] : [`Not possible in ${name}: ${ranges}.`];
    }),
    ...reasons.slice(0, MAX_IN_SUMMARY).map(([reason, some]) => `Left out: ${namesOf(some)}: ${redacted(reason)}`),
    ...(others.length > 0 ? [`Left out as well: ${namesOf(others)}.`] : []),
    ...(moved.size > 0 ? [`Placement may differ (check it with --compare): ${someOf([...moved], ', ')}.`] : []),
  ];
  return text.map((line) => wrapped(oneLine(line), WIDTH - 2).join('\n  ')).join('\n');
}

const rangeText = (lines: readonly number[]) => (lines.length === 1 ? `${lines[0]}` : `${lines[0]}-${lines.at(-1)}`);

const isImpossible = ({ verdict }: Finding) => verdict === 'not possible';

/** Joins neighbours into ranges. @param indexes ascending positions in `passages`. */
function rangesText(passages: readonly Passage[], indexes: readonly number[]): string {
  const runs = [...Map.groupBy(indexes, (index, position) => index - position).values()];
  const ranges = runs
    .slice(0, MAX_IN_SUMMARY)
    .map((run) => rangeText(run.flatMap((index) => passages[index]?.lines ?? [])));
  return `${ranges.join(', ')}${runs.length > MAX_IN_SUMMARY ? ' and more' : ''}`;
}

/** Replaces the `not possible` findings that have one cause with a single finding, which lists their other lines. */
function oncePerCause(passages: readonly Passage[]): Passage[] {
  const causeOf = ({ secondary, group, what }: Finding) => (secondary ? `left out with the group ${group}` : what);
  const causes = Map.groupBy(
    passages.flatMap(({ findings }, index) => findings.filter(isImpossible).map((finding) => ({ finding, index }))),
    ({ finding }) => causeOf(finding),
  );
  return passages.flatMap((passage, index) => {
    const findings = passage.findings.flatMap((finding): Finding[] => {
      // On a line that is not possible, only the differences are still worth a row.
      if (!isImpossible(finding))
        return passage.verdict === 'not possible' && finding.verdict !== 'differently' ? [] : [finding];
      const cause = causeOf(finding);
      const same = causes.get(cause);
      if (same === undefined) return [];
      causes.delete(cause);
      const later = [...new Set(same.map((one) => one.index))].filter((other) => other !== index);
      const old = someOf([...new Set(same.map((one) => one.finding.old))], ', ');
      const what = later.length === 0 ? cause : `${cause} (also at ${rangesText(passages, later)})`;
      return [{ verdict: finding.verdict, old, what }];
    });
    return findings.length === 0 ? [] : [{ ...passage, findings }];
  });
}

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

/** A finding is spelled out once, at its first line. */
function fileText({ name, passages }: JudgedFile): string {
  const width = 2 * `${passages.at(-1)?.lines.at(-1) ?? 0}`.length + 3;
  const blank = ' '.repeat(width + 2);
  const rows = [oneLine(name)];
  for (const { lines, verdict, findings } of oncePerCause(joined(passages))) {
    const first = lines[0] ?? 0;
    const isEarlier = (one: Finding) => (one.at?.line ?? first) < first;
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
