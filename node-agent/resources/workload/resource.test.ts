/** The workload driver, over a simulated runtime and in simulated time. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { it } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { silent } from '../../system/index.ts';
import { FakeClock } from '../../system/testing/clock.ts';
import { fail, type HoldAgain } from '../resource.ts';
import { WorkloadResource } from './resource.ts';
import type { Request } from './testing/daemon.ts';
import { cgroupOf, Kernel } from './testing/kernel.ts';
import { Runtime } from './testing/runtime.ts';
import { createProject, WORKLOADS } from './testing/workloads.ts';

const NAME = 'shop';
const DECLARED = {
  container: { type: 'container', name: NAME },
  compose: { type: 'compose', path: `/srv/${NAME}` },
  vm: { type: 'vm', domain: NAME },
} as const;
const NEVER = new AbortController().signal;
const DEADLINE_MS = 600_000;

/** A node with one workload. */
class TestHost {
  readonly clock = new FakeClock();
  readonly kernel: Kernel;
  readonly runtime: Runtime;
  readonly type: keyof typeof DECLARED;
  /** The cgroups that the guard has. */
  readonly held = new Set<string>();
  /** The cgroups in which code has executed before the guard had them. */
  readonly unguarded: string[] = [];
  client = this.#newClient();
  resource: WorkloadResource;

  constructor(type: keyof typeof DECLARED) {
    this.type = type;
    this.kernel = new Kernel({
      after: (ms, act) => void this.clock.setTimeout(act, ms),
      between: (low, high) => (low + high) / 2,
      count: () => undefined,
      onTask: ({ executes, scope }) => executes && !this.held.has(cgroupOf(scope)) && this.unguarded.push(scope),
    });
    this.runtime = new Runtime(this.kernel, type === 'vm' ? 'libvirt' : 'docker');
    if (type !== 'compose') this.runtime.define({ workload: NAME, name: NAME, autostart: 'off' });
    this.resource = this.newResource();
  }

  #newClient() {
    const client = { clock: this.clock, dead: false, soon: (act: () => void) => void (client.dead || act()) };
    return client;
  }

  newResource(times = {}): WorkloadResource {
    const workload = new WORKLOADS[this.type](this.runtime, this.client, NAME);
    const machine = this.kernel.machine(this.client, NAME);
    const declared = declare({ ...DECLARED[this.type], times });
    return new WorkloadResource(declared, { workload, machine, log: silent, isPreflight: false });
  }

  crashAgent(): void {
    this.client.dead = true;
    this.client = this.#newClient();
    this.resource = this.newResource();
  }

  get definition() {
    const [first] = this.runtime.definitions;
    ok(first);
    return first;
  }

  get executing(): number {
    return [...this.kernel.tasks.values()].filter(({ executes }) => executes).length;
  }

  readonly hold: HoldAgain = async () => {
    for (const holding of await this.resource.holdings()) if (holding.kind === 'cgroup') this.held.add(holding.path);
    return { ok: true };
  };

  async until(condition: string, isMet: () => boolean): Promise<void> {
    for (const endMs = this.clock.now() + DEADLINE_MS; !isMet(); await this.clock.pass(50))
      ok(this.clock.now() < endMs, `timed out waiting until ${condition}`);
  }

  async finish<T>(action: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = action.finally(() => {
      isSettled = true;
    });
    await this.until('the action ends', () => isSettled);
    return await settled;
  }

  start = (hold = this.hold) => this.finish(this.resource.start(NEVER, hold));
  probe = () => this.finish(this.resource.probe({ recurring: false, signal: NEVER }));
  monitor = () => this.finish(this.resource.probe({ recurring: true, signal: NEVER }));
  forceStop = () => this.finish(this.resource.forceStop(this.clock.limit(1_000)));
  blocker = () => this.finish(this.resource.blocker());

  /** Begins a start, and waits until the daemon hangs with this request. @returns a function that cancels the start. */
  async hangAt(request: Request) {
    const { daemon } = this.runtime;
    const cancel = new AbortController();
    daemon.onRequest = (one) => one === request && daemon.hang();
    const started = this.resource.start(cancel.signal, this.hold);
    await this.until('the daemon hangs', () => daemon.state === 'hung');
    daemon.onRequest = undefined;
    await this.clock.pass(1_000);
    return () => {
      cancel.abort();
      return this.finish(started);
    };
  }

  /** The daemon continues, and carries out its backlog. */
  async drain(): Promise<void> {
    this.runtime.daemon.resume();
    await this.clock.pass(5_000);
  }

  /** Polls as the agent of a standby does. */
  async poll(times: number): Promise<void> {
    for (let poll = 0; poll < times; poll++) {
      await this.blocker();
      await this.clock.pass(15_000);
    }
  }
}

