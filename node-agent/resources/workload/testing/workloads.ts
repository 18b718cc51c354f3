/** The three types of `Workload` over a simulated runtime. They send the requests that the real ones send. */
import { type Instance, isActive, UnansweredError, type Workload } from '../workload.ts';
import { deliver } from './daemon.ts';
import { type Client, cgroupOf } from './kernel.ts';
import type { Definition, Runtime } from './runtime.ts';

/** Docker's default stop timeout. */
const KILL_MS = 10_000;

/** In start order: each waits until the one before is healthy or has completed. */
const SERVICES = [
  { service: 'db', hasHealthCheck: true, autostart: 'seen' },
  { service: 'migrate', isJob: true, autostart: 'off' },
  { service: 'web', autostart: 'seen' },
] as const;

export class ContainerWorkload implements Workload {
  readonly scopes: RegExp;
  protected readonly runtime: Runtime;
  protected readonly client: Client;
  protected readonly name: string;

  constructor(runtime: Runtime, client: Client, name: string) {
    this.scopes = new RegExp(`^${runtime.name}-`);
    this.runtime = runtime;
    this.client = client;
    this.name = name;
  }

  protected get definitions(): Definition[] {
    return this.runtime.of(this.name);
  }

  /** @throws if it was recreated or restarted under another id. */
  protected byId({ id }: Pick<Instance, 'id'>): Definition {
    const found = this.definitions.find((one) => one.id === id);
    if (found === undefined) throw new Error(`${id} does not exist`);
    return found;
  }

  inspect(signal: AbortSignal): Promise<readonly Instance[]> {
    const list = () => this.definitions.map((one) => this.describe(one));
    return deliver(this.client, this.runtime.daemon.call('inspect', signal, list));
  }

  protected describe(definition: Definition): Instance {
    const { name, id, state, starts, autostart, hasHealthCheck, task } = definition;
    const { kernel, troubles } = this.runtime;
    if (state !== 'stopped' && !kernel.isAlive(task)) kernel.environment.count('state lags');
    const isUnhealthy = state === 'running' && hasHealthCheck === true && troubles.failsHealthCheck;
    if (isUnhealthy) kernel.environment.count('health check failed');
    const scope = this.runtime.scopeOf(definition);
    const place = { scope, cgroup: cgroupOf(scope) };
    return {
      name,
      id,
      state: isUnhealthy ? 'unhealthy' : state,
      life: `${id}.${starts}`,
      autostart: autostart !== 'off',
      ...place,
    };
  }

  async missing(_instances: readonly Instance[]): Promise<string | undefined> {
    return undefined;
  }

  disableAutostart({ name }: Instance, signal: AbortSignal): Promise<void> {
    const { daemon, troubles, kernel } = this.runtime;
    const update = () => {
      if (troubles.refusesUpdate) throw new Error('the update is refused');
      kernel.environment.count('autostart disabled');
      for (const one of this.definitions) if (one.name === name) one.autostart = 'off';
    };
    return deliver(this.client, daemon.call('update', signal, update));
  }

  create(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    for (const one of this.definitions) if (one.autostart === 'new') one.autostart = 'seen';
    return deliver(this.client, this.sendCreate(instances, signal));
  }

  launch(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    for (const one of this.definitions) if (one.autostart === 'seen') one.autostart = 'ignored';
    return deliver(this.client, this.sendLaunch(instances, signal));
  }

  stop(instances: readonly Instance[], graceMs: number | undefined, signal: AbortSignal): Promise<void> {
    const stops = instances.map((one) => this.sendStop(one, graceMs, signal));
    return deliver(this.client, Promise.all(stops)).then(() => undefined);
  }

  protected async sendCreate(_instances: readonly Instance[], _signal: AbortSignal): Promise<void> {}

  protected async sendLaunch(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    for (const one of instances) if (!isActive(one)) await this.sendStart(one, signal);
  }

  protected sendStart(instance: Pick<Instance, 'id'>, signal: AbortSignal): Promise<void> {
    const { runtime, client } = this;
    const start = () => {
      if (client.dead) runtime.kernel.environment.count('start of a dead agent');
      if (!runtime.start(this.byId(instance))) throw new Error('systemd has refused the scope');
    };
    return runtime.daemon.call('start', signal, start, runtime.kernel.environment.between(30, 400));
  }

  protected async sendStop({ id }: Instance, graceMs: number | undefined, signal: AbortSignal): Promise<void> {
    const { runtime } = this;
    const find = () => this.definitions.find((one) => one.id === id && one.state !== 'stopped');
    let starts: number | undefined;
    await runtime.daemon.call('stop', signal, () => {
      const found = find();
      starts = found?.starts;
      if (found !== undefined) runtime.stop(found, graceMs ?? KILL_MS);
    });
    // Docker answers at the exit, even if the container is started again at once
    await runtime.daemon.until(signal, () => starts === undefined || find()?.starts !== starts);
  }
}

