/** Faults that need power fencing, and faults of the fencing itself. */
import type { CopyPage } from '../../../schemas/api/copy.ts';
import type { Host } from '../host.ts';
import { COORDINATOR } from '../network.ts';
import { SHARED } from '../power/layout.ts';
import { MISTAKES, type Rack } from '../power/rack.ts';
import type { SwitchFault } from '../power/switch.ts';
import { COORDINATOR_FAULTS } from './coordinator.ts';
import type { Faults, Kinds } from './faults.ts';
import { lanCuts, wanCuts } from './network.ts';
import { canRestore } from './replacement.ts';

const BOTH = ['up', 'down'] as const;
/** The mean time for which a fault waits to be ended by fencing. */
const LONG_MS = 45_000;

const anyOwner = (faults: Faults): Host =>
  faults.cluster.ownerOf(faults.random.pick([SHARED, faults.group()])) ?? faults.host();

export function switchFault(faults: Faults, rack: Rack, fault: SwitchFault, host = faults.host()): void {
  const own = rack.switchOf(host);
  faults.lasting(
    LONG_MS,
    () => Object.assign(own, { fault }),
    () => Object.assign(own, { fault: undefined }),
  );
}

function powerLoss(faults: Faults, host: Host, meanMs = LONG_MS): void {
  faults.lasting(
    meanMs,
    () => host.powerOff(),
    () => host.powerOn(),
  );
}

function hang(faults: Faults, { layout }: Rack, host: Host): void {
  if (!host.maySuspend) return;
  faults.lasting(
    LONG_MS,
    () => host.hang((lease) => layout.isAlwaysFenced(lease)),
    () => host.wake(),
  );
}

/** The host hibernates, or its hypervisor saves it. */
function save(faults: Faults, rack: Rack, host: Host): void {
  const { hibernates, mayBeSaved } = rack.switchOf(host);
  if (!host.maySuspend || !(hibernates || mayBeSaved)) return;
  host.world.count(hibernates ? 'power: host hibernated' : 'power: guest saved');
  faults.lasting(
    LONG_MS,
    () => host.save(),
    () => host.wake(),
  );
}

/** The time after which voters have abstained in an outage; 0 if they never do. */
export function abstainedAfterMs({ cluster }: Faults): number {
  const delays = cluster.hosts.map(({ agent }) => agent?.keep?.abstainAfterMs ?? 0).filter(Number.isFinite);
  return Math.max(0, ...delays) + 2 * cluster.timing.leaseMs;
}

interface Race {
  readonly rack: Rack;
  readonly target: Host;
  readonly executor: Host;
  /** From before the order. */
  readonly backup: readonly CopyPage[] | undefined;
}

const PAUSE = { forMs: 20_000, reason: 'storm' };
const runningAgent = ({ asleep, agent }: Host) => (asleep || agent?.ending !== false ? undefined : agent);

/** The faults that can hit an open order. */
export const RACES: Readonly<Record<string, (faults: Faults, race: Race) => void>> = {
  'the target boots': (_faults, { target }) => {
    target.powerOff();
    target.powerOn();
  },
  'the target returns': (_faults, { target }) => target.wake(),
  'the target returns without its uplink': (faults, { target }) => {
    faults.allLasting(20_000, wanCuts(faults, target, BOTH));
    target.wake();
    target.powerOn();
  },
  'the target loses its guard': (_faults, { target }) => {
    if (target.maySuspend && !target.asleep && target.guard?.groups.size === 0) target.loseGuard();
  },
  'the target is saved': (faults, { rack, target }) => save(faults, rack, target),
  'the target enters maintenance': (faults, { target }) =>
    faults.act({ type: 'node-maintenance', node: target.node, ...PAUSE }),
  'the cluster is paused': (faults) => faults.act({ type: 'pause', group: null, ...PAUSE }),
  'the executor crashes': (_faults, { executor }) => runningAgent(executor) && executor.killAgent('crash', false),
  'the executor freezes': (faults, { executor }) => {
    const process = runningAgent(executor)?.process;
    faults.lasting(
      6_000,
      () => process?.pause(),
      () => process?.resume(),
    );
  },
  'the executor is cut off': (faults, { executor }) =>
    faults.allLasting(10_000, wanCuts(faults, executor, [faults.random.pick(BOTH)])),
  'the executor is fenced': (faults, { target, executor }) =>
    faults.act({ type: 'node-fence', node: executor.node, via: target.node, operation: faults.cluster.operation() }),
  'the order is late': (faults, { executor }) =>
    faults.allLasting(6_000, [() => faults.cluster.wan.jam(COORDINATOR, executor.name)]),
  'the result is late': (faults, { executor }) =>
    faults.allLasting(6_000, [() => faults.cluster.wan.jam(executor.name, COORDINATOR)]),
  'the coordinator restarts': (faults) => COORDINATOR_FAULTS['coordinator-restart']?.(faults),
  'the clock steps': ({ cluster, random }) => cluster.coordinator.stepClock(random.between(-30_000, 30_000)),
  'a backup is restored': (faults, { backup }) => {
    const { cluster } = faults;
    if (backup === undefined || cluster.coordinator.wake() === undefined) return;
    if (cluster.coordinator.restoreBackup(backup)) faults.later(10_000, () => cluster.apply());
  },
  'the device is slow': (faults, { rack, target }) => switchFault(faults, rack, 'slow', target),
  'the device stays on': (faults, { rack, target }) =>
    switchFault(faults, rack, faults.random.pick(['refuses-off', 'ignores-off']), target),
  'the entry changes': ({ random }, { rack, target, executor }) =>
    rack.wire(executor.node, target, random.chance(0.5) ? random.pick(MISTAKES) : undefined),
};

