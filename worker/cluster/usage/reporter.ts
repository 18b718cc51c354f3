/**
 * Reports what a cluster has used to the ledger of all clusters, and keeps the answer for `status`. It sets no timer of its own, which would keep
 * the object awake: it reports when something else has woken it.
 */
import type { Usage } from '../../../schemas/api/usage.ts';
import { type Amounts, amountsOf, midnightBefore, NOTHING } from '../../../schemas/cloudflare.ts';
import type { Time } from '../clock.ts';
import { usageOf } from './forecast.ts';
import { type Account, accountOf } from './ledger.ts';
import { Meter } from './meter.ts';

/**
 * The report interval doubles between these bounds. An evicted object loses its unreported usage: at most five minutes,
 * and at most half of its lifetime.
 */
const PAUSE_FIRST_MS = 2_000;
const PAUSE_LAST_MS = 5 * 60_000;
/** The longest that a request waits for the ledger. */
const LEDGER_TIMEOUT_MS = 1_000;

export interface ReporterOptions {
  readonly time: Time;
  /** The variable CLOUDFLARE_PLAN. */
  readonly plan: string;
  /** Adds amounts to the ledger. `cluster` defaults to the object's own; if it has none yet, returns undefined. */
  readonly enter: (amounts: Amounts, countedMs: number, cluster?: string) => Promise<Account> | undefined;
  /** Called with each answer of the ledger. */
  readonly onUsage: (usage: Usage) => void;
}

export class Reporter {
  readonly meter: Meter;
  /** The clock of the options, with timers that count as duration. */
  readonly time: Time;
  readonly #options: ReporterOptions;
  #account: Account | undefined;
  /** The report that is under way. */
  #sending: { readonly amounts: Amounts; readonly done: Promise<void> } | undefined;
  #hasFailed = false;
  /** By the wall clock: since when the meter has counted, and when a report was last tried. */
  #countedSince: number;
  #triedAt = Number.NEGATIVE_INFINITY;
  #pauseMs = PAUSE_FIRST_MS / 2;

  constructor(options: ReporterOptions) {
    const { time } = options;
    this.#options = options;
    this.meter = new Meter(time);
    this.#countedSince = time.now();
    this.time = { now: () => time.now(), elapsed: () => time.elapsed(), after: (ms, act) => this.#after(ms, act) };
  }

  #after(ms: number, act: () => void): () => void {
    const release = this.meter.hold();
    const cancel = this.#options.time.after(ms, () => {
      release();
      act();
      this.reportIfDue();
    });
    return () => {
      release();
      cancel();
    };
  }

  /** The number of clusters with usage today, including this one. */
  get clusters(): number {
    return Math.max(1, this.#account?.clusters ?? 1);
  }

  /** Call it after each event. */
  reportIfDue(): void {
    const now = this.time.now();
    const isSameDay = midnightBefore(now) === midnightBefore(this.#triedAt);
    if (this.#sending !== undefined || (isSameDay && Math.abs(now - this.#triedAt) < this.#pauseMs)) return;
    const answer = this.#options.enter(this.meter.peek(), now - this.#countedSince);
    if (answer === undefined) return;
    const amounts = this.meter.take();
    this.#triedAt = now;
    this.#pauseMs = Math.min(2 * this.#pauseMs, PAUSE_LAST_MS);
    const done = this.#await(answer, amounts, now)
      .then(() => {
        this.#sending = undefined;
        this.#options.onUsage(this.#usage());
      })
      .catch((error: unknown) => console.error('usage:', error));
    this.#sending = { amounts, done };
  }

  /**
   * Reports at once, also for a cluster that the object does not have. It does not call `onUsage`: the engine's data may have been replaced.
   * @returns the use of all clusters.
   */
  async reportNow(cluster: string): Promise<Usage> {
    const now = this.time.now();
    const amounts = this.meter.take();
    const answer = this.#options.enter(amounts, now - this.#countedSince, cluster);
    if (answer !== undefined) await this.#withTimeout(this.#await(answer, amounts, now));
    return this.#usage();
  }

  async #await(answer: Promise<Account>, amounts: Amounts, sentAt: number): Promise<void> {
    try {
      this.#account = await this.meter.during(answer);
      this.#countedSince = sentAt;
      this.#hasFailed = false;
    } catch (error) {
      console.warn('usage cannot be recorded:', error instanceof Error ? error.message : error);
      // retry with the next report; if the ledger already has the amounts, counting twice errs on the safe side
      this.meter.add(amounts);
      this.#hasFailed = true;
    }
  }

  #withTimeout(done: Promise<void>): Promise<void> {
    return new Promise((resolve) => {
      const cancel = this.time.after(LEDGER_TIMEOUT_MS, resolve);
      void done.then(cancel).then(resolve);
    });
  }

  /** What `status` shows. An object that has just started waits a moment for the ledger. */
  async usage(): Promise<Usage> {
    this.reportIfDue();
    const done = this.#sending?.done;
    if (done !== undefined && this.#account === undefined) await this.#withTimeout(done);
    return this.#usage();
  }

  #usage(): Usage {
    const now = this.time.now();
    const [counted, sent] = [this.meter.peek(), this.#sending?.amounts ?? NOTHING];
    const unreported = amountsOf((measure) => counted[measure] + sent[measure]);
    const usage = usageOf(this.#account ?? accountOf([], now), unreported, this.#options.plan, now);
    return this.#hasFailed || this.#account === undefined ? { ...usage, incomplete: true } : usage;
  }
}
