/** Forecasts every single failure. To save time, only the groups that a failure can affect are simulated. */

import { isServed } from '../../../messages/takeover.ts';
import type { Failures, Simulation } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { Incremental } from '../../../schemas/document/incremental.ts';
import { computedOnce } from '../model/memo.ts';
import { iso, withDurable } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import type { Rejection, WhatIf } from './assume.ts';
import { NO_ASSUMPTIONS, presentStatus } from './assume.ts';
import { beginForecast } from './forecast.ts';

/**
 * Events × groups in one time slice, which renewals have to wait for. In the largest cluster that is two events, each a
 * report that takes 1 to 2 ms.
 */
const WORK_PER_SLICE = 400;

type Simulated = { readonly simulation: Simulation } | { readonly refused: Rejection };

/** Runs a forecast in time slices. Renewals are answered between them. */
export function* simulated(state: ClusterState, whatIf: WhatIf, now: number): Incremental<Simulated> {
  const begun = beginForecast(state, whatIf, now);
  if ('refused' in begun) return begun;
  const groups = Object.keys((whatIf.config ?? state.durable.config)?.groups ?? {}).length;
  const events = Math.ceil(WORK_PER_SLICE / Math.max(1, groups));
  while (!begun.forecast.advance(events)) yield;
  return { simulation: begun.forecast.result() };
}

/** @param place the node on which the coordinator runs, if it is one of the cluster: they fail together. */
export function* failures(state: ClusterState, now: number, place: string | undefined): Incremental<Failures> {
  const { durable } = state;
  const found: Failures['failures'] = [];
  const nodes = Object.entries(presentStatus(state, now).nodes).filter(
    ([, node]) => node.joined && (node.state === 'ready' || node.state === 'standby'),
  );
  for (const [node] of nodes) {
    yield;
    const whatIf = { ...NO_ASSUMPTIONS, down: [node], coordinatorDown: node === place };
    const concerned = node === place ? state : concernedBy(state, node, now);
    found.push({ node, groups: interruptedIn(yield* simulated(concerned, whatIf, now), node) });
  }
  yield;
  const alone = yield* simulated(state, { ...NO_ASSUMPTIONS, coordinatorDown: true }, now);
  found.push({ node: null, groups: interruptedIn(alone, null) });
  return {
    schema: 'holdfast/failures/v1',
    cluster: durable.cluster,
    at: iso(now),
    revision: durable.revision,
    failures: found,
  };
}

/** Status fields that change constantly and do not affect a forecast. */
const VOLATILE_FIELDS: readonly string[] = ['at', 'lastSeenMs', 'unheardMs', 'remainingMs', 'position', 'lag'];

/** The cache key for {@link failures}, derived from the status. */
export function basisOfFailures(state: ClusterState, now: number, place: string | undefined): string {
  return JSON.stringify([place, presentStatus(state, now)], (key, value) =>
    VOLATILE_FIELDS.includes(key) ? undefined : value,
  );
}

type Interrupted = Failures['failures'][number]['groups'];

/** @param failed the node; null: the coordinator alone. */
function interruptedIn(result: Simulated, failed: string | null): Interrupted {
  if ('refused' in result) return {};
  return Object.fromEntries(
    Object.entries(result.simulation.groups).flatMap(([name, group]) => {
      const { before, after, candidates: _, ...fate } = group;
      const { how } = fate;
      // a group that is already down is no consequence of the failure
      if (how === 'stays' || how === 'starts' || !isServed(before?.state)) return [];
      if (how !== 'down') return [[name, { ...fate, to: after?.owner ?? null }]];
      const reason = reasonWithout(failed, group);
      return [[name, { ...fate, to: null, ...(reason === undefined ? {} : { reason }) }]];
    }),
  );
}

/** Why the group would be down, apart from the loss of the failed node itself. */
function reasonWithout(failed: string | null, { after, candidates }: Simulation['groups'][string]): string | undefined {
  const isOnlyOne = candidates.length > 0 && candidates.every(({ node }) => node === failed);
  return isOnlyOne ? 'no other node is in its `on` list' : after?.reason;
}

/** Reduces the cluster to the groups that involve the node, and the groups linked to those by constraints. */
function concernedBy(state: ClusterState, node: string, now: number): ClusterState {
  const { durable, volatile } = state;
  const { config } = durable;
  if (config === null || areEntangled(state, now)) return state;
  const concerns = ({ name, lease, target }: GroupRecord) =>
    lease?.owner === node ||
    target?.node === node ||
    volatile.awaited[name]?.node === node ||
    volatile.yields[name]?.to === node ||
    (config.groups[name]?.everywhere === true && config.groups[name].on.includes(node));
  const concerned = Object.values(durable.groups).filter(concerns);
  const names = new Set(concerned.map(({ name }) => name));
  const related = relatedIn(config);
  // the iteration also visits the names that it adds
  for (const name of names) for (const other of related.get(name) ?? []) names.add(other);
  const these = <T>(groups: Readonly<Record<string, T>>) =>
    Object.fromEntries(Object.entries(groups).filter(([name]) => names.has(name)));
  return withDurable(state, { config: { ...config, groups: these(config.groups) }, groups: these(durable.groups) });
}

/** True if unrelated groups can block each other: the data is in doubt (C7), or a resource has changed group (C8). */
function areEntangled({ durable, volatile }: ClusterState, now: number): boolean {
  if (durable.restored !== null || volatile.doubtUntil > now) return true;
  return Object.values(durable.groups).some(
    ({ lease, everywhere }) =>
      lease?.things !== undefined || Object.values(everywhere?.nodes ?? {}).some(({ things }) => things !== undefined),
  );
}

/** By group, the groups that share a constraint with it, in either direction. */
const relatedIn = computedOnce((config: Config): ReadonlyMap<string, ReadonlySet<string>> => {
  const related = new Map(Object.keys(config.groups).map((name) => [name, new Set<string>()]));
  for (const { name, after, looselyAfter = [], with: leaders, apart, near = [] } of Object.values(config.groups))
    for (const other of [...after, ...leaders, ...apart, ...[...looselyAfter, ...near].map(({ group }) => group)]) {
      related.get(name)?.add(other);
      related.get(other)?.add(name);
    }
  return related;
});
