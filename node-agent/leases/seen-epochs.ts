/**
 * What this node has seen and promised, on its way to the disk (P1, P2): an epoch is acted upon, and a promise answered, only when it is
 * there.
 */

import type { Identity, Journal } from '../link/index.ts';
import type { StateFile } from '../state/index.ts';
import { FileWriteError, type Log } from '../system/index.ts';
import { type KeepEffect, type KeepState, persisted } from './keeper/keeper.ts';

type Persist = Extract<KeepEffect, { kind: 'persist' }>;

export interface SeenEpochsOptions {
  readonly stateDir: string;
  readonly identity: Identity;
  readonly files: Pick<StateFile, 'saveEpochs'>;
  /** Notes of which history of the cluster this node is. */
  readonly saveHistory: (history: string | null) => Promise<void>;
  readonly journal: Journal;
  readonly log: Log;
}

export class SeenEpochs {
  readonly #options: SeenEpochsOptions;
  #saved: Promise<void> = Promise.resolve();
  /** What failed and was told, until something is written again: a full disk is met at every ask of every neighbour. */
  readonly #told = new Set<string>();

  constructor(options: SeenEpochsOptions) {
    this.#options = options;
  }

  /** The newest write; rejects when it failed. */
  get saved(): Promise<void> {
    return this.#saved;
  }

  save(effect: Persist): void {
    this.#saved = this.#write(effect);
    // a failure is judged where something waits for it; a history alone is written again with the next epoch
    this.#saved.catch((error: unknown) => this.notWritable(error));
  }

  /** Everything seen so far is on disk; what could not be written is tried again. @throws FileWriteError. */
  async onDisk(newest: () => KeepState): Promise<void> {
    try {
      await this.#saved;
    } catch {
      this.save(persisted(newest()));
      await this.#saved; // mutant: highest-durable/written
    }
  }

  /** Tells each failure once, in the log and as an event. */
  notWritable(error: unknown): void {
    const { journal, log, stateDir } = this.#options;
    const reason = error instanceof FileWriteError ? error.message : String(error);
    if (this.#told.has(reason)) return;
    this.#told.add(reason);
    log.warn(`state cannot be written: ${reason}`, { event: 'agent.state-not-writable' });
    journal.add({
      kind: 'agent.state-not-writable',
      severity: 'error',
      detail: `${reason}; free space in ${stateDir}`,
    });
  }

  async #write({ kind: _, ...seen }: Persist): Promise<void> {
    const { history } = seen;
    const { files, saveHistory, stateDir, identity, log } = this.#options;
    await files.saveEpochs({ ...seen, node: identity.node });
    if (history !== identity.history) await saveHistory(history);
    if (this.#told.size === 0) return;
    this.#told.clear();
    log.info(`state can be written again in ${stateDir}`);
  }
}