/** Aims these faults of `RACES` at the next order, each after a random delay. */
export function raceNextOrder(faults: Faults, rack: Rack, names: readonly string[]): void {
  const { random, cluster } = faults;
  const { world, coordinator } = cluster;
  const pages = canRestore(cluster) && coordinator.state !== undefined ? coordinator.disk.pages() : undefined;
  rack.referee.onOrder = (node, via) => {
    rack.referee.onOrder = undefined;
    const [target, executor] = [rack.hostOf(node), rack.hostOf(via)];
    for (const name of names)
      world.after(random.between(0, random.pick([5, 600, 600, 3_000])), () => {
        if (faults.calm || world.quiet || target === undefined || executor === undefined) return;
        world.count(`power race: ${name}`);
        world.note('FAULT', () => name);
        RACES[name]?.(faults, {
          rack,
          target,
          executor,
          backup: coordinator === cluster.coordinator ? pages : undefined,
        });
      });
  };
}

const KINDS: Readonly<Record<string, (faults: Faults, rack: Rack) => void>> = {
  'slow-device': (faults, rack) => switchFault(faults, rack, 'slow'),
  'hanging-device': (faults, rack) => switchFault(faults, rack, 'hangs'),
  'failing-device': (faults, rack) =>
    switchFault(faults, rack, faults.random.pick(['fails', 'refuses-off', 'ignores-off'])),
  'device-dies-with-host': (faults, rack) => {
    const host = anyOwner(faults);
    switchFault(faults, rack, 'fails', host);
    powerLoss(faults, host);
  },
  // a mistake is corrected later
  'entry-changed': (faults, rack) => {
    const { random } = faults;
    if (rack.wirings.length === 0) return;
    const { via, entry } = random.pick(rack.wirings);
    const write = (mistake?: (typeof MISTAKES)[number]) => {
      const target = rack.hostOf(entry.node);
      if (target !== undefined) rack.wire(via, target, mistake);
    };
    if (random.chance(0.3)) return write();
    faults.lasting(LONG_MS, () => write(random.pick(MISTAKES)), write);
  },
  'host-hangs': (faults, rack) => hang(faults, rack, anyOwner(faults)),
  'host-saved': (faults, rack) => save(faults, rack, anyOwner(faults)),
  'failing-stops': (faults) => {
    const { cluster } = faults;
    const owner = cluster.ownerOf(SHARED);
    if (owner === undefined) return;
    faults.lasting(
      LONG_MS,
      () => Object.assign(owner.troubles, { volumeIsBusy: true }),
      () => Object.assign(owner.troubles, { volumeIsBusy: false }),
    );
    faults.act({ type: 'move', group: SHARED, to: null, operation: cluster.operation() });
  },
  // the owner dies, hangs, is isolated, or loses only its uplink
  'owner-lost-in-outage': (faults, rack) => {
    const { coordinator, world } = faults.cluster;
    if (coordinator.state === undefined || faults.random.chance(0.5)) return;
    const owner = anyOwner(faults);
    const lose = faults.random.pick([
      () => powerLoss(faults, owner),
      () => hang(faults, rack, owner),
      () => faults.allLasting(LONG_MS, [...wanCuts(faults, owner, BOTH), ...lanCuts(faults, owner)]),
      () => faults.allLasting(LONG_MS, wanCuts(faults, owner, BOTH)),
    ]);
    const end = () => {
      if (!faults.calm && !world.quiet) lose();
      faults.later(3_000, () => coordinator.begin());
    };
    faults.lastingFor(abstainedAfterMs(faults), () => coordinator.crash(), end);
  },
  blackout: (faults) => {
    if (faults.random.chance(0.7)) return;
    const spared = faults.random.chance(0.5) ? faults.host() : undefined;
    for (const host of faults.cluster.hosts) if (host !== spared) powerLoss(faults, host, 20_000);
  },
  'node-fence': (faults) => {
    const { cluster, random } = faults;
    const operation = cluster.operation();
    const via = random.chance(0.5) ? null : faults.host().node;
    if (!faults.act({ type: 'node-fence', node: faults.host().node, via, operation }) || random.chance(0.7)) return;
    faults.later(500, () => faults.act({ type: 'cancel', operation }) && cluster.world.count('power: fence cancelled'));
  },
  'fence-races': (faults, rack) => {
    const { random } = faults;
    raceNextOrder(
      faults,
      rack,
      Array.from({ length: random.pick([1, 2, 3]) }, () => random.pick(Object.keys(RACES))),
    );
  },
};

export const POWER: Kinds = Object.fromEntries(
  Object.entries(KINDS).map(([name, inject]) => [
    name,
    (faults: Faults) => faults.cluster.world.rack && inject(faults, faults.cluster.world.rack),
  ]),
);