async function running(type: keyof typeof DECLARED): Promise<TestHost> {
  const host = new TestHost(type);
  deepEqual(await host.start(), { ok: true });
  return host;
}

for (const type of ['container', 'compose', 'vm'] as const) {
  it(`the guard has the cgroups of a ${type} before its code executes`, async () => {
    const host = await running(type);
    ok(host.executing > 0);
    deepEqual([host.unguarded, [...host.kernel.pending]], [[], []]);
    equal((await host.monitor()).state, 'running');
    deepEqual(await host.finish(host.resource.stop(NEVER)), { ok: true });
    deepEqual([host.kernel.tasks.size, await host.probe()], [0, { state: 'stopped' }]);
  });

  it(`the next agent probes and kills a ${type} while its daemon hangs`, async () => {
    const host = await running(type);
    host.runtime.daemon.hang();
    host.crashAgent();
    equal((await host.probe()).state, 'running');
    deepEqual([await host.forceStop(), host.kernel.tasks.size], [{ ok: true }, 0]);
  });
}

it('nothing executes if the guard refuses the cgroups', async () => {
  const host = new TestHost('vm');
  equal((await host.start(async () => fail('late'))).ok, false);
  equal(host.executing, 0);
});

it('a start that waits in a hung daemon fails once its agent is dead', async () => {
  const host = new TestHost('container');
  await host.hangAt('start');
  host.crashAgent();
  await host.drain();
  equal(host.executing, 0);
});

it('a start that waits in a hung daemon fails once it is cancelled', async () => {
  const host = new TestHost('container');
  const cancel = await host.hangAt('start');
  equal((await cancel()).ok, false);
  deepEqual(await host.forceStop(), { ok: true });
  await host.drain();
  equal(host.executing, 0);
});

it('a later start that succeeds leaves an unanswered start pending', async () => {
  const host = new TestHost('container');
  await (await host.hangAt('start'))();
  host.runtime.daemon.resume();
  deepEqual(await host.start(), { ok: true });
  equal(host.kernel.pending.size, 1);
});

it('a start stays pending until the daemon has answered for some time', async () => {
  const host = new TestHost('container');
  await (await host.hangAt('start'))();
  await host.poll(5);
  host.runtime.daemon.resume();
  await host.blocker();
  await host.clock.pass(5_000);
  deepEqual([host.executing, host.kernel.pending.size], [0, 1]);
  await host.poll(5);
  equal(host.kernel.pending.size, 0);
});

it('two answers with an unobserved hang between them do not end a pending start', async () => {
  const host = new TestHost('container');
  const { daemon } = host.runtime;
  await (await host.hangAt('start'))();
  daemon.resume();
  await host.blocker();
  daemon.hang();
  await host.clock.pass(300_000);
  daemon.resume();
  await host.blocker();
  await host.drain();
  equal(host.executing, 0);
});

it('earlier answers do not end a start that another group has made pending', async () => {
  const host = new TestHost('container');
  await host.poll(5);
  const idle = host.resource;
  host.resource = host.newResource();
  await (await host.hangAt('start'))();
  host.runtime.daemon.resume();
  await host.finish(idle.blocker());
  await host.drain();
  equal(host.executing, 0);
});

it('a domain that a hung daemon starts late stays paused, and is found and killed', async () => {
  const host = new TestHost('vm');
  await (await host.hangAt('create'))();
  await host.drain();
  deepEqual([host.kernel.tasks.size, host.executing, (await host.probe()).state], [1, 0, 'running']);
  deepEqual([await host.forceStop(), host.kernel.tasks.size], [{ ok: true }, 0]);
});

it('the next agent resumes a domain whose start was interrupted', async () => {
  const host = new TestHost('vm');
  await host.hangAt('create');
  host.crashAgent();
  await host.drain();
  const found = await host.probe();
  ok(found.state === 'running' && found.isStarting);
  deepEqual([await host.start(), host.executing, host.unguarded], [{ ok: true }, 1, []]);
});

it('a domain that was never resumed fails its monitor', async () => {
  const host = new TestHost('vm');
  await host.hangAt('create');
  host.crashAgent();
  await host.drain();
  equal((await host.monitor()).state, 'failed');
});

