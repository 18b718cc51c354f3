/**
 * The webhooks of one cluster. They have a Durable Object of their own, so that a slow receiver cannot delay a lease.
 *
 * The cluster's event log is the outbox: an event is written in the same transaction as its change. This object copies
 * new events into a queue for each webhook, and stores its position. The cluster wakes it for new events; its own alarm
 * retries failed deliveries. Each webhook gets every event at least once, in order.
 */
import { DurableObject } from 'cloudflare:workers';
import { type EventCode, type EventFacts, newEvent } from '../../messages/events/index.ts';
import type { CopyPage } from '../../schemas/api/copy.ts';
import type { DisabledWebhook } from '../../schemas/api/warnings.ts';
import {
  ATTENTION,
  type CreateWebhook,
  type Delivery,
  FAILOVER,
  MAX_WEBHOOK_ATTEMPTS,
  MAX_WEBHOOKS,
  type Notice,
  SECRET_OVERLAP_MS,
  type Webhook,
} from '../../schemas/api/webhook.ts';
import { newSecret } from '../../schemas/api/webhook-signature.ts';
import { PER_INVOCATION } from '../../schemas/cloudflare.ts';
import {
  type Cluster,
  Copies,
  CopySource,
  done,
  iso,
  type Result,
  randomHex,
  refuse,
  type WebhooksToRestore,
} from '../cluster/index.ts';
import { addressProblem, originOfLinks } from './address.ts';
import { attempt, type Networks, type Outgoing } from './attempt.ts';
import { unreachableFromCloudflare, warningOnCloudflare } from './cloudflare.ts';
import { type Addressed, sendDeferred, trackEvent, valueIn } from './deferred.ts';
import { FORMATS, resolutionsFor } from './formats/index.ts';
import { noticeOf, receives, refusedNotice, testNotice } from './notice.ts';
import { pauseAfter, refusals } from './schedule.ts';
import { type Message, type Source, type Subscription, WebhookStore } from './store.ts';
import { type Priority, Subrequests, UNLIMITED } from './subrequests.ts';

/** Events read from the cluster at once. */
const PAGE = 50;
/** If this instance ends during a delivery, the alarm starts the next one after this time. */
const BACKSTOP_MS = 30_000;
/** A webhook is disabled only after the cluster has stored an event about it. This is the retry delay for that. */
const DISABLE_RETRY_MS = 60_000;
/** The minimum interval between two checks of deferred notices. */
const DEFERRED_PAUSE_MS = 1_000;
/** Permanent errors for one notice before the webhook is disabled. They take up to 3 minutes. */
const MAX_REFUSALS = 5;
/** After a restore, this many of the newest events are sent, possibly for the second time. */
const RESENT_AFTER_RESTORE = 20;

/** The object's bindings (worker/env.ts). */
export interface WebhooksEnv extends Networks {
  readonly CLUSTER: DurableObjectNamespace<Cluster>;
  /** `1` on a self-hosted coordinator, where webhooks may opt in to private addresses. */
  readonly PRIVATE_RECEIVERS?: string | null;
}

export class Webhooks extends DurableObject<WebhooksEnv> {
  readonly #store: WebhookStore;
  readonly #copies: Copies;
  readonly #subrequests: Subrequests;
  readonly #isSelfHosted = this.env.PRIVATE_RECEIVERS === '1';
  /** Ids of the webhooks that are delivering now. */
  readonly #queues = new Set<string>();
  #reading: Promise<void> | null = null;
  #more = false;

