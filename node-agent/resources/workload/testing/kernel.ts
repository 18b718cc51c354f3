/** The kernel and systemd of a simulated host, as workloads see them: scopes, start permits and the files below /run. */
import type { Clock } from '../../../system/index.ts';
import type { WorkloadMachine, WorkloadRecord } from '../machine.ts';

export interface Environment {
  /** A timer of the host, which a power loss cancels. */
  after(ms: number, act: () => void): void;
  /** A random number. */
  between(low: number, high: number): number;
  count(situation: string): void;
  /** A task has been created, has begun to execute, or has exited. */
  onTask(task: Task): void;
}

/** An agent's process. */
export interface Client {
  readonly clock: Clock;
  readonly dead: boolean;
  /** Runs `act` in the process, unless it dies first. */
  soon(act: () => void): void;
}

/** The processes of one container or guest. */
export interface Task {
  /** The name of the container, project or domain. */
  readonly workload: string;
  readonly scope: string;
  /** Started by an operator, or by a restart policy that no start by Holdfast has passed over. */
  readonly isExternal: boolean;
  /** False for a paused guest, and after the exit. */
  executes: boolean;
  readonly onExit: (code: number) => void;
}

export const SCOPES_DIRECTORY = '/scopes/';
export const cgroupOf = (scope: string) => `${SCOPES_DIRECTORY}${scope}`;
export const KILLED = 137;

export class Kernel {
  readonly environment: Environment;
  /** By cgroup. */
  readonly tasks = new Map<string, Task>();
  /** The scopes with a pending start, each with the agent whose permit it has. */
  readonly pending = new Map<string, Client | undefined>();
  readonly #records = new Map<string, WorkloadRecord>();
  readonly #watchers = new Set<{ readonly client: Client; readonly notify: (scope: string) => void }>();
  /** The latest agent. It has killed the command-line clients of its predecessors. */
  client: Client | undefined;

  constructor(environment: Environment) {
    this.environment = environment;
  }

  /** @returns false if systemd refuses the scope. */
  spawn(task: Task): boolean {
    const { scope } = task;
    if (this.pending.has(scope) && this.pending.get(scope)?.dead !== false) {
      const cause = this.pending.get(scope) === undefined ? 'a revoked permit' : 'a dead agent';
      this.environment.count(task.isExternal ? 'external start refused' : `start refused for ${cause}`);
      return false;
    }
    this.tasks.set(cgroupOf(scope), task);
    this.#changed(task);
    return true;
  }

  resume(task: Task): void {
    task.executes = true;
    this.environment.onTask(task);
  }

  isAlive(task: Task | undefined): boolean {
    return task !== undefined && this.tasks.get(cgroupOf(task.scope)) === task;
  }

  exit(task: Task | undefined, code = KILLED): void {
    if (task === undefined || !this.isAlive(task)) return;
    this.tasks.delete(cgroupOf(task.scope));
    task.executes = false;
    this.#changed(task);
    task.onExit(code);
  }

  powerOff(): void {
    this.#watchers.clear();
    for (const task of [...this.tasks.values()]) this.exit(task);
    this.pending.clear();
    this.#records.clear();
  }

  #changed(task: Task): void {
    this.environment.onTask(task);
    for (const watcher of this.#watchers)
      if (watcher.client.dead) this.#watchers.delete(watcher);
      else watcher.notify(task.scope);
  }

  /** Calls back, a moment later, after each start or exit in a scope that matches. */
  #watch(client: Client, matches: (scope: string) => boolean, changed: () => void): () => void {
    const deliver = () => client.dead || client.soon(() => this.#watchers.has(watcher) && changed());
    const watcher = { client, notify: (scope: string) => matches(scope) && this.environment.after(1, deliver) };
    this.#watchers.add(watcher);
    return () => void this.#watchers.delete(watcher);
  }

  /** @param key identifies the workload. */
  machine(client: Client, key: string): WorkloadMachine {
    this.client = client;
    return {
      clock: client.clock,
      permits: {
        grant: async (scope) => void this.pending.set(scope, client),
        revoke: (scope) => void (this.pending.has(scope) && this.pending.set(scope, undefined)),
        clear: (scope) => void this.pending.delete(scope),
      },
      record: { read: () => this.#records.get(key), write: (record) => void this.#records.set(key, record) },
      cgroupAt: (path) => this.#cgroup(client, path),
      hasScope: (pattern) => [...this.tasks.values()].some(({ scope }) => pattern.test(scope)),
      watchScopes: (pattern, started) =>
        this.#watch(client, (scope) => pattern.test(scope) && this.tasks.has(cgroupOf(scope)), started),
    };
  }

  #cgroup(client: Client, path: string): ReturnType<WorkloadMachine['cgroupAt']> {
    const populated = () => this.tasks.has(path);
    const watchEmpty = (emptied: () => void) =>
      this.#watch(client, (scope) => cgroupOf(scope) === path && !populated(), emptied);
    return {
      populated,
      watchEmpty,
      processNames: () => (populated() ? [path] : []),
      killNow: () => {
        const task = this.tasks.get(path);
        this.environment.after(this.environment.between(1, 10), () => this.exit(task));
      },
      waitEmpty: async (ms, signal) => {
        if (!populated() || signal?.aborted === true) return !populated();
        const { promise, resolve } = Promise.withResolvers<void>();
        const end = () => resolve();
        const timer = client.clock.setTimeout(end, ms);
        const unwatch = watchEmpty(end);
        signal?.addEventListener('abort', end, { once: true });
        await promise;
        signal?.removeEventListener('abort', end);
        client.clock.clear(timer);
        unwatch();
        return !populated();
      },
    };
  }
}
