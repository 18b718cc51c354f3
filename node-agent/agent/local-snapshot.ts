/** This node's recovery snapshot (schemas/wire/recovery-snapshot.ts), which `holdfast coordinator adopt` reads from disk. */
import type { RecoverySnapshot } from '../../schemas/wire/recovery-snapshot.ts';
import type { StateFile } from '../state/index.ts';
import { type Log, textOf } from '../system/index.ts';

export class LocalSnapshot {
  readonly #files: Pick<StateFile, 'snapshot' | 'saveSnapshot'>;
  readonly #log: Log;
  #version: string | null = null;
  #saving: string | undefined;
  #groups: readonly string[] = [];

  constructor(files: Pick<StateFile, 'snapshot' | 'saveSnapshot'>, log: Log) {
    this.#files = files;
    this.#log = log;
  }

  /** The version of the snapshot on disk. */
  get version(): string | null {
    return this.#version;
  }

  /** The names of all groups of the cluster, including those that may not run here. */
  get groups(): readonly string[] {
    return this.#groups;
  }

  async load(): Promise<void> {
    const snapshot = await this.#files.snapshot();
    this.#version = snapshot?.version ?? null;
    this.#groups = snapshot?.groups.map(({ name }) => name) ?? [];
  }

  /** Stores a new snapshot. The coordinator resends it until a report names its version. */
  async learn(snapshot: RecoverySnapshot): Promise<void> {
    if (this.#saving === snapshot.version) return;
    this.#saving = snapshot.version;
    this.#groups = snapshot.groups.map(({ name }) => name);
    try {
      await this.#files.saveSnapshot(snapshot);
      this.#version = snapshot.version;
    } catch (error) {
      this.#log.warn(`the recovery snapshot was not saved: ${textOf(error)}`);
    } finally {
      if (this.#saving === snapshot.version) this.#saving = undefined;
    }
  }
}
