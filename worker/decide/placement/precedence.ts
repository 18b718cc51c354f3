/**
 * Which groups choose their node before which. A group that goes by another one (`with`, `givesWay`, `near`, `after`) chooses later, so that it can see
 * where that one is going. Where such rules form a circle, the weaker entry is left out here: its group sees only where the other one is now.
 */
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { computedOnce } from '../model/memo.ts';
import type { ClusterState } from '../model/state.ts';

interface Precedence {
  /** The groups whose next node matters to a rule, each behind all that choose before it. Most clusters have none. */
  readonly order: readonly string[];
  /** By group: all that choose before it. */
  readonly earlier: ReadonlyMap<string, ReadonlySet<string>>;
}

const NONE: Precedence = { order: [], earlier: new Map() };

export function precedenceOf({ durable: { config } }: ClusterState): Precedence {
  return config === null ? NONE : precedenceIn(config);
}

export function choosesBefore(state: ClusterState, first: string, then: string): boolean {
  return precedenceOf(state).earlier.get(then)?.has(first) === true;
}

const precedenceIn = computedOnce(({ groups }: Config): Precedence => {
  const near = ({ near = [] }: GroupConfig) => near.map(({ group }) => group);
  const after = ({ name }: GroupConfig) => waitedFor(groups, name, 'start').map(({ group }) => group);
  // strongest first; only `failback` moves a group for `near`, so such a group has to see the other one
  const rules: readonly ((group: GroupConfig) => readonly string[])[] = [
    (group) => group.with,
    (group) => group.givesWayTo ?? [],
    (group) => (group.failbackMs === null ? [] : near(group)),
    near,
    after,
  ];
  const concerned = new Set(Object.values(groups).filter(looksAhead));
  for (const group of concerned)
    for (const name of rules.flatMap((rule) => rule(group)))
      if (groups[name] !== undefined) concerned.add(groups[name]);
  const earlier = new Map([...concerned].map(({ name }) => [name, new Set<string>()]));
  for (const rule of rules)
    for (const group of concerned) for (const first of rule(group)) putBefore(earlier, first, group.name);
  // a group has more before it than any of those has
  const order = [...earlier].toSorted(([, a], [, b]) => a.size - b.size).map(([name]) => name);
  return { order, earlier };
});

function looksAhead({ near, givesWayTo, looselyAfter = [] }: GroupConfig): boolean {
  return near !== undefined || givesWayTo !== undefined || looselyAfter.some(({ optional }) => optional === true);
}

/** Adds the pair and all that follows from it, unless that would close a circle. */
function putBefore(earlier: ReadonlyMap<string, Set<string>>, first: string, then: string): void {
  const before = earlier.get(first);
  if (before === undefined || before.has(then)) return;
  for (const [name, known] of earlier) {
    if (known.has(first) || (name !== then && !known.has(then))) continue;
    known.add(first);
    for (const other of before) known.add(other);
  }
}