it('a domain that an operator pauses is healthy, even after an interrupted start', async () => {
  const host = new TestHost('vm');
  await host.hangAt('resume');
  host.crashAgent();
  await host.drain();
  equal((await host.monitor()).state, 'running');
  host.definition.state = 'paused';
  equal((await host.monitor()).state, 'running');
});

it('a restart policy is switched off, so that a killed container stays down', async () => {
  const host = await running('compose');
  await host.forceStop();
  await host.clock.pass(5_000);
  equal(host.executing, 0);
});

it('a project does not start if the restart policy of a new container cannot be switched off', async () => {
  const host = new TestHost('compose');
  host.runtime.troubles.refusesUpdate = true;
  const outcome = await host.start();
  deepEqual([outcome.ok || outcome.severity, host.executing], ['hard', 0]);
});

it('a forced stop kills an unguardable container although its daemon hangs', async () => {
  const host = await running('container');
  host.runtime.troubles.refusesUpdate = true;
  host.definition.autostart = 'new';
  equal((await host.monitor()).state, 'failed');
  host.runtime.daemon.hang();
  deepEqual([(await host.forceStop()).ok, host.executing], [false, 0]);
});

it('a container is not reported as stopped if its daemon has never answered and runs containers', async () => {
  const host = new TestHost('container');
  host.runtime.start(host.definition, { isExternal: true });
  host.runtime.daemon.hang();
  deepEqual([(await host.probe()).state, (await host.forceStop()).ok], ['failed', false]);
});

/** `docker compose up` after an edit. */
function recreate({ runtime }: TestHost): void {
  runtime.edited.add(NAME);
  createProject(runtime, NAME, true);
  for (const one of runtime.definitions) runtime.start(one, { isExternal: true });
}

it('a monitor reports the cgroups of recreated containers, whether it succeeds or fails', async () => {
  const host = await running('compose');
  ok(!('holdsMore' in (await host.monitor())));
  recreate(host);
  const healthy = await host.monitor();
  host.kernel.exit(host.definition.task);
  const failed = await host.monitor();
  ok(healthy.state === 'running' && healthy.holdsMore);
  ok(failed.state === 'failed' && failed.holdsMore);
});

it('a failed first probe reports the cgroups that still have processes', async () => {
  const host = await running('container');
  host.runtime.definitions = [];
  host.crashAgent();
  const found = await host.probe();
  ok(found.state === 'failed' && found.holdsMore);
});

it('the guard is given the cgroups that appear while a start waits for the health check', async () => {
  const host = new TestHost('container');
  Object.assign(host.definition, { hasHealthCheck: true });
  const started = host.start();
  await host.until('it executes', () => host.executing > 0);
  host.runtime.remove(host.definition);
  host.runtime.start(host.runtime.define({ workload: NAME, name: NAME, autostart: 'off' }), { isExternal: true });
  equal((await started).ok, false);
  ok([...host.kernel.tasks.keys()].every((path) => host.held.has(path)));
});

it('a standby learns of containers that were started while the daemon hung', async () => {
  const host = new TestHost('compose');
  await host.probe();
  recreate(host);
  host.runtime.daemon.hang();
  equal((await host.probe()).state, 'stopped');
  let events = 0;
  host.resource.watch(() => events++, 'be down');
  await host.drain();
  await host.poll(2);
  equal(events, 1);
});

it('a container starts although its daemon has missed the last exit', async () => {
  const host = await running('container');
  host.runtime.troubles.lagMs = 100_000;
  await host.forceStop();
  deepEqual([await host.start(), host.executing], [{ ok: true }, 1]);
});

it('a project fails if its daemon never reports the exit of a job', async () => {
  const host = await running('compose');
  const job = host.runtime.definitions.find(({ isJob }) => isJob === true);
  ok(job);
  job.state = 'running';
  equal((await host.monitor()).state, 'running');
  await host.clock.pass(host.resource.times.monitorMs);
  equal((await host.monitor()).state, 'failed');
});

it('a guest that ignores the shutdown is killed, with a warning', async () => {
  const host = await running('vm');
  host.runtime.troubles.ignoresStop = true;
  const outcome = await host.finish(host.resource.stop(NEVER));
  ok(outcome.ok && outcome.warning !== undefined);
  equal(host.kernel.tasks.size, 0);
});

it('a newer declaration changes the timeouts', () => {
  const host = new TestHost('vm');
  host.resource.redeclare(host.newResource({ startMs: 1_234 }));
  equal(host.resource.times.startMs, 1_234);
});
