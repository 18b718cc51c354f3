/** The agent's only `drbdsetup events2` process, shared by all DRBD resources. It runs while it has listeners. */
import { type Followed, followLines } from '../../system/index.ts';
import { type DrbdResourceState, type DrbdState, drbdLine, EMPTY_DRBD_STATE } from './state.ts';

/** Called when the resource has changed, and when events begin again. */
export type DrbdListener = (resource: DrbdResourceState | undefined) => void;

type Tools = { readonly env: Readonly<Record<string, string>>; path(tool: 'drbdsetup'): string | undefined };

export class DrbdWatch {
  readonly #drbd: Tools;
  readonly #listeners = new Map<string, Set<DrbdListener>>();
  #state: DrbdState = EMPTY_DRBD_STATE;
  #followed: Followed | undefined;

  constructor(drbd: Tools) {
    this.#drbd = drbd;
  }

  listen(name: string, listener: DrbdListener): () => void {
    const listeners = this.#listeners.get(name) ?? new Set();
    this.#listeners.set(name, listeners.add(listener));
    if (this.#followed === undefined) this.#start();
    return () => {
      listeners.delete(listener);
      if (listeners.size === 0) this.#listeners.delete(name);
      if (this.#listeners.size > 0) return;
      this.#followed?.end();
      this.#followed = undefined;
      this.#state = EMPTY_DRBD_STATE;
    };
  }

  #start(): void {
    const path = this.#drbd.path('drbdsetup');
    if (path === undefined) return;
    this.#followed = followLines([path, 'events2', 'all'], {
      env: this.#drbd.env,
      onLine: (line) => this.#onLine(line),
      // without the kernel module drbdsetup exits at once; the callers that need the module report that
      onEnd: () => {
        this.#state = EMPTY_DRBD_STATE;
      },
    });
  }

  #onLine(line: string): void {
    const before = this.#state;
    const after = drbdLine(before, line);
    this.#state = after;
    if (!after.complete || after === before) return;
    for (const [name, listeners] of this.#listeners) {
      if (before.complete && before.resources[name] === after.resources[name]) continue;
      for (const listener of [...listeners]) listener(after.resources[name]);
    }
  }
}
