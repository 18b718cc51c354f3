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
import type { Networks } from './attempt.ts';
import { unreachableFromCloudflare, warningOnCloudflare } from './cloudflare.ts';
import { type Addressed, sendDeferred, trackEvent, valueIn } from './deferred.ts';
import { Dispatcher } from './dispatcher.ts';
import { FORMATS, resolutionsFor, resolvesOthers } from './formats/index.ts';
import { noticeOf, receives, testNotice } from './notice.ts';
import { type Source, type Subscription, WebhookStore } from './store.ts';

type Created = { webhook: Webhook; secret: string | null; changed?: false };

/** Events read from the cluster at once. */
const PAGE = 50;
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
  readonly #dispatcher: Dispatcher;
  readonly #isSelfHosted = this.env.PRIVATE_RECEIVERS === '1';
  #reading: Promise<void> | null = null;
  #more = false;

  constructor(ctx: DurableObjectState, env: WebhooksEnv) {
    super(ctx, env);
    const database = new CopySource(ctx.storage);
    this.#store = new WebhookStore(database);
    this.#dispatcher = new Dispatcher(ctx, env, this.#store, {
      recordDisabled: (webhook, reason) => this.#recordDisabled(webhook, reason),
      refreshStatus: () => this.#refreshStatus(),
    });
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
    this.#dispatcher.beginInvocation();
    await this.#disableUnreachable();
    await this.#readEvents();
    this.#dispatcher.deliver();
    return this.#store
      .webhooks()
      .flatMap(({ id, url, disabled }) =>
        disabled === null ? [] : [{ id, host: new URL(url).host, reason: disabled }],
      );
  }

  /** Does not wait for deliveries: the next alarm cannot fire before this one returns. */
  override async alarm(): Promise<void> {
    this.#dispatcher.beginInvocation();
    this.#dispatcher.deliver();
    await this.#readEvents();
    this.#dispatcher.deliver();
  }

  // Called by the cluster's object when it is restored or deleted (worker/cluster/copy/webhooks-to-restore.ts).

  async planRestore(pages: readonly CopyPage[]): Promise<Result<string[]>> {
    const problem = this.#store.restoreProblem(pages);
    if (problem === undefined) return done(this.#store.missingIn(pages));
    return refuse('not-possible', `the webhooks of the backup cannot be restored: ${problem}`);
  }

  async restore(wanted: WebhooksToRestore): Promise<void> {
    this.#store.restore({ ...wanted, origin: originOfLinks(wanted.origin, this.#store.source()?.origin) });
    if (this.#store.webhooks().length > 0) await this.#refreshStatus();
  }

  async erase(): Promise<void> {
    // Erase through the store first, so that standbys and backups restart from a full snapshot.
    this.#store.erase();
    await this.ctx.storage.deleteAll();
  }

  // The API.

  async create(cluster: string, wanted: CreateWebhook, origin: string): Promise<Result<Created>> {
    const invalid = this.#validate(wanted, origin);
    if (invalid !== null) return refuse('invalid-value', invalid);
    const { allowPrivate } = wanted;
    if (allowPrivate && !this.#isSelfHosted)
      return refuse(
        'not-possible',
        'receivers on private addresses can only be reached by a self-hosted coordinator (`holdfast serve`)',
      );
    const tooMany = refuse('not-possible', `a cluster has at most ${MAX_WEBHOOKS} webhooks: remove one first`);
    if (this.#store.webhooks().length >= MAX_WEBHOOKS) return this.#existing(wanted) ?? tooMany;
    const followed = await this.#cluster(cluster).follow(true);
    if (!followed.ok) return followed;
    // No await separates this check from the insert, so concurrent requests create one webhook.
    const existing = this.#existing(wanted);
    if (existing !== undefined) return existing;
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

  /** For `ifNotExists`. Clients cannot compare webhooks themselves, because keys and some URLs are secret. */
  #existing({ ifNotExists, url, key, format, events, allowPrivate }: CreateWebhook): Result<Created> | undefined {
    if (ifNotExists !== true) return undefined;
    const found = this.#store.webhooks().filter((one) => one.url === new URL(url).href && one.key === (key ?? null));
    const same = found.find(
      (one) =>
        one.format === format &&
        one.allowPrivate === allowPrivate &&
        one.events.every((event) => events.includes(event)) &&
        events.every((event) => one.events.includes(event)),
    );
    if (same !== undefined) return done({ webhook: this.#shown(same), secret: null, changed: false });
    const [other] = found;
    return (
      other &&
      refuse(
        'not-possible',
        `${other.id} has this URL with other settings; to replace it, first run \`holdfast webhook delete ${other.id}\``,
      )
    );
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
      this.#dispatcher.deliver();
      this.ctx.waitUntil(this.#refreshStatus());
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
    this.#dispatcher.beginInvocation();
    const { delivery } = await this.#dispatcher.attempt('first', known.value, {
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
      this.#dispatcher.deliver();
      return done(null);
    });
  }

  #known<T>(id: string, then: (webhook: Subscription) => Result<T>): Result<T> {
    const webhook = this.#store.webhook(id);
    if (webhook !== null) return then(webhook);
    return refuse('webhook-unknown', `no webhook ${id} in this cluster; \`holdfast webhook list\` shows them`);
  }

  // Reading events and queueing their notices.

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
          if (resolvesOthers(notice)) this.#resolveAlarmsOfNode(notice);
          if (isAsked) this.#enqueue(trackEvent(this.#store.deferred, notice, ended, Date.now()));
        }
        for (const { id } of webhooks) this.#store.trim(id);
        this.#store.setTaken(last.seq, last.at);
      });
      if (last.seq < newest) this.#more = true;
      else await this.#sendDeferred({ ...source, taken: last.seq });
    }
  }

  /** Resolves alarms that would stay open: those of a removed node, and a failed fencing that is obsolete. */
  #resolveAlarmsOfNode(event: Notice): void {
    const { node = '' } = event;
    const alerted = this.#store.deferred.forgetResolved(event);
    for (const { id, format, events } of this.#store.webhooks()) {
      if (!FORMATS[format].keepsAlarms) continue;
      const earlier = [...(events.includes(ATTENTION) ? alerted : []), ...this.#store.noticesAbout(id, node)];
      for (const notice of resolutionsFor(event, earlier))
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

  /** Makes the cluster refresh the list of disabled webhooks in its status. */
  async #refreshStatus(): Promise<void> {
    const source = this.#store.source();
    if (source !== null) await this.#cluster(source.cluster).follow(true);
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
