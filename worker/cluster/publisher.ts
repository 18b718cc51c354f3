/**
 * On Cloudflare, publishes a cluster's verdict and metrics to the registry, so that the overview of all clusters calls
 * no cluster's object (docs/internals/coordinator.md#overview). It runs only after a commit, and has no periodic timer.
 */
import { awaitsFirstReports } from '../../messages/overview.ts';
import { LEVELS, type Level, verdictOf } from '../../messages/verdict.ts';
import type { Status } from '../../schemas/api/api.ts';
import type { Webhook } from '../../schemas/api/webhook.ts';
import type { Time } from './clock.ts';
import type { PastOutage } from './incident-records.ts';
import type { Result } from './result.ts';

/** Each publication writes a row. At this interval, three `wan` clusters still fit the free plan. */
export const HEARTBEAT_MS = 120_000;
export const VERDICT_TTL_MS = HEARTBEAT_MS + 60_000;
/** Renewals trigger an evaluation at most this often. */
const EVALUATE_MS = 5_000;
/** A burst of events causes one publication. */
const DEBOUNCE_MS = 1_000;
/** Beyond this many publications in a window, only a worse level precedes the heartbeat. */
const BURST = { publications: 30, windowMs: 30 * 60_000 } as const;
/** After these, the next commit retries: a timer would keep the object awake. */
const MAX_RETRIES = 3;

export interface MetricsData {
  readonly status: Status;
  readonly newestEvent: number;
  /** Each group's most recent outage that has ended. */
  readonly past: PastOutage[];
  readonly webhooks: Webhook[];
}

export type Publication = {
  readonly name: string;
  readonly level: Level;
  readonly summary: string;
  readonly at: number;
  /** Null if no node reports: the object hibernates, and sends no heartbeat. */
  readonly ttlMs: number | null;
  /** {@link MetricsData} as gzipped JSON, because a large status would exceed a database row. */
  readonly metrics: ArrayBuffer;
};

interface PublisherDeps {
  readonly time: Time;
  status(): Promise<Result<Status>>;
  metrics(status: Status): Promise<MetricsData>;
  send(publication: Publication): Promise<void>;
}

export class Publisher {
  readonly #deps: PublisherDeps;
  #published:
    | { readonly key: string; readonly level: Level; readonly at: number; readonly isIdle: boolean }
    | undefined;
  #evaluatedAt = Number.NEGATIVE_INFINITY;
  #burst = { since: Number.NEGATIVE_INFINITY, publications: 0 };
  /** `outdated`: a commit happened during the publication. */
  #phase: 'waiting' | 'scheduled' | 'publishing' | 'outdated' = 'waiting';
  #failures = 0;

  constructor(deps: PublisherDeps) {
    this.#deps = deps;
  }

  /** Call it for each commit, including the one at the engine's start. @param isRenewal it stores reports, and no event. */
  committed(isRenewal = false): void {
    const pauseMs = this.#failures > MAX_RETRIES ? VERDICT_TTL_MS - HEARTBEAT_MS : EVALUATE_MS;
    if (isRenewal && this.#ageOf(this.#evaluatedAt) < pauseMs) return;
    if (this.#phase === 'publishing') this.#phase = 'outdated';
    if (this.#phase !== 'waiting') return;
    this.#phase = 'scheduled';
    this.#deps.time.after(isRenewal ? 0 : DEBOUNCE_MS, () => {
      this.#phase = 'publishing';
      void this.#run();
    });
  }

  #ageOf(at: number): number {
    return Math.abs(this.#deps.time.now() - at);
  }

  async #run(): Promise<void> {
    this.#evaluatedAt = this.#deps.time.now();
    try {
      const status = await this.#deps.status();
      if (status.ok && !awaitsFirstReports(status.value)) await this.#publishIfDue(status.value);
      this.#failures = 0;
    } catch (error) {
      console.warn('the verdict cannot be published:', error instanceof Error ? error.message : error);
      // the registry may have stored it nevertheless
      this.#published = undefined;
      if (++this.#failures <= MAX_RETRIES) this.#phase = 'outdated';
    }
    const isOutdated = this.#phase === 'outdated';
    this.#phase = 'waiting';
    if (isOutdated) this.committed();
  }

  async #publishIfDue(current: Status): Promise<void> {
    const isIdle = Object.values(current.nodes).every(({ state }) => state === 'lost' || state === 'removed');
    // usage and webhook deliveries change while the object hibernates
    const { usage: _, ...withoutUsage } = current;
    const status = isIdle ? withoutUsage : current;
    const { level, text: summary } = verdictOf(status);
    const groups = Object.values(status.groups).map(({ state, owner }) => [state, owner]);
    const nodes = Object.values(status.nodes).map(({ state }) => state);
    const key = JSON.stringify([level, summary, status.revision, groups, nodes]);
    if (!this.#isDue(key, level, isIdle)) return;
    const at = Date.parse(status.at);
    const data = await this.#deps.metrics(status);
    const metrics = await compressMetrics(isIdle ? { ...data, webhooks: [] } : data);
    const ttlMs = isIdle && (level !== 'OK' || groups.length === 0) ? null : VERDICT_TTL_MS;
    await this.#deps.send({ name: status.cluster, level, summary, at, ttlMs, metrics });
    this.#published = { key, level, at, isIdle };
    if (this.#ageOf(this.#burst.since) >= BURST.windowMs) this.#burst = { since: at, publications: 0 };
    this.#burst.publications += 1;
  }

  #isDue(key: string, level: Level, isIdle: boolean): boolean {
    const last = this.#published;
    if (last === undefined || this.#ageOf(last.at) >= HEARTBEAT_MS) return true;
    const isUrgent = isIdle || last.isIdle || LEVELS[level] > LEVELS[last.level];
    return key !== last.key && (isUrgent || this.#burst.publications < BURST.publications);
  }
}

const compressMetrics = (data: MetricsData) =>
  new Response(Response.json(data).body?.pipeThrough(new CompressionStream('gzip'))).arrayBuffer();

export const decompressMetrics = (bytes: ArrayBuffer) =>
  new Response(new Response(bytes).body?.pipeThrough(new DecompressionStream('gzip'))).json() as Promise<MetricsData>;
