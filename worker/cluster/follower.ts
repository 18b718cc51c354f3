/** Wakes the webhooks' object when there are new events, with retries. Its reply lists the disabled webhooks. */
import type { IncidentStory } from '../../schemas/api/incident.ts';
import type { DisabledWebhook } from '../../schemas/api/warnings.ts';
import type { Delivery, Webhook } from '../../schemas/api/webhook.ts';
import { ESTIMATES } from '../../schemas/cloudflare.ts';
import { delay, type Time } from './clock.ts';
import type { RestoresWebhooks } from './copy/webhooks-to-restore.ts';
import type { Meter } from './usage/meter.ts';

/** The bounds of the exponential backoff. */
const BACKOFF_MIN_MS = 500;
const BACKOFF_MAX_MS = 30_000;

interface Follows extends Rpc.DurableObjectBranded, RestoresWebhooks {
  /** Undefined from an older release: during a deployment to Cloudflare, the two objects may differ. */
  wake(): Promise<DisabledWebhook[] | undefined>;
  list(): Promise<Webhook[]>;
  told(first: number, last: number): Promise<(Delivery & { webhook: string })[]>;
}

export interface Following {
  readonly WEBHOOKS: DurableObjectNamespace<Follows>;
}

export class Follower {
  readonly #ctx: DurableObjectState;
  readonly #env: Following;
  readonly #time: Time;
  readonly #meter: Meter | undefined;
  /** Name of the cluster; null while it has no webhooks. */
  #cluster: string | null = null;
  #waking = false;
  #more = false;
  #disabled: readonly DisabledWebhook[] = [];

  constructor(ctx: DurableObjectState, env: Following, time: Time, meter?: Meter) {
    this.#time = time;
    this.#meter = meter;
    this.#ctx = ctx;
    this.#env = env;
  }

  /** @param cluster the cluster's name; null if it has no webhooks. */
  set(cluster: string | null): void {
    this.#cluster = cluster;
    if (cluster === null) this.#disabled = [];
  }

  /** From the last reply of the webhooks' object. */
  get disabled(): readonly DisabledWebhook[] {
    return this.#disabled;
  }

  async webhooksOf(cluster: string): Promise<Webhook[]> {
    if (this.#cluster === null) return [];
    this.#meter?.request();
    return await this.#env.WEBHOOKS.getByName(cluster).list();
  }

  /** Delivery attempts for the events of an incident. */
  async alertsOf(cluster: string, timeline: IncidentStory['timeline']): Promise<IncidentStory['alerts']> {
    const own = new Set(timeline.map(({ seq }) => seq));
    if (own.size === 0) return [];
    this.#meter?.request();
    const deliveries = await this.#env.WEBHOOKS.getByName(cluster).told(Math.min(...own), Math.max(...own));
    // the receiver's answer is shown to administrators alone
    return deliveries.filter(({ seq }) => own.has(seq)).map(({ said: _, ...alert }) => alert);
  }

  /** Call it when there are new events. */
  wake(): void {
    if (this.#cluster === null) return;
    this.#more = true;
    if (this.#waking) return;
    this.#waking = true;
    const notified = this.#notify(this.#cluster);
    this.#ctx.waitUntil(this.#meter?.during(notified) ?? notified);
  }

  async #notify(cluster: string): Promise<void> {
    let pauseMs = BACKOFF_MIN_MS;
    while (this.#more && this.#cluster !== null) {
      this.#more = false;
      this.#meter?.add(ESTIMATES.webhooksWoken);
      try {
        const disabled = await this.#env.WEBHOOKS.getByName(cluster).wake();
        if (this.#cluster !== null) this.#disabled = disabled ?? [];
      } catch (error) {
        console.warn('webhooks cannot be woken:', error instanceof Error ? error.message : error);
        this.#more = true;
        await delay(this.#time, pauseMs);
        pauseMs = Math.min(2 * pauseMs, BACKOFF_MAX_MS);
      }
    }
    this.#waking = false;
  }
}
