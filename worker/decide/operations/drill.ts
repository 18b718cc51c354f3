/**
 * Drills: would each group go on if the coordinator were away? For the time of a drill the agents judge their leases as if it were, and tell what they would
 * have stopped (node-agent/leases/keeper/drill.ts). Nothing that is granted, renewed or ordered depends on a drill: only `operations` know of it.
 */

import { drilledText, untold, wouldStop } from '../../../messages/drill.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Drilled, DrilledGroup } from '../../../schemas/api/drill.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { formatDuration, lasting } from '../../../schemas/duration.ts';
import { noticesOutageMs } from '../../../schemas/limits.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { ABSTAINS, DELAYS_ABSTENTION, DRILLS } from '../../../schemas/wire/abilities.ts';
import type { DrillOrder } from '../../../schemas/wire/drill.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { currentOwner, isHeldBy, timingOf } from '../leases/lease.ts';
import { abstainAfterMs, abstentionDelayMs, windowsOfGroups } from '../leases/outage-windows.ts';
import type { Outcome } from '../model/events.ts';
import { asPeopleSay } from '../model/group-names.ts';
import { refuse } from '../model/outcome.ts';
import { isEqual, iso, supports, withChanged, withOperation } from '../model/records.ts';
import type { ClusterState, Durable } from '../model/state.ts';
import { finish } from './operations.ts';

type Drill = Operation & { readonly drill: Drilled };

const isDrill = (operation: Operation): operation is Drill => operation.drill !== undefined;

const underWay = ({ operations }: Durable): Drill | undefined => Object.values(operations).find(isDrill);

const startOf = ({ startedAt }: Operation): number => Date.parse(startedAt);

export function onDrill(
  state: ClusterState,
  { forMs, operation: id }: { readonly forMs: number; readonly operation: string },
  now: number,
): Outcome {
  const refused = (detail: string) => refuse(state, 'not-possible', detail);
  const other = underWay(state.durable);
  if (other !== undefined)
    return refused(
      `a drill is under way, ${other.id}, and there is one at a time; \`holdfast op cancel ${other.id}\` ends it`,
    );
  if (state.durable.restored !== null)
    return refused(
      'the coordinator’s data was restored, and nothing is granted before every node has reported: that is no time for a drill',
    );
  const { leaseMs, renewMs } = timingOf(state);
  if (forMs < leaseMs + renewMs)
    return refused(
      `a lease lasts ${formatDuration(leaseMs)} without any answer, so a drill of ${formatDuration(forMs)} would find nothing; the shortest is ${formatDuration(leaseMs + renewMs)}`,
    );
  const configs = Object.values(state.durable.config?.groups ?? {});
  const groups = Object.fromEntries(configs.map((config) => [config.name, outlook(state, config, now)]));
  const owners = configs.flatMap(({ name }) => (groups[name]?.verdict === 'unknown' ? (groups[name].node ?? []) : []));
  if (owners.length === 0)
    return refused('nobody runs a group whose lease an outage could end, so there is nothing to find out');
  if (!owners.some((node) => supports(state.durable.nodes[node], DRILLS)))
    return refused(`the agents of ${namesText([...new Set(owners)])} are too old to tell; upgrade them`);
  const judged = configs.flatMap(({ name }) => (groups[name]?.verdict === 'unknown' ? [name] : []));
  const drill: Drilled = { forMs, done: [], ...windowsOfGroups(state, judged), groups };
  const progress = progressText(drill, now);
  return {
    state: withOperation(state, { id, kind: 'start', group: null, node: null, progress, drill }, now),
    effects: [],
  };
}

/** What can be said of a group before its owner has judged it. */
function outlook(state: ClusterState, { name, everywhere, requires }: GroupConfig, now: number): DrilledGroup {
  if (everywhere === true)
    return { verdict: 'goes-on', node: null, reason: 'it runs on each of its nodes, and needs no lease' };
  const group = state.durable.groups[name];
  const node = group === undefined ? undefined : currentOwner(state, group, now);
  if (node === undefined) return { verdict: 'idle', node: null };
  if (requires === 'uplink') {
    const { leaseMs, stopMs } = timingOf(state);
    const reason = 'as its document wants (`requires: uplink`)';
    return { verdict: 'stops', node, afterMs: leaseMs - stopMs, wanted: true, reason };
  }
  if (!supports(state.durable.nodes[node], DRILLS))
    return { verdict: 'unknown', node, reason: `the agent of ${node} is too old` };
  return { verdict: 'unknown', node, reason: `${node} has told nothing` };
}

function progressText(drill: Drilled, began: number): string {
  const found = wouldStop(drill).length === 0 ? '' : `; so far ${drilledText(drill)}`;
  return `as if the coordinator were away, until ${iso(began + drill.forMs)}${found}`;
}

/** For the reply to this node; undefined: there is no drill. */
export function drillFor(state: ClusterState, node: string, now: number): DrillOrder | undefined {
  const operation = underWay(state.durable);
  if (operation === undefined) return undefined;
  const { forMs } = operation.drill;
  // the clock may have stepped since the beginning
  const leftMs = Math.min(forMs, Math.max(0, startOf(operation) + forMs - now));
  const after = (ms: number) => Object.keys(state.durable.nodes).filter((one) => abstentionDelayMs(state, one) === ms);
  const noticedMs = noticesOutageMs(timingOf(state));
  const afterMs = abstainAfterMs(state) ?? 0;
  // an older agent knows no delay, and judges as if such voters did not abstain
  const isDelayed = afterMs > noticedMs && supports(state.durable.nodes[node], DELAYS_ABSTENTION);
  const delayed = isDelayed ? { delayed: { nodes: after(afterMs), afterMs } } : {};
  return { id: operation.id, leftMs, abstainers: after(noticedMs), ...delayed };
}

