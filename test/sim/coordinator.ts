/**
 * The coordinator's runtime: the product's engine without a Durable Object, with a wall clock that steps, late timers
 * and alarms, and its own disk. There is one instance at a time, which may end at any moment; a replaced instance may
 * not notice for a while. On Cloudflare the clock is clamped, the engine sleeps, and an instance with no timer is
 * hibernated after ten idle seconds.
 */
import type { CoordinatorLocation } from '../../node-agent/link/index.ts';
import type { CopyPage } from '../../schemas/api/copy.ts';
import { HIBERNATES_AFTER_MS } from '../../schemas/cloudflare.ts';
import type { Config } from '../../schemas/document/config.ts';
import { RENEWAL_BATCH_MS } from '../../schemas/lease-timing.ts';
import { BACKSTOP_ALARM_MS } from '../../schemas/limits.ts';
import type { Adoption } from '../../schemas/wire/recovery-snapshot.ts';
import type { DownMessage, Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import type { Time } from '../../worker/cluster/clock.ts';
import { planRestore, writeBackup } from '../../worker/cluster/copy/restore.ts';
import { type Decisions, Engine, type EngineDeps } from '../../worker/cluster/engine.ts';
import { RecoverySnapshots } from '../../worker/cluster/recovery-snapshots.ts';
import { done } from '../../worker/cluster/result.ts';
import { UnclampedTime } from '../../worker/cluster/unclamped-time.ts';
import type { Reporter } from '../../worker/cluster/usage/reporter.ts';
import { adoptsSnapshot, type ClusterState, type CoordinatorEvent, emptyState } from '../../worker/decide/index.ts';
import { CoordinatorClock } from './coordinator-clock.ts';
import { CoordinatorDisk, StorageError, textOf, type Writer } from './coordinator-disk.ts';
import { operationsOf } from './coverage.ts';
import { watchedDecisions } from './decisions.ts';
import { FIRST_PLACE, type Host } from './host.ts';
import { Timer, type World } from './world.ts';

/** The retry delay of an alarm that finds no instance. */
const ALARM_RETRY_MS = 1_000;

type Source = 'timers' | 'reports';

interface Instance extends Writer {
  ended: boolean;
  /** Undefined while the instance starts. */
  engine: Engine | undefined;
  /** The runtime's clock, and the product's view of it. */
  readonly clock: CoordinatorClock;
  readonly time: Time;
  readonly spares: RecoverySnapshots;
  readonly reporter: Reporter | undefined;
}

/** The defaults describe a self-hosted coordinator. */
export interface Platform {
  readonly sleeps?: boolean;
  /** The wall clock at the start of the run. */
  readonly beginsAt?: number;
  /** Default: the address of the cluster's first coordinator. */
  readonly place?: CoordinatorLocation;
  /** Creates the usage reporter of an instance. */
  readonly reporter?: (time: Time) => Reporter;
}

const CREATED_AT = 1_700_000_000_000;

/** A backup of the cluster with its first document, taken before any node joined. */
export function backupBeforeJoin(world: World, config: Config): CopyPage[] {
  const disk = new CoordinatorDisk(world);
  const created = emptyState(config.cluster, 'h1', 'i0', CREATED_AT - 1);
  disk.fill(world.product.decide(created, { type: 'apply', config }, CREATED_AT - 1).state.durable);
  return disk.pages();
}

export class Coordinator {
  readonly #world: World;
  readonly #send: (node: string, message: DownMessage) => void;
  readonly #decisions: Decisions;
  readonly #rate: number;
  readonly #alarm: Timer;
  readonly #platform: Platform;
  readonly #idle: Timer;
  /** Each node's accepted incarnation. It outlives the instances, as closed sockets and stale nonces do. */
  readonly #accepted = new Map<string, { readonly incarnation: string; readonly at: number }>();
  readonly disk: CoordinatorDisk;
  #offset: number;
  /** The time for which an engine last set the alarm. */
  #alarmAt = 0;
  #current: Instance | undefined;
  #stale: Instance | undefined;
  /** The coordinator is switched off for good. */
  isRetired = false;
  /** The server has lost its data, and responds with an unsigned `cluster-unknown`. */
  awaitsRestore = false;
  /** There is no instance, and the next event starts one. */
  #isHibernated = false;
  /** The events that wait for the end of a stall. */
  #stalled: { readonly source: Source; readonly act: () => void }[] | undefined;
  timersLateMs = 0;
  readonly forwardSteps: { readonly at: number; readonly ms: number }[] = [];
  /** The node's machine on which new instances run, if any. Its faults do not reach them. */
  host: Host | undefined;

  /** @param config absent: the coordinator has no cluster yet, and starts when it is given one. */
  constructor(
    world: World,
    config: Config | undefined,
    send: (node: string, message: DownMessage) => void,
    platform: Platform = {},
  ) {
    this.#world = world;
    this.#platform = platform;
    this.#offset = platform.beginsAt ?? CREATED_AT;
    this.#idle = new Timer(world, () => this.#hibernate());
    this.#send = send;
    this.#decisions = watchedDecisions(world, () => this.wall());
    this.#rate = world.random.between(1 - 1e-3, 1 + 1e-3);
    this.#alarm = new Timer(world, () => this.#afterStall('timers', () => this.alarm()));
    this.disk = new CoordinatorDisk(world);
    if (platform.reporter !== undefined) this.disk.onRows = (rows) => this.#current?.reporter?.meter.wrote(rows);
    if (config === undefined) return;
    const { decide } = world.product;
    let state = emptyState(config.cluster, 'h1', 'i0', this.wall());
    for (const node of config.nodes) state = decide(state, { type: 'enrol', node, publicKey: node }, this.wall()).state;
    this.disk.fill(decide(state, { type: 'apply', config }, this.wall()).state.durable);
    this.begin();
  }

  get place(): CoordinatorLocation {
    return this.#platform.place ?? FIRST_PLACE;
  }

  get clusterKey(): string {
    return this.place.clusterKey;
  }

  wall(): number {
    return Math.floor(this.#offset + this.#world.now * this.#rate);
  }

  stepClock(ms: number): void {
    this.#offset += ms;
    if (ms > 0) this.forwardSteps.push({ at: this.#world.now, ms });
    this.#world.note('coordinator', () => `its clock steps by ${Math.round(ms)} ms`);
  }

  get state(): ClusterState | undefined {
    return this.#current?.engine?.state;
  }

  /** Infinite: no alarm is set. */
  get alarmInMs(): number {
    return this.#alarm.isSet ? this.#alarmAt - this.#world.now : Number.POSITIVE_INFINITY;
  }

  begin(): void {
    if (this.#current !== undefined || this.isRetired) return;
    this.#isHibernated = false;
    const name = `i${this.#world.newId()}`;
    this.#world.note('coordinator', () => `starts as instance ${name}`);
    const instance = this.#newInstance();
    this.#current = instance;
    const stored = this.disk.open(instance);
    this.#run(instance, () => {
      const alarmArmed = this.alarmInMs <= BACKSTOP_ALARM_MS;
      instance.engine = Engine.resume(this.#dependencies(instance), stored, name, alarmArmed, this.disk.heldAt());
    });
  }

  #dependencies(instance: Instance): EngineDeps {
    const send = (node: string, message: DownMessage) =>
      this.disk.gate(instance, () => {
        if (!instance.ended) this.#send(node, message);
      });
    return {
      time: instance.time,
      machine: this.host?.bootId,
      sleeps: this.#platform.sleeps === true,
      storage: this.disk.storageFor(instance),
      decisions: this.#decisions,
      wake: (node) => send(node, { type: 'nudge' }),
      notify: send,
      lost: () => undefined,
      accepted: (node, incarnation) => {
        if (this.#accepted.get(node)?.incarnation !== incarnation)
          this.#accepted.set(node, { incarnation, at: this.#world.now });
      },
      stored: () => undefined,
      setAlarm: (afterMs) => {
        instance.reporter?.meter.wrote(1);
        if (instance !== this.#current) return;
        this.#alarmAt = this.#world.now + afterMs;
        this.#alarm.set(this.#alarmAt);
      },
      abandon: () => instance.fails(),
    };
  }

  #newInstance(): Instance {
    const world = this.#world;
    const isClamped = this.#platform.sleeps === true;
    const dispatch = (act: () => void) => this.#afterStall('timers', () => this.#run(instance, act));
    // batched renewals are written on time: a process that is put to sleep has nothing to write
    const lateMs = (ms: number) =>
      this.timersLateMs > 0 && ms > RENEWAL_BATCH_MS ? world.random.between(0, this.timersLateMs) : 0;
    const clock = new CoordinatorClock(world, { wall: () => this.wall(), lateMs, dispatch, isClamped });
    const time = isClamped ? new UnclampedTime(clock, (act) => world.after(0, () => dispatch(act))) : clock;
    const reporter = this.#platform.reporter?.(time);
    const instance: Instance = {
      ended: false,
      engine: undefined,
      clock,
      time: reporter?.time ?? time,
      reporter,
      spares: new RecoverySnapshots(this.disk.database.sql),
      fails: () => this.#fails(instance),
    };
    return instance;
  }

  /** Freezes the process: reports, timers and alarms wait until `resume`, or until an operator's request. */
  stall(): void {
    this.#stalled ??= [];
  }

  /** @param first the kind of waiting event that the runtime handles before the other. */
  resume(first: Source = 'reports'): void {
    for (const { source, act } of this.#stalled ?? []) this.#world.after(source === first ? 0 : 1, act);
    this.#stalled = undefined;
  }

  #afterStall(source: Source, act: () => void): void {
    if (this.#stalled === undefined) act();
    else this.#stalled.push({ source, act });
  }

  /** Like the runtime, ends an instance silently when its storage fails. */
  #run(instance: Instance, act: () => void): void {
    if (instance.ended) return;
    if (this.#platform.sleeps === true && instance === this.#current)
      this.#idle.set(this.#world.now + HIBERNATES_AFTER_MS);
    try {
      act();
    } catch (error) {
      if (!(error instanceof StorageError)) throw error;
    }
    instance.reporter?.reportIfDue();
  }

  #hibernate(): void {
    if (this.#current === undefined || this.#current.clock.hasTimers) return;
    this.#end();
    this.#isHibernated = true;
    this.#world.count('hibernated');
    this.#world.note('coordinator', () => 'is hibernated');
  }

  /** The current instance, woken from hibernation if necessary. */
  #woken(): Instance | undefined {
    if (this.#isHibernated) this.begin();
    return this.#current;
  }

  /** The state, as a request finds it. */
  wake(): ClusterState | undefined {
    return this.#woken()?.engine?.state;
  }

  /** After a storage error the outcome is unknown: the next instance reads whatever was stored. */
  #fails(instance: Instance): void {
    instance.ended = true;
    if (instance !== this.#current) return;
    this.#end();
    this.#world.note('coordinator', () => 'its storage failed: it ends');
    this.#world.after(this.#world.random.between(20, 500), () => this.begin());
  }

  #end(): void {
    if (this.#current !== undefined) this.#current.ended = true;
    this.#current = undefined;
    this.disk.close();
  }

  /** Ends the instance abruptly. */
  crash(): void {
    this.#isHibernated = false;
    if (this.#current === undefined) return;
    this.#end();
    this.#world.note('coordinator', () => 'ends');
  }

  retire(): void {
    this.crash();
    this.endStale();
    this.isRetired = true;
  }

  /** `holdfast cluster restore`, also without an existing cluster. @returns true on success. */
  restoreBackup(pages: readonly CopyPage[]): boolean {
    this.crash();
    const { database } = this.disk;
    const plan = planRestore(database, 'storm', pages);
    const holder = this.#storedSlotHolder();
    if (plan.ok) writeBackup(database, pages, plan.value, this.wall());
    if (holder !== undefined && this.#storedSlotHolder() !== holder)
      throw this.#world.violated(`a restore has taken the maintenance slot from ${holder}`);
    this.#world.note('operator', () => `restores a backup: ${plan.ok ? 'done' : plan.problem.detail}`);
    if (plan.ok) {
      this.awaitsRestore = false;
      this.#world.count('operation: restoreBackup');
      this.#world.referee.restored();
    }
    this.begin();
    return plan.ok;
  }

  #storedSlotHolder(): string | undefined {
    const opened = this.disk.rows.open();
    return opened.kind === 'open' ? Object.values(opened.durable.nodes).find(({ slot }) => slot)?.name : undefined;
  }

  /** `holdfast coordinator adopt` on an empty disk, a standby's snapshot or a cluster. @returns true on success. */
  adopt(adoption: Adoption): boolean {
    const { rows } = this.disk;
    const { kind } = rows.open();
    const kept = kind === 'copy' ? rows.endCopy(adoption.spare, this.wall()) : done(adoption.spare);
    if (!kept.ok) return false;
    if (kind === 'absent') this.disk.fill(emptyState('storm', `h${this.#world.newId()}`, '', this.wall()).durable);
    if (kind !== 'open') this.begin();
    const adopted = { ...adoption, spare: kept.value };
    const state = this.wake();
    const document = state !== undefined && adoptsSnapshot(state, adopted).document ? kept.value.document : undefined;
    const config = JSON.parse(adoption.spare.document || 'null');
    const isAccepted = this.act({ type: 'adopt', adoption: adopted, config }, document);
    // the command waits for the response
    this.disk.flush();
    return isAccepted && this.state !== undefined;
  }

  /** Starts another instance. The replaced instance is not notified, and still receives the messages sent to it. */
  replace(): void {
    if (this.#current === undefined) return;
    this.endStale();
    this.#stale = this.#current;
    this.#current = undefined;
    this.#world.note('coordinator', () => 'is replaced without knowing it');
    this.begin();
  }

  endStale(): void {
    if (this.#stale !== undefined) this.#stale.ended = true;
    this.#stale = undefined;
  }

  /** Restarts with older data; later writes are lost. */
  restore(agoMs: number): void {
    this.crash();
    const at = this.disk.restore(agoMs);
    if (at !== undefined) {
      this.#world.referee.restored();
      this.#world.note('coordinator', () => `its data is restored as of ${(at / 1_000).toFixed(3)}`);
    }
    this.begin();
  }

  /** True if the transport refuses the report, because another incarnation was accepted after it was sent. */
  isFromSupersededIncarnation({ node, incarnation }: Report, sentAt: number): boolean {
    if (this.#world.product.without.has('superseded-incarnation')) return false;
    const accepted = this.#accepted.get(node);
    return accepted !== undefined && accepted.incarnation !== incarnation && sentAt < accepted.at;
  }

  /** @param stale the report arrives at the replaced instance, if there is one. */
  receive(report: Report, respond: (message: DownMessage) => void, stale: boolean): void {
    this.#afterStall('reports', () => this.#receive(report, respond, stale));
  }

  #receive(report: Report, respond: (message: DownMessage) => void, stale: boolean): void {
    const instance = stale && this.#stale?.ended === false ? this.#stale : this.#woken();
    const engine = instance?.engine;
    if (instance === undefined || engine === undefined) return;
    instance.reporter?.meter.message();
    const withSnapshot = (reply: Reply): Reply => {
      // the document is read from the tables; a recovery snapshot is repeated until the node has it
      const isReadable = reply.problem === undefined && instance === this.#current && this.disk.isSettled;
      const spare = isReadable ? instance.spares.for(engine.state, report, this.wall()) : undefined;
      return spare === undefined ? reply : { ...reply, spare };
    };
    this.#run(instance, () =>
      engine.report(report, (reply) => this.disk.gate(instance, () => respond(withSnapshot(reply)))),
    );
  }

  /** Performs an operator's request. @returns whether it was accepted; the write may still fail. */
  act(event: CoordinatorEvent, document = event.type === 'apply' ? textOf(event.config) : undefined): boolean {
    this.resume();
    const instance = this.#woken();
    const engine = instance?.engine;
    if (instance === undefined || engine === undefined) return false;
    let isAccepted = false;
    this.#run(instance, () => {
      const { refused } = engine.perform(event, document === undefined ? {} : { document });
      this.#world.note('operator', () => `${JSON.stringify(event).slice(0, 120)}: ${refused?.detail ?? 'done'}`);
      isAccepted = refused === undefined;
    });
    if (isAccepted) for (const operation of operationsOf(event)) this.#world.count(`operation: ${operation}`);
    return isAccepted;
  }

  /** The stored alarm fires: on time, late, or a second time. */
  alarm(): void {
    const instance = this.#woken();
    instance?.reporter?.meter.request();
    if (instance === undefined && !this.isRetired) this.#alarm.set(this.#world.now + ALARM_RETRY_MS);
    if (instance !== undefined) this.#run(instance, () => instance.engine?.alarm());
  }
}
