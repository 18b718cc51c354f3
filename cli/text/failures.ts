/** What each single failure would do, as a short table. Pure. */
import type { Failures } from '../../schemas/api/api.ts';
import { formatElapsed } from '../../schemas/duration.ts';
import { count } from '../../schemas/phrases.ts';
import type { Io } from '../io.ts';
import { oneLine, table } from './format.ts';
import { named } from './simulation.ts';

type Failure = Failures['failures'][number];

/** Further reasons are only counted. `simulate --down NODE` lists them all. */
const SHOWN_REASONS = 8;

export function failuresText({ cluster, failures }: Failures, { paint }: Pick<Io, 'paint'>): string {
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
      lost.length === 0 ? '-' : paint('red', named(lost)),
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
  return [...byReason].map(([reason, names]) => `! ${named(names)} without ${without}: ${oneLine(reason)}`);
}

/** `bob: db, web; carol: mail` */
function takersIn({ groups }: Failure): string {
  const takers = new Map<string, string[]>();
  for (const [name, { to }] of Object.entries(groups))
    if (to !== null) takers.set(to, [...(takers.get(to) ?? []), name]);
  return [...takers].map(([node, taken]) => `${node}: ${named(taken)}`).join('; ');
}

/** The longest outage of any group. */
function outageIn({ groups }: Failure): string {
  const times = Object.values(groups).flatMap(({ how, interruptedMs }) => (how === 'down' ? [] : [interruptedMs]));
  if (times.length === 0) return '-';
  const known = times.filter((ms) => ms !== null);
  return known.length < times.length ? 'not known' : formatElapsed(Math.max(...known));
}