  constructor(ctx: DurableObjectState, env: WebhooksEnv) {
    super(ctx, env);
    const database = new CopySource(ctx.storage);
    this.#store = new WebhookStore(database);
    const limits = env.PUBLIC_NETWORK === undefined ? PER_INVOCATION : UNLIMITED;
    this.#subrequests = new Subrequests(limits, () => ctx.waitUntil(this.#arm()));
    this.#copies = new Copies(database, {
      readable: () => done(null),
      write: (pages) =>
        this.#store.takeCopy(pages)
          ? done(null)
          : refuse('not-possible', 'the webhooks are from another release, and need a full snapshot'),
    });
  }

  /** The interface for replication to standby coordinators. */
  get copies(): Copies {
    return this.#copies;
  }

  /**
   * Reads the cluster's new events, and returns once they are queued. The cluster retries if this throws.
   * @returns the disabled webhooks, for the cluster's status.
   */
  async wake(): Promise<DisabledWebhook[]> {
    this.#subrequests.reset();
    await this.#disableUnreachable();
    await this.#readEvents();
    this.#deliver();
    return this.#store
      .webhooks()
      .flatMap(({ id, url, disabled }) =>
        disabled === null ? [] : [{ id, host: new URL(url).host, reason: disabled }],
      );
  }

  /** Does not wait for deliveries: the next alarm cannot fire before this one returns. */
  override async alarm(): Promise<void> {
    this.#subrequests.reset();
    this.#deliver();
    await this.#readEvents();
    this.#deliver();
  }

  // Called by the cluster's object when it is restored or deleted (worker/cluster/copy/webhooks-to-restore.ts).

  async planRestore(pages: readonly CopyPage[]): Promise<Result<string[]>> {
    const problem = this.#store.restoreProblem(pages);
    if (problem === undefined) return done(this.#store.missingIn(pages));
    return refuse('not-possible', `the webhooks of the backup cannot be restored: ${problem}`);
  }

  async restore(wanted: WebhooksToRestore): Promise<void> {
    this.#store.restore({ ...wanted, origin: originOfLinks(wanted.origin, this.#store.source()?.origin) });
    if (this.#store.webhooks().length > 0) await this.#showState();
  }

  async erase(): Promise<void> {
    // Erase through the store first, so that standbys and backups restart from a full snapshot.
    this.#store.erase();
    await this.ctx.storage.deleteAll();
  }

  // The API.

  async create(
    cluster: string,
    wanted: CreateWebhook,
    origin: string,
  ): Promise<Result<{ webhook: Webhook; secret: string | null }>> {
    const invalid = this.#validate(wanted, origin);
    if (invalid !== null) return refuse('invalid-value', invalid);
    const { allowPrivate } = wanted;
    if (allowPrivate && !this.#isSelfHosted)
      return refuse(
        'not-possible',
        'receivers on private addresses can only be reached by a self-hosted coordinator (`holdfast serve`)',
      );
    const tooMany = refuse('not-possible', `a cluster has at most ${MAX_WEBHOOKS} webhooks: remove one first`);
    if (this.#store.webhooks().length >= MAX_WEBHOOKS) return tooMany;
    const followed = await this.#cluster(cluster).follow(true);
    if (!followed.ok) return followed;
    const id = `wh_${randomHex(8)}`;
    const secret = FORMATS[wanted.format].signed ? newSecret() : null;
    const { url, format, events, key = null } = wanted;
    const added: Subscription = {
      id,
      url: new URL(url).href,
      format,
      events,
      allowPrivate,
      key,
      secret,
      previousSecret: null,
      previousUntil: null,
      createdAt: Date.now(),
      disabled: null,
      dropped: 0,
    };
    const room = this.#store.transaction(() => {
      this.#store.begin(cluster, originOfLinks(origin, this.#store.source()?.origin), followed.value.newest);
      if (this.#store.webhooks().length >= MAX_WEBHOOKS) return false;
      this.#store.add(added);
      return true;
    });
    if (!room) return tooMany;
    // A concurrent removal of the last webhook may have unsubscribed this object.
    await this.#cluster(cluster).follow(true);
    await this.#note(cluster, 'webhook.created', { id, host: new URL(url).host, format });
    return done({ webhook: this.#shown(added), secret });
  }

  #validate({ url, allowPrivate, format, key }: CreateWebhook, origin: string): string | null {
    const problem = addressProblem(url, allowPrivate, [origin]) ?? (allowPrivate ? null : this.#unreachable(url));
    if (problem !== null) return `url: ${problem}`;
    const { key: wanted, endpoint, urlIs } = FORMATS[format];
    if (endpoint?.(new URL(url)) === null) return `url: the format ${format} needs ${urlIs}`;
    if (key === undefined) return wanted?.needed ? `key: the format ${format} needs ${wanted.is}` : null;
    if (wanted === undefined) return `key: the format ${format} has none`;
    return wanted.pattern.test(key) ? null : `key: it must be ${wanted.is}`;
  }

  #unreachable(url: string): string | null {
    return this.#isSelfHosted ? null : unreachableFromCloudflare(url);
  }

  /** Webhooks from a backup, a replica or an older release have not been validated for this coordinator. */
  async #disableUnreachable(): Promise<void> {
    for (const webhook of this.#store.webhooks()) {
      const reason = webhook.disabled === null ? this.#unreachable(webhook.url) : null;
      if (reason !== null && (await this.#recordDisabled(webhook, reason))) this.#store.setDisabled(webhook.id, reason);
    }
  }

  #shown(webhook: Subscription): Webhook {
    const warning = this.#isSelfHosted ? null : warningOnCloudflare(webhook.url);
    return { ...this.#store.shown(webhook), ...(warning === null ? {} : { warning }) };
  }

  /** Updates the links in notices after the coordinator's URL has changed. */
  async moved(origin: string): Promise<void> {
    const source = this.#store.source();
    if (source !== null) this.#store.setOrigin(originOfLinks(origin, source.origin));
  }

  async list(): Promise<Webhook[]> {
    return this.#store.webhooks().map((webhook) => this.#shown(webhook));
  }

  async get(id: string): Promise<Result<Webhook>> {
    return this.#known(id, (webhook) => done(this.#shown(webhook)));
  }

  async remove(id: string): Promise<Result<null>> {
    const source = this.#store.source();
    const known = this.#known(id, done);
    if (!known.ok || source === null) return known.ok ? done(null) : known;
    this.#store.remove(id);
    if (this.#store.webhooks().length === 0) await this.#cluster(source.cluster).follow(false);
    if (this.#store.webhooks().length > 0) await this.#cluster(source.cluster).follow(true);
    await this.#note(source.cluster, 'webhook.removed', { id, host: new URL(known.value.url).host });
    return done(null);
  }

  /** Enables a disabled webhook. Its backlog is delivered first. */
  async enable(id: string): Promise<Result<Webhook>> {
    return this.#known(id, (webhook) => {
      const problem = this.#unreachable(webhook.url);
      if (problem !== null)
        return refuse('not-possible', `${problem}. Create another webhook, then \`holdfast webhook delete ${id}\``);
      this.#store.transaction(() => {
        this.#store.setDisabled(id, null);
        this.#store.retryNow(id, Date.now());
      });
      this.#deliver();
      this.ctx.waitUntil(this.#showState());
      return done(this.#shown({ ...webhook, disabled: null }));
    });
  }

  async rotate(id: string): Promise<Result<{ secret: string; previousUntil: string }>> {
    return this.#known(id, ({ format, secret: current }) => {
      if (current === null) return refuse('not-possible', `the format ${format} signs nothing`);
      const secret = newSecret();
      const now = Date.now();
      const previousUntil = now + SECRET_OVERLAP_MS;
      this.#store.rotate(id, secret, now, previousUntil);
      return done({ secret, previousUntil: iso(previousUntil) });
    });
  }

  /** Sends a test notice, once. */
  async test(id: string): Promise<Result<Delivery>> {
    const source = this.#store.source();
    const known = this.#known(id, done);
    if (!known.ok || source === null) return known.ok ? refuse('internal', 'there is no source') : known;
    this.#subrequests.reset();
    const { delivery } = await this.#attempt('first', known.value, {
      id: `msg_${randomHex(12)}`,
      notice: testNotice(source.cluster, source.origin, iso(Date.now())),
    });
    if (this.#store.webhook(id) !== null) this.#store.record(id, delivery);
    return done(delivery);
  }

  async deliveries(id: string): Promise<Result<Delivery[]>> {
    return this.#known(id, () => done(this.#store.attempts(id, MAX_WEBHOOK_ATTEMPTS)));
  }

  /** Delivery attempts for events between these sequence numbers. */
  async told(first: number, last: number): Promise<(Delivery & { webhook: string })[]> {
    return this.#store.attemptsBetween(first, last);
  }

  /** Sends a delivered notice again. */
  async replay(id: string, message: string): Promise<Result<null>> {
    return this.#known(id, (webhook) => {
      const { disabled } = webhook;
      if (disabled !== null)
        return refuse('not-possible', `it is disabled (${disabled}): \`holdfast webhook enable ${id}\` first`);
      if (!this.#store.replay(webhook, message, Date.now()))
        return refuse('not-found', `no notice ${message} is kept for this webhook (any more)`);
      this.#deliver();
      return done(null);
    });
  }

  #known<T>(id: string, then: (webhook: Subscription) => Result<T>): Result<T> {
    const webhook = this.#store.webhook(id);
    if (webhook !== null) return then(webhook);
    return refuse('webhook-unknown', `no webhook ${id} in this cluster; \`holdfast webhook list\` shows them`);
  }

  // Reading events and delivering them.

  /** Reads new events. One run at a time: a call meanwhile makes it read once more. */
  #readEvents(): Promise<void> {
    this.#more = true;
    this.#reading ??= this.#readAll().finally(() => {
      this.#reading = null;
    });
    return this.#reading;
  }

  async #readAll(): Promise<void> {
    while (this.#more) {
      this.#more = false;
      const source = this.#store.source();
      if (source === null) return;
      const page = valueIn(await this.#cluster(source.cluster).eventsToTell(source, PAGE));
      const { newest, events, restored, ended } = page;
      if (restored) {
        this.#store.deferred.clear();
        this.#store.setTaken(Math.max(0, Math.min(newest, source.taken) - RESENT_AFTER_RESTORE), null);
        this.#more = true;
        continue;
      }
      const last = events.at(-1)?.event;
      if (last === undefined) {
        await this.#sendDeferred(source);
        continue;
      }
      const webhooks = this.#store.webhooks();
      const isAsked = webhooks.some(({ events }) => events.includes(FAILOVER) || events.includes(ATTENTION));
      this.#store.transaction(() => {
        for (const recorded of events) {
          const notice = noticeOf(source.cluster, recorded, source.origin);
          for (const webhook of webhooks) {
            if (!receives(webhook, notice.kind) || FORMATS[webhook.format].takes?.(notice) === false) continue;
            this.#store.enqueue(webhook.id, `msg_${randomHex(12)}`, notice, Date.now());
          }
          if (notice.kind === 'node.removed') this.#resolveAlarmsOfNode(notice);
          if (isAsked) this.#enqueue(trackEvent(this.#store.deferred, notice, ended, Date.now()));
        }
        for (const { id } of webhooks) this.#store.trim(id);
        this.#store.setTaken(last.seq, last.at);
      });
      if (last.seq < newest) this.#more = true;
      else await this.#sendDeferred({ ...source, taken: last.seq });
    }
  }

  /** A removed node sends no more reports, so its alarms would stay open. */
  #resolveAlarmsOfNode(removal: Notice): void {
    const { node = '' } = removal;
    const alerted = this.#store.deferred.forgetNode(node);
    for (const { id, format, events } of this.#store.webhooks()) {
      if (!FORMATS[format].keepsAlarms) continue;
      const earlier = [...(events.includes(ATTENTION) ? alerted : []), ...this.#store.noticesAbout(id, node)];
      for (const notice of resolutionsFor(removal, earlier))
        this.#store.enqueue(id, `msg_${randomHex(12)}`, notice, Date.now());
    }
  }

  /** Queues the deferred notices that are due. Call it after all events have been read. */
  async #sendDeferred(source: Source): Promise<void> {
    const { deferred } = this.#store;
    const waits = await sendDeferred(source, deferred, this.#cluster(source.cluster), Date.now(), (addressed, settle) =>
      this.#store.transaction(() => {
        this.#enqueue(addressed);
        settle();
      }),
    );
    if (waits) this.#more = true;
  }

  #enqueue(addressed: readonly Addressed[]): void {
    for (const { notice, isFor } of addressed)
      for (const webhook of this.#store.webhooks()) {
        if (!isFor(webhook) || FORMATS[webhook.format].takes?.(notice) === false) continue;
        this.#store.enqueue(webhook.id, `msg_${randomHex(12)}`, notice, Date.now());
        this.#store.trim(webhook.id);
      }
  }

  /** Delivers all queues side by side: a slow receiver delays no other. */
  #deliver(): void {
    for (const { id } of this.#store.webhooks()) {
      if (this.#queues.has(id)) continue;
      this.#queues.add(id);
      const queue = this.#drain(id)
        .catch((error: unknown) => console.error(`webhook ${id}:`, error))
        .finally(() => this.#queues.delete(id))
        .then(() => this.#arm());
      this.ctx.waitUntil(queue);
    }
    this.ctx.waitUntil(this.#arm());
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
    if (at === Number.POSITIVE_INFINITY) await this.ctx.storage.deleteAlarm();
    else await this.ctx.storage.setAlarm(Math.max(at, Date.now()));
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

  #attempt(priority: Priority, webhook: Subscription, message: Outgoing) {
    return attempt(this.env, webhook, message, (request) => this.#subrequests.run(priority, request));
  }

  async #deliverOne(priority: Priority, webhook: Subscription, message: Message): Promise<void> {
    const { id } = webhook;
    const { delivery, gone, refused, retryAfterMs } = await this.#attempt(priority, webhook, message);
    const attempts = message.attempts + 1;
    const refusedTimes = refused ? 1 + this.#refusedBefore(id, message) : 0;
    const given = refusedTimes < MAX_REFUSALS ? 'nothing' : await this.#probeReceiver(webhook, message, delivery);
    if (given === 'taken') return;
    const nth = refused ? refusedTimes : attempts;
    const planned = delivery.ok || gone || given === 'refused' ? null : pauseAfter(nth, retryAfterMs, Math.random());
    const spent = !delivery.ok && planned === null;
    const reason = gone
      ? 'the receiver answered 410: it is not there any more'
      : `${attempts} attempts failed, the last: ${delivery.detail}`;
    // the event comes first: people must learn that this webhook no longer sends anything
    const disabled = spent && (await this.#recordDisabled(webhook, reason));
    if (this.#store.webhook(id) === null) return;
    const pause = planned ?? (spent ? DISABLE_RETRY_MS : 0);
    this.#store.transaction(() => {
      this.#store.record(id, delivery);
      this.#store.settle(id, message.id, delivery.ok ? 'delivered' : 'pending', attempts, Date.now() + pause);
      if (disabled) this.#store.setDisabled(id, reason);
    });
    if (disabled) await this.#showState();
  }

  /** Makes the cluster refresh the list of disabled webhooks in its status. */
  async #showState(): Promise<void> {
    const source = this.#store.source();
    if (source !== null) await this.#cluster(source.cluster).follow(true);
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
  ): Promise<'taken' | 'refused' | 'nothing'> {
    const { id } = webhook;
    const inPlace = { id: `msg_${randomHex(12)}`, notice: refusedNotice(id, message.notice, delivery) };
    const { delivery: probe, refused, gone } = await this.#attempt('retry', webhook, inPlace);
    if (this.#store.webhook(id) === null) return 'taken';
    this.#store.transaction(() => {
      if (probe.ok) this.#store.record(id, delivery);
      this.#store.record(id, probe);
      if (probe.ok) this.#store.settle(id, message.id, 'delivered', message.attempts + 1, Date.now());
    });
    if (probe.ok) return 'taken';
    return refused || gone ? 'refused' : 'nothing';
  }

  /** Stores the event `webhook.disabled`. @returns false if that failed, and the webhook must stay enabled. */
  async #recordDisabled({ id, url }: Subscription, reason: string): Promise<boolean> {
    const source = this.#store.source();
    if (source === null) return false;
    try {
      await this.#note(source.cluster, 'webhook.disabled', { id, host: new URL(url).host, reason });
      return true;
    } catch (error) {
      console.warn(`webhook ${id} is not disabled yet:`, error);
      return false;
    }
  }

  /** Adds an event about a webhook to the cluster's log. */
  async #note<Code extends EventCode>(cluster: string, code: Code, facts: EventFacts<Code>): Promise<void> {
    await this.#cluster(cluster).note(newEvent(Date.now(), code, facts));
  }

  #cluster(name: string): DurableObjectStub<Cluster> {
    return this.env.CLUSTER.getByName(name);
  }
}
