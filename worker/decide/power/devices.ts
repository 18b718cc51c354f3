/** F4: the devices that can switch a node off, and whether their answer proves anything. */
import type { Device, Unfenceable } from '../../../schemas/api/power.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { FENCES_POWER } from '../../../schemas/wire/capabilities.ts';
import type { DeviceReport } from '../../../schemas/wire/power.ts';
import { timingOf } from '../leases/lease.ts';
import { isSilent, liveNode, lostSince } from '../leases/liveness.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import type { DeviceRecord, PowerRecord } from '../model/power-state.ts';
import { isEqual, membersOf, supports, withNode } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';

/** A lease can outlast this many reboots of its owner and still be covered by a proof. */
const INCARNATIONS_KEPT = 8;
const NO_POWER: PowerRecord = { devices: {}, incarnations: [], failures: 0 };

export const powerOf = ({ durable }: ClusterState, node: string): PowerRecord => durable.nodes[node]?.power ?? NO_POWER;

export function withPower(state: ClusterState, node: string, change: Partial<PowerRecord>): ClusterState {
  const record = state.durable.nodes[node];
  const power = { ...powerOf(state, node), ...change };
  return record === undefined || isEqual(record.power, power) ? state : withNode(state, { ...record, power });
}

export function withDevice(
  state: ClusterState,
  node: string,
  via: string,
  change: Partial<DeviceRecord>,
): ClusterState {
  const { devices } = powerOf(state, node);
  const device = devices[via];
  return device ? withPower(state, node, { devices: { ...devices, [via]: { ...device, ...change } } }) : state;
}

export function verificationOf(state: ClusterState, node: string, via: string): Device['verification'] {
  const { evidence = 'none', identity = '' } = powerOf(state, node).devices[via] ?? {};
  if (evidence !== 'read-on') return evidence;
  // clones and cheap mainboards share one UUID
  const named = membersOf(state).filter((one) =>
    (state.volatile.nodes[one]?.hardware ?? powerOf(state, one).hardware)?.ids.includes(identity),
  );
  return named.length === 1 && named[0] === node ? 'identity' : 'none'; // mutant: device-verified/identity
}

export function isVerified(state: ClusterState, node: string, via: string): boolean {
  return ['identity', 'fence'].includes(verificationOf(state, node, via));
}

/** Why no device can prove the node off; undefined if one can. */
export function unfenceable(state: ClusterState, node: string): Unfenceable | undefined {
  const { devices, hardware } = powerOf(state, node);
  if (hostsCoordinator(state, node)) return 'hosts-coordinator';
  if (Object.keys(devices).length === 0) return 'no-device';
  const record = state.durable.nodes[node];
  if (record?.agentVersion !== null && !supports(record, FENCES_POWER)) return 'agent-too-old';
  if (hardware?.hibernates === true) return 'hibernates'; // mutant: power/hibernates
  return hardware && Object.keys(devices).some((via) => isVerified(state, node, via)) ? undefined : 'unverified';
}

function hostsCoordinator(state: ClusterState, node: string): boolean {
  const { machine, nodes } = state.volatile;
  if (machine === undefined) return false;
  if (nodes[node] !== undefined) return nodes[node].machine === machine;
  if (Object.values(nodes).some((other) => other.machine === machine)) return false;
  return powerOf(state, node).hostsCoordinator === true;
}

/** For data that comes from a coordinator on another machine. */
export function withoutCoordinatorHost(before: ClusterState): ClusterState {
  return membersOf(before)
    .filter((node) => powerOf(before, node).hostsCoordinator)
    .reduce((state, node) => withPower(state, node, { hostsCoordinator: false }), before);
}

export const isReporting = (state: ClusterState, node: string, now: number): boolean =>
  lostSince(state, node, now) === undefined && !isSilent(state, node, now);

/** The reporting nodes that have a device for this one: verified devices first, then healthy ones. */
export function executorsOf(state: ClusterState, node: string, now: number): string[] {
  const { devices } = powerOf(state, node);
  const rank = (via: string) => (isVerified(state, node, via) ? 0 : 2) + (devices[via]?.state === 'failed' ? 1 : 0);
  return Object.keys(devices)
    .filter((via) => isReporting(state, via, now) && liveNode(state, via)?.leaving === false)
    .toSorted((a, b) => rank(a) - rank(b));
}

/** The node's own clock at `now`. It uses `lastSeenAt`, so that a forward clock step does not postpone a refutation. */
export function nodeClock(state: ClusterState, node: string, now: number): DeviceRecord['offAt'] {
  const live = state.volatile.nodes[node];
  return live && { incarnation: live.incarnation, machine: live.machine, sentMs: live.sentMs + now - live.lastSeenAt };
}

