/**
 * The faults of the storm: how each begins, and what ends it. All of them are of the kinds that the protocol promises to be safe from.
 *
 * Excluded, because docs/internals/safety.md says that they are not covered: guard and agent of a host without a watchdog gone at the same time for good, and
 * `confirm-dead` of a node that is not off. So at any moment a host has one fault of its own.
 */
import type { Random } from '../../sim/random.ts';
import type { Host } from '../hosts/host.ts';
import type { Direction, LinkName } from '../hosts/network.ts';
import type { Cluster } from '../product/cluster.ts';
import { pidsOf } from '../scenarios/steps.ts';
import { signalAll } from '../tools/signals.ts';
import { until } from '../tools/until.ts';
import { Refused } from './commands.ts';
import { type Field, isOn } from './field.ts';

/** Ends a fault. */
export type End = () => Promise<void>;

interface Kind {
  readonly kind: string;
  /** The relative frequency. */
  readonly weight: number;
  /** The duration, in multiples of T_C. Absent for an instantaneous fault. */
  readonly lasts?: readonly [low: number, high: number];
  /**
   * Changes the members or replaces the coordinator's data. An episode has at most one such fault, and ends settled: the guarantees cover neither
   * the loss of that data while a removed machine still runs, nor a removal while a restore or an adoption waits.
   */
  readonly exclusive?: true;
}

interface HostFault extends Kind {
  readonly on: 'host';
  /** The name of the only host that it can strike now. Default: any host. */
  readonly target?: (field: Field) => string | undefined;
  readonly begin: (field: Field, host: Host) => Promise<End | undefined>;
}

interface OtherFault extends Kind {
  /** At most one of each at a time. */
  readonly on: 'coordinator' | 'operator';
  /** @param draw the source of the fault's random choices. */
  readonly begin: (field: Field, draw: Random) => Promise<End | undefined>;
}

export type Fault = HostFault | OtherFault;

/** Starts the coordinator; the lock of one that was killed may need a moment to be free. */
export async function startCoordinator({ product }: Cluster): Promise<void> {
  const start = async () => {
    await product.startCoordinator();
    return true;
  };
  await until(start, { deadlineMs: 30_000, everyMs: 100, what: 'the coordinator to start again' });
}

const links: readonly (readonly [name: string, link: LinkName | undefined, weight: number])[] = [
  ['uplink', 'uplink', 2],
  ['lan', 'lan', 1],
  ['all', undefined, 2],
];
const directions: readonly (readonly [name: string, way: Direction])[] = [
  ['cut', 'both'],
  ['deaf', 'in'],
  ['mute', 'out'],
];

/** A cable pulled, or silent in one direction. */
const cuts: HostFault[] = links.flatMap(([name, link, weight]) =>
  directions.map(
    ([word, direction]): HostFault => ({
      kind: `${name}-${word}`,
      on: 'host',
      weight,
      lasts: [0.2, 2.5],
      begin: async (_field, host) => {
        await host.cut(link, direction);
        return () => host.mend(link);
      },
    }),
  ),
);

