/**
 * The Durable Object of a cluster, which has the cluster's name. It turns requests and messages into events for the engine (engine.ts) and
 * answers with the outcome. What follows from an event is decided in worker/decide/.
 */

import { DurableObject } from 'cloudflare:workers';
import { newEvent } from '../../messages/events/index.ts';
import { withFindings } from '../../messages/findings/index.ts';
import type { Failures, Operation, Simulation, Status, Why } from '../../schemas/api/api.ts';
import type { CopyPage } from '../../schemas/api/copy.ts';
import type { Incident, IncidentStory } from '../../schemas/api/incident.ts';
import type { Amounts } from '../../schemas/cloudflare.ts';
import type { Config } from '../../schemas/document/config.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import { BACKSTOP_ALARM_MS } from '../../schemas/limits.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import type { Adoption } from '../../schemas/wire/recovery-snapshot.ts';
import {
  coordinatorPlace,
  emptyState,
  iso,
  leaseNameOf,
  type NewEvent,
  statusOf,
  whyOf,
  withPlace,
} from '../decide/index.ts';
import { Actions } from './actions.ts';
import { Agents, type NodeCommands } from './agents.ts';
import { now, realTime, type Time } from './clock.ts';
import { CommitTimes } from './commit-times.ts';
import { Copies } from './copy/copies.ts';
import { standbyText, writeCopy } from './copy/copy-on-disk.ts';
import type { KnownStandbys } from './copy/known-standbys.ts';
import { CopySource } from './copy/source.ts';
import { Documents, type ReadDocument } from './documents.ts';
import { randomHex } from './encoding.ts';
import { Engine, type EngineDeps } from './engine.ts';
import { Follower, type Following } from './follower.ts';
import { Incidents, type Outcome } from './incident-records.ts';
import type { Ended } from './incident-spans.ts';
import { Lifecycle } from './lifecycle.ts';
import { LongPolls } from './long-polls.ts';
import { People } from './people.ts';
import type { AcceptedRisk } from './preflights.ts';
import { type MetricsData, type Publication, Publisher } from './publisher.ts';
import { answerRead } from './reads.ts';
import { type RecordedEvent, Records } from './records.ts';
import { type Adopted, adopt } from './recovery-snapshots.ts';
import { done, mapResult, type Result, refuse, type With } from './result.ts';
import { type Assumed, Simulations } from './simulations.ts';
import { Slots } from './slots.ts';
import type { Database } from './sql.ts';
import { ClusterStorage, hasWebhooks, type NotOpen } from './storage.ts';
import { MeteredStandbys, meterCalls, metered, reporterOf, type UsageEnv } from './usage/cluster-usage.ts';
import type { Reporter } from './usage/reporter.ts';

export const REGISTRY_NAME = 'registry';

/** What the runtime binds to the object (worker/env.ts). */
export interface ClusterEnv extends Following, UsageEnv {
  readonly REGISTRY: { getByName(name: string): { publish(publication: Publication): Promise<void> } };
  /** The identity of the coordinator's machine, in the form in which agents report theirs. */
  readonly MACHINE?: string | null;
}

type Loaded = NotOpen | { readonly kind: 'open'; readonly engine: Engine };

/** The sequence number and time of the last event that the webhooks' object has read. */
type EventCursor = { readonly taken: number; readonly takenAt: string | null };

interface PendingEvents {
  readonly newest: number;
  /** The log was restored and no longer has the last event read, whose number may be reused. */
  readonly restored: boolean;
  readonly events: readonly RecordedEvent[];
  /** The outages that these events ended. */
  readonly ended: readonly Ended[];
}

