/** Docker or libvirt on a simulated host: its definitions, and its state of each, which lags behind the kernel. */
import type { Instance } from '../workload.ts';
import { Daemon } from './daemon.ts';
import { type Kernel, KILLED, type Task } from './kernel.ts';

/** A booting guest misses the power button. */
const BOOT_MS = 3_000;

export const NO_TROUBLES = {
  /** The longest time until the daemon notices an exit. */
  lagMs: 100,
  ignoresStop: false,
  failsHealthCheck: false,
  exitsAtStart: false,
  /** A restart policy cannot be switched off. */
  refusesUpdate: false,
};

/** A container or a domain. */
export interface Definition {
  readonly workload: string;
  readonly name: string;
  /** Exits with code 0 after a moment. */
  readonly isJob?: boolean;
  readonly hasHealthCheck?: boolean;
  /** A container's id changes when it is recreated; a domain's with each start. */
  id: string;
  state: 'stopped' | 'starting' | 'running' | 'paused';
  exitCode?: number;
  starts: number;
  /** `seen`: it was on when a start began. `ignored`: that start has launched it nevertheless. */
  autostart: 'off' | 'new' | 'seen' | 'ignored';
  isStopRequested?: boolean;
  isBooting?: boolean;
  task?: Task;
}

export class Runtime {
  readonly kernel: Kernel;
  readonly daemon: Daemon;
  readonly name: 'docker' | 'libvirt';
  readonly troubles = { ...NO_TROUBLES };
  definitions: Definition[] = [];
  /** The Compose projects whose files have changed: the next start recreates their containers. */
  readonly edited = new Set<string>();
  #ids = 0;

  constructor(kernel: Kernel, name: 'docker' | 'libvirt') {
    this.kernel = kernel;
    this.name = name;
    this.daemon = new Daemon(kernel.environment);
  }

  define(parts: Pick<Definition, 'workload' | 'name' | 'isJob' | 'hasHealthCheck' | 'autostart'>): Definition {
    const definition: Definition = { ...parts, id: String(++this.#ids), state: 'stopped', starts: 0 };
    this.definitions.push(definition);
    return definition;
  }

  remove(definition: Definition): void {
    this.kernel.exit(definition.task);
    this.definitions = this.definitions.filter((one) => one !== definition);
  }

  of(workload: string): Definition[] {
    return this.definitions.filter((one) => one.workload === workload);
  }

  scopeOf({ id }: Pick<Instance, 'id'>): string {
    return `${this.name}-${id}.scope`;
  }

  /** Does nothing if the daemon believes that it runs. @returns false if it failed. */
  start(definition: Definition, { isExternal = false, isPaused = false } = {}): boolean {
    const { kernel } = this;
    if (!this.definitions.includes(definition)) return false;
    if (definition.state !== 'stopped') return true;
    if (this.name === 'libvirt') definition.id = String(++this.#ids);
    const task: Task = {
      workload: definition.workload,
      scope: this.scopeOf(definition),
      isExternal,
      executes: !isPaused,
      onExit: (code) => this.#onExit(definition, task, code),
    };
    if (!kernel.spawn(task)) return false;
    Object.assign(definition, { task, state: 'paused', starts: definition.starts + 1, isStopRequested: false });
    if (!isPaused) this.#run(definition, task);
    return true;
  }

  /** @returns false if it is not paused. */
  resume(definition: Definition): boolean {
    const { task } = definition;
    if (definition.state !== 'paused' || task === undefined || !this.kernel.isAlive(task)) return false;
    this.kernel.resume(task);
    this.#run(definition, task);
    return true;
  }

  #run(definition: Definition, task: Task): void {
    const { kernel } = this;
    const { after, between } = kernel.environment;
    definition.state = definition.hasHealthCheck === true ? 'starting' : 'running';
    if (this.troubles.exitsAtStart) after(between(1, 300), () => kernel.exit(task, 1));
    else if (definition.isJob === true) after(between(20, 600), () => kernel.exit(task, 0));
    else if (definition.hasHealthCheck === true) this.#checkHealth(definition);
    definition.isBooting = this.name === 'libvirt';
    if (definition.isBooting)
      after(between(0, BOOT_MS), () => {
        if (definition.task === task) definition.isBooting = false;
      });
  }

  #checkHealth(definition: Definition): void {
    const { task } = definition;
    this.daemon.later(this.kernel.environment.between(100, 1_500), () => {
      if (definition.task === task && definition.state === 'starting') definition.state = 'running';
    });
  }

  /** SIGTERM or the power button. @param killMs the time until SIGKILL; undefined: none. */
  stop(definition: Definition, killMs: number | undefined): void {
    const { kernel } = this;
    const { after, between, count } = kernel.environment;
    const { task } = definition;
    definition.isStopRequested = true;
    if (killMs === 0) kernel.exit(task);
    if (!kernel.isAlive(task)) this.#notice(definition, task);
    else if (this.troubles.ignoresStop || definition.isBooting === true) count('shutdown ignored');
    else after(between(5, 500), () => kernel.exit(task, 143));
    if (killMs !== undefined) this.daemon.later(killMs, () => kernel.exit(task));
  }

  #onExit(definition: Definition, task: Task, code: number): void {
    definition.exitCode = code;
    this.daemon.later(this.kernel.environment.between(1, this.troubles.lagMs), () => this.#notice(definition, task));
  }

  #notice(definition: Definition, task: Task | undefined): void {
    if (definition.task !== task || definition.state === 'stopped') return;
    definition.state = 'stopped';
    if (this.name === 'docker' && definition.isStopRequested !== true) this.#autostart(definition);
  }

  #autostart(definition: Definition): void {
    const { between, count } = this.kernel.environment;
    this.daemon.later(between(50, 1_000), () => {
      const { autostart, state } = definition;
      if (autostart === 'off' || state !== 'stopped') return;
      if (this.start(definition, { isExternal: autostart !== 'ignored' })) count('autostart');
    });
  }

  /** Starts the daemon. @param keepsTasks as libvirt, or Docker with live-restore. */
  startDaemon(keepsTasks: boolean, isBoot = false): void {
    if (this.daemon.state !== 'down') return;
    this.daemon.start();
    for (const definition of this.definitions) {
      if (!keepsTasks) this.kernel.exit(definition.task, KILLED);
      if (definition.state === 'starting') this.#checkHealth(definition);
      if (this.kernel.isAlive(definition.task)) continue;
      definition.state = 'stopped';
      if (this.name === 'docker' ? definition.starts > 0 : isBoot) this.#autostart(definition);
    }
  }
}