export const hostFaults: HostFault[] = [
  ...cuts,
  {
    kind: 'power-cut',
    on: 'host',
    weight: 14,
    lasts: [0, 2],
    begin: async (field, host) => {
      await host.powerCut();
      return () => field.switchOn(host);
    },
  },
  {
    kind: 'declared-dead',
    on: 'host',
    weight: 3,
    lasts: [0.5, 1.5],
    begin: async (field, host) => {
      const { cluster } = field;
      await host.powerCut();
      const isConfirmed = async () =>
        (await cluster.product.cli(['confirm-dead', host.name, '--accept-risk=not-really-off'])).code === 0;
      // the confirmation fails while the coordinator is down or knows nothing of the node's state
      await until(isConfirmed, { deadlineMs: 4_000, everyMs: 300, what: 'confirm-dead to be accepted' }).catch(
        () => undefined,
      );
      return () => field.switchOn(host);
    },
  },
  {
    kind: 'reboot',
    on: 'host',
    weight: 2,
    begin: async (field, host) => {
      await field.shutDown(host);
      return () => field.switchOn(host);
    },
  },
  {
    kind: 'agent-stopped',
    on: 'host',
    weight: 6,
    lasts: [0.1, 2],
    begin: async (field, host) => {
      await field.signalAgent(host, 'SIGSTOP');
      return () => field.signalAgent(host, 'SIGCONT');
    },
  },
  {
    kind: 'agent-killed',
    on: 'host',
    weight: 3,
    begin: async (field, host) => {
      await field.signalAgent(host, 'SIGKILL');
      return undefined;
    },
  },
  {
    kind: 'agent-upgraded',
    on: 'host',
    weight: 2,
    begin: async (field, host) => {
      await field.signalAgent(host, 'SIGTERM');
      return undefined;
    },
  },
  {
    kind: 'agent-away',
    on: 'host',
    weight: 4,
    lasts: [0.2, 2],
    begin: (field, host) => field.holdAgent(host),
  },
  {
    kind: 'guard-killed',
    on: 'host',
    weight: 4,
    begin: async (_field, host) => {
      signalAll(pidsOf(host, 'holdfast-guard'), 'SIGKILL');
      return undefined;
    },
  },
  {
    kind: 'guard-stopped',
    on: 'host',
    weight: 2,
    lasts: [0.1, 2],
    begin: async (_field, host) => {
      const pids = pidsOf(host, 'holdfast-guard');
      signalAll(pids, 'SIGSTOP');
      return async () => {
        signalAll(pids, 'SIGCONT');
      };
    },
  },
  {
    // only the watchdog can stop the host's resources
    kind: 'agent-and-guard-stopped',
    on: 'host',
    weight: 3,
    lasts: [1, 2],
    target: ({ watchdog }) => watchdog?.host.name,
    begin: async (field, host) => {
      await field.cluster.product.cli(['move', 'web', '--to', host.name, '--wait', '5s']);
      const pids = pidsOf(host, 'holdfast-guard');
      if (pids.length === 0) throw new Refused('no guard runs');
      signalAll(pids, 'SIGSTOP');
      await field.signalAgent(host, 'SIGSTOP');
      return async () => {
        signalAll(pidsOf(host, 'holdfast-guard'), 'SIGCONT');
        if (isOn(host)) await field.signalAgent(host, 'SIGCONT');
      };
    },
  },
  {
    kind: 'slow-network',
    on: 'host',
    weight: 3,
    lasts: [0.5, 3],
    begin: async (_field, host) => {
      await host.impair();
      return () => host.mend();
    },
  },
  {
    kind: 'service-killed',
    on: 'host',
    weight: 3,
    begin: async (_field, host) => {
      signalAll(pidsOf(host, 'nginx'), 'SIGKILL');
      return undefined;
    },
  },
  {
    kind: 'address-deleted',
    on: 'host',
    weight: 2,
    begin: async ({ cluster, addresses }, host) => {
      for (const address of addresses.values())
        if (cluster.observer.holders(address).includes(host.name))
          await host.exec(['ip', 'address', 'delete', `${address}/32`, 'dev', 'eth0']);
      return undefined;
    },
  },
];

export const otherFaults: OtherFault[] = [
  {
    kind: 'coordinator-killed',
    on: 'coordinator',
    weight: 4,
    begin: async ({ cluster }) => {
      await cluster.product.stopCoordinator('SIGKILL');
      return () => startCoordinator(cluster);
    },
  },
  {
    kind: 'coordinator-away',
    on: 'coordinator',
    weight: 6,
    lasts: [0.5, 5],
    begin: async ({ cluster }) => {
      await cluster.product.stopCoordinator('SIGKILL');
      return () => startCoordinator(cluster);
    },
  },
  {
    kind: 'coordinator-hangs',
    on: 'coordinator',
    weight: 3,
    lasts: [0.2, 3],
    begin: async ({ cluster }) => {
      const { arbiter } = cluster.lab;
      const pids = arbiter.processes().filter((pid) => pid !== arbiter.initPid);
      signalAll(pids, 'SIGSTOP');
      return async () => {
        signalAll(pids, 'SIGCONT');
      };
    },
  },
  {
    kind: 'all-uplinks-cut',
    on: 'coordinator',
    weight: 3,
    lasts: [0.5, 4],
    begin: async ({ cluster }) => {
      const hosts = [...cluster.lab.hosts.values()];
      for (const host of hosts) if (isOn(host)) await host.cut('uplink').catch(() => undefined);
      return async () => {
        for (const host of hosts) if (isOn(host)) await host.mend('uplink').catch(() => undefined);
      };
    },
  },
  {
    kind: 'move',
    on: 'operator',
    weight: 6,
    begin: async ({ cluster, addresses, names }, draw) => {
      const [group, to] = [draw.pick([...addresses.keys()]), draw.pick(names)];
      await cluster.product.cli(['move', group, '--to', to, '--wait', '0s']);
      return undefined;
    },
  },
  {
    kind: 'standby',
    on: 'operator',
    weight: 3,
    lasts: [0.2, 2],
    begin: async ({ cluster, names }, draw) => {
      const node = draw.pick(names);
      await cluster.product.cli(['node', 'standby', node, '--wait', '0s']);
      return async () => {
        await cluster.product.cli(['node', 'ready', node]);
      };
    },
  },
];
