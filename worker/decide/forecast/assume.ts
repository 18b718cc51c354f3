/** The assumptions of a forecast: checks them, and puts them into the state. */

import { isUpcoming } from '../../../messages/operations.ts';
import type { ProblemCode } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { nearest } from '../../../schemas/spelling.ts';
import { decide } from '../decide.ts';
import type { Foretold } from '../documents/examine.ts';
import { timingOf } from '../leases/lease.ts';
import { withDurable, withoutKeys } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { presentStatus } from './present.ts';

export interface WhatIf {
  /** These nodes lose power. */
  readonly down: readonly string[];
  /** These are drained. */
  readonly standby: readonly string[];
  /** These groups are moved; without `to` to the next in line. */
  readonly move: readonly { readonly group: string; readonly to?: string | undefined }[];
  /** These are stopped. */
  readonly stop: readonly string[];
  /** The coordinator goes away and stays away. */
  readonly coordinatorDown: boolean;
  /** This is applied. */
  readonly config: Config | null;
  /** What nodes have answered about it. Left out: none was asked. */
  readonly foretold?: Foretold;
}

export interface NotAssumed {
  readonly code: ProblemCode;
  readonly detail: string;
}

/** @returns why this cannot be assumed; undefined if it can. */
export function assumptionProblem(
  { durable }: ClusterState,
  { down, standby, config }: WhatIf,
): NotAssumed | undefined {
  const joined = Object.values(durable.nodes).filter((node) => !node.removed);
  const names = [
    ...new Set([...joined.map(({ name }) => name), ...(durable.config?.nodes ?? []), ...(config?.nodes ?? [])]),
  ];
  for (const node of [...down, ...standby]) {
    if (names.includes(node)) continue;
    const meant = nearest(node, names);
    const suggestion = meant === undefined ? '.' : `; did you mean ${meant}?`;
    return { code: 'node-unknown', detail: `no node ${node}${suggestion} There are: ${names.join(', ') || 'none'}` };
  }
  return undefined;
}

/** A forecast answers for its assumptions alone: it leaves out what the coordinator would do later by the clock. */
export function withoutPlans(state: ClusterState): ClusterState {
  const { operations } = state.durable;
  const timed = Object.values(operations).filter(
    (one) => isUpcoming(one) || (one.trial ?? one.roundTrip) !== undefined,
  );
  if (timed.length === 0) return state;
  return withDurable(state, {
    operations: withoutKeys(
      operations,
      timed.map(({ id }) => id),
    ),
  });
}

/** Does what operators would do: applies the document, drains nodes, stops and moves groups. If one action is refused, all are. */
export function assumed(
  state: ClusterState,
  { standby, stop, move, config }: WhatIf,
  now: number,
): { readonly state: ClusterState; readonly refused?: NotAssumed } {
  const actions = [
    ...(config === null ? [] : [{ type: 'apply', config } as const]),
    ...standby.map((node) => ({ type: 'node-standby', node, operation: `forecast-${node}` }) as const),
    ...stop.map((group) => ({ type: 'group-stop', group, operation: `forecast-stop-${group}` }) as const),
    ...move.map(({ group, to = null }) => ({ type: 'move', group, to, operation: `forecast-move-${group}` }) as const),
  ];
  let next = state;
  for (const action of actions) {
    const outcome = decide(next, action, now);
    if (outcome.refused !== undefined) return { state, refused: outcome.refused };
    next = outcome.state;
  }
  return { state: next };
}

export type Liveliness =
  /** It reports; or the coordinator has just started and cannot know better yet. */
  | 'alive'
  | 'unheard'
  /** It has missed all its retries, and does not count as lost yet. */
  | 'silent'
  | 'gone';

/** Whether each node takes part in the forecast. */
export function liveliness(state: ClusterState, now: number): ReadonlyMap<string, Liveliness> {
  const { renewMs, retries, retryMs } = timingOf(state);
  const { nodes } = presentStatus(state, now);
  const verdict = (name: string): Liveliness => {
    const shown = nodes[name];
    if (shown === undefined || !shown.joined || shown.state === 'lost' || shown.state === 'removed') return 'gone';
    if (shown.lastSeenMs === null) return 'unheard';
    return shown.lastSeenMs > 1.25 * renewMs + retries * retryMs ? 'silent' : 'alive';
  };
  return new Map(Object.keys(nodes).map((name) => [name, verdict(name)]));
}
