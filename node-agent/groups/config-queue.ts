/** Applies the coordinator's configurations one at a time, and retries the newest if it fails. */
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';

const RETRY_MS = 10_000;

interface ConfigQueueOptions {
  readonly clock: Clock;
  readonly log: Log;
  readonly apply: (config: NodeConfig) => Promise<void>;
  readonly onInForce: () => void;
}

export class ConfigQueue {
  /** The newest configuration received, and the configuration in force. */
  newest: NodeConfig | undefined;
  inForce: NodeConfig | undefined;
  readonly #options: ConfigQueueOptions;
  readonly #beginning = Promise.withResolvers<void>();
  #busy: Promise<void> = this.#beginning.promise;
  #retryTimer: Timer | undefined;

  constructor(options: ConfigQueueOptions) {
    this.#options = options;
  }

  get isUpToDate(): boolean {
    return this.inForce === this.newest;
  }

  /** Resolves when the work queued so far is done. */
  get drained(): Promise<void> {
    return this.#busy;
  }

  /** Starts the queue. Any earlier, a configuration would stop a group whose lease this agent has yet to adopt. */
  begin(): void {
    this.#beginning.resolve();
  }

  enqueue(config: NodeConfig): void {
    const { clock, log, apply, onInForce } = this.#options;
    const retry = () => {
      if (config === this.newest) this.enqueue(config);
    };
    this.#busy = this.#busy
      .then(() => apply(config))
      .then(() => {
        this.inForce = config;
        onInForce();
      })
      .catch((error: unknown) => {
        log.warn(`the configuration could not be applied, and will be retried: ${textOf(error)}`);
        this.cancelRetry();
        this.#retryTimer = clock.setTimeout(retry, RETRY_MS).unref();
      });
  }

  /** Applies the newest configuration again: the policy has changed, or a group was waiting for another to stop. */
  reapply(): void {
    if (this.newest !== undefined) this.enqueue(this.newest);
  }

  /** Runs a task between two configurations. @param warning logged with the error if the task fails. */
  run(task: () => Promise<void>, warning: string): void {
    this.#busy = this.#busy
      .then(task)
      .catch((error: unknown) => this.#options.log.warn(`${warning}: ${textOf(error)}`));
  }

  cancelRetry(): void {
    this.#options.clock.clear(this.#retryTimer);
  }
}
