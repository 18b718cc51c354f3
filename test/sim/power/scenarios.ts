/** Power fencing in a cluster with no other fault, where its outcome and its duration are known. */
import { isVerified } from '../../../messages/devices.ts';
import { successor } from '../../../messages/takeover.ts';
import type { Faults } from '../faults/faults.ts';
import { abstainedAfterMs } from '../faults/power.ts';
import { DATA } from '../features.ts';
import type { Host } from '../host.ts';
import { reasonOf, statusNow } from '../liveness.ts';
import { fencesPower, SHARED } from './layout.ts';
import { isFenceable, MASS_LOSS_MS, mayLoseWrites } from './liveness.ts';
import type { Rack } from './rack.ts';

const POLL_MS = 500;
/** For a healthy device to switch and read back, and for the successor's first start. */
const FENCE_MS = 15_000;
/** For the stop and the forced stop to time out, and for the coordinator's wait after that. */
const STOP_FAILURE_MS = 30_000;
/** For a hanging fence agent to time out, and for the next probe. */
const DEVICE_RECOVERY_MS = 105_000;
/** F1: the target of a failed or withdrawn order executes no automatic order for this long. */
const DEVICE_LAG_MS = 60_000;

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

interface Scenario {
  readonly group: string;
  /** The owner has no power by the time of the order. Otherwise it has no watchdog. */
  readonly isOff: boolean;
  /** @param expect to be called when fencing becomes possible, or will be after `delayMs`. */
  readonly inject: (owner: Host, expect: (delayMs: number) => void) => void;
}

function scenariosOf(faults: Faults, rack: Rack): Record<string, Scenario> {
  const { cluster, random } = faults;
  const { coordinator, config, kind, database } = cluster;
  const shared = config.groups[SHARED];
  // an outage can cost a replica, or move a group that another depends on; `missedFencing` covers those groups
  const isIndependent = (name: string) => name === SHARED || (kind.ruleName === '' && !database && name !== DATA);
  const independent = cluster.groups.filter(isIndependent);
  const scenarios: Record<string, Scenario> = {};
  if (independent.length > 0)
    scenarios['long outage'] = {
      group: random.pick(independent),
      isOff: true,
      inject: (owner, expect) => {
        const end = () => {
          owner.powerOff();
          faults.later(3_000, () => {
            coordinator.begin();
            expect(0);
          });
        };
        faults.lastingFor(abstainedAfterMs(faults), () => coordinator.crash(), end);
      },
    };
  if (shared === undefined) return scenarios;
  scenarios.hang = {
    group: SHARED,
    isOff: false,
    inject: (owner, expect) => {
      owner.hang((lease) => rack.layout.isAlwaysFenced(lease));
      expect(0);
    },
  };
  scenarios['device repair'] = {
    group: SHARED,
    isOff: true,
    inject: (owner, expect) => {
      rack.switchOf(owner).fault = random.pick(['fails', 'hangs']);
      const repair = () => {
        rack.switchOf(owner).fault = undefined;
        expect(DEVICE_RECOVERY_MS);
      };
      faults.lastingFor(random.between(20_000, 150_000), () => owner.powerOff(), repair);
    },
  };
  // a node is switched off for a failed stop at most once an hour
  if (shared.onStopFailure === 'fence' && !cluster.world.counts.has('power: node.fencing stop-failed'))
    scenarios['failed stop'] = {
      group: SHARED,
      isOff: false,
      inject: (owner, expect) => {
        owner.troubles.volumeIsBusy = true;
        faults.act({ type: 'move', group: SHARED, to: null, operation: cluster.operation() });
        expect(STOP_FAILURE_MS);
      },
    };
  return scenarios;
}

/** The longest time for which F1 delays an executor of the owner's verified devices. */
function executorDelayMs({ cluster }: Faults, owner: Host): number {
  const { coordinator } = cluster;
  const nodes = coordinator.wake()?.durable.nodes ?? {};
  const devices = statusNow(cluster)?.nodes[owner.node]?.power?.devices ?? [];
  const delays = devices.filter(isVerified).map(({ via }) => {
    const order = nodes[via]?.power?.order;
    const isUnproven = order?.phase === 'failed' || order?.phase === 'withdrawn';
    return isUnproven ? order.since + DEVICE_LAG_MS - coordinator.wall() : 0;
  });
  return Math.max(0, ...delays);
}

/** An owner fails so that only fencing frees its group, which must then start again without an operator. */
export function expectFencing(faults: Faults, rack: Rack, done: () => void): void {
  const { cluster, random } = faults;
  const { world, timing, hosts } = cluster;
  const status = statusNow(cluster);
  const isSettled = Object.values(status?.groups ?? {}).every(
    ({ state, outage }) => state === 'running' && outage?.settling !== true,
  );
  const possible = Object.entries(scenariosOf(faults, rack)).flatMap(([name, { group, isOff, inject }]) => {
    const [owner, shown] = [cluster.ownerOf(group), status?.groups[group]];
    const isReady = status && owner && shown && successor(shown) && isFenceable(rack, status, owner, isOff);
    return isSettled && isReady && (isOff || owner.maySuspend) ? { name, group, owner, inject } : [];
  });
  if (possible.length === 0) {
    done();
    return;
  }
  const { name, group, owner, inject } = random.pick(possible);
  const [lease, boots, orders] = [cluster.leaseOf(group), owner.boots, rack.referee.orders];
  const executorsReadyAt = world.now + executorDelayMs(faults, owner);
  const check = (since: number): void => {
    if (world.quiet) return;
    const bootedAt = hosts.map((host) => (host === owner ? since : host.bootedAt)).toSorted((a, b) => b - a);
    const from = Math.max(since, executorsReadyAt, (bootedAt[Math.floor(hosts.length / 2)] ?? 0) + MASS_LOSS_MS);
    if (hosts.some((host) => (host !== owner || owner.boots !== boots) && host.holdsAny(lease))) {
      if (rack.referee.orders > orders) world.count(`power: takeover after a ${name}`);
    } else if (world.now < from + FENCE_MS + 4 * timing.leaseMs) {
      world.after(POLL_MS, () => check(since));
      return;
    } else if (!mayLoseWrites(owner, statusNow(cluster)))
      throw world.violated(
        `after a ${name}, no node takes ${group} over from ${owner.name}: ${reasonOf(cluster, group)}`,
      );
    for (const host of hosts) host.heal();
    done();
  };
  world.note('FAULT', () => `${name}: ${owner.name} must be fenced for ${group}`);
  inject(owner, (delayMs) => check(world.now + delayMs));
}
