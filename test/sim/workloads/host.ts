/**
 * The runtimes of a host, under the product's own driver. For the referee a workload is up while its code executes, in
 * the group whose lease holds its cgroup in the guard.
 */
import { whyUnmanaged } from '../../../node-agent/groups/runner/state.ts';
import type { Resource } from '../../../node-agent/resources/index.ts';
import { type WorkloadDeclaration, WorkloadResource } from '../../../node-agent/resources/workload/resource.ts';
import { cgroupOf, Kernel, type Task } from '../../../node-agent/resources/workload/testing/kernel.ts';
import { NO_TROUBLES, Runtime } from '../../../node-agent/resources/workload/testing/runtime.ts';
import { WORKLOADS } from '../../../node-agent/resources/workload/testing/workloads.ts';
import type { Agent } from '../agent.ts';
import type { Host } from '../host.ts';
import { watchOrphan } from './checks.ts';
import { PROXY, type WorkloadLayout } from './layout.ts';

/** The guard's longest interval between the sweeps of a group that has fired. */
const SWEEP_MS = 1_000;

export class HostWorkloads {
  readonly host: Host;
  readonly layout: WorkloadLayout;
  readonly kernel: Kernel;
  readonly docker: Runtime;
  readonly libvirt: Runtime;
  /** The group of each task that a guard has held. An external task has none until an agent adopts it. */
  readonly groupOf = new WeakMap<Task, string>();
  /** The group in which each workload is up. */
  readonly #upIn = new Map<string, string>();
  /** The leases that `holdfast leave` has abandoned. A runtime may still complete a start that was requested under one. */
  readonly abandoned = new Map<string, { readonly epoch: number; readonly incarnation: string }>();

  constructor(host: Host, layout: WorkloadLayout) {
    const { world } = host;
    this.host = host;
    this.layout = layout;
    this.kernel = new Kernel({
      after: (ms, act) => host.afterHostMs(ms, act),
      between: (low, high) => world.random.between(low, high),
      count: (situation) => world.count(`workload: ${situation}`),
      onTask: (task) => this.#onTask(task),
    });
    this.docker = new Runtime(this.kernel, 'docker');
    this.libvirt = new Runtime(this.kernel, 'libvirt');
    for (const [name, type] of layout.types) {
      const autostart = world.random.chance(0.3) ? 'new' : 'off';
      const hasHealthCheck = type === 'container' && world.random.chance(0.5);
      if (type !== 'compose') this.runtimeOf(name).define({ workload: name, name, autostart, hasHealthCheck });
    }
    this.powerOff();
  }

  get runtimes(): readonly Runtime[] {
    return [this.docker, this.libvirt];
  }

  runtimeOf(workload: string): Runtime {
    return this.layout.types.get(workload) === 'vm' ? this.libvirt : this.docker;
  }

  tasksOf(workload: string): Task[] {
    return [...this.kernel.tasks.values()].filter((task) => task.workload === workload);
  }

  resource(agent: Agent, declared: WorkloadDeclaration, group: string): Resource {
    const { world, name } = this.host;
    const { id, type } = declared;
    const note = (text: string) => world.note(name, () => text);
    const workload = new WORKLOADS[type](this.runtimeOf(id), agent.process, id);
    const stop = workload.stop.bind(workload);
    workload.stop = (...all) => {
      world.ownership.inTransition(agent, group, id);
      return stop(...all);
    };
    const parts = { workload, machine: this.kernel.machine(agent.process, id) };
    const log = { info: note, warn: note };
    const resource = new WorkloadResource(declared, { ...world.product.workloadParts(parts), log, isPreflight: false });
    const probe = resource.probe.bind(resource);
    resource.probe = async (options) => {
      const found = await probe(options);
      const run = agent.runs.get(group);
      // an unmanaged group adopts a resource that is starting, until the monitor that follows at once
      if (
        found.state === 'running' &&
        found.isStarting === true &&
        run !== undefined &&
        whyUnmanaged(run) !== undefined
      )
        world.ownership.crashed(group, id, name);
      return found;
    };
    return resource;
  }