/** Creates the containers that the project lacks. @param recreates replaces those that exist. */
export function createProject(runtime: Runtime, workload: string, recreates: boolean): void {
  if (recreates && runtime.edited.delete(workload)) {
    for (const one of runtime.of(workload)) runtime.remove(one);
    runtime.kernel.environment.count('project recreated');
  }
  if (runtime.of(workload).length > 0) return;
  for (const { service, ...parts } of SERVICES) runtime.define({ workload, name: `${workload}-${service}`, ...parts });
}

export class ComposeWorkload extends ContainerWorkload {
  /** The project's files are read at a start or an adoption. Until then no stopped container is required. */
  #hasModel = false;

  protected override describe(definition: Definition): Instance {
    const instance = super.describe(definition);
    this.#hasModel ||= this.definitions.some(({ state }) => state !== 'stopped');
    if (!this.#hasModel) return { ...instance, optional: true };
    if (hasCompleted(definition)) return { ...instance, state: 'completed' };
    return definition.isJob === true ? { ...instance, isJob: true } : instance;
  }

  protected override sendCreate(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    const { runtime, name } = this;
    this.#hasModel = true;
    // a recreation takes several requests, so it needs its client
    const create = () => createProject(runtime, name, this.#clientLives(signal) && !instances.some(isActive));
    return runtime.daemon.call('create', signal, create, runtime.kernel.environment.between(100, 600));
  }

  /** Compose is a process of its own, which outlives the agent until the next agent kills it. */
  #clientLives(signal: AbortSignal): boolean {
    return !signal.aborted && this.runtime.kernel.client === this.client;
  }

  protected override async sendLaunch(_instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    const { daemon } = this.runtime;
    try {
      for (const one of await daemon.call('inspect', signal, () => this.definitions)) {
        if (!this.#clientLives(signal)) throw new Error('Compose was killed');
        await this.sendStart(one, signal);
        await daemon.until(signal, () => (one.isJob === true ? one.state === 'stopped' : one.state !== 'starting'));
        if (one.state === 'stopped' && !hasCompleted(one)) throw new Error(`${one.name} has exited`);
      }
    } catch (cause) {
      throw new UnansweredError(String(cause), { cause });
    }
  }
}

const hasCompleted = ({ isJob, state, exitCode }: Definition) =>
  isJob === true && state === 'stopped' && exitCode === 0;

export class DomainWorkload extends ContainerWorkload {
  locate(): readonly string[] {
    return this.definitions.flatMap(({ task }) =>
      task && this.runtime.kernel.isAlive(task) ? cgroupOf(task.scope) : [],
    );
  }

  protected override describe(definition: Definition): Instance {
    const { scope: _scope, cgroup: _cgroup, ...instance } = super.describe(definition);
    const [cgroup] = this.locate();
    return cgroup === undefined ? instance : { ...instance, cgroup };
  }

  protected override async sendCreate(instances: readonly Instance[], signal: AbortSignal): Promise<void> {
    const { runtime, client } = this;
    if (instances.some(isActive)) return;
    const start = () => {
      const [domain] = this.definitions;
      if (domain?.state !== 'stopped') throw new Error('the domain is already active');
      if (client.dead || signal.aborted) runtime.kernel.environment.count('domain left paused');
      runtime.start(domain, { isPaused: true });
    };
    await runtime.daemon.call('create', signal, start, runtime.kernel.environment.between(100, 600));
  }

  protected override async sendLaunch([found]: readonly Instance[], signal: AbortSignal): Promise<void> {
    if (found?.cgroup === undefined) throw new Error('the domain has stopped before it was resumed');
    if (found.state !== 'paused') return;
    await this.runtime.daemon.call('resume', signal, () => {
      if (!this.runtime.resume(this.byId(found))) throw new Error('the domain is not paused');
    });
  }

  protected override sendStop(found: Instance, graceMs: number | undefined, signal: AbortSignal): Promise<void> {
    return this.runtime.daemon.call('stop', signal, () => {
      const domain = this.byId(found);
      if (domain.state === 'stopped') throw new Error('the domain is not running');
      this.runtime.stop(domain, graceMs !== 0 && found.state === 'running' ? undefined : 0);
    });
  }
}

export const WORKLOADS = { container: ContainerWorkload, compose: ComposeWorkload, vm: DomainWorkload };
