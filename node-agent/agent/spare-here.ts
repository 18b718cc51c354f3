/** This node's recovery snapshot (schemas/wire/spare.ts), which `holdfast coordinator adopt` reads from disk. */
import type { Spare } from '../../schemas/wire/spare.ts';
import type { StateFile } from '../state/index.ts';
import { type Log, textOf } from '../system/index.ts';

export class SpareHere {
  readonly #files: Pick<StateFile, 'spare' | 'saveSpare'>;
  readonly #log: Log;
  #version: string | null = null;
  #saving: string | undefined;

  constructor(files: Pick<StateFile, 'spare' | 'saveSpare'>, log: Log) {
    this.#files = files;
    this.#log = log;
  }

  /** The version of the snapshot on disk. */
  get version(): string | null {
    return this.#version;
  }

  async load(): Promise<void> {
    this.#version = (await this.#files.spare())?.version ?? null;
  }

  /** Stores a new snapshot. The coordinator resends it until a report names its version. */
  learn(snapshot: Spare): void {
    if (this.#saving === snapshot.version) return;
    this.#saving = snapshot.version;
    this.#files
      .saveSpare(snapshot)
      .then(() => {
        this.#version = snapshot.version;
      })
      .catch((error: unknown) => {
        this.#log.warn(`the recovery snapshot was not saved: ${textOf(error)}`);
      })
      .finally(() => {
        if (this.#saving === snapshot.version) this.#saving = undefined;
      });
  }
}