/**
 * The last step of every event, when everything else is decided: notes what an agent has found, and ends the drill when every owner has judged to the end, or
 * something really fails.
 * @param report left out: no node has reported.
 */
export function followDrill(
  before: ClusterState,
  state: ClusterState,
  report: Report | undefined,
  now: number,
): Outcome {
  const operation = underWay(state.durable);
  if (operation === undefined) return { state, effects: [] };
  const told = report?.drill?.id === operation.id ? asPeopleSay(state.durable, report) : undefined;
  const drill = told === undefined ? operation.drill : withFindings(before, state, operation, told, now);
  const next = advance(state, { ...operation, drill }, now);
  if (next.state !== 'running') return finish(state, next, now);
  if (next.progress === operation.progress && isEqual(drill, operation.drill)) return { state, effects: [] };
  return { state: withChanged(state, next), effects: [] };
}

/** What an agent would have stopped stays so, whoever runs the group later. */
function withFindings(
  before: ClusterState,
  state: ClusterState,
  operation: Drill,
  report: Report,
  now: number,
): Drilled {
  const { drill } = operation;
  const { isOver = false, forMs = 0, stops = [] } = report.drill ?? {};
  const { node } = report;
  const groups = { ...drill.groups };
  const isOpen = (name: string) => groups[name]?.verdict !== 'stops';
  for (const { group: name } of report.leases) {
    const lease = state.durable.groups[name]?.lease ?? null;
    if (!isOpen(name) || (isOver && forMs === 0) || !isHeldBy(lease, report)) continue;
    const needs = lease.voters.names.filter(
      (voter) => voter !== node && !supports(state.durable.nodes[voter], ABSTAINS),
    );
    const frozen = frozenBy(before, state, report, name, now - startOf(operation));
    if (frozen !== undefined) groups[name] = { verdict: 'stops', node, ...frozen };
    else groups[name] = { verdict: 'goes-on', node, ...(needs.length === 0 ? {} : { needs }) };
  }
  for (const { group: name, afterMs, silent = [] } of stops) {
    if (!isOpen(name)) continue;
    const reason = silent.length === 0 ? undefined : `${namesText(silent)} did not promise to keep out`;
    groups[name] = { verdict: 'stops', node, afterMs, ...(reason === undefined ? {} : { reason }) };
  }
  return { ...drill, done: isOver && !drill.done.includes(node) ? [...drill.done, node] : drill.done, groups };
}

/**
 * A Primary that loses a peer writes nothing before the coordinator has noted it (placement/copies.ts), unless that peer abstains.
 * @param afterMs the time since the beginning.
 */
function frozenBy(
  before: ClusterState,
  state: ClusterState,
  { node, copies = [] }: Report,
  group: string,
  afterMs: number,
): Pick<DrilledGroup, 'afterMs' | 'reason'> | undefined {
  for (const { resource, name, guarded, peers } of copies.filter((copy) => copy.group === group)) {
    const was = before.durable.nodes[node]?.copies?.find((copy) => copy.group === group && copy.resource === resource);
    if (was === undefined || !guarded) continue;
    for (const { host, connection } of peers) {
      if (connection === 'Connected' || was.peers.find((peer) => peer.host === host)?.connection !== 'Connected')
        continue;
      const lost = Object.values(state.durable.nodes).find((one) =>
        one.copies?.some((copy) => copy.name === name && copy.host === host),
      );
      if (lost !== undefined && afterMs >= (abstentionDelayMs(state, lost.name) ?? Infinity)) continue;
      return { afterMs, reason: `DRBD freezes the writes to ${name}, which has lost ${lost?.name ?? host}` };
    }
  }
  return undefined;
}

function advance(state: ClusterState, operation: Drill, now: number): Operation {
  const { drill } = operation;
  const began = startOf(operation);
  const mishap =
    state.durable.restored !== null
      ? 'the coordinator’s data was restored'
      : Object.keys(drill.groups)
          .filter((name) => drill.groups[name]?.node !== null)
          .map((name) => mishapOf(state, name, began))
          .find((what) => what !== undefined);
  if (mishap !== undefined) {
    const progress = `broken off after ${lasting(now - began)}, because something has failed: ${mishap}; until then ${drilledText(drill)}`;
    return { ...operation, state: 'cancelled', progress };
  }
  const judges = Object.values(state.durable.groups).flatMap((group) => {
    const owner = drill.groups[group.name] === undefined ? undefined : currentOwner(state, group, now);
    return owner === undefined ||
      !supports(state.durable.nodes[owner], DRILLS) ||
      state.durable.nodes[owner]?.lost === true
      ? []
      : [owner];
  });
  if (judges.some((node) => !drill.done.includes(node))) return { ...operation, progress: progressText(drill, began) };
  const isWell = wouldStop(drill).length + untold(drill).length === 0;
  return { ...operation, state: isWell ? 'succeeded' : 'failed', progress: drilledText(drill) };
}

/** What has really become of the group since then, if its owner has not given it back in order. */
function mishapOf({ durable }: ClusterState, name: string, since: number): string | undefined {
  const { lease = null, failures = {} } = durable.groups[name] ?? {};
  const [failed] = Object.entries(failures).filter(([, { at }]) => at >= since);
  if (failed !== undefined) return `${name} on ${failed[0]}`;
  if (lease === null) return undefined;
  if (lease.released ? lease.forced === true || lease.failed === true : lease.expired === true)
    return `${lease.owner} has lost ${name}`;
  const { before } = lease;
  if (lease.grantedAt < since || before === undefined || before.how === 'released') return undefined;
  return `${before.owner} has lost ${name}`;
}
