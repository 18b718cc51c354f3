/** The coordinator is restored from a backup, or lost and replaced: by an empty one, by its standby, or by one that gets a backup first. */

import { epochsIn } from '../../../node-agent/state/index.ts';
import type { CopyPage } from '../../../schemas/api/copy.ts';
import type { Adoption } from '../../../schemas/wire/recovery-snapshot.ts';
import { writeCopy } from '../../../worker/cluster/copy/copy-on-disk.ts';
import { missingSinceRestore, unknownMembers } from '../../../worker/decide/leases/history.ts';
import type { Cluster } from '../cluster.ts';
import { backupBeforeJoin, type Coordinator } from '../coordinator.ts';
import type { Host } from '../host.ts';
import { isMember } from '../membership.ts';
import type { Faults, Kinds } from './faults.ts';

const MAX_COORDINATORS = 4;

/**
 * Agents of the first release keep no recovery snapshot, follow no new coordinator, and do not report the resources
 * that a lost document has given them.
 */
export const canRestore = ({ hosts }: Cluster) => hosts.every(({ version }) => version !== 'older');

/** What `holdfast coordinator adopt` reads from the disk of this node. */
function adoptionOn({ powered, asleep, disk }: Host): Adoption | undefined {
  const [snapshot, seen] = [disk.read('spare.json'), epochsIn(disk.read('epochs.json') ?? '')];
  if (!powered || asleep || snapshot === undefined) return undefined;
  return { spare: JSON.parse(snapshot), epochs: seen?.epochs ?? {}, coordinator: seen?.coordinator };
}

/** `holdfast coordinator adopt` on this node. @returns whether the coordinator has accepted it. */
export function adoptFrom(host: Host, coordinator: Coordinator): boolean {
  const adoption = adoptionOn(host);
  if (adoption === undefined || !coordinator.adopt(adoption)) return false;
  if (host.agent === undefined) host.place = coordinator.place;
  else host.agent.switchCoordinator(coordinator.place);
  return true;
}

/** True if the node is in this host's recovery snapshot. */
const isInSnapshot = ({ node }: Host, host: Host) =>
  adoptionOn(host)?.spare.nodes.some(({ name }) => name === node) === true;

/**
 * The machines that the new coordinator does not wait for: those that were removed or replaced, or that joined unknown
 * to the adopting node and its peers.
 */
function unknownHosts({ hosts, clones, coordinator }: Cluster, adopting: Host): Host[] {
  const isKnown = (host: Host) => hosts.some((peer) => isInSnapshot(peer, adopting) && isInSnapshot(host, peer));
  return [...clones, ...hosts.filter((host) => !isMember(host, coordinator.disk.durable) || !isKnown(host))];
}

/**
 * True if only the lost data knew of one of the host's leases. The manual then says to power an unknown machine off,
 * and to keep the old coordinator off (docs/coordinator.md).
 */
const hasUnwitnessedLease = ({ guard }: Host) =>
  [...(guard?.groups.values() ?? [])].some(({ voters, rest }) => voters.names.length === 1 || rest.deadlineMs > 0);

/** @param prepare writes the lost coordinator's rows to the new disk. Default: an empty disk and a new cluster key. */
function replace(faults: Faults, prepare?: (next: Coordinator, pages: readonly CopyPage[]) => void): void {
  const { cluster, random } = faults;
  const { world, coordinator: lost } = cluster;
  const isUnderWay = lost.state === undefined || lost.state.durable.restored !== null || cluster.isReplacing;
  if (!canRestore(cluster) || isUnderWay || cluster.coordinators.length >= MAX_COORDINATORS) return;
  cluster.isReplacing = true;
  const pages = prepare === undefined ? [] : lost.disk.pages();
  const takeOver = () => {
    cluster.isReplacing = false;
    const candidates = cluster.hosts.filter((host) => adoptionOn(host) !== undefined && !host.hasLeft);
    if (candidates.length === 0) return lost.begin();
    const adopting = random.pick(candidates);
    const unknown = unknownHosts(cluster, adopting);
    const unwitnessed = unknown.filter(hasUnwitnessedLease);
    for (const host of unwitnessed) {
      host.powerOff();
      if (cluster.hosts.includes(host)) host.powerOn();
    }
    if (unknown.length > 0) world.referee.forgetEpochs();
    const url = `http://next-${world.newId()}.invalid/`;
    const next = cluster.newCoordinator({ url, clusterKey: prepare === undefined ? url : lost.clusterKey });
    prepare?.(next, pages);
    if (!adoptFrom(adopting, next)) throw world.violated('the new coordinator refuses to take over');
    cluster.coordinator = next;
    world.count('coordinator replaced');
    // the old coordinator may return, and serve the nodes that have not switched
    if (random.chance(0.5) && unwitnessed.length === 0) faults.later(10_000, () => lost.begin());
    faults.later(random.pick([100, 30_000]), () => {
      lost.retire();
      // it may have granted further epochs to the unknown machines
      if (unknown.length > 0) world.referee.forgetEpochs();
    });
  };
  faults.later(10_000, () => {
    lost.crash();
    faults.later(15_000, takeOver);
  });
}

/** The backup that the operator restores: usually the recent one. */
function chosenBackup({ cluster: { world, firstConfig }, random }: Faults, recent: readonly CopyPage[]) {
  if (random.chance(0.8)) return recent;
  world.count('backup from before the first join');
  return backupBeforeJoin(world, firstConfig);
}

/** `holdfast node remove` of a member that is off, and that only a recovery snapshot lists. */
function removeUnrecorded({ cluster: { coordinator, world } }: Faults, node: string): void {
  if (!coordinator.act({ type: 'node-remove', node, force: true })) return;
  world.count('unrecorded member removed');
  world.referee.forgetEpochs();
}

export const REPLACEMENT: Kinds = {
  'cluster-restore': (faults) => {
    const { cluster } = faults;
    const { coordinator } = cluster;
    if (!canRestore(cluster) || coordinator.wake() === undefined) return;
    const pages = coordinator.disk.pages();
    faults.later(20_000, () => {
      if (coordinator !== cluster.coordinator || coordinator.wake() === undefined) return;
      if (coordinator.restoreBackup(chosenBackup(faults, pages))) faults.later(10_000, () => cluster.chooseDocument());
    });
  },
  'coordinator-adopt': (faults) => replace(faults),
  'standby-coordinator': (faults) =>
    replace(faults, (next, pages) => writeCopy(next.disk.database, pages, next.wall())),
  'restore-elsewhere': (faults) => replace(faults, (next, pages) => next.restoreBackup(chosenBackup(faults, pages))),
  // an operator vouches only for nodes that are off, and when no other coordinator runs
  'confirm-history': (faults) => {
    const { cluster, random } = faults;
    const { coordinator, coordinators, world } = cluster;
    const { state } = coordinator;
    if (state?.durable.restored == null || coordinators.some((one) => one !== coordinator && !one.isRetired)) return;
    const missing = missingSinceRestore(state);
    if (missing.waitingFor.length === 0 || !missing.waitingFor.every((node) => cluster.isOff(node))) return;
    const [unrecorded] = unknownMembers(state);
    if (unrecorded !== undefined && random.chance(0.5)) return removeUnrecorded(faults, unrecorded);
    if (coordinator.act({ type: 'confirm-history' })) world.referee.forgetEpochs();
  },
};
