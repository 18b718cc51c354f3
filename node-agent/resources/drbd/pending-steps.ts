import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Log, textOf } from '../../system/index.ts';

/** `down`: after a forced stop has detached the disk. `attach` and `connect`: the steps of `drbdadm up`. */
export type Step = 'down' | 'attach' | 'connect';

/**
 * The steps that complete an operation on a DRBD resource, recorded before it begins. The kernel's state cannot replace this record: a broken disk
 * and a manual disconnect look the same there, and are not repaired. The steps are files below /run, so they outlive the agent, but not a reboot.
 */
export class PendingSteps {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  has(name: string, step: Step): boolean {
    return existsSync(this.#path(name, step));
  }

  /** Logs a failure instead of throwing: the operation has to run anyway. */
  add(name: string, steps: readonly Step[], log: Log): void {
    try {
      mkdirSync(this.#directory, { recursive: true });
      for (const step of steps) writeFileSync(this.#path(name, step), '');
    } catch (error) {
      log.warn(`drbd ${name}: it may have to be repaired by hand (drbdadm adjust ${name}): ${textOf(error)}`);
    }
  }

  delete(name: string, step: Step): void {
    if (this.has(name, step)) rmSync(this.#path(name, step), { force: true });
  }

  #path(name: string, step: Step): string {
    return join(this.#directory, `${encodeURIComponent(name)}.${step}`);
  }
}
