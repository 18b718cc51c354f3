/** The rules between groups in their two forms: as a document writes them, and as `GroupConfig` holds them. */
import { type Config, type GroupConfig, type Nearness, NO_RULES, type Order } from './config.ts';
import type { WrittenRules } from './parts.ts';

export type Direction = NonNullable<Order['only']>;
type Entry = Order & Nearness & { readonly givesWay?: true };

/** The normalized entries of a rule, in document order. */
export function writtenEntries(rules: WrittenRules, word: 'after' | 'with' | 'apart' | 'near'): Entry[] {
  return [rules[word] ?? []].flat().map((entry): Entry => {
    if (typeof entry === 'string') return { group: entry };
    if ('not' in entry) return { group: entry.not, not: true };
    return {
      group: entry.group,
      ...('optional' in entry && entry.optional === true ? { optional: true } : {}),
      ...('only' in entry && entry.only !== undefined ? { only: entry.only } : {}),
      ...('givesWay' in entry && entry.givesWay === true ? { givesWay: true } : {}),
    };
  });
}

/** Omits unused optional keys, so that the result equals a stored configuration of the same document. */
export function rulesOf(rules: WrittenRules): Omit<GroupConfig, 'name' | 'on' | 'resources' | 'fence'> {
  const names = (entries: readonly Entry[]) => entries.map(({ group }) => group);
  const isLoose = ({ optional, only }: Order) => optional === true || only !== undefined;
  const after = writtenEntries(rules, 'after');
  const apart = writtenEntries(rules, 'apart');
  const near = writtenEntries(rules, 'near');
  const looselyAfter = after.filter(isLoose);
  const givesWayTo = names(apart.filter(({ givesWay }) => givesWay === true));
  return {
    ...NO_RULES,
    after: names(after.filter((order) => !isLoose(order))),
    with: rules.with ?? NO_RULES.with,
    apart: names(apart),
    prefer: rules.prefer ?? NO_RULES.prefer,
    failbackMs: rules.failback ?? NO_RULES.failbackMs,
    failover: rules.failover ?? NO_RULES.failover,
    requires: rules.requires ?? NO_RULES.requires,
    ...(looselyAfter.length === 0 ? {} : { looselyAfter }),
    ...(givesWayTo.length === 0 ? {} : { givesWayTo }),
    ...(near.length === 0 ? {} : { near }),
  };
}

/** Every entry of the group's `after`. */
export function ordersOf({ after, looselyAfter = [] }: GroupConfig): Order[] {
  return [...after.map((group) => ({ group })), ...looselyAfter];
}

export function holdsFor({ only }: Order, direction: Direction): boolean {
  return only === undefined || only === direction;
}

/**
 * The entries of the group's `after` that order starts, or stops. A group that runs everywhere may be optionally after
 * a group that depends on it, such as a proxy after the address that runs with the proxy. The two never start together,
 * so that entry is skipped.
 */
export function waitedFor(groups: Config['groups'], name: string, direction: Direction): Order[] {
  const group = groups[name];
  if (group === undefined) return [];
  const orders = ordersOf(group).filter((order) => holdsFor(order, direction));
  if (group.everywhere !== true) return orders;
  return orders.filter((order) => order.optional !== true || !comesFirst(groups, order.group, direction).has(name));
}

/** The group and its closure over `with` and `after`, ignoring optional entries of groups that run everywhere. */
export function comesFirst(groups: Config['groups'], name: string, direction: Direction): Set<string> {
  const found = new Set([name]);
  for (const each of found) {
    const group = groups[each];
    if (group === undefined) continue;
    for (const leader of group.with) found.add(leader);
    for (const order of ordersOf(group))
      if (holdsFor(order, direction) && !(group.everywhere === true && order.optional === true)) found.add(order.group);
  }
  return found;
}