/** Stores the reported devices, hardware and incarnations, because a proof is needed when the node no longer reports. */
export function updateDevices(before: ClusterState, now: number): Outcome {
  const reported = Object.values(before.volatile.nodes).flatMap(({ devices = [] }) => devices.map(({ node }) => node));
  const targets = membersOf(before).filter((node) => before.durable.nodes[node]?.power || reported.includes(node));
  return foldSteps(before, targets, (state, node) => {
    const next = withPower(state, node, powerAfter(state, node, now));
    return { state: next, effects: deviceEvents(state, next, node, now) };
  });
}

function powerAfter(state: ClusterState, node: string, now: number): Partial<PowerRecord> {
  const stored = powerOf(state, node);
  const live = liveNode(state, node);
  const hardware = live?.hardware ?? stored.hardware;
  const known = isEqual(hardware?.ids, (stored.hardware ?? hardware)?.ids) ? stored : NO_POWER; // mutant: device-verified/hardware
  const devices: Record<string, DeviceRecord> = {};
  for (const via of membersOf(state).toSorted()) {
    if (via === node || !supports(state.durable.nodes[via], FENCES_POWER)) continue;
    const reports = state.volatile.nodes[via]?.devices;
    const report = reports?.find((one) => one.node === node);
    const device = reports ? report && deviceAfter(state, via, report, known.devices[via], now) : known.devices[via];
    if (device !== undefined) devices[via] = device;
  }
  const incarnations = [...new Set([live?.incarnation ?? [], known.incarnations].flat())].slice(0, INCARNATIONS_KEPT);
  const isHealthy = isReporting(state, node, now) && live?.leftovers.length === 0;
  const hasRecovered = Object.entries(devices).some(([via, one]) => {
    const was = known.devices[via];
    return !isFaulty(one) && (isFaulty(was) || (was?.state === 'on' && one.state === 'off'));
  });
  return {
    devices,
    hardware,
    incarnations,
    hostsCoordinator: hostsCoordinator(state, node),
    failures: isHealthy || hasRecovered ? 0 : stored.failures,
  };
}

function deviceAfter(
  state: ClusterState,
  via: string,
  { node, probedMs, ...report }: DeviceReport,
  stored: DeviceRecord | undefined,
  now: number,
): DeviceRecord {
  const known = stored?.entry === report.entry ? stored : undefined; // mutant: device-verified/entry
  // a restarted agent has not probed it yet, or cannot read its identity now
  const { state: reads, detail } = report.state === 'unknown' ? (known ?? report) : report;
  const { entry, agents, identity = known?.identity } = report;
  const isSameMachine = (known?.identity ?? identity) === identity;
  let { evidence = 'none', offAt } = (isSameMachine && known) || {};
  const target = liveNode(state, node);
  if (offAt !== undefined && target !== undefined && target.incarnation !== offAt.incarnation) {
    offAt = undefined;
    if (evidence === 'pending') evidence = 'fence';
  }
  if (evidence === 'none' && reads === 'on') evidence = 'read-on';
  if (evidence !== 'refuted' && probedMs !== undefined && beganAfterBoot(state, node, via, probedMs))
    offAt ??= nodeClock(state, node, now);
  return { entry, agents, state: reads, detail, identity, evidence, offAt };
}

/** True if the executor's probe began when the node's current incarnation was already reporting. */
function beganAfterBoot(state: ClusterState, node: string, via: string, probedMs: number): boolean {
  const [target, executor] = [liveNode(state, node), liveNode(state, via)];
  if (target?.firstSeenAt === undefined || executor?.firstSeenAt === undefined) return false;
  // a sudden delay of more than L makes the executor lost, which resets `firstSeenAt`
  const earliest = executor.reportedAt - (executor.sentMs - probedMs) - timingOf(state).leaseMs;
  return earliest > Math.max(target.firstSeenAt, executor.firstSeenAt);
}

const isFaulty = (device: DeviceRecord | undefined) => device?.state === 'failed' || device?.evidence === 'refuted';

export function deviceEvents(before: ClusterState, after: ClusterState, node: string, now: number): Effect[] {
  if (before === after) return [];
  const [old, current] = [powerOf(before, node).devices, powerOf(after, node).devices];
  return Object.keys({ ...old, ...current }).flatMap((via) => {
    const [was, is, about] = [old[via], current[via], { node, via }];
    const effects: Effect[] = [];
    if (is?.evidence === 'refuted' && was?.evidence !== 'refuted')
      effects.push(event(now, 'device.failed/refuted', about));
    if (is?.state === 'failed' && was?.state !== 'failed')
      effects.push(event(now, 'device.failed', { ...about, reason: is.detail }));
    if (isFaulty(was) && !isFaulty(is)) effects.push(event(now, 'device.healthy', about));
    if (isVerified(after, node, via) !== isVerified(before, node, via) && is?.evidence !== 'refuted')
      effects.push(event(now, isVerified(after, node, via) ? 'device.verified' : 'device.unverified', about));
    return effects;
  });
}
