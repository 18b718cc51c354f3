/** Delivers each webhook's queue in order, schedules the retries, and disables a webhook that keeps failing. */
import { type Delivery, MAX_WEBHOOK_ATTEMPTS } from '../../schemas/api/webhook.ts';
import { PER_INVOCATION } from '../../schemas/cloudflare.ts';
import { randomHex } from '../cluster/index.ts';
import { attempt, type Networks, type Outgoing } from './attempt.ts';
import { refusedNotice } from './notice.ts';
import { pauseAfter, refusals } from './schedule.ts';
import type { Message, Subscription, WebhookStore } from './store.ts';
import { type Priority, Subrequests, UNLIMITED } from './subrequests.ts';

/** If this instance ends during a delivery, the alarm starts the next one after this time. */
const BACKSTOP_MS = 30_000;
/** A webhook is disabled only after the cluster has stored an event about it. This is the retry delay for that. */
const DISABLE_RETRY_MS = 60_000;
/** The minimum interval between two checks of deferred notices. */
const DEFERRED_PAUSE_MS = 1_000;
/** Permanent errors for one notice before the webhook is disabled. They take up to 3 minutes. */
const MAX_REFUSALS = 5;

interface ClusterCalls {
  /** @returns false if the event was not stored, and the webhook must stay enabled. */
  recordDisabled(webhook: Subscription, reason: string): Promise<boolean>;
  refreshStatus(): Promise<void>;
}

export class Dispatcher {
  readonly #ctx: DurableObjectState;
  readonly #networks: Networks;
  readonly #store: WebhookStore;
  readonly #cluster: ClusterCalls;
  readonly #subrequests: Subrequests;
  /** Ids of the webhooks that are delivering now. */
  readonly #queues = new Set<string>();

  constructor(ctx: DurableObjectState, networks: Networks, store: WebhookStore, cluster: ClusterCalls) {
    this.#ctx = ctx;
    this.#networks = networks;
    this.#store = store;
    this.#cluster = cluster;
    const limits = networks.PUBLIC_NETWORK === undefined ? PER_INVOCATION : UNLIMITED;
    this.#subrequests = new Subrequests(limits, () => ctx.waitUntil(this.#arm()));
  }

  /** Each invocation of the object has a new budget of subrequests. */
  beginInvocation(): void {
    this.#subrequests.reset();
  }

  /** Drains all queues concurrently. */
  deliver(): void {
    for (const { id } of this.#store.webhooks()) {
      if (this.#queues.has(id)) continue;
      this.#queues.add(id);
      const queue = this.#drain(id)
        .catch((error: unknown) => console.error(`webhook ${id}:`, error))
        .finally(() => this.#queues.delete(id))
        .then(() => this.#arm());
      this.#ctx.waitUntil(queue);
    }
    this.#ctx.waitUntil(this.#arm());
  }

  /** Sets the alarm for the next due delivery, or as a backstop in case this instance ends during one. */
  async #arm(): Promise<void> {
    const due = this.#subrequests.exhausted
      ? Date.now()
      : (this.#store.dueAt(this.#queues) ?? Number.POSITIVE_INFINITY);
    const backstop = this.#queues.size > 0 ? Date.now() + BACKSTOP_MS : Number.POSITIVE_INFINITY;
    // Notices that are due now were just checked. If that failed, wait before the retry.
    const deferred = Math.max(
      (this.#store.empty ? null : this.#store.deferred.dueAt()) ?? Number.POSITIVE_INFINITY,
      Date.now() + DEFERRED_PAUSE_MS,
    );
    const at = Math.min(due, backstop, deferred);
    if (at === Number.POSITIVE_INFINITY) await this.#ctx.storage.deleteAlarm();
    else await this.#ctx.storage.setAlarm(Math.max(at, Date.now()));
  }

  async #drain(id: string): Promise<void> {
    for (let priority: Priority = 'first'; ; priority = 'backlog') {
      const webhook = this.#store.webhook(id);
      if (webhook === null || webhook.disabled !== null) return;
      const message = this.#store.head(id);
      if (message === null || message.nextAt > Date.now()) return;
      await this.#deliverOne(message.attempts > 0 ? 'retry' : priority, webhook, message);
    }
  }

  /** Sends one message once, without recording the result. */
  attempt(priority: Priority, webhook: Subscription, message: Outgoing) {
    return attempt(this.#networks, webhook, message, (request) => this.#subrequests.run(priority, request));
  }

  async #deliverOne(priority: Priority, webhook: Subscription, message: Message): Promise<void> {
    const { id } = webhook;
    const { delivery, gone, refused, retryAfterMs } = await this.attempt(priority, webhook, message);
    const attempts = message.attempts + 1;
    const refusedTimes = refused ? 1 + this.#refusedBefore(id, message) : 0;
    const probe = refusedTimes < MAX_REFUSALS ? 'inconclusive' : await this.#probeReceiver(webhook, message, delivery);
    if (probe === 'settled') return;
    const nth = refused ? refusedTimes : attempts;
    const planned = delivery.ok || gone || probe === 'refused' ? null : pauseAfter(nth, retryAfterMs, Math.random());
    const isExhausted = !delivery.ok && planned === null;
    const reason = gone
      ? 'the receiver answered 410: it is not there any more'
      : `${attempts} attempts failed, the last: ${delivery.detail}`;
    // the event comes first: people must learn that this webhook no longer sends anything
    const disabled = isExhausted && (await this.#cluster.recordDisabled(webhook, reason));
    if (this.#store.webhook(id) === null) return;
    const pause = planned ?? (isExhausted ? DISABLE_RETRY_MS : 0);
    this.#store.transaction(() => {
      this.#store.record(id, delivery);
      this.#store.settle(id, message.id, delivery.ok ? 'delivered' : 'pending', attempts, Date.now() + pause);
      if (disabled) this.#store.setDisabled(id, reason);
    });
    if (disabled) await this.#cluster.refreshStatus();
  }

  #refusedBefore(id: string, { id: message, attempts }: Message): number {
    const own = this.#store.attempts(id, MAX_WEBHOOK_ATTEMPTS).filter((delivery) => delivery.id === message);
    return refusals(own, attempts);
  }

  /**
   * After repeated permanent errors, sends a minimal notice to find out whether the receiver rejects all notices or
   * only this one. If the probe is accepted, the queue continues, and the rejected notice can be replayed.
   */
  async #probeReceiver(
    webhook: Subscription,
    message: Message,
    delivery: Delivery,
  ): Promise<'settled' | 'refused' | 'inconclusive'> {
    const { id } = webhook;
    const substitute = { id: `msg_${randomHex(12)}`, notice: refusedNotice(id, message.notice, delivery) };
    const { delivery: probe, refused, gone } = await this.attempt('retry', webhook, substitute);
    if (this.#store.webhook(id) === null) return 'settled';
    this.#store.transaction(() => {
      if (probe.ok) this.#store.record(id, delivery);
      this.#store.record(id, probe);
      if (probe.ok) this.#store.settle(id, message.id, 'delivered', message.attempts + 1, Date.now());
    });
    if (probe.ok) return 'settled';
    return refused || gone ? 'refused' : 'inconclusive';
  }
}
