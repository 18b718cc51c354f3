/**
 * The order in which groups are placed. A group that refers to another (`with`, `givesWay`, `near`, `after`) is placed
 * later and sees its planned node. In a cycle the weakest entry is dropped, and its group sees only the current node.
 */
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { computedOnce } from '../model/memo.ts';
import type { ClusterState } from '../model/state.ts';

interface Precedence {
  /** The groups whose planned node matters to a constraint, in topological order. Empty in most clusters. */
  readonly order: readonly string[];
  /** By group: all groups that are placed before it. */
  readonly earlier: ReadonlyMap<string, ReadonlySet<string>>;
}

const NONE: Precedence = { order: [], earlier: new Map() };

export function precedenceOf({ durable: { config } }: ClusterState): Precedence {
  return config === null ? NONE : precedenceIn(config);
}

export function isPlacedBefore(state: ClusterState, first: string, then: string): boolean {
  return precedenceOf(state).earlier.get(then)?.has(first) === true;
}

const precedenceIn = computedOnce(({ groups }: Config): Precedence => {
  const near = ({ near = [] }: GroupConfig) => near.map(({ group }) => group);
  const after = ({ name }: GroupConfig) => waitedFor(groups, name, 'start').map(({ group }) => group);
  // strongest first; `near` moves a group only with `failback`, so such a group must see the other's planned node
  const rules: readonly ((group: GroupConfig) => readonly string[])[] = [
    (group) => group.with,
    (group) => group.givesWayTo ?? [],
    (group) => (group.failbackMs === null ? [] : near(group)),
    near,
    after,
  ];
  const concerned = new Set(Object.values(groups).filter(needsProjection));
  for (const group of concerned)
    for (const name of rules.flatMap((rule) => rule(group)))
      if (groups[name] !== undefined) concerned.add(groups[name]);
  const earlier = new Map([...concerned].map(({ name }) => [name, new Set<string>()]));
  for (const rule of rules)
    for (const group of concerned) for (const first of rule(group)) putBefore(earlier, first, group.name);
  // a group has more predecessors than any of its predecessors has
  const order = [...earlier].toSorted(([, a], [, b]) => a.size - b.size).map(([name]) => name);
  return { order, earlier };
});

function needsProjection({ near, givesWayTo, looselyAfter = [] }: GroupConfig): boolean {
  return near !== undefined || givesWayTo !== undefined || looselyAfter.some(({ optional }) => optional === true);
}

/** Adds the edge and its transitive closure, unless that would create a cycle. */
function putBefore(earlier: ReadonlyMap<string, Set<string>>, first: string, then: string): void {
  const before = earlier.get(first);
  if (before === undefined || before.has(then)) return;
  for (const [name, known] of earlier) {
    if (known.has(first) || (name !== then && !known.has(then))) continue;
    known.add(first);
    for (const other of before) known.add(other);
  }
}
