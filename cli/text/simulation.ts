/** The result of `simulate` as text: whether everything is served, what changes, and warnings. Pure. */

import { outageWindowsText } from '../../messages/outage.ts';
import type { Failures, SimulatedEnd, Simulation } from '../../schemas/api/api.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { count, firstNames } from '../../schemas/phrases.ts';
import type { Io } from '../io.ts';
import { oneLine, table } from './format.ts';
import { candidateTable } from './status.ts';

type Group = Simulation['groups'][string];
type Paint = Pick<Io, 'paint'>;

/** Up to this many changed groups are shown with their candidates; `--json` has them all. */
const EXPLAINED_GROUPS = 3;

export function simulationText(simulation: Simulation, io: Paint): string {
  const changed = Object.entries(simulation.groups)
    .filter(([, { how }]) => how !== 'stays')
    .toSorted(([, a], [, b]) => Number(b.how === 'down') - Number(a.how === 'down'));
  const stay = Object.keys(simulation.groups).length - changed.length;
  const parts = [headline(simulation, io)];
  if (changed.length > 0) {
    const rows = changed.map(([name, group]) => [
      name,
      place(group.before),
      place(group.after),
      painted(group.how, io),
      effect(group),
    ]);
    parts.push(table(['GROUP', 'NOW', 'THEN', 'IT', 'NOT SERVED'], rows));
  }
  if (stay > 0)
    parts.push(`${count(stay, 'group')} ${stay === 1 ? 'stays' : 'stay'} as ${stay === 1 ? 'it is' : 'they are'}`);
  const decided = changed.filter(([, { candidates }]) => candidates.length > 0);
  if (decided.length <= EXPLAINED_GROUPS)
    for (const [name, { candidates }] of decided)
      parts.push(`${name} would be decided between:\n${candidateTable(name, candidates, null)}`);
  if (simulation.warnings.length > 0)
    parts.push(simulation.warnings.map((warning) => `! ${oneLine(warning)}`).join('\n'));
  return parts.join('\n\n');
}

function headline(simulation: Simulation, { paint }: Paint): string {
  const { down, groups } = simulation;
  const all = count(Object.keys(groups).length, 'group');
  const verdict =
    down.length === 0
      ? `${paint('green', 'OK')}: every group that should be served is served`
      : `${paint('red', 'DOWN')}: ${down.length} of ${all} would not be served: ${down.join(', ')}`;
  return [
    `${simulation.cluster}, if ${assumptions(simulation)} (nothing is changed)`,
    verdict,
    ...outageLines(simulation),
  ].join('\n');
}

/** The effect of a coordinator outage on groups with promises, and on those without. */
function outageLines({ absence, down }: Simulation): string[] {
  if (absence === undefined) return [];
  const { goesOn = [], windows } = absence;
  const stopped = formatElapsed(absence.stoppedMs);
  const lines: string[] = [];
  if (goesOn.length > 0)
    lines.push(
      `${firstNames(goesOn)} ${goesOn.length === 1 ? 'keeps' : 'keep'} running while the voters see each other, and until the coordinator is back nothing fails over`,
    );
  if (windows !== undefined) lines.push(...outageWindowsText(windows));
  // an older coordinator sends no windows
  else if (goesOn.length > 0) lines.push(`when one of its voters is lost meanwhile a group stops within ${stopped}`);
  if (down.length > 0 || goesOn.length === 0)
    lines.push(
      `${goesOn.length === 0 ? 'an' : 'of the others an'} absence of less than ${formatElapsed(absence.unnoticedMs)} is not noticed; after ${stopped} at the latest ${goesOn.length === 0 ? 'everything has' : 'they have'} been stopped`,
    );
  return lines;
}

