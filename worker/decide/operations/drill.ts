/**
 * A drill tests whether each group would survive a coordinator outage. Agents simulate one and report the groups they
 * would have stopped (node-agent/leases/keeper/drill.ts). No grant, renewal or order depends on a drill.
 */

import { drilledText, withoutResult, wouldStop } from '../../../messages/drill.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { Drilled, DrilledGroup } from '../../../schemas/api/drill.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { formatDuration, formatElapsed } from '../../../schemas/duration.ts';
import { noticesOutageMs } from '../../../schemas/lease-timing.ts';
import { namesText } from '../../../schemas/phrases.ts';
import { ABSTAINS, DELAYS_ABSTENTION, DRILLS } from '../../../schemas/wire/capabilities.ts';
import type { DrillOrder } from '../../../schemas/wire/drill.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { currentOwner, isHeldBy, ownerNamed, timingOf } from '../leases/lease.ts';
import { abstainAfterMs, abstentionDelayMs } from '../leases/outage-windows.ts';
import type { EventOf, Outcome } from '../model/events.ts';
import { withGroupNames } from '../model/group-names.ts';
import { refuse } from '../model/outcome.ts';
import { isEqual, iso, supports, withOperation, withUpdatedOperation } from '../model/records.ts';
import type { ClusterState, Durable } from '../model/state.ts';
import { windowsOfGroups } from '../status/outage-windows.ts';
import { finish } from './operations.ts';

type Drill = Operation & { readonly drill: Drilled };

const isDrill = (operation: Operation): operation is Drill => operation.drill !== undefined;

const activeDrill = ({ operations }: Durable): Drill | undefined => Object.values(operations).find(isDrill);

const startOf = ({ startedAt }: Operation): number => Date.parse(startedAt);

export function onDrill(state: ClusterState, { forMs, operation: id }: EventOf<'drill'>, now: number): Outcome {
  const refused = (detail: string) => refuse(state, 'not-possible', detail);
  const other = activeDrill(state.durable);
  if (other !== undefined)
    return refused(
      `a drill is under way, ${other.id}, and only one can run at a time; \`holdfast op cancel ${other.id}\` ends it`,
    );
  if (state.durable.restored !== null)
    return refused(
      'the coordinator’s data was restored, and nothing is granted before every node has reported: run the drill after that',
    );
  const { leaseMs, renewMs } = timingOf(state);
  if (forMs < leaseMs + renewMs)
    return refused(
      `a lease lasts ${formatDuration(leaseMs)} without any answer, so a drill of ${formatDuration(forMs)} would find nothing; the shortest is ${formatDuration(leaseMs + renewMs)}`,
    );
  const configs = Object.values(state.durable.config?.groups ?? {});
  const groups = Object.fromEntries(configs.map((config) => [config.name, initialVerdict(state, config, now)]));
  const owners = configs.flatMap(({ name }) => (groups[name]?.verdict === 'unknown' ? (groups[name].node ?? []) : []));
  if (owners.length === 0)
    return refused('no node runs a group whose lease an outage could end, so there is nothing to test');
  if (!owners.some((node) => supports(state.durable.nodes[node], DRILLS)))
    return refused(`the agents of ${namesText([...new Set(owners)])} are too old for drills; upgrade them`);
  const judged = configs.flatMap(({ name }) => (groups[name]?.verdict === 'unknown' ? [name] : []));
  const drill: Drilled = { forMs, done: [], ...windowsOfGroups(state, judged), groups };
  const progress = progressText(drill, now);
  return {
    state: withOperation(state, { id, kind: 'start', group: null, node: null, progress, drill }, now),
    effects: [],
  };
}

/** The group's verdict before its owner has reported one. */
function initialVerdict(state: ClusterState, { name, everywhere, requires }: GroupConfig, now: number): DrilledGroup {
  if (everywhere === true)
    return { verdict: 'goes-on', node: null, reason: 'it runs on each of its nodes, and needs no lease' };
  const node = ownerNamed(state, name, now);
  if (node === undefined) return { verdict: 'idle', node: null };
  if (requires === 'uplink') {
    const { leaseMs, stopMs } = timingOf(state);
    const reason = 'as configured (`requires: uplink`)';
    return { verdict: 'stops', node, afterMs: leaseMs - stopMs, wanted: true, reason };
  }
  if (!supports(state.durable.nodes[node], DRILLS))
    return { verdict: 'unknown', node, reason: `the agent of ${node} is too old` };
  return { verdict: 'unknown', node, reason: `${node} has not reported yet` };
}

