/**
 * The agent's shell: turns timers, the coordinator's replies, the guard and the groups into events of the lease keeper,
 * and executes the resulting effects (effects.ts). It makes no decisions.
 */

import { CLOCK_GRANULARITY_MS } from '../../schemas/lease-timing.ts';
import { MAX_TIMER_MS } from '../../schemas/limits.ts';
import type { Ownership } from '../../schemas/ownership.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { GroupReport } from '../../schemas/wire/report.ts';
import { type FenceVerdict, type ResourceEvent, unitsOf } from '../groups/index.ts';
import {
  askDue,
  attemptOf,
  initialState,
  type KeepEvent,
  type KeepState,
  nextDue,
  reportDue,
  shortestTiming,
  untilSuccessor,
} from '../leases/index.ts';
import type { CoordinatorLocation } from '../link/index.ts';
import type { Clock, Timer } from '../system/index.ts';
import { type AdoptOptions, adoptGuardState } from './adopt.ts';
import { type AgentEnd, Exit, holdsNothing } from './exit.ts';
import { ReplyLatency } from './latency.ts';
import { localStatus } from './local-status.ts';
import { type Guard, type Machine, type MachineOptions, thisMachine } from './machine.ts';
import { type Loop, type Parts, partsOf, type Start } from './parts.ts';
import { reportContents } from './report-contents.ts';
import { isYetToStart } from './reporting.ts';

export interface LoopOptions extends MachineOptions {
  /** A supervisor restarts this agent when it exits. */
  readonly isSupervised?: boolean;
  readonly version: string;
}

/** A warning for each protection that the guard could not enable. */
const WEAKNESSES: Readonly<Record<string, string>> = {
  'no-memory-lock': 'its memory is not locked, so it may be late on a machine that swaps (needs CAP_IPC_LOCK)',
  'no-realtime': 'it has no real-time priority, so it may be late on a loaded machine (needs CAP_SYS_NICE)',
  'no-oom-protection': 'the kernel may kill it when memory runs out (needs CAP_SYS_RESOURCE)',
};

/** A reply normally takes a few milliseconds; an exiting agent does not wait for a slow one. */
const LAST_RENEWAL_MS = 300;
/** Minimum gap between reports, so that simultaneous changes of many groups are batched. */
const REPORT_GAP_MS = 10;

/** Events that arrive in bursts on a node with many groups. A tick iterates over all groups, so a burst shares one tick. */
const BURST_EVENTS: ReadonlySet<KeepEvent['type']> = new Set(['ask', 'promised', 'armed', 'claimable', 'report-now']);
const BURST_MS = 10;

export class AgentLoop {
  readonly #options: LoopOptions;
  readonly #machine: Machine;
  readonly #clock: Clock;
  readonly #guard: Guard;
  readonly #parts: Parts;
  readonly #loop: Loop;
  readonly #exit: Exit;
  /** An expired lease blocked the guard's upgrade. Once no lease is left, exit so that the next agent upgrades it. */
  #upgradeLater = false;
  #keep: KeepState;
  #timer: Timer | undefined;
  #reconsiderTimer: Timer | undefined;
  /** All leases in the guard are adopted. An earlier stop order would reach a group that has no running state yet. */
  #begun = false;
  /** When the last report left, by Clock.now. */
  #reportedMs = Number.NEGATIVE_INFINITY;
  /** When the last tick ended and the next one is due, by Clock.now. */
  #tickedMs = Number.NEGATIVE_INFINITY;
  #nextTickMs = Number.POSITIVE_INFINITY;
  readonly #latency = new ReplyLatency();
  /** The processor time that this agent took to start. */
  #startMs = 0;
  /** By group, the state that was logged last. */
  readonly #logged = new Map<string, string>();
  #hasExited = false;
  readonly #ended = Promise.withResolvers<AgentEnd>();

