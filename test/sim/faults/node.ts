/** Faults of a node. */
import { HostDisk } from '../disk.ts';
import type { Host } from '../host.ts';
import type { Faults, Kinds } from './faults.ts';

type HostFaults = Host['troubles'];

function hostFault<K extends keyof HostFaults>(faults: Faults, key: K, value: HostFaults[K], meanMs = 15_000): void {
  const { troubles } = faults.host();
  const normal = troubles[key];
  if (normal === value) return;
  faults.lasting(
    meanMs,
    () => {
      troubles[key] = value;
    },
    () => {
      troubles[key] = normal;
    },
  );
}

function powerCycle(faults: Faults, meanMs: number, minMs = 0): Host {
  const host = faults.host();
  faults.lastingFor(
    minMs + faults.random.exponential(meanMs * faults.scale),
    () => host.powerOff(),
    () => host.powerOn(),
  );
  return host;
}

/** A clean shutdown: all groups are handed over first, unless that takes too long. */
export function shutDown(faults: Faults, host: Host): void {
  const { agent } = host;
  const { world } = faults.cluster;
  if (agent === undefined || agent.ending) return;
  let over = false;
  const end = (how: string) => {
    if (over || host.agent !== agent) return;
    over = true;
    world.count(how);
    faults.lasting(
      8_000,
      () => host.powerOff(),
      () => host.powerOn(),
    );
    if (world.quiet) host.powerOn();
  };
  agent.handOver(() => end('handed over'));
  world.after(60_000, () => {
    // an agent that was still starting has missed the request, and all faults may have ended since
    if (agent.ending) end('shut down too late');
  });
}

export const NODE: Kinds = {
  'agent-pause': (faults) => {
    const agent = faults.hostWithAgent()?.agent;
    if (agent === undefined) return;
    faults.lasting(
      4_000,
      () => agent.process.pause(),
      () => agent.process.resume(),
    );
  },
  // between decide and start, start and stop, grant and disk, …
  'pauses-between-steps': (faults) => hostFault(faults, 'freezes', 0.02),
  'crashes-between-steps': (faults) => hostFault(faults, 'crashes', 0.01),
  'agent-crash': (faults) => faults.hostWithAgent()?.killAgent('crash', false),
  // as for an upgrade
  'agent-restart': (faults) => faults.hostWithAgent()?.agent?.restart(),
  reboot: (faults) => {
    powerCycle(faults, faults.random.pick([500, 8_000]));
  },
  // longer than the voter timeout
  'long-absence': (faults) => {
    powerCycle(faults, 20_000, 61_000);
  },
  shutdown: (faults) => shutDown(faults, faults.host()),
  // only while the agent can still stop the groups: the loss of both is not covered (docs/internals/safety.md)
  'guard-lost': (faults) => {
    const host = faults.hostWithAgent();
    if (host === undefined || host.guard === undefined || host.asleep) return;
    const { agent, troubles } = host;
    if (agent?.process.paused === true || troubles.stopHangs > 0 || troubles.freezes > 0 || troubles.crashes > 0)
      return;
    host.loseGuard();
  },
  // agent and guard hang while resources keep running: only a watchdog covers that
  'kernel-hangs': (faults) => {
    const { guard, agent } = faults.hostWithAgent() ?? {};
    if (guard?.watchdog?.isArmed !== true) return;
    agent?.process.pause();
    guard.die();
  },
  'guard-late': (faults) => hostFault(faults, 'guardLate', true, 60_000),
  'clock-rate': (faults) => {
    const host = faults.host();
    host.clock.drift();
    host.guard?.resetTimers();
  },
  suspend: (faults) => {
    const host = faults.host();
    if (!host.maySuspend) return;
    faults.lasting(
      faults.random.pick([300, 8_000]),
      () => host.suspend(),
      () => host.wake(),
    );
  },
  'busy-agent': (faults) => hostFault(faults, 'busyMs', faults.random.pick([30, 400])),
  'slow-disk': (faults) => hostFault(faults, 'persistMs', 2_000),
  'full-disk': (faults) => hostFault(faults, 'diskFails', true, 8_000),
  'failing-starts': (faults) => hostFault(faults, 'startFails', 0.5),
  'hanging-stops': (faults) => hostFault(faults, 'stopHangs', 0.4),
  'dying-resources': (faults) => hostFault(faults, 'dies', 0.5),
  'needs-unmet': (faults) => hostFault(faults, 'needsFail', true),
  'failing-checks': (faults) => hostFault(faults, 'checksFail', true, 30_000),
  'leader-changes': ({ cluster, random }) => {
    const leader = random.pick(cluster.features.dataOn.length === 0 ? [''] : cluster.features.dataOn);
    for (const host of cluster.hosts) host.isLeader = host.node === leader;
  },
  'policy-forbids': (faults) => {
    const host = faults.host();
    const resource = faults.cluster.config.groups[faults.group()]?.resources.find(({ type }) => type === 'vip');
    const address = resource?.type === 'vip' ? (resource.address.split('/')[0] ?? '') : '';
    faults.lasting(
      15_000,
      () => {
        host.refuses.add(address);
        host.agent?.reloadPolicy();
      },
      () => {
        host.refuses.delete(address);
        host.agent?.reloadPolicy();
      },
    );
  },
};

/** Not covered by the protocol (docs/internals/simulator.md): injected only with `--only`. */
export const UNCOVERED_NODE_FAULTS: Kinds = {
  'cloned-identity': (faults) => {
    const original = faults.host();
    if (faults.cluster.clones.length >= 3) return;
    const clone = faults.cluster.clone(original);
    faults.lasting(
      20_000,
      () => clone.powerOn(),
      () => clone.powerOff(),
    );
  },
  'disk-lost': (faults) => {
    const host = faults.host();
    faults.lasting(
      faults.random.pick([500, 6_000]),
      () => {
        host.powerOff();
        host.disk.restoreFrom(new HostDisk());
      },
      () => host.powerOn(),
    );
  },
  'disk-rolled-back': (faults) => {
    const host = faults.host();
    const before = host.disk.copy();
    faults.later(30_000, () =>
      faults.lasting(
        faults.random.pick([500, 6_000]),
        () => {
          host.powerOff();
          host.disk.restoreFrom(before);
        },
        () => host.powerOn(),
      ),
    );
  },
};