function progressText(drill: Drilled, began: number): string {
  const found = wouldStop(drill).length === 0 ? '' : `; so far ${drilledText(drill)}`;
  return `as if the coordinator were away, until ${iso(began + drill.forMs)}${found}`;
}

/** The drill order in the reply to this node, if a drill is running. */
export function drillFor(state: ClusterState, node: string, now: number): DrillOrder | undefined {
  const operation = activeDrill(state.durable);
  if (operation === undefined) return undefined;
  const { forMs } = operation.drill;
  // The clock may have stepped since the drill began.
  const leftMs = Math.min(forMs, Math.max(0, startOf(operation) + forMs - now));
  const after = (ms: number) => Object.keys(state.durable.nodes).filter((one) => abstentionDelayMs(state, one) === ms);
  const noticedMs = noticesOutageMs(timingOf(state));
  const afterMs = abstainAfterMs(state) ?? 0;
  // An older agent does not know the delay, and assumes that such voters never abstain.
  const isDelayed = afterMs > noticedMs && supports(state.durable.nodes[node], DELAYS_ABSTENTION);
  const delayed = isDelayed ? { delayed: { nodes: after(afterMs), afterMs } } : {};
  return { id: operation.id, leftMs, abstainers: after(noticedMs), ...delayed };
}

/**
 * Runs last for every event. Records an agent's results, and ends the drill when every owner has finished or a real
 * failure occurs.
 * @param report undefined if the event is not a report.
 */
export function followDrill(
  before: ClusterState,
  state: ClusterState,
  report: Report | undefined,
  now: number,
): Outcome {
  const operation = activeDrill(state.durable);
  if (operation === undefined) return { state, effects: [] };
  const reported = report?.drill?.id === operation.id ? withGroupNames(state.durable, report) : undefined;
  const drill = reported === undefined ? operation.drill : withFindings(before, state, operation, reported, now);
  const next = advance(state, { ...operation, drill }, now);
  if (next.state !== 'running') return finish(state, next, now);
  if (next.progress === operation.progress && isEqual(drill, operation.drill)) return { state, effects: [] };
  return { state: withUpdatedOperation(state, next), effects: [] };
}

/** The verdict `stops` is final, even if the group changes its owner. */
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
    const reason = silent.length === 0 ? undefined : `${namesText(silent)} gave no promise`;
    groups[name] = { verdict: 'stops', node, afterMs, ...(reason === undefined ? {} : { reason }) };
  }
  return { ...drill, done: isOver && !drill.done.includes(node) ? [...drill.done, node] : drill.done, groups };
}

/**
 * A DRBD Primary that loses a peer freezes writes until the coordinator records the loss, unless the peer abstains.
 * @param afterMs the time since the drill began.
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
  const failure =
    state.durable.restored !== null
      ? 'the coordinator’s data was restored'
      : Object.keys(drill.groups)
          .filter((name) => drill.groups[name]?.node !== null)
          .map((name) => failureOf(state, name, began))
          .find((what) => what !== undefined);
  if (failure !== undefined) {
    const progress = `aborted after ${formatElapsed(now - began)}, because of a real failure: ${failure}; until then ${drilledText(drill)}`;
    return { ...operation, state: 'cancelled', progress };
  }
  const owners = Object.values(state.durable.groups).flatMap((group) => {
    const owner = drill.groups[group.name] === undefined ? undefined : currentOwner(state, group, now);
    if (owner === undefined) return [];
    const record = state.durable.nodes[owner];
    return supports(record, DRILLS) && record?.lost !== true ? [owner] : [];
  });
  if (owners.some((node) => !drill.done.includes(node))) return { ...operation, progress: progressText(drill, began) };
  const hasPassed = wouldStop(drill).length + withoutResult(drill).length === 0;
  return { ...operation, state: hasPassed ? 'succeeded' : 'failed', progress: drilledText(drill) };
}

/** A real failure of the group since that time. An orderly release does not count. */
function failureOf({ durable }: ClusterState, name: string, since: number): string | undefined {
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
