/** The coordinator is restored from a backup, or lost and replaced: by an empty one, by its standby, or by one that gets a backup first. */

import { epochsIn } from '../../../node-agent/state/index.ts';
import type { CopyPage } from '../../../schemas/api/copy.ts';
import type { Adoption } from '../../../schemas/wire/spare.ts';
import { writeCopy } from '../../../worker/cluster/copy/copy-on-disk.ts';
import { missingSinceRestore } from '../../../worker/decide/leases/history.ts';
import type { Cluster } from '../cluster.ts';
import type { Coordinator } from '../coordinator.ts';
import type { Host } from '../host.ts';
import { isMember } from '../membership.ts';
import type { Faults, Kinds } from './faults.ts';

const MAX_COORDINATORS = 4;

/** Agents of the first release keep no spare, follow no new coordinator, and do not tell what a lost document has given them. */
const isPossible = ({ hosts }: Cluster) => hosts.every(({ version }) => version !== 'older');

/** What `holdfast coordinator adopt` reads from the disk of this node. */
function adoptionOn({ powered, asleep, disk }: Host): Adoption | undefined {
  const [spare, seen] = [disk.read('spare.json'), epochsIn(disk.read('epochs.json') ?? '')];
  if (!powered || asleep || spare === undefined) return undefined;
  return { spare: JSON.parse(spare), epochs: seen?.epochs ?? {}, coordinator: seen?.coordinator };
}

/** `holdfast coordinator adopt` on this node. @returns whether the coordinator has accepted it. */
export function adoptFrom(host: Host, coordinator: Coordinator): boolean {
  const adoption = adoptionOn(host);
  if (adoption === undefined || !coordinator.adopt(adoption)) return false;
  if (host.agent === undefined) host.place = coordinator.place;
  else host.agent.goOver(coordinator.place);
  return true;
}

/** True if the node is in the spare on this host. */
const isInSpare = ({ node }: Host, host: Host) =>
  adoptionOn(host)?.spare.nodes.some(({ name }) => name === node) === true;

/**
 * A machine that was removed, whose name another has, or that joined unknown to the adopting node and its peers, is waited for by nobody. If no voter knows of its lease either, only the lost data did: the manual says
 * to switch it off first (docs/safety.md).
 * @returns whether there is such a machine.
 */
function switchOffOutcasts({ hosts, clones, coordinator }: Cluster, adopting: Host): boolean {
  const isKnown = (host: Host) => hosts.some((peer) => isInSpare(peer, adopting) && isInSpare(host, peer));
  const outcasts = [...clones, ...hosts.filter((host) => !isMember(host, coordinator.disk.durable) || !isKnown(host))];
  for (const host of outcasts) {
    const leases = [...(host.guard?.groups.values() ?? [])];
    if (!leases.some(({ voters, rest }) => voters.names.length === 1 || rest.deadlineMs > 0)) continue;
    host.powerOff();
    if (hosts.includes(host)) host.powerOn();
  }
  return outcasts.length > 0;
}

/** @param prepare puts the rows of the lost coordinator on the disk of the next one. Left out: that is empty, and has a key of its own. */
function replace(faults: Faults, prepare?: (next: Coordinator, pages: readonly CopyPage[]) => void): void {
  const { cluster, random } = faults;
  const { world, coordinator: lost } = cluster;
  const isUnderWay = lost.state === undefined || lost.state.durable.restored !== null || cluster.isReplacing;
  if (!isPossible(cluster) || isUnderWay || cluster.coordinators.length >= MAX_COORDINATORS) return;
  cluster.isReplacing = true;
  const pages = prepare === undefined ? [] : lost.disk.pages();
  const takeOver = () => {
    cluster.isReplacing = false;
    const able = cluster.hosts.filter((host) => adoptionOn(host) !== undefined && !host.hasLeft);
    if (able.length === 0) return lost.begin();
    const adopting = random.pick(able);
    const hasOutcasts = switchOffOutcasts(cluster, adopting);
    if (hasOutcasts) world.referee.forgetEpochs();
    const url = `http://next-${world.newId()}.invalid/`;
    const next = cluster.newCoordinator({ url, clusterKey: prepare === undefined ? url : lost.clusterKey });
    prepare?.(next, pages);
    if (!adoptFrom(adopting, next)) throw world.violated('the new coordinator refuses to take over');
    cluster.coordinator = next;
    world.count('coordinator replaced');
    // it may come back, and serve the nodes that have not gone over
    if (random.chance(0.5)) faults.later(10_000, () => lost.begin());
    faults.later(random.pick([100, 30_000]), () => {
      lost.retire();
      // it may have granted them further epochs
      if (hasOutcasts) world.referee.forgetEpochs();
    });
  };
  faults.later(10_000, () => {
    lost.crash();
    faults.later(15_000, takeOver);
  });
}

export const REPLACEMENT: Kinds = {
  'cluster-restore': (faults) => {
    const { cluster } = faults;
    const { coordinator } = cluster;
    if (!isPossible(cluster) || coordinator.wake() === undefined) return;
    const pages = coordinator.disk.pages();
    faults.later(20_000, () => {
      if (coordinator !== cluster.coordinator || coordinator.wake() === undefined) return;
      if (coordinator.restoreBackup(pages)) faults.later(10_000, () => cluster.apply());
    });
  },
  'coordinator-adopt': (faults) => replace(faults),
  'standby-coordinator': (faults) =>
    replace(faults, (next, pages) => writeCopy(next.disk.database, pages, next.wall())),
  'restore-elsewhere': (faults) => replace(faults, (next, pages) => next.restoreBackup(pages)),
  // an operator vouches only for nodes that are off, and when no other coordinator runs
  'confirm-history': ({ cluster }) => {
    const { coordinator, coordinators, world } = cluster;
    const { state } = coordinator;
    if (state?.durable.restored == null || coordinators.some((one) => one !== coordinator && !one.isRetired)) return;
    const missing = missingSinceRestore(state);
    if (missing.waitingFor.length === 0 || !missing.waitingFor.every((node) => cluster.isOff(node))) return;
    if (coordinator.act({ type: 'confirm-history' })) world.referee.forgetEpochs();
  },
};