export class Cluster extends DurableObject<ClusterEnv> {
  readonly #storage: ClusterStorage;
  readonly #records: Records;
  readonly #incidents: Incidents;
  readonly #people: People;
  readonly #agents: Agents;
  readonly #follower: Follower;
  readonly #copies: Copies;
  readonly #standbys: KnownStandbys;
  readonly #lifecycle: Lifecycle;
  readonly #documents: Documents;
  readonly #actions: Actions;
  readonly #simulations: Simulations;
  readonly #slots: Slots;
  readonly #commits = new CommitTimes(this.ctx.storage);
  /** Sets every timer of the object (unclamped-time.ts). */
  readonly #time: Time;
  readonly #polls: LongPolls;
  #cluster: Loaded = { kind: 'absent' };
  readonly #machine = this.env.MACHINE ?? undefined;
  /** Counts what the object uses; only on Cloudflare. */
  readonly #usage: Reporter | undefined;
  readonly #publisher: Publisher | undefined;

  static {
    meterCalls(Cluster.prototype, (cluster) => cluster.#usage);
  }

  constructor(ctx: DurableObjectState, env: ClusterEnv) {
    super(ctx, env);
    const engine = () => this.#engine();
    this.#usage = reporterOf(ctx, env, engine);
    this.#time = this.#usage?.time ?? realTime;
    const counted = metered(ctx.storage, this.#usage?.meter);
    const database = new CopySource(counted, this.#time);
    this.#storage = new ClusterStorage(database);
    this.#records = new Records(database.sql);
    this.#incidents = new Incidents(database.sql, this.#records);
    this.#polls = new LongPolls(database.sql, this.#time);
    this.#people = new People(database.sql, engine, () => {
      this.#agents.recoverySnapshots.invalidate();
      this.#polls.wake();
    });
    const commands: NodeCommands = {
      read: (question) => answerRead(this, question),
      slot: (node, request) => this.#slots.answerNode(node, request),
    };
    this.#agents = new Agents(ctx, database.sql, engine, commands, this.#time);
    this.#documents = new Documents({
      withEngine: this.#withEngine,
      records: this.#records,
      preflights: this.#agents.preflights,
      commits: this.#commits,
      machine: this.#machine,
    });
    this.#actions = new Actions(this.#withEngine, this.#records, this.#agents, this.#polls);
    this.#simulations = new Simulations(engine, this.#machine, this.#time);
    this.#slots = new Slots(this.#withEngine, this.#simulations);
    this.#follower = new Follower(ctx, env, this.#time, this.#usage?.meter);
    this.#standbys = new MeteredStandbys(counted.sql, this.#usage);
    this.#copies = new Copies(database, {
      time: this.#time,
      readable: engine,
      write: (pages) => this.#takeCopy(database, pages),
      standbys: this.#standbys,
    });
    this.#publisher = this.#usage && this.#newPublisher(this.#usage);
    const parts = { engine, time: this.#time, people: this.#people, standbys: this.#standbys };
    this.#lifecycle = new Lifecycle(ctx, env, { ...parts, database: counted, usage: this.#usage });
    ctx.waitUntil(ctx.blockConcurrencyWhile(() => this.#load()).then(() => this.#lifecycle.resume()));
  }

  #newPublisher({ meter, time }: Reporter): Publisher {
    return new Publisher({
      time,
      status: () => this.#status(),
      metrics: (status) => this.#metrics(status),
      send: (publication) => {
        meter.request();
        meter.wrote(1);
        return meter.during(this.env.REGISTRY.getByName(REGISTRY_NAME).publish(publication));
      },
    });
  }

  async #load(): Promise<void> {
    const opened = this.#storage.open();
    if (opened.kind !== 'open') {
      this.#cluster = opened;
      return;
    }
    const instance = randomHex(8);
    const alarmAt = await this.ctx.storage.getAlarm();
    const alarmArmed = alarmAt !== null && alarmAt <= Date.now() + BACKSTOP_ALARM_MS;
    this.#follower.set(hasWebhooks(this.#storage.sql) ? opened.durable.cluster : null);
    const heldAt = this.#storage.heldAt();
    this.#start(Engine.resume(this.#dependencies(), opened.durable, instance, alarmArmed, heldAt), instance);
    // the previous instance may have ended between storing an event and waking the webhooks
    this.#follower.wake();
  }

  #start(engine: Engine, instance: string): void {
    this.#agents.begin(engine, instance);
    this.#cluster = { kind: 'open', engine };
  }

  #engine(): Result<Engine> {
    const opened = this.#cluster;
    switch (opened.kind) {
      case 'open':
        return done(opened.engine);
      case 'unusable':
        return refuse('internal', opened.detail);
      case 'copy':
        return refuse('standby', standbyText(opened.at));
      case 'absent':
        return refuse('cluster-unknown', 'there is no cluster of this name; `holdfast cluster create` makes one');
      default:
        return opened satisfies never;
    }
  }

  /** Also meters the duration of the call: `meterCalls` sees only the getter of `actions` or `documents`. */
  readonly #withEngine: With<Engine> = async (use) => {
    const engine = this.#engine();
    if (!engine.ok) return engine;
    const result = Promise.resolve(use(engine.value));
    return await (this.#usage?.meter.during(result) ?? result);
  };

  /** The engine's dependencies. */
  #dependencies(): EngineDeps {
    return {
      time: this.#time,
      machine: this.#machine,
      sleeps: this.#usage !== undefined,
      storage: {
        transaction: (body) => this.#storage.transaction(body),
        save: (change) => {
          this.#storage.save(change);
          this.#commits.measure();
          this.#publisher?.committed(change.tick && change.effects.every(({ kind }) => kind !== 'event'));
        },
      },
      wake: (node) => this.#agents.wake(node),
      notify: (node, message) => this.#agents.notify(node, message),
      lost: (node) => this.#agents.lost(node),
      accepted: (node, incarnation) => this.#agents.accepted(node, incarnation),
      stored: () => {
        this.#polls.wake();
        this.#follower.wake();
      },
      setAlarm: (afterMs) => {
        this.#usage?.meter.wrote(1);
        this.ctx.waitUntil(this.ctx.storage.setAlarm(Date.now() + afterMs));
      },
      abandon: (detail) => {
        this.#cluster = { kind: 'unusable', detail };
        this.ctx.abort(detail);
      },
    };
  }

  override async alarm(): Promise<void> {
    if (this.#cluster.kind !== 'open') return;
    try {
      this.#cluster.engine.alarm();
    } catch (error) {
      // Do not rethrow: the runtime would retry a few times and give up. The engine has set the next alarm.
      console.error('alarm:', error);
    }
  }

  // Called by the routes. Each returns a value or a refusal.

  /** Creates the cluster unless it exists. */
  async create(name: string): Promise<Result<{ createdAt: number; existed: boolean }>> {
    if (this.#cluster.kind === 'unusable' || this.#cluster.kind === 'copy') return this.#engine() as Result<never>;
    if (this.#cluster.kind === 'open') return done({ createdAt: this.#storage.createdAt(), existed: true });
    const createdAt = now();
    const instance = randomHex(8);
    const state = emptyState(name, randomHex(16), instance, createdAt);
    this.#storage.create(state.durable, createdAt, newEvent(createdAt, 'cluster.created', { cluster: name }));
    this.#start(Engine.create(this.#dependencies(), state), instance);
    return done({ createdAt, existed: false });
  }

  /** Replaces a lost coordinator, whether or not this object already has the cluster (recovery-snapshots.ts). */
  async adopt(adoption: Adoption, config: Config | null): Promise<Result<Adopted & { clusterKey: string }>> {
    let { spare: snapshot } = adoption;
    if (this.#cluster.kind === 'copy') {
      const ended = this.#storage.endCopy(snapshot, now());
      if (!ended.ok) return ended;
      snapshot = ended.value;
      await this.#load();
    }
    const made = await this.create(snapshot.cluster);
    const opened = made.ok ? this.#engine() : made;
    if (!opened.ok) return opened;
    const keys = await this.#agents.keys();
    if (!keys.ok) return keys;
    const adopted = adopt(opened.value, this.#storage.sql, { ...adoption, spare: snapshot }, config);
    return mapResult(adopted, (value) => ({ clusterKey: keys.value[0]?.publicKey ?? '', ...value }));
  }

  async status(): Promise<Result<Status>> {
    if (this.#cluster.kind === 'open') this.#cluster.engine.watched();
    return await this.#status();
  }

  async #status(): Promise<Result<Status>> {
    const usage = await this.#usage?.usage();
    const opened = this.#engine();
    if (!opened.ok) return opened;
    const { state } = opened.value;
    const status = statusOf(state, now(), this.#incidents.openSince());
    const { disabled } = this.#follower;
    const standbys = this.#standbys.list();
    const extended = {
      ...status,
      ...this.#records.drilled(state.durable.operations),
      createdAt: iso(this.#storage.createdAt()),
      ...(disabled.length === 0 ? {} : { disabledWebhooks: [...disabled] }),
      ...(standbys.length === 0 ? {} : { standbys }),
      ...(usage === undefined ? {} : { usage }),
    };
    return done(withPlace(extended, coordinatorPlace(state, this.#machine)));
  }

  /** Text costs the front Worker little CPU time. Clients poll the status too often for the Offload object's extra calls. */
  async statusJson(): Promise<Result<string>> {
    return mapResult(await this.status(), (status) => JSON.stringify(withFindings(status)));
  }

  async why(group: string): Promise<Result<Why>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    const { state } = opened.value;
    const why = Object.hasOwn(state.durable.groups, group)
      ? whyOf(state, group, now(), this.#records.decisions(group))
      : null;
    if (why !== null) return done(why);
    const names = Object.keys(state.durable.groups);
    return refuse('group-unknown', `no group ${group} in this cluster${namesOffered(group, names)}`);
  }

  get documents(): Documents {
    return this.#documents;
  }

  /** Forecasts what would happen under these assumptions. Changes nothing. */
  async simulate(assumed: Assumed, document: ReadDocument | null, accepted: AcceptedRisk): Promise<Result<Simulation>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    const checked = document === null ? undefined : await this.#documents.preflight(opened.value, document, accepted);
    if (checked?.ok === false) return checked;
    return await this.#simulations.run(assumed, document?.config ?? null, checked?.value);
  }

  /** What each single failure would do now. */
  async failures(): Promise<Result<Failures>> {
    return await this.#simulations.failures();
  }

  get slots(): Slots {
    return this.#slots;
  }

  get actions(): Actions {
    return this.#actions;
  }

  /** The newest operations, newest first, whether they have ended or not. */
  operations(): Promise<Result<Operation[]>> {
    return this.#withEngine(({ state }) => done(this.#records.operations(state.durable.operations)));
  }

  /** Events after a sequence number, or the newest. With `waitMs` it waits until there is one. */
  events(after: number | null, limit: number, waitMs: number, tokenId?: string): Promise<Result<ClusterEvent[]>> {
    const read = () => this.#records.events(after, limit);
    return this.#withEngine(() => this.#polls.poll(waitMs, tokenId, read, ({ length }) => length > 0));
  }

  /** Access tokens and the audit. */
  get people(): People {
    return this.#people;
  }

  // Called by the webhooks' object (worker/webhooks/).

  /** Sets whether the webhooks' object is woken when there are events; wakes it now. @returns the newest event so far. */
  async follow(on: boolean): Promise<Result<{ newest: number }>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    this.#storage.setFollowed(on);
    this.#agents.recoverySnapshots.invalidate();
    this.#follower.set(on ? opened.value.state.durable.cluster : null);
    this.#follower.wake();
    return done({ newest: this.#records.newestEvent() });
  }

  /** Events after the last one that the webhooks' object has read. */
  async eventsToTell({ taken, takenAt }: EventCursor, limit: number): Promise<Result<PendingEvents>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    const newest = this.#records.newestEvent();
    const at = this.#records.eventsBySeq([taken]).get(taken)?.at;
    const restored = newest < taken || (takenAt !== null && at !== undefined && at !== takenAt);
    const events = this.#records.eventsWithGrants(taken, limit).map((recorded) => {
      const { group } = recorded.event;
      const lease = group === undefined ? undefined : leaseNameOf(opened.value.state.durable, group);
      return lease === group || lease === undefined ? recorded : { ...recorded, lease };
    });
    const ended = this.#incidents.endedBetween(taken + 1, events.at(-1)?.event.seq ?? 0);
    return done({ newest, restored, events, ended });
  }

  /** The outcome of the incident that the event with this sequence number opened. */
  outcome(opening: number): Promise<Result<Outcome>> {
    return this.#withEngine(() => done(this.#incidents.outcome(opening, now())));
  }

  /** Stores an event that needs no decision. */
  async note(event: Omit<NewEvent, 'at'>): Promise<Result<null>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    opened.value.note({ ...event, at: now() }, () => {});
    return done(null);
  }

  /** The newest incidents, newest first. */
  incidents(): Promise<Result<Incident[]>> {
    return this.#withEngine(() => done(this.#incidents.newest(now())));
  }

  /** All that the metrics need, in one billed call. */
  async metrics(): Promise<Result<MetricsData>> {
    const status = await this.status();
    return status.ok ? done(await this.#metrics(status.value)) : status;
  }

  async #metrics(status: Status): Promise<MetricsData> {
    return {
      status,
      newestEvent: this.#records.newestEvent(),
      past: this.#incidents.newestOfGroups(now()),
      webhooks: await this.#follower.webhooksOf(status.cluster),
    };
  }

  /** Meters what another object has used on behalf of this cluster. */
  addUsage(amounts: Partial<Amounts>): void {
    this.#usage?.meter.add(amounts);
  }

  /** One incident in detail; `last`: the newest. */
  async incident(id: string): Promise<Result<IncidentStory>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    const story = this.#incidents.story(id, now());
    if (story !== null) {
      const alerts = await this.#follower.alertsOf(opened.value.state.durable.cluster, [
        ...story.timeline,
        ...(story.fencing ?? []),
      ]);
      return done({ schema: 'holdfast/incident/v1', ...story, alerts });
    }
    const why =
      id === 'last'
        ? 'there has been no incident, as far back as events are kept'
        : `no incident ${id} (any more); \`holdfast incident list\` shows them`;
    return refuse('incident-unknown', why);
  }

  /** Replication to and from standbys. */
  get copies(): Copies {
    return this.#copies;
  }

  /** Writes the pages that a standby has read from its primary. */
  #takeCopy(database: Database, pages: readonly CopyPage[]): Result<null> {
    const { kind } = this.#cluster;
    if (kind === 'open' || kind === 'unusable')
      return refuse('cluster-exists', 'this coordinator has the cluster itself, and takes no copy of it');
    const at = now();
    const written = writeCopy(database, pages, at);
    if (written.ok) this.#cluster = { kind: 'copy', at };
    return written;
  }

  /** Versions, restore and deletion. */
  get lifecycle(): Lifecycle {
    return this.#lifecycle;
  }

  /** Called for the agents. */
  get agents(): Agents {
    return this.#agents;
  }

  /** The upgrade to an agent's socket: the only HTTP request; the routes call the other methods by RPC. */
  override async fetch(request: Request): Promise<Response> {
    return this.#agents.upgrade(request);
  }

  override async webSocketMessage(socket: WebSocket, message: string | ArrayBuffer): Promise<void> {
    this.#agents.onMessage(socket, message);
  }

  override async webSocketError(_socket: WebSocket, error: unknown): Promise<void> {
    // A broken connection proves nothing about the node (protocol.md): the agent reconnects, or its leases expire.
    console.warn('socket:', error instanceof Error ? error.message : error);
  }
}
