/** Faults of the container and virtual machine runtimes, and operators who use them directly. */
import type { Request } from '../../../node-agent/resources/workload/testing/daemon.ts';
import { NO_TROUBLES, type Runtime } from '../../../node-agent/resources/workload/testing/runtime.ts';
import { createProject } from '../../../node-agent/resources/workload/testing/workloads.ts';
import type { Host } from '../host.ts';
import type { HostWorkloads } from '../workloads/host.ts';
import type { Faults, Injector, Kinds } from './faults.ts';
import { lanCuts, wanCuts } from './network.ts';

interface Target {
  readonly workloads: HostWorkloads;
  readonly runtime: Runtime;
  readonly group: string;
  readonly workload: string;
}

/** Aims a fault at a workload of the document: on its owner in half of the cases, else on any host. */
function aimed(inject: (faults: Faults, target: Target) => void): Injector {
  return (faults) => {
    const { cluster, random } = faults;
    const declared = Object.entries(cluster.config.groups).flatMap(([group, { resources }]) =>
      resources.flatMap(({ id }) => (cluster.workloads?.types.has(id) === true ? { group, workload: id } : [])),
    );
    if (declared.length === 0) return;
    const { group, workload } = random.pick(declared);
    const { workloads, powered, asleep, name } = (random.chance(0.5) && cluster.ownerOf(group)) || faults.host();
    if (workloads === undefined || !powered || asleep) return;
    cluster.world.note('FAULT', () => `… of ${workload} on ${name}`);
    inject(faults, { workloads, runtime: workloads.runtimeOf(workload), group, workload });
  };
}

function trouble<K extends keyof typeof NO_TROUBLES>(key: K, value: (typeof NO_TROUBLES)[K]): Injector {
  return aimed((faults, { runtime: { troubles } }) =>
    faults.lasting(
      15_000,
      () => Object.assign(troubles, { [key]: value }),
      () => Object.assign(troubles, { [key]: NO_TROUBLES[key] }),
    ),
  );
}

function hang(faults: Faults, { daemon, name }: Runtime, host: Host): void {
  const note = (text: string) => host.world.note(host.name, () => `${name} ${text}`);
  note('hangs');
  faults.lasting(
    faults.random.pick([1_000, 10_000, 40_000]),
    () => daemon.hang(),
    () => {
      note('continues');
      daemon.resume();
    },
  );
}

/** What happens to a host while its request waits in the daemon. */
const MEANWHILE: readonly ((faults: Faults, host: Host) => void)[] = [
  () => undefined,
  (faults, host) => faults.allLasting(20_000, [...wanCuts(faults, host, ['up', 'down']), ...lanCuts(faults, host)]),
  (_, host) => host.agent?.ending === false && host.killAgent('crash', false),
  (faults, { agent }) =>
    agent?.ending === false &&
    faults.lasting(
      15_000,
      () => agent.process.pause(),
      () => agent.process.resume(),
    ),
  (faults, host) => {
    faults.act({ type: 'pause', group: null, forMs: 30_000, reason: 'storm' });
    faults.later(500, () => host.agent?.ending === false && !host.asleep && host.killAgent('crash', false));
  },
];

/** The daemon hangs with the next such request in its queue. */
function hangAt(faults: Faults, runtime: Runtime, host: Host, requests: readonly Request[]): void {
  const { daemon } = runtime;
  daemon.onRequest = (request) => {
    if (!requests.includes(request) || !faults.random.chance(0.6)) return;
    daemon.onRequest = undefined;
    hang(faults, runtime, host);
    faults.later(
      100,
      () => faults.calm || host.world.quiet || host.asleep || faults.random.pick(MEANWHILE)(faults, host),
    );
  };
}

export const WORKLOADS: Kinds = {
  'daemon-hang': aimed((faults, { runtime, workloads }) => hang(faults, runtime, workloads.host)),
  'late-starts': aimed((faults, { group, workload }) => {
    for (const host of faults.cluster.hosts)
      if (host.workloads !== undefined)
        hangAt(faults, host.workloads.runtimeOf(workload), host, ['create', 'start', 'resume']);
    faults.act({ type: 'move', group, to: null, operation: faults.cluster.operation() });
  }),
  'daemon-restart': aimed((faults, { runtime, workloads: { host } }) => {
    const keepsTasks = runtime.name === 'libvirt' || faults.random.chance(0.5);
    host.world.count(`workload: daemon restart ${keepsTasks ? 'with' : 'without'} live-restore`);
    faults.lasting(
      3_000,
      () => runtime.daemon.exit(),
      () => host.powered && host.whenAwake(() => runtime.startDaemon(keepsTasks)),
    );
  }),
  'runtime-lag': trouble('lagMs', 8_000),
  'ignored-shutdowns': trouble('ignoresStop', true),
  'unhealthy-containers': trouble('failsHealthCheck', true),
  'exits-at-start': trouble('exitsAtStart', true),
  'workload-crash': aimed(({ random }, { workloads, workload }) => {
    const tasks = workloads.tasksOf(workload);
    if (tasks.length > 0) workloads.kernel.exit(random.pick(tasks), 1);
  }),
  'autostart-enabled': aimed((_, { runtime, workload }) => {
    for (const one of runtime.of(workload)) if (one.autostart === 'off' && one.isJob !== true) one.autostart = 'new';
  }),
  'project-edited': aimed((_, { runtime, workload }) => void runtime.edited.add(workload)),
  'workload-forbidden': aimed((faults, { workloads: { host }, workload }) => {
    const change = (how: 'add' | 'delete') => () => {
      host.refuses[how](workload);
      host.agent?.reloadPolicy();
    };
    faults.lasting(15_000, change('add'), change('delete'));
  }),
  // `docker start`, `docker compose up` or `virsh start`
  'manual-start': aimed((_, { runtime, workloads, workload }) => {
    if (runtime.daemon.state !== 'up') return;
    if (workloads.layout.types.get(workload) === 'compose') {
      // a recreation during a start by Holdfast is not covered
      if (runtime.of(workload).some((one) => workloads.kernel.pending.has(runtime.scopeOf(one)))) return;
      const before = runtime.of(workload);
      createProject(runtime, workload, true);
      for (const one of runtime.of(workload))
        if (!before.includes(one) && one.autostart === 'seen') one.autostart = 'new';
    }
    for (const one of runtime.of(workload)) runtime.start(one, { isExternal: true });
  }),
};