  private constructor(options: LoopOptions, machine: Machine, start: Start) {
    this.#options = options;
    this.#machine = machine;
    this.#clock = machine.clock;
    this.#guard = start.guard;
    this.#keep = start.state;
    this.#loop = {
      keep: () => this.#keep,
      decide: (event) => this.#decide(event),
      onReply: (reply) => this.#onReply(reply),
      onResourceEvent: (group, event) => this.#onResourceEvent(group, event),
      onGroupChange: (group) => this.#onGroupChange(group),
      reconsider: (group) => this.#reconsiderFor(group),
      onSettled: (group) => {
        this.#reconsiderFor(group);
        this.#exit.leaveWhenDown();
      },
      exitIfRejoined: () => this.#exitIfRejoined(),
    };
    this.#parts = partsOf(options, machine, start, this.#loop);
    this.#exit = new Exit({
      parts: this.#parts,
      loop: this.#loop,
      machine,
      log: options.log,
      hasLeft: () => this.#hasExited,
      leave: (end) => this.leave(end),
    });
  }

  /**
   * Connects to the guard, starting it if necessary, and adopts its state. With a surviving guard the incarnation
   * continues; a new incarnation verifies that all resources are stopped, and waits out its quarantine (P3).
   */
  static async start(options: LoopOptions, machine: Machine = thisMachine(options)): Promise<AgentLoop> {
    const { identity, log } = options;
    const { files, clock, newId } = machine;
    const [oldGuard, epochs, config, everywhere, peerKey] = await Promise.all([
      machine.upgradeGuard(),
      files.epochs(),
      files.config(),
      files.everywhere(),
      machine.peerKey(),
    ]);
    let loop: AgentLoop | undefined;
    const guard = await machine.connectGuard((reason) => loop?.onGuardLost(reason.message));
    const hello = await guard.hello();
    for (const weakness of hello.weaknesses) log.warn(`guard: ${WEAKNESSES[weakness] ?? weakness}`);
    const { state, found, adopted } = await initialState({
      guard,
      identity,
      epochs,
      config,
      clock,
      newId,
      hostReset: hello.reset,
      guardCanRest: hello.rests,
    });
    loop = new AgentLoop(options, machine, { guard, hello, peerKey, state, adopted, oldGuard });
    log.info(`${identity.node} of ${identity.cluster}: incarnation ${state.incarnation}${adopted ? ' continues' : ''}`);
    await loop.#begin({ found, config, everywhere, adopted });
    return loop;
  }

  /** Settles when the agent has to end. */
  get ended(): Promise<AgentEnd> {
    return this.#ended.promise;
  }

  /** The local view, for `holdfast status` when the coordinator is unreachable. */
  status(): Record<string, unknown> {
    return localStatus(this.#parts, this.#keep, this.#options.identity.cluster, this.#clock.bootMs());
  }

  ownership(group: string): Ownership {
    const { groups, snapshot, guardIsDead } = this.#parts;
    const facts = {
      keep: this.#keep,
      configured: groups.configured,
      clusterGroups: snapshot.groups,
      readiness: (lease: string) => (groups.get(lease) ?? groups.everywhere.get(lease)?.group)?.readiness,
      isGuardLost: () => this.#exit.isGuardLost || guardIsDead(),
    };
    return this.#machine.decisions.ownershipOf(facts, group, this.#clock.bootMs());
  }

  /** Switches to the coordinator that a local administrator names. @returns the problem, if any. */
  switchTo(place: CoordinatorLocation): Promise<string | undefined> {
    this.#parts.backoff.reset();
    return this.#parts.following.switchTo(place, 'as an administrator says');
  }

  /** The same for another URL of its coordinator. */
  setUrl(url: string): Promise<string | undefined> {
    this.#parts.backoff.reset();
    return this.#parts.following.setUrl(url, 'as an administrator says');
  }

  displayName(group: string): string {
    return this.#parts.groups.labelOf(group);
  }

  /** Answers DRBD's fence-peer handler; see groups/drbd-fences.ts. */
  fencePeer(resource: string): Promise<FenceVerdict> {
    return this.#parts.drbd.fencePeer(resource);
  }

  /** Probes a DRBD resource now, so that a change is reported without delay. */
  probeDrbd(resource: string): Promise<boolean> {
    return this.#parts.drbd.probe(resource);
  }

  /** Exits without stopping the guard or any resource. The next agent adopts them within the lease. */
  leave(end: AgentEnd = { code: 0, reason: 'stop requested' }): void {
    this.#hasExited = true;
    this.#clock.clear(this.#timer);
    this.#parts.notifier.close();
    this.#parts.link.current.close();
    this.#parts.following.close();
    this.#parts.lan.close();
    this.#parts.groups.dispose();
    this.#parts.fixWatcher.end();
    this.#parts.needs.end();
    this.#parts.fencing.dispose();
    this.#parts.drbd.dispose();
    this.#parts.fenceOrders.close();
    this.#parts.devices.close();
    this.#guard.close();
    this.#ended.resolve(end);
  }

  /** As `leave`, after one more renewal: the next agent has to start before the leases expire. */
  async leaveRenewed(): Promise<void> {
    this.#decide({ type: 'leaving' });
    // if this report goes unanswered, owners may soon need this node to abstain
    this.#decide({ type: 'report-now' });
    await this.#exit.abstain();
    this.#keep = untilSuccessor(this.#keep);
    const fullMs = this.#clock.bootMs() + this.#keep.timing.leaseMs - 2 * CLOCK_GRANULARITY_MS;
    const untilMs = this.#clock.bootMs() + LAST_RENEWAL_MS;
    const isRenewed = () =>
      Object.values(this.#keep.leases).every(({ phase, deadlineMs }) => phase !== 'active' || deadlineMs >= fullMs);
    // the voters' promises extend the leases if the coordinator is unreachable
    this.#askVotersNow();
    this.#decide({ type: 'report-now' });
    while (!this.#hasExited && !isRenewed() && this.#clock.bootMs() < untilMs)
      await this.#clock.sleep(CLOCK_GRANULARITY_MS);
    // the guard answers in order: by then it has the new deadlines
    await this.#guard.state().catch(() => undefined);
    if (!this.#hasExited) this.leave();
  }

  /** The systemd units that run here without a lease, and keep running if no agent follows this one. */
  get unitsEverywhere(): ReadonlySet<string> {
    return unitsOf(this.#parts.groups.everywhere.inForce);
  }

  /** If the node has rejoined, exit so that the agent restarts with the new identity. */
  async #exitIfRejoined(): Promise<void> {
    const reason = await this.#machine.joinedSince();
    if (reason !== undefined && !this.#hasExited) this.leave({ code: 0, reason });
  }

  handOver(reason: string): void {
    this.#exit.handOver(reason);
  }

  async #begin(known: Pick<AdoptOptions, 'found' | 'config' | 'everywhere' | 'adopted'>): Promise<void> {
    const { groups, lan, fencing, link, snapshot, following } = this.#parts;
    const { config } = known;
    if (config !== undefined) this.#keep = { ...this.#keep, revision: config.revision };
    this.#upgradeLater =
      this.#parts.oldGuard !== undefined &&
      this.#options.isSupervised === true &&
      Object.values(this.#keep.leases).some(({ phase }) => phase === 'lost');
    const { log } = this.#options;
    await Promise.all([
      adoptGuardState({ ...known, machine: this.#machine, parts: this.#parts, loop: this.#loop, log }),
      lan.load(),
    ]);
    this.#begun = true;
    // renewals do not wait for the remaining startup
    if (!holdsNothing(this.#keep)) this.#tick();
    await snapshot.load();
    await lan.start();
    following.start();
    // the first tick's requests were not sent, as the socket was not open; a lease may depend on the first reply
    this.#askVotersNow();
    groups.begin();
    // the first report should already show a watchdog that is in use; the next check is ten seconds away
    await fencing.checkWatchdog();
    link.start();
    this.#startMs = this.#machine.cpuMs();
    if (!this.#hasExited) this.#parts.devices.start();
    this.#tick();
  }

  onGuardLost(reason: string): void {
    this.#exit.onGuardLost(reason, this.#begun);
  }

  #decide(event: KeepEvent): void {
    if (this.#hasExited || this.#exit.waitsForGuard(event)) return;
    const outcome = this.#machine.decisions.keep(this.#keep, event, this.#clock.bootMs());
    this.#keep = outcome.state;
    this.#parts.tasks.advance();
    // the old deadlines fit neither a longer watchdog timeout nor, for the next agent, a longer S
    const timing = shortestTiming(this.#keep); // mutant: watchdog/lengthened
    this.#parts.fencing.follow(timing);
    if (this.#keep.isLeaving !== true) this.#parts.groups.saveTiming(timing);
    this.#parts.effects.execute(outcome.effects);
    const waitMs = BURST_EVENTS.has(event.type) ? this.#tickedMs + BURST_MS - this.#clock.now() : 0;
    if (waitMs <= 0) this.#tick();
    else if (this.#nextTickMs > this.#tickedMs + BURST_MS) this.#tickAt(this.#tickedMs + BURST_MS);
  }

  /** Sends the messages that are due and sets the next timer. */
  #tick(): void {
    if (!this.#begun) return;
    this.#clock.clear(this.#timer);
    const nowMs = this.#clock.bootMs();
    const outcome = this.#machine.decisions.keep(this.#keep, { type: 'tick' }, nowMs);
    this.#keep = outcome.state;
    this.#parts.effects.execute(outcome.effects);
    const gapMs = this.#reportedMs + REPORT_GAP_MS - this.#clock.now();
    const due = reportDue(this.#keep, nowMs);
    if (due && gapMs <= 0) this.#report();
    this.#askVoters(due && gapMs <= 0);
    // only the wait needs a fresh reading
    const nextMs = due && gapMs > 0 ? gapMs : nextDue(this.#keep, nowMs) - this.#clock.bootMs();
    this.#tickedMs = this.#clock.now();
    this.#tickAt(this.#tickedMs + nextMs);
  }

  #tickAt(atMs: number): void {
    this.#clock.clear(this.#timer);
    this.#nextTickMs = atMs;
    const waitMs = Math.min(Math.max(1, atMs - this.#clock.now()), MAX_TIMER_MS);
    this.#timer = this.#clock.setTimeout(() => this.#tick(), waitMs);
  }

  /** Voters are asked with each report, and on their own schedule while reports go unanswered. */
  #askVoters(reported: boolean): void {
    if (!reported && this.#keep.unanswered <= 1) return;
    const dueMs = askDue(this.#keep);
    if (dueMs === undefined) return;
    const nowMs = this.#clock.bootMs();
    if (nowMs < dueMs) return;
    const composed = this.#machine.decisions.composeAsks(this.#keep, this.#machine.newId, nowMs);
    this.#keep = composed.state;
    for (const question of composed.questions) this.#parts.lan.ask(question);
  }

  /** Asks the voters regardless of when they were last asked. */
  #askVotersNow(): void {
    this.#keep = { ...this.#keep, askedMs: 0 };
    this.#askVoters(true);
  }

  #report(): void {
    const { reporting, link, backoff } = this.#parts;
    // a rejoin does not wait for the next probe
    if (backoff.remainingMs > 0) void this.#exitIfRejoined();
    const nowMs = this.#clock.bootMs();
    const id = this.#machine.newId();
    const attempt = attemptOf(this.#keep, nowMs);
    const retiring = this.#exit.announceRetirement();
    const contents = {
      ...reportContents(this.#parts, this.#keep, id, this.#latency, this.#startMs),
      ...(retiring && { retiring }),
    };
    const lateMs = Math.max(0, nowMs - this.#keep.nextReportMs);
    const composed = this.#machine.decisions.compose(this.#keep, id, this.#options.version, contents, nowMs);
    this.#keep = composed.state;
    this.#reportedMs = this.#clock.now();
    this.#latency.sent(id, this.#reportedMs, lateMs);
    reporting.forgetAllBut(this.#keep.requests);
    link.current.send(composed.report, attempt, this.#keep.timing.renewMs * 2);
  }

  #onReply(reply: Reply): void {
    this.#latency.answered(reply.id, this.#clock.now());
    if (reply.problem === undefined) this.#parts.reporting.answered(reply.id, reply.instance !== this.#keep.instance);
    if (reply.problem?.code === 'gathering') this.#parts.reporting.resendAll();
    const request = this.#keep.requests.get(reply.id);
    // an overtaken reply may describe members that have been replaced since
    const isNewest = request !== undefined && request.number >= this.#keep.lastAnswered;
    if (isNewest) this.#parts.backoff.onReply(reply);
    if (reply.peers !== undefined && isNewest) void this.#parts.lan.learn(reply.peers);
    if (reply.spare !== undefined && isNewest) void this.#parts.snapshot.learn(reply.spare);
    const { coordinator } = this.#keep;
    this.#decide({ type: 'reply', reply });
    this.#parts.tasks.receive(reply, request);
    if (request !== undefined && reply.generation >= (coordinator?.generation ?? 0)) {
      if (reply.everywhere !== undefined) this.#parts.groups.everywhere.onOrders(reply.everywhere, request);
      if (reply.roles !== undefined) this.#parts.instances.receive(reply.roles, request.number);
    }
    this.#parts.groups.onReply();
    void this.#parts.endedLeases.receive(reply);
    if (reply.problem === undefined && !this.#parts.reporting.isFoundKnown(this.#parts.groups.found()))
      this.#decide({ type: 'report-now' });
    this.#parts.drbd.answered(reply, request?.number);
    if (this.#parts.journal.pending > 0 && reply.problem === undefined) this.#decide({ type: 'report-now' });
    if (this.#exit.hasBegun) this.#exit.leaveWhenDown();
    else if (this.#upgradeLater && reply.problem === undefined && holdsNothing(this.#keep) && this.#exit.isAllReported)
      this.leave({ code: 0, reason: 'this node holds no more leases, so the next agent can replace the guard' });
  }

  #onResourceEvent(group: string, event: ResourceEvent): void {
    this.#options.log[event.severity === 'info' ? 'info' : 'warn'](
      `${this.displayName(group)}: ${event.resource}: ${event.detail}`,
      { group, resource: event.resource, event: event.kind },
    );
    this.#parts.journal.add({ ...event, group, epoch: this.#keep.leases[group]?.epoch ?? 0 });
    this.#decide({ type: 'report-now' });
  }

  #onGroupChange(name: string): void {
    const { groups } = this.#parts;
    if (this.#exit.hasBegun && groups.everywhere.has(name)) this.#exit.leaveWhenDown();
    const group = this.#keep.leases[name] === undefined ? groups.everywhere.get(name) : groups.get(name);
    if (group === undefined) {
      if (groups.everywhere.mustReportGone(name)) this.#decide({ type: 'report-now' });
      return;
    }
    void this.#parts.fixWatcher.waiting(name, group.waiting, (key) => group.tryAgain(key));
    const report = group.report();
    if (report === undefined || (this.#keep.leases[name] !== undefined && isYetToStart(report))) return;
    this.#logState(report);
    if (report.state === 'running') this.#parts.fixWatcher.forget(name);
    if (this.#parts.reporting.isUrgent(report)) this.#decide({ type: 'report-now' });
  }

  #logState({ group, state, epoch }: GroupReport): void {
    // an everywhere group has no lease
    const now = epoch === 0 ? state : `${state} (epoch ${epoch})`;
    const before = this.#logged.get(group);
    this.#logged.set(group, now);
    if (before === now || (before === undefined && state === 'stopped')) return;
    this.#options.log.info(`${this.displayName(group)}: ${now}`, { group });
  }

  /** A group that ceases to be claimable counts at once. Other changes of single groups come in bursts, and share a pass. */
  #reconsiderFor(group: string | undefined): void {
    if (group === undefined || this.#keep.claimable.has(group)) this.#reconsider();
    else this.#reconsiderTimer ??= this.#clock.setTimeout(() => this.#reconsider(), BURST_MS).unref();
  }

  #reconsider(): void {
    this.#clock.clear(this.#reconsiderTimer);
    this.#reconsiderTimer = undefined;
    if (this.#hasExited) return;
    const { groups, fencing, reporting } = this.#parts;
    // mutant: guard-lost/claims
    const claimable = this.#exit.hasBegun ? new Set<string>() : groups.claimable(fencing);
    this.#decide({ type: 'claimable', groups: claimable });
    if (
      !reporting.isKnown('refusals', groups.refusals.toReport) ||
      !reporting.isFoundKnown(groups.found()) ||
      !reporting.isKnown('fuse', fencing.report())
    )
      this.#decide({ type: 'report-now' });
  }
}