function assumptions({ assumed }: Simulation): string {
  const { down, standby, move = [], stop = [], coordinatorDown, document } = assumed;
  const list = (names: readonly string[]) => names.join(' and ');
  return [
    ...(document ? ['the document were applied'] : []),
    ...(standby.length > 0 ? [`${list(standby)} were drained`] : []),
    ...(stop.length > 0 ? [`${list(stop)} were stopped`] : []),
    ...move.map(({ group, to }) => `${group} were moved${to === undefined ? '' : ` to ${to}`}`),
    ...(down.length > 0 ? [`${list(down)} lost power`] : []),
    ...(coordinatorDown ? ['the coordinator went away'] : []),
  ].join(' and ');
}

function place(at: Group['before']): string {
  if (at === null) return '-';
  return at.owner === null ? at.state : `${at.state} on ${at.owner}`;
}

function painted(how: SimulatedEnd, { paint }: Paint): string {
  if (how === 'down') return paint('red', 'DOWN');
  return how === 'starts' ? how : paint('yellow', how === 'fails-over' ? 'fails over' : how);
}

/** The length and cause of the group's interruption, or the reason why it stays down. */
function effect({ how, after, interruptedMs, interruption }: Group): string {
  if (how === 'down') return `${interruption}: ${oneLine(after?.reason ?? 'no reason is known')}`;
  return interruptedMs === null ? interruption : `${formatElapsed(interruptedMs)}: ${interruption}`;
}

type Failure = Failures['failures'][number];

/** Further reasons are only counted. `simulate --down NODE` lists them all. */
const SHOWN_REASONS = 8;

/** What each single failure would do, as a short table. */
export function failuresText({ cluster, failures }: Failures, { paint }: Paint): string {
  const severe = failures.filter((failure) => lostIn(failure).length > 0);
  const verdict =
    severe.length === 0
      ? `${paint('green', 'OK')}: all served groups survive each single failure`
      : `${paint('red', 'DOWN')}: ${severe.length} of ${count(failures.length, 'failure')} would leave a group unserved`;
  const rows = failures.map((failure) => {
    const lost = lostIn(failure);
    return [
      failure.node ?? 'the coordinator',
      takersIn(failure) || '-',
      outageIn(failure),
      lost.length === 0 ? '-' : paint('red', firstNames(lost)),
    ];
  });
  const reasons = severe.flatMap(reasonsIn);
  const more = reasons.length - SHOWN_REASONS;
  return [
    `${cluster}, after one more failure (nothing is changed)\n${verdict}`,
    table(['IF THIS FAILS', 'GOES TO', 'OUT FOR', 'NOT SERVED THEN'], rows),
    ...(reasons.length === 0
      ? []
      : [[...reasons.slice(0, SHOWN_REASONS), ...(more > 0 ? [`and ${more} more`] : [])].join('\n')]),
  ].join('\n\n');
}

const lostIn = ({ groups }: Failure): readonly string[] =>
  Object.keys(groups).filter((name) => groups[name]?.how === 'down');

/** One line for each reason why groups would not be served. */
function reasonsIn(failure: Failure): readonly string[] {
  const byReason = Map.groupBy(lostIn(failure), (name) => failure.groups[name]?.reason ?? 'no reason is known');
  const without = failure.node ?? 'the coordinator';
  return [...byReason].map(([reason, names]) => `! ${firstNames(names)} without ${without}: ${oneLine(reason)}`);
}

/** `bob: db, web; carol: mail` */
function takersIn({ groups }: Failure): string {
  const takers = Map.groupBy(Object.keys(groups), (name) => groups[name]?.to);
  takers.delete(null);
  return [...takers].map(([node, taken]) => `${node}: ${firstNames(taken)}`).join('; ');
}

/** The longest outage of any group. */
function outageIn({ groups }: Failure): string {
  const times = Object.values(groups).flatMap(({ how, interruptedMs }) => (how === 'down' ? [] : [interruptedMs]));
  if (times.length === 0) return '-';
  const known = times.filter((ms) => ms !== null);
  return known.length < times.length ? 'not known' : formatElapsed(Math.max(...known));
}
