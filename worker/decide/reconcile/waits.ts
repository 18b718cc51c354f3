/** What a group waits for before it may be granted. This is a safety condition of the grant: see C8 in docs/protocol.md. */
import { type CoveredThing, coveredElsewhere } from '../leases/things.ts';
import type { ClusterState } from '../model/state.ts';
import { awaitedGroups } from '../placement/prerequisites.ts';
import { notReady } from '../placement/relations.ts';

/** `group` is the one that is waited for. */
export type Wait =
  /** C8: its lease still covers a resource of the waiting group. */
  | ({ readonly for: 'release' } & CoveredThing)
  /** `after` or `with` names it, and it does not run. */
  | { readonly for: 'dependency'; readonly group: string }
  /** A resource has moved there from the waiting group, and does not run yet. */
  | { readonly for: 'moved-resource'; readonly group: string; readonly from: string };

/** @param node the one that is to run the group; by default any. */
export function waitsOf(state: ClusterState, name: string, now: number, node?: string): Wait[] {
  const group = state.durable.groups[name];
  const held = group === undefined ? [] : coveredElsewhere(state, group, now, node);
  const unready = notReady(state, name, now);
  return [
    ...held.map((one): Wait => ({ for: 'release', ...one })),
    ...unready.map((other): Wait => ({ for: 'dependency', group: other })),
    ...movedResourceWaits(state, name, now).filter((wait) => !unready.includes(wait.group)),
  ];
}

export function movedResourceWaits(state: ClusterState, from: string, now: number): Wait[] {
  const { groups } = state.durable;
  const awaited = groups[from] === undefined ? [] : awaitedGroups(state, groups[from], now);
  return awaited
    .filter((group) => groups[group] !== undefined)
    .map((group) => ({ for: 'moved-resource', group, from }));
}
