/** Faults that need power fencing, and faults of the fencing itself. */
import type { CopyPage } from '../../../schemas/api/copy.ts';
import type { Host } from '../host.ts';
import { COORDINATOR } from '../network.ts';
import { SHARED } from '../power/layout.ts';
import { MISTAKES, type Rack } from '../power/rack.ts';
import type { SwitchFault } from '../power/switch.ts';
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

/** The faults that can hit an open order. @param pages a backup from before the order. */
function racesOf(faults: Faults, rack: Rack, target: Host, executor: Host, pages?: readonly CopyPage[]): Readonly<Record<string, () => void>> {
  const { cluster, random } = faults;
  const { wan, coordinator } = cluster;
  const agent = executor.asleep || executor.agent?.ending !== false ? undefined : executor.agent;
  const pause = { forMs: 20_000, reason: 'storm' };
  return {
    'target boots': () => {
      target.powerOff();
      target.powerOn();
    },
    'target returns': () => target.wake(),
    'target returns to the LAN': () => {
      faults.allLasting(20_000, wanCuts(faults, target, BOTH));
      target.wake();
      target.powerOn();
    },
    'target loses its guard': () => {
      if (target.maySuspend && !target.asleep && target.guard?.groups.size === 0) target.loseGuard();
    },
    'clock steps': () => coordinator.stepClock(random.between(-30_000, 30_000)),
    'backup is restored': () => {
      if (pages !== undefined && coordinator.wake() !== undefined)
        if (coordinator.restoreBackup(pages)) faults.later(10_000, () => cluster.apply());
    },
    'target is saved': () => save(faults, rack, target),
    'executor crashes': () => agent && executor.killAgent('crash', false),
    'executor pauses': () =>
      faults.lasting(
        6_000,
        () => agent?.process.pause(),
        () => agent?.process.resume(),
      ),
    'executor is cut off': () => faults.allLasting(10_000, wanCuts(faults, executor, [random.pick(BOTH)])),
    'order is late': () => faults.allLasting(6_000, [() => wan.jam(COORDINATOR, executor.name)]),
    'result is late': () => faults.allLasting(6_000, [() => wan.jam(executor.name, COORDINATOR)]),
    'coordinator restarts': () =>
      faults.lasting(
        200,
        () => coordinator.crash(),
        () => coordinator.begin(),
      ),
    'device is slow': () => switchFault(faults, rack, 'slow', target),
    'device refuses': () => switchFault(faults, rack, random.pick(['refuses-off', 'ignores-off']), target),
    'entry changes': () => rack.wire(executor.node, target, random.chance(0.5) ? random.pick(MISTAKES) : undefined),
    pause: () => faults.act({ type: 'pause', group: null, ...pause }),
    maintenance: () => faults.act({ type: 'node-maintenance', node: target.node, ...pause }),
    'counter-order': () =>
      faults.act({ type: 'node-fence', node: executor.node, via: target.node, operation: cluster.operation() }),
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
  // up to three faults hit the next order
  'fence-races': (faults, rack) => {
    const { random, cluster } = faults;
    const { world } = cluster;
    const { coordinator } = cluster;
    const pages = canRestore(cluster) && coordinator.state !== undefined ? coordinator.disk.pages() : undefined;
    rack.referee.onOrder = (node, via) => {
      rack.referee.onOrder = undefined;
      const [target, executor] = [rack.hostOf(node), rack.hostOf(via)];
      for (let left = random.pick([1, 2, 3]); left > 0; left--)
        world.after(random.between(0, random.pick([5, 600, 3_000])), () => {
          if (faults.calm || world.quiet || target === undefined || executor === undefined) return;
          const backup = coordinator === cluster.coordinator ? pages : undefined;
          const [name, inject] = random.pick(Object.entries(racesOf(faults, rack, target, executor, backup)));
          world.count(`power race: ${name}`);
          world.note('FAULT', () => name);
          inject();
        });
    };
  },
};

export const POWER: Kinds = Object.fromEntries(
  Object.entries(KINDS).map(([name, inject]) => [
    name,
    (faults: Faults) => faults.cluster.world.rack && inject(faults, faults.cluster.world.rack),
  ]),
);
