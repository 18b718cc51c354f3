/** Serializes the actions of one instance, which come from its own resource and from the `promote` resource. */
import type { Clock } from '../../../system/index.ts';

/** The action that runs now. */
export interface Caller {
  /** Fires when the action has ended. */
  readonly ended: AbortSignal;
  /** True for a recurring monitor, which repeats the same writes. */
  readonly isMonitor: boolean;
  /** Settles as the promise does; the action may be cut short meanwhile. */
  waitFor<T>(coordinator: Promise<T>): Promise<T>;
  onRefused(): void;
}

/** How long a monitor or a notification waits for the coordinator to store a write. */
const WRITE_TIMEOUT_MS = 3_000;

/** Why an action was killed: the coordinator did not reply to a write about another node, or refused it. */
export type Interruption = 'unanswered' | 'refused';

export class Actions {
  #queue: Promise<unknown> = Promise.resolve();
  #waiting = 0;
  #caller: Caller | undefined;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** True if an action is running or queued. */
  get isBusy(): boolean {
    return this.#waiting > 0;
  }

  /** The action on whose behalf tools are called. It may also be an action of the previous node agent. */
  get caller(): Caller {
    const waitFor = <T>(reply: Promise<T>) => reply;
    return this.#caller ?? { ended: this.#clock.limit(WRITE_TIMEOUT_MS), isMonitor: false, waitFor, onRefused() {} };
  }

  /** Runs the work after all work that was queued earlier. */
  enqueue<T>(work: () => Promise<T>): Promise<T> {
    this.#waiting += 1;
    const done = this.#queue.then(work).finally(() => {
      this.#waiting -= 1;
    });
    this.#queue = done.catch(() => undefined);
    return done;
  }

  /** Runs an action whose tool calls wait for the coordinator until the action ends. */
  async run<T>(action: () => Promise<T>): Promise<T> {
    return (await this.runInterruptible([], false, action)).result;
  }

  /**
   * Runs an action and kills it on any of `causes`, so that it neither times out nor assumes its write was stored.
   * @param action its signal fires when it is to be killed.
   */
  async runInterruptible<T>(
    causes: readonly Interruption[],
    isMonitor: boolean,
    action: (signal: AbortSignal) => Promise<T>,
    timeoutMs = WRITE_TIMEOUT_MS,
  ): Promise<{ readonly result: T; readonly cut: Interruption | undefined }> {
    const [ended, killed] = [new AbortController(), new AbortController()];
    let cut: Interruption | undefined;
    const interrupt = (cause: Interruption) => {
      if (!causes.includes(cause)) return;
      cut ??= cause;
      killed.abort();
    };
    this.#caller = {
      ended: ended.signal,
      isMonitor,
      onRefused: () => interrupt('refused'),
      waitFor: (reply) => {
        const timer = this.#clock.setTimeout(() => interrupt('unanswered'), Math.min(timeoutMs, WRITE_TIMEOUT_MS));
        return reply.finally(() => this.#clock.clear(timer));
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
