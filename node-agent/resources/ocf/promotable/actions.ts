/** The actions of one instance. Two resources ask for them, the instance's own and the one that promotes it, and they never overlap. */
import type { Clock } from '../../../system/index.ts';
import type { Caller } from './tool-answers.ts';

/** How long a monitor or a notification waits for the coordinator to store a write. */
const PATIENCE_MS = 3_000;

/** Why an action was ended early: the coordinator has not answered a write about another node, or has refused it. */
export type Cut = 'unheard' | 'refused';

export class Actions {
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #caller: Caller | undefined;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Something runs or waits for its turn. */
  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  /** For calls of the tools. An action of the agent before this one may still make some. */
  get caller(): Caller {
    const waitFor = <T>(answer: Promise<T>) => answer;
    return this.#caller ?? { ended: this.#clock.limit(PATIENCE_MS), isMonitor: false, waitFor, onRefused() {} };
  }

  /** Runs the work after all that was asked for before. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    this.#waiting += 1;
    const done = this.#queue.then(work).finally(() => {
      this.#waiting -= 1;
    });
    this.#queue = done.catch(() => undefined);
    return done;
  }

  /** An action whose calls wait for the coordinator as long as it lasts. */
  async patient<T>(action: () => Promise<T>): Promise<T> {
    return (await this.#call(action, [], false)).result;
  }

  /**
   * An action that is killed for one of these causes, so that it neither fails by its time-out nor goes on as if its write were stored.
   * @param action its signal fires then.
   */
  impatient<T>(
    causes: readonly Cut[],
    isMonitor: boolean,
    action: (signal: AbortSignal) => Promise<T>,
    patienceMs = PATIENCE_MS,
  ): Promise<{ readonly result: T; readonly cut: Cut | undefined }> {
    return this.#call(action, causes, isMonitor, Math.min(patienceMs, PATIENCE_MS));
  }

  async #call<T>(
    action: (signal: AbortSignal) => Promise<T>,
    causes: readonly Cut[],
    isMonitor: boolean,
    patienceMs = PATIENCE_MS,
  ) {
    const [ended, killed] = [new AbortController(), new AbortController()];
    let cut: Cut | undefined;
    const cutShort = (cause: Cut) => {
      if (!causes.includes(cause)) return;
      cut ??= cause;
      killed.abort();
    };
    this.#caller = {
      ended: ended.signal,
      isMonitor,
      onRefused: () => cutShort('refused'),
      waitFor: (answer) => {
        const timer = this.#clock.setTimeout(() => cutShort('unheard'), patienceMs);
        return answer.finally(() => this.#clock.clear(timer));
      },
    };
    try {
      const result = await action(killed.signal);
      return { result, cut };
    } finally {
      this.#caller = undefined;
      ended.abort('ended');
    }
  }
}
