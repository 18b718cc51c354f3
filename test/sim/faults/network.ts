/** Network faults. */
import type { Host } from '../host.ts';
import { COORDINATOR, type Impairments, type Network } from '../network.ts';
import type { Faults, Kinds } from './faults.ts';

type Direction = 'up' | 'down';

/** Cuts of the paths between a host and the coordinator. */
export function wanCuts({ cluster }: Faults, { name }: Host, directions: readonly Direction[]): (() => () => void)[] {
  return directions.map(
    (direction) => () => (direction === 'up' ? cluster.wan.cut(name, COORDINATOR) : cluster.wan.cut(COORDINATOR, name)),
  );
}

/** Cuts of all LAN paths to and from this host. */
export function lanCuts({ cluster }: Faults, { name }: Host): (() => () => void)[] {
  return cluster.hosts.flatMap((other) =>
    other.name === name ? [] : [() => cluster.lan.cut(name, other.name), () => cluster.lan.cut(other.name, name)],
  );
}

const BOTH = ['up', 'down'] as const;

function impair(faults: Faults, network: Network, key: keyof Impairments, value: number, meanMs: number): void {
  faults.lasting(
    meanMs,
    () => {
      network.impairments[key] = value;
    },
    () => {
      network.impairments[key] = 0;
    },
  );
}

/** Cuts and repairs a path faster than the cluster can settle. */
function flap(faults: Faults, cut: () => () => void): void {
  const { random, cluster } = faults;
  let over = false;
  let repair: (() => void) | undefined;
  const toggle = () => {
    if (over) return;
    if (repair === undefined) repair = cut();
    else {
      repair();
      repair = undefined;
    }
    cluster.world.after(random.exponential(700 * faults.scale), toggle);
  };
  faults.lasting(10_000, toggle, () => {
    over = true;
    repair?.();
  });
}

function twoHosts({ random, cluster }: Faults): readonly [string, string] {
  const from = random.pick(cluster.hosts);
  return [from.name, random.pick(cluster.hosts.filter((host) => host !== from)).name];
}

/** Withholds messages until the coordinator stores a change. They arrive after newer ones, and the host is cut off, so that nothing corrects them. */
function deliverLate(faults: Faults, direction: Direction, host = faults.host()): void {
  const { random, cluster } = faults;
  const { wan, world, timing } = cluster;
  const { durable } = cluster.coordinator.disk;
  const take = direction === 'up' ? wan.withhold(host.name, COORDINATOR) : wan.withhold(COORDINATOR, host.name);
  const isOver = () => faults.calm || world.quiet;
  const deliver = (withheld: readonly (() => void)[]) => {
    if (isOver()) return;
    faults.allLasting(10_000, [...wanCuts(faults, host, BOTH), ...(random.chance(0.5) ? lanCuts(faults, host) : [])]);
    // a new instance has no newer report to compare them with
    if (direction === 'up' && cluster.coordinator.state !== undefined) {
      cluster.coordinator.crash();
      cluster.coordinator.begin();
    }
    for (const arrive of withheld) if (random.chance(0.7)) world.after(random.between(0, 50), arrive);
  };
  const check = () => {
    const withheld = take();
    if (isOver()) return;
    if (cluster.coordinator.disk.durable === durable) deliverLate(faults, direction, host);
    else world.after(random.between(0, timing.leaseMs / 2), () => deliver(withheld));
  };
  faults.lastingFor(timing.leaseMs, () => undefined, check);
}

export const NETWORK: Kinds = {
  'wan-loss': (faults) => impair(faults, faults.cluster.wan, 'loss', 0.3, 10_000),
  'lan-loss': (faults) => impair(faults, faults.cluster.lan, 'loss', faults.random.pick([0.1, 0.5]), 15_000),
  'wan-duplicates': (faults) => impair(faults, faults.cluster.wan, 'duplicates', 0.3, 20_000),
  'lan-duplicates': (faults) => impair(faults, faults.cluster.lan, 'duplicates', 0.3, 20_000),
  // later messages overtake those that are delayed
  'wan-delays': (faults) => impair(faults, faults.cluster.wan, 'delayMs', 2_000 * faults.scale, 15_000),
  'lan-delays': (faults) => impair(faults, faults.cluster.lan, 'delayMs', 1_500 * faults.scale, 15_000),
  'wan-spikes': (faults) => impair(faults, faults.cluster.wan, 'spikes', 0.1, 15_000),
  'lan-spikes': (faults) => impair(faults, faults.cluster.lan, 'spikes', 0.1, 15_000),
  'late-reports': (faults) => deliverLate(faults, 'up'),
  'late-replies': (faults) => deliverLate(faults, 'down'),
  'wan-cut': (faults) => faults.allLasting(10_000, wanCuts(faults, faults.host(), BOTH)),
  'wan-cut-one-way': (faults) => faults.allLasting(10_000, wanCuts(faults, faults.host(), [faults.random.pick(BOTH)])),
  'wan-cut-of-all': (faults) =>
    faults.allLasting(
      8_000,
      faults.cluster.hosts.flatMap((host) => wanCuts(faults, host, BOTH)),
    ),
  'lan-cut': (faults) => faults.allLasting(8_000, lanCuts(faults, faults.host())),
  'lan-cut-one-way': (faults) => {
    const [from, to] = twoHosts(faults);
    faults.allLasting(10_000, [() => faults.cluster.lan.cut(from, to)]);
  },
  isolation: (faults) => {
    const host = faults.host();
    faults.allLasting(10_000, [...wanCuts(faults, host, BOTH), ...lanCuts(faults, host)]);
  },
  'wan-flapping': (faults) => {
    const { name } = faults.host();
    flap(faults, () => faults.cluster.wan.cut(name, COORDINATOR));
  },
  'lan-flapping': (faults) => {
    const [from, to] = twoHosts(faults);
    flap(faults, () => faults.cluster.lan.cut(from, to));
  },
  'wan-jam': (faults) => {
    const { name } = faults.host();
    const up = faults.random.chance(0.5);
    faults.allLasting(4_000, [
      () => (up ? faults.cluster.wan.jam(name, COORDINATOR) : faults.cluster.wan.jam(COORDINATOR, name)),
    ]);
  },
  'lan-jam': (faults) => {
    const [from, to] = twoHosts(faults);
    faults.allLasting(3_000, [() => faults.cluster.lan.jam(from, to)]);
  },
};

/** Sequences that random faults produce too rarely to kill a mutant: injected only with `--only`. */
export const DIRECTED_NETWORK: Kinds = {
  // a replica's reports from an earlier boot arrive after its node has written without the peer
  'late-incarnations': (faults) => {
    const { hosts, features, wan, timing } = faults.cluster;
    const [writer, peer] = hosts.filter(({ node }) => features.replicas.includes(node));
    if (writer === undefined || peer === undefined || faults.any) return;
    const reboot = () => {
      writer.powerOff();
      writer.powerOn();
    };
    const take = wan.withhold(writer.name, COORDINATOR);
    let withheld: ReturnType<typeof take> = [];
    const steps = [
      reboot,
      () => {
        withheld = take();
        reboot();
      },
      () => peer.powerOff(),
      () => writer.powerOff(),
      () => {
        if (!faults.calm) for (const arrive of withheld) arrive();
        peer.powerOn();
      },
      () => writer.powerOn(),
    ];
    const run = ([step, ...rest]: typeof steps) => step && faults.lastingFor(4 * timing.leaseMs, step, () => run(rest));
    run(steps);
  },
};
