/** Liveness with power fencing: a healthy, verified device makes `confirm-dead` unnecessary. */
import type { Status } from '../../../schemas/api/api.ts';
import { statusOf } from '../../../worker/decide/cluster-status.ts';
import { decide } from '../../../worker/decide/index.ts';
import { coveredElsewhere } from '../../../worker/decide/leases/exclusive-keys.ts';
import { currentOwner } from '../../../worker/decide/leases/lease.ts';
import { unfencedNodes } from '../../../worker/decide/leases/power-off.ts';
import { earlierOwnersOf } from '../../../worker/decide/leases/voters.ts';
import { allGroups } from '../../../worker/decide/model/records.ts';
import { waitReasons } from '../../../worker/decide/status/group-state.ts';
import type { Host } from '../host.ts';
import { fencesPower } from './layout.ts';
import type { Rack } from './rack.ts';

/** F5: the time that nodes get to return after most were lost or have booted. */
export const MASS_LOSS_MS = 60_000;

/** True if a reporting node has a healthy, verified device that can prove this machine off. */
export function isFenceable(rack: Rack, { nodes }: Status, host: Host, isOff = !host.powered): boolean {
  const { hibernates, mayBeSaved } = rack.switchOf(host);
  if (hibernates || (mayBeSaved && isOff) || !fencesPower(host.version)) return false;
  return (nodes[host.node]?.power?.devices ?? []).some(
    ({ via, state, verification }) =>
      rack.hostOf(via)?.powered === true &&
      nodes[via]?.state !== 'lost' &&
      state !== 'failed' &&
      (verification === 'identity' || verification === 'fence'),
  );
}

/** True if the host has a database, and is not fenced for fear of losing its writes. */
export function mayLoseWrites({ server, node }: Host, status: Status | undefined): boolean {
  return server !== undefined && status?.nodes[node]?.power?.awaited?.blocker === 'newer-writes';
}

/** @returns a problem if `confirm-dead` of a fenceable machine would start a waiting group. */
export function missedFencing(rack: Rack, status: Status): string | undefined {
  const { coordinator, hosts, clones } = rack.cluster;
  const { state } = coordinator;
  const now = coordinator.wall();
  if (state === undefined || state.durable.restored !== null) return undefined;
  for (const host of hosts.filter((one) => !one.powered && isFenceable(rack, status, one))) {
    const { node } = host;
    const blocker = status.nodes[node]?.power?.awaited?.blocker;
    // a device covers no earlier machine or membership
    const hasRejoined = clones.some((one) => one.node === node) || host.hasRejoined;
    if (hasRejoined || mayLoseWrites(host, status) || blocker === 'unmanaged' || blocker === 'attempts-exhausted')
      continue;
    // a resource that has changed groups gets no node fenced
    if (allGroups(state).some((group) => coveredElsewhere(state, group, now).some(({ owner }) => owner === node)))
      continue;
    const confirmed = decide(state, { type: 'confirm-dead', node }, now).state;
    const { groups } = statusOf(confirmed, now);
    for (const [name, { state: shown, reason, reasonCode, paused }] of Object.entries(status.groups)) {
      const group = confirmed.durable.groups[name];
      if (group === undefined || unfencedNodes(confirmed, group).length > 0) continue;
      const before = state.durable.groups[name] ?? group;
      const { lease } = before;
      // O6: the owner died before it learned that a pause is over, so its lease has not expired
      const isExtended = lease?.rest !== undefined && currentOwner(state, before, now) === node;
      if (isExtended && reasonCode === 'pause-extension') continue;
      const owners = lease === null || lease.released ? [] : [lease, ...earlierOwnersOf(lease)];
      if (owners.some(({ owner, incarnation }) => owner === node && !rack.referee.coverable.has(incarnation))) continue;
      const couldStart = groups[name]?.candidates.some(({ eligible }) => eligible) === true;
      if (shown === 'waiting' && paused === undefined && couldStart && waitReasons(confirmed, name, now).length === 0)
        return `${name} needs \`confirm-dead ${node}\` despite a healthy, verified device (${blocker}): ${reason}`;
    }
  }
  return undefined;
}