  powerOn(): void {
    for (const runtime of this.runtimes) runtime.startDaemon(false, true);
  }

  powerOff(): void {
    for (const { daemon } of this.runtimes) daemon.exit();
    this.kernel.powerOff();
    this.abandoned.clear();
  }

  heal(): void {
    for (const { troubles, daemon } of this.runtimes) {
      Object.assign(troubles, NO_TROUBLES);
      daemon.onRequest = undefined;
    }
  }

  /** The guard kills these cgroups. */
  kill(cgroups: Iterable<string>): void {
    for (const path of cgroups) {
      if (this.kernel.tasks.has(path)) this.host.world.count('workload: killed by the guard');
      this.kernel.exit(this.kernel.tasks.get(path));
    }
  }

  /** The guard has been given this cgroup. */
  onHold(group: string, path: string): void {
    const task = this.kernel.tasks.get(path);
    if (task === undefined) return;
    if (task.isExternal && !this.groupOf.has(task)) this.host.world.count('workload: adopted');
    this.groupOf.set(task, group);
    this.#judge(task.workload);
  }

  #onTask(task: Task): void {
    const { world, name, guard } = this.host;
    const { workload, scope, isExternal, executes } = task;
    const isAlive = this.kernel.isAlive(task);
    const what = isAlive
      ? `${executes ? 'executes' : 'is paused'}${isExternal ? ', started externally' : ''}`
      : 'exits';
    world.note(name, () => `${workload} in ${scope} ${what}`);
    if (isAlive && executes)
      world.count(`workload: ${workload === PROXY ? 'everywhere' : this.layout.types.get(workload)}`);
    if (workload === PROXY) return;
    const holder = isAlive ? guard?.holderOf(cgroupOf(scope)) : undefined;
    if (holder?.hasFired === true)
      this.host.afterHostMs(world.random.between(1, SWEEP_MS), () => guard?.sweep(holder.group));
    if (holder !== undefined && !(isExternal && holder.hasFired)) this.groupOf.set(task, holder.group);
    if (isAlive && !this.groupOf.has(task)) this.#onUnguarded(task);
    this.#judge(workload);
  }

  #onUnguarded(task: Task): void {
    const { world, name, agent } = this.host;
    // an agent that has lost its guard is about to stop the group
    const holder = agent?.guard.holderOf(cgroupOf(task.scope));
    if (task.isExternal || !task.executes) watchOrphan(this, task);
    else if (holder !== undefined) this.groupOf.set(task, holder.group);
    else world.violated(`${task.workload} executes on ${name} in ${task.scope}, which the guard does not hold`);
  }

  /** Reports the workload's state to the referee. */
  #judge(workload: string): void {
    const { world, name: host, node, disk, agent } = this.host;
    const before = this.#upIn.get(workload);
    const [group] = this.tasksOf(workload).flatMap((task) => (task.executes ? (this.groupOf.get(task) ?? []) : []));
    if (group === before) return;
    if (before !== undefined) {
      this.#upIn.delete(workload);
      // only a probe can detect an exit
      world.ownership.crashed(before, workload, host);
      if (group === undefined) world.referee.down(before, workload, host);
      else {
        world.count('workload: passed on');
        world.referee.passed(before, workload, host);
      }
    }
    if (group === undefined) return;
    const guard = this.host.guard?.groups.has(group) === true ? this.host.guard : agent?.guard;
    const abandoned = guard?.groups.has(group) === true ? undefined : this.abandoned.get(group);
    const armed = abandoned?.epoch ?? guard?.groups.get(group)?.epoch;
    const incarnation = abandoned?.incarnation ?? guard?.incarnation ?? agent?.keep?.incarnation ?? '';
    this.#upIn.set(workload, group);
    world.startOrder.up(group, workload);
    world.ownership.started(group, workload, host);
    world.referee.up(group, workload, {
      epoch: armed ?? 0,
      host,
      node,
      incarnation,
      armed,
      onDisk: disk.epochOf(group),
    });
  }
}
