/** Power fencing in a cluster with no other fault, where its outcome and its duration are known. */
import { successor } from '../../../messages/takeover.ts';
import type { Faults } from '../faults/faults.ts';
import { abstainedAfterMs } from '../faults/power.ts';
import { statusNow } from '../liveness.ts';
import { fencesPower, SHARED } from './layout.ts';
import { isFenceable, MASS_LOSS_MS, needsOperator } from './liveness.ts';
import type { Rack } from './rack.ts';

const POLL_MS = 500;
/** For a healthy device to switch and read back, and for the successor's first start. */
const FENCE_MS = 15_000;
/** For the stop and the forced stop to time out, and for the coordinator's wait after that. */
const STOP_FAILURE_MS = 30_000;

/** Before the storm, the operator runs `node fence` for some unverified devices. Exactly the correct ones must pass. */
export function verifyDevices(rack: Rack): void {
  const { cluster } = rack;
  const { world, coordinator, timing } = cluster;
  const runUntil = (isDone: () => boolean) => {
    const until = world.now + FENCE_MS + 5 * timing.leaseMs;
    while (!isDone() && world.now < until) world.run(world.now + timing.leaseMs);
  };
  world.run(world.now + timing.takeoverMs);
  for (const { node, version } of cluster.hosts) {
    const wirings = rack.wirings.filter((one) => one.entry.node === node && !one.controls.kind.namesUuid);
    if (wirings.length === 0 || !fencesPower(version) || world.random.chance(0.2)) continue;
    runUntil(() => Object.values(statusNow(cluster)?.nodes ?? {}).every(({ state }) => state === 'ready'));
    world.run(world.now + timing.takeoverMs);
    const wiring = world.random.pick(wirings);
    const { via } = wiring;
    const operation = cluster.operation();
    if (cluster.isOff(node) || !coordinator.act({ type: 'node-fence', node, via, operation })) continue;
    runUntil(() => coordinator.wake()?.durable.operations[operation] === undefined);
    rack.powerOnFenced();
    const verification = () =>
      statusNow(cluster)?.nodes[node]?.power?.devices.find((one) => one.via === via)?.verification;
    runUntil(() => verification() !== 'pending');
    if (rack.isCorrect(wiring) !== (verification() === 'fence'))
      throw world.violated(
        `after \`node fence\`, the verification of ${via}'s device for ${node} is ${verification()}`,
      );
  }
}

/** An owner dies in a long outage, hangs, or cannot stop its volume. Its group must start elsewhere without an operator. */
export function expectFencing(faults: Faults, rack: Rack, done: () => void): void {
  const { cluster, random } = faults;
  const { world, coordinator, timing, config, hosts } = cluster;
  const kinds = [
    'long outage',
    ...(SHARED in config.groups ? ['hang'] : []),
    ...(config.groups[SHARED]?.onStopFailure === 'fence' ? ['failed stop'] : []),
  ];
  const kind = random.pick(kinds);
  const group = kind === 'long outage' ? faults.group() : SHARED;
  const [status, owner, lease] = [statusNow(cluster), cluster.ownerOf(group), cluster.leaseOf(group)];
  const shown = status?.groups[group];
  const isPossible =
    status !== undefined &&
    Object.values(status.groups).every(({ state, outage }) => state === 'running' && outage?.settling !== true) &&
    shown !== undefined &&
    successor(shown) !== undefined &&
    owner !== undefined &&
    isFenceable(rack, status, owner, kind === 'long outage') &&
    (kind === 'long outage' || owner.maySuspend);
  if (!isPossible) {
    done();
    return;
  }
  const { orders } = rack.referee;
  const finish = () => {
    for (const host of hosts) host.heal();
    done();
  };
  const expect = (since: number) => {
    if (world.quiet) return;
    const bootedAt = hosts.map((host) => (host === owner ? since : host.bootedAt)).toSorted((a, b) => b - a);
    const from = Math.max(since, (bootedAt[Math.floor(hosts.length / 2)] ?? 0) + MASS_LOSS_MS);
    const isRestarted = owner.powered && owner.boots !== boots;
    if (hosts.some((host) => (host !== owner || isRestarted) && host.holdsAny(lease))) {
      if (rack.referee.orders > orders) world.count(`power: takeover after a ${kind}`);
      return finish();
    }
    if (world.now < from + FENCE_MS + 4 * timing.leaseMs) return world.after(POLL_MS, () => expect(since));
    const { groups, nodes } = statusNow(cluster) ?? status;
    const { awaited } = nodes[owner.node]?.power ?? {};
    // an outage can cost a replica, or move a group that this one depends on; the unattended check covers those
    const isIndependent =
      group === SHARED || (cluster.kind.ruleName === '' && cluster.database === undefined && group !== 'data');
    if (!isIndependent || (awaited?.blocker === 'newer-writes' && needsOperator(rack, awaited.blocker)))
      return finish();
    throw world.violated(`after a ${kind} of ${owner.name}, no node takes ${group} over: ${groups[group]?.reason}`);
  };
  const { boots } = owner;
  world.note('FAULT', () => `${kind}: ${owner.name} must be fenced for ${group}`);
  if (kind === 'hang') {
    owner.hang((one) => rack.layout.isAlwaysFenced(one));
    expect(world.now);
  } else if (kind === 'failed stop') {
    owner.troubles.volumeIsBusy = true;
    if (faults.act({ type: 'move', group, to: null, operation: cluster.operation() }))
      expect(world.now + STOP_FAILURE_MS);
    else finish();
  } else {
    const end = () => {
      owner.powerOff();
      faults.later(3_000, () => {
        coordinator.begin();
        expect(world.now);
      });
    };
    faults.lastingFor(abstainedAfterMs(faults), () => coordinator.crash(), end);
  }
}
