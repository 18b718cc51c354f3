/** Machines that join, leave, are removed or replaced, or change their keys. */

import { abandonmentProblem, abandonmentReport } from '../../../node-agent/agent/abandonment.ts';
import { notPaused } from '../../../node-agent/agent/leave.ts';
import { PAUSE_MAX_MS } from '../../../schemas/limits.ts';
import { EXTENDS_PAUSED_LEASES } from '../../../schemas/wire/capabilities.ts';
import type { Cluster } from '../cluster.ts';
import type { Host } from '../host.ts';
import { join, rekey } from '../membership.ts';
import type { Faults, Kinds } from './faults.ts';
import { lanCuts, wanCuts } from './network.ts';

/** The maximum number of extra machines in a run. */
const MAX_CLONES = 3;
const LEAVE_TIMEOUT_MS = 10_000;

/**
 * Skips agents of the first release: they have no proof of membership, and report too little to distinguish a new
 * machine from the old one.
 */
function member(faults: Faults): Host | undefined {
  const host = faults.hostWithAgent();
  return host?.version === 'older' ? undefined : host;
}

/**
 * A coordinator that has lost its data does not know which groups a machine may still run. Removing or replacing the
 * machine then means vouching for it (docs/internals/safety.md).
 */
function knowsItsOwners({ coordinator, coordinators, isReplacing }: Cluster): boolean {
  const isAlone = coordinators.every((one) => one === coordinator || one.isRetired);
  return isAlone && !isReplacing && coordinator.disk.durable?.restored === null;
}

/** `holdfast leave`, as node-agent/agent/leave.ts does it. @param left called if the node has left with groups running. */
function leave({ cluster }: Faults, host: Host, left: () => void): void {
  const { world, guard, clock, node, place } = host;
  if (guard === undefined || host.agent?.keep === undefined || host.agent.ending || host.asleep) return;
  const { history, coordinator, timing } = host.agent.keep;
  const sender = {
    id: world.newId(),
    node,
    history,
    agentVersion: '0.1.0',
    leaseMs: timing.leaseMs,
    abilities: [EXTENDS_PAUSED_LEASES],
  };
  const report = abandonmentReport(
    { ...sender, coordinator: coordinator ?? undefined },
    guard.state(),
    clock.bootMs() + 10,
  );
  if (report === undefined || notPaused(guard.state(), clock.bootMs()).length > 0) return;
  world.note(host.name, () => 'is to leave the cluster');
  host.hasLeft = true;
  host.killAgent('it leaves', false);
  let isOver = false;
  const end = (isStored: boolean) => {
    if (isOver) return;
    isOver = true;
    if (isStored && host.hasLeft && host.guard === guard && !host.asleep) {
      for (const [group, { epoch }] of [...guard.groups]) {
        host.workloads?.abandoned.set(group, { epoch, incarnation: guard.incarnation });
        guard.abandon(group);
      }
      host.loseGuard();
      world.count('left with groups running');
      left();
      return;
    }
    host.hasLeft = false;
    host.startAgent();
  };
  cluster.send(host, report, place.url, (message) =>
    end(message.type === 'reply' && abandonmentProblem(report, message) === undefined),
  );
  world.after(LEAVE_TIMEOUT_MS, () => end(false));
}

export const MEMBERS: Kinds = {
  rekey: (faults) => {
    const host = member(faults);
    if (host !== undefined && host.place.url === faults.cluster.coordinator.place.url)
      rekey(host, faults.cluster.coordinator);
  },
  // the same machine rejoins later, with its disk intact
  'node-removed': (faults) => {
    const host = member(faults);
    if (host === undefined || !knowsItsOwners(faults.cluster)) return;
    if (!faults.act({ type: 'node-remove', node: host.node, force: faults.random.chance(0.7) })) return;
    faults.later(15_000, () => host.powered && !host.hasLeft && join(host, faults.cluster.coordinator));
  },
  // the old machine is only cut off, and may keep running its groups until it is found and powered off
  'node-replaced': (faults) => {
    const { cluster, random } = faults;
    const old = member(faults);
    if (old === undefined || old.server !== undefined || old.drbd !== undefined || cluster.clones.length >= MAX_CLONES)
      return;
    if (!knowsItsOwners(cluster)) return;
    const cuts = [...wanCuts(faults, old, ['up', 'down']), ...(random.chance(0.5) ? lanCuts(faults, old) : [])];
    for (const cut of cuts) cut();
    const host = cluster.replace(old);
    faults.later(8_000, () => {
      if (!knowsItsOwners(cluster)) old.powerOff();
      if (random.chance(0.5)) faults.act({ type: 'node-remove', node: old.node, force: true });
      host.powerOn();
      if (join(host, cluster.coordinator)) cluster.world.count('joined under the name of another machine');
      faults.later(20_000, () => {
        old.powerOff();
        old.staysOff = true;
      });
    });
  },
  // the pause ends while the other nodes are still members
  leave: (faults) => {
    const { cluster } = faults;
    const host = member(faults);
    if (host === undefined || !faults.act({ type: 'pause', group: null, forMs: PAUSE_MAX_MS, reason: 'leave' })) return;
    const bringBack = () => {
      host.powerOff();
      cluster.confirmDead(host.node);
      host.hasLeft = false;
      host.powerOn();
    };
    cluster.world.after(3 * cluster.timing.renewMs, () => {
      if (!faults.calm && !cluster.world.quiet) leave(faults, host, () => faults.later(40_000, bringBack));
    });
    faults.later(12_000, () => faults.act({ type: 'resume', group: null }));
  },
};
