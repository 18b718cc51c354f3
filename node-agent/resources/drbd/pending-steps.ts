import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Log, type RunResult, textOf } from '../../system/index.ts';

/** `down`: after a forced stop has detached the disk. `attach` and `connect`: the steps of `drbdadm up`. */
export type Step = 'down' | 'attach' | 'connect';

const UP_STEPS: readonly Step[] = ['attach', 'connect'];

/**
 * The steps that complete an operation on a DRBD resource, recorded before it begins. The kernel's state cannot replace this record: a broken disk
 * and a manual disconnect look the same there, and are not repaired. The steps are files below /run, so they outlive the agent, but not a reboot.
 */
export class PendingSteps {
  readonly #directory: string;
  /** The paths of steps that could not be written. */
  readonly #unwritten = new Set<string>();
  /** By resource, the volumes that have had their disk since its last `up`. In memory only: a new agent tries each volume once more. */
  readonly #attached = new Map<string, Set<string>>();
  readonly #runningUps = new Set<{ readonly name: string }>();

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** False while a `drbdadm up` of this agent is running, which may still do the step. */
  isDue(name: string, step: Step): boolean {
    const path = this.#path(name, step);
    return !this.isUpRunning(name) && (this.#unwritten.has(path) || existsSync(path));
  }

  isUpRunning(name: string): boolean {
    return [...this.#runningUps].some((up) => up.name === name);
  }

  /** Logs a failure instead of throwing: the operation has to run anyway. */
  add(name: string, step: Step, log: Log): void {
    const path = this.#path(name, step);
    try {
      mkdirSync(this.#directory, { recursive: true });
      writeFileSync(path, '');
    } catch (error) {
      if (!this.#unwritten.has(path))
        log.warn(`drbd ${name}: if the agent ends, \`drbdadm ${step} ${name}\` may be left to do: ${textOf(error)}`);
      this.#unwritten.add(path);
    }
  }

  delete(name: string, step: Step): void {
    const path = this.#path(name, step);
    this.#unwritten.delete(path);
    if (existsSync(path)) rmSync(path, { force: true });
  }

  recordAttached(name: string, volume: string): void {
    this.#attached.set(name, (this.#attached.get(name) ?? new Set<string>()).add(volume));
  }

  wasAttached(name: string, volume: string): boolean {
    return this.#attached.get(name)?.has(volume) === true;
  }

  /** Runs a `drbdadm up`. Its steps stay pending unless it succeeds. */
  async recordUp(name: string, log: Log, run: () => Promise<RunResult>): Promise<RunResult> {
    const up = { name };
    for (const step of UP_STEPS) this.add(name, step, log);
    this.#attached.delete(name);
    this.#runningUps.add(up);
    try {
      const result = await run();
      if (result.code === 0) for (const step of UP_STEPS) this.delete(name, step);
      return result;
    } finally {
      this.#runningUps.delete(up);
    }
  }

  #path(name: string, step: Step): string {
    return join(this.#directory, `${encodeURIComponent(name)}.${step}`);
  }
}
