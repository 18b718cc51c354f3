/** `near`: what speaks for a node because of the groups that run there, or are about to. It never speaks against one. */

import type { Reason } from '../../../schemas/api/decisions.ts';
import type { ClusterState } from '../model/state.ts';
import { choosesBefore } from './precedence.ts';
import { goingTo, type Outlook, steadyNode } from './related.ts';

/** For the last entry: more than `prefer`, a copy and `on` together. Each entry before it adds the same again. */
const NEAR = 1_000;

const entriesOf = ({ durable }: ClusterState, name: string) => durable.config?.groups[name]?.near ?? [];

/** The weight of all entries of the group together. */
export function mostByNear(state: ClusterState, name: string): number {
  const { length } = entriesOf(state, name);
  return (NEAR * length * (length + 1)) / 2;
}

export function inFavourByNear(
  state: ClusterState,
  name: string,
  node: string,
  now: number,
  outlook: Outlook,
): Reason[] {
  return entriesOf(state, name).flatMap(({ group, not = false }, index, { length }): Reason[] => {
    const nodes = nodesSeen(state, name, group, now, outlook);
    if (nodes.length === 0 || nodes.includes(node) === not) return [];
    const entry = `${not ? 'away from' : 'near'} ${group}`;
    return [{ rule: 'prefer', entry, near: group, weight: NEAR * (length - index) }];
  });
}

function nodesSeen(state: ClusterState, name: string, other: string, now: number, outlook: Outlook): readonly string[] {
  if (choosesBefore(state, other, name)) return goingTo(outlook, other);
  const node = steadyNode(state, other, now);
  return node === undefined ? [] : [node];
}

/** Of an entry that closes a circle. It may keep its group from failing back, but never moves it: the groups would chase each other. */
export function onlyHolds(state: ClusterState, name: string, reason: Reason): boolean {
  return reason.rule === 'prefer' && reason.near !== undefined && !choosesBefore(state, reason.near, name);
}
