import { now } from './clock.ts';

const EVERY_MS = 1_000;
const MAX_SAMPLES = 30;
const MIN_SAMPLES = 10;

/** Measures commit latency. Where the platform hides it, as Cloudflare may, it shows in the nodes' answer times. */
export class CommitTimes {
  readonly #storage: Pick<DurableObjectStorage, 'sync'>;
  readonly #samples: number[] = [];
  #lastAt = 0;

  constructor(storage: Pick<DurableObjectStorage, 'sync'>) {
    this.#storage = storage;
  }

  /** Call it after a write; measures one a second. */
  measure(): void {
    const at = now();
    if (Math.abs(at - this.#lastAt) < EVERY_MS) return;
    this.#lastAt = at;
    this.#storage.sync().then(
      () => {
        this.#samples.push(Math.max(0, now() - at));
        if (this.#samples.length > MAX_SAMPLES) this.#samples.shift();
      },
      () => undefined, // the write itself reports it
    );
  }

  /** The median of the recent commits; undefined with too few samples. */
  get usualMs(): number | undefined {
    if (this.#samples.length < MIN_SAMPLES) return undefined;
    return this.#samples.toSorted((a, b) => a - b)[Math.floor(this.#samples.length / 2)];
  }
}
