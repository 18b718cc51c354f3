/** Validates the assumptions of a forecast and applies them to the state. */

import { isUpcoming } from '../../../messages/operations.ts';
import type { Status } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import { PAUSE_DEFAULT_MS } from '../../../schemas/limits.ts';
import { nearest } from '../../../schemas/spelling.ts';
import { statusOf } from '../cluster-status.ts';
import { decide } from '../decide.ts';
import type { PreflightResults } from '../documents/preflight.ts';
import { promotionViolation } from '../instances/eligibility.ts';
import { needsDecision } from '../instances/messages.ts';
import { timingOf } from '../leases/lease.ts';
import { isDatabase, isMultiPrimary, promoterOf } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { memoized } from '../model/memo.ts';
import { mapGroups, membersOf, withDurable, withNode, withoutKeys } from '../model/records.ts';
import type { Member } from '../model/role-state.ts';
import type { ClusterState } from '../model/state.ts';
import { slotHolder } from '../status/slot.ts';

export interface WhatIf {
  /** These nodes lose power. */
  readonly down: readonly string[];
  /** These nodes are drained. */
  readonly standby: readonly string[];
  /** These nodes enter maintenance. */
  readonly maintenance?: readonly string[] | undefined;
  /** These nodes are removed, even if they run groups. */
  readonly remove?: readonly string[] | undefined;
  /** These groups are moved; without `to`, to the best candidate. */
  readonly move: readonly { readonly group: string; readonly to?: string | undefined }[];
  /** These groups are stopped. */
  readonly stop: readonly string[];
  /** The coordinator goes away and stays away. */
  readonly coordinatorDown: boolean;
  /** This configuration is applied. */
  readonly config: Config | null;
  /** The nodes' preflight results for `config`. Absent if no node was asked. */
  readonly preflight?: PreflightResults;
}

export const NO_ASSUMPTIONS: WhatIf = {
  down: [],
  standby: [],
  move: [],
  stop: [],
  coordinatorDown: false,
  config: null,
};

export type Rejection = NonNullable<Outcome['refused']>;

const cachedStatus = memoized((state, _all, now) => statusOf(state, now));

/** The status at the start of a forecast. Cached, because in the largest cluster it takes a whole time slice. */
export const presentStatus = (state: ClusterState, now: number): Status => cachedStatus(state, '', now);

/** Rejects assumptions that name an unknown node. */
export function unknownNode(state: ClusterState, { down, standby, config }: WhatIf): Rejection | undefined {
  const names = [...new Set([...membersOf(state), ...(state.durable.config?.nodes ?? []), ...(config?.nodes ?? [])])];
  for (const node of [...down, ...standby]) {
    if (names.includes(node)) continue;
    const meant = nearest(node, names);
    const suggestion = meant === undefined ? '.' : `; did you mean ${meant}?`;
    return { code: 'node-unknown', detail: `no node ${node}${suggestion} There are: ${names.join(', ') || 'none'}` };
  }
  return undefined;
}

/** Removes timed operations and the maintenance slot, so that the forecast shows the effect of its assumptions alone. */
export function withoutTimedOperations(before: ClusterState): ClusterState {
  const holder = slotHolder(before);
  const state = holder === undefined ? before : withNode(before, { ...holder, slot: undefined });
  const { operations } = state.durable;
  const timed = Object.values(operations)
    .filter((one) => isUpcoming(one) || (one.trial ?? one.roundTrip) !== undefined)
    .map(({ id }) => id);
  return timed.length === 0 ? state : withDurable(state, { operations: withoutKeys(operations, timed) });
}

/** Applies the document, drains nodes, and stops and moves groups. If one action is refused, all are. */
export function assumed(
  state: ClusterState,
  { standby, maintenance = [], remove = [], stop, move, config }: WhatIf,
  now: number,
): { readonly state: ClusterState; readonly refused?: Rejection } {
  const actions = [
    ...(config === null ? [] : [{ type: 'apply', config } as const]),
    ...standby.map((node) => ({ type: 'node-standby', node, operation: `forecast-${node}` }) as const),
    ...maintenance.map(
      (node) => ({ type: 'node-maintenance', node, forMs: PAUSE_DEFAULT_MS, reason: 'assumed' }) as const,
    ),
    ...remove.map((node) => ({ type: 'node-remove', node, force: true }) as const),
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

export type Liveness =
  | 'alive'
  /** The coordinator has just started and has no report yet. The node is assumed to be alive. */
  | 'unheard'
  /** The node has missed all its retries, but does not count as lost yet. */
  | 'silent'
  | 'gone';

/** Whether each node takes part in the forecast. */
export function liveness(state: ClusterState, now: number): ReadonlyMap<string, Liveness> {
  const { renewMs, retries, retryMs } = timingOf(state);
  const { nodes } = presentStatus(state, now);
  const verdict = (name: string): Liveness => {
    const shown = nodes[name];
    if (shown === undefined || !shown.joined || shown.state === 'lost' || shown.state === 'removed') return 'gone';
    if (shown.lastSeenMs === null) return 'unheard';
    return shown.lastSeenMs > 1.25 * renewMs + retries * retryMs ? 'silent' : 'alive';
  };
  return new Map(Object.keys(nodes).map((name) => [name, verdict(name)]));
}

/** Model agents report no probes, so each database instance is assumed to stay as promotable as it is now. */
export function withoutProbes(before: ClusterState, now: number): ClusterState {
  return mapGroups(before, (database) => {
    if (!isDatabase(database)) return database;
    const promoter = promoterOf(before, database.name);
    if (isMultiPrimary(before, database.name) || promoter === undefined) return database;
    const members = Object.entries(database.roles.members).map(([node, member]): [string, Member] => {
      if (member.probe === undefined) return [node, member];
      const violation = promotionViolation({ state: before, promoter, database, node, now });
      const isFit = violation === undefined || !needsDecision(violation);
      return [node, { ...member, probe: undefined, standing: isFit ? member.standing && 'current' : 'stale' }];
    });
    return { ...database, roles: { ...database.roles, members: Object.fromEntries(members) } };
  });
}
