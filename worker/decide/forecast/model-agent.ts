/**
 * The agent of a node in a forecast. It reports as a real one does: it renews its leases, claims what it is told to claim, and obeys orders. Every start
 * and stop succeeds, and takes as long as it was last measured; one that nobody has measured takes a moment.
 */
import { type LeaseTiming, PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../../schemas/limits.ts';
import { type ResourceDeclaration, thingNames } from '../../../schemas/resources/index.ts';
import { PASSES_THINGS } from '../../../schemas/wire/abilities.ts';
import type { LeaseAnswer, NodeConfig, Observation, Reply } from '../../../schemas/wire/reply.ts';
import type { Claim, GroupReport, HeldLease, Release, Report, Voters } from '../../../schemas/wire/report.ts';
import { isSame, memberChange } from '../documents/members.ts';
import type { GroupRun, NodeLive } from '../model/state.ts';
import type { ActionTimes, Interruptions } from './interruptions.ts';
import { ModelInstances } from './model-instances.ts';
import type { Obstacles } from './obstacles.ts';

/** The time of a message or of the shortest action. */
export const MOMENT_MS = 5;

/** A lease that the node holds. */
interface Term {
  readonly epoch: number;
  /** By whose promises it would live. */
  readonly voters: Voters;
}

/** A group that the node holds the lease of. */
interface Held extends Term {
  /** up: as the node reported it, running or not. */
  readonly phase: 'starting' | 'up' | 'stopping';
  /** When the phase ends by itself; null: it does not. */
  readonly endsAt: number | null;
  readonly state: GroupReport['state'];
  /** Its resources that are being started, and whether it is known how long that takes. */
  readonly toStart: readonly ResourceDeclaration[];
  /** It was paused while it started. */
  readonly paused: boolean;
  /** The node gives it up because of this. */
  readonly failure?: Release['failure'];
}

interface Seen extends Observation {
  readonly since: number;
}

interface ModelAgentOptions {
  readonly node: string;
  readonly incarnation: string;
  readonly agentVersion: string;
  readonly abilities: readonly string[] | undefined;
  readonly history: string;
  readonly revision: number;
  readonly timing: LeaseTiming;
  readonly readyAt: number;
  readonly epochsKnown: boolean;
  readonly leaving: boolean;
  /** Declarations of the groups as the node knows them. */
  readonly resources: ReadonlyMap<string, readonly ResourceDeclaration[]>;
  /** What it has promised another owner, in what epoch, and until when. */
  readonly promised: ReadonlyMap<string, { readonly epoch: number; readonly until: number }>;
  /** What it has told of groups that never had an owner; undefined: it does not look. */
  readonly found: NodeLive['found'];
  readonly obstacles: Obstacles;
  /** What it has told of groups that run everywhere. */
  readonly instances: NodeLive['instances'];
  /** Have these voters promised it to keep out of the group? */
  readonly backs: (group: string, epoch: number, voters: readonly string[]) => boolean;
  /** Renewals, by their id, that it has been told of before the forecast begins, and when. */
  readonly told: ReadonlyMap<string, number>;
  readonly ledger: Interruptions;
  readonly times: ActionTimes;
}

export class ModelAgent {
  readonly node: string;
  readonly #options: ModelAgentOptions;
  readonly #held = new Map<string, Held>();
  readonly #resources: Map<string, readonly ResourceDeclaration[]>;
  readonly #promised: Map<string, { readonly epoch: number; readonly until: number }>;
  /** O6: until when a group is paused, as it was told. */
  readonly #paused = new Map<string, number>();
  /** Groups whose state the coordinator has yet to hear of. */
  readonly #news = new Set<string>();
  readonly #deferred = new Set<string>();
  /** Groups that run everywhere. */
  readonly #instances: ModelInstances;
  #seen = new Map<string, Seen>();
  #found: NodeLive['found'];
  #releases: Release[] = [];
  #timing: LeaseTiming;
  #revision: number;
  #epochsTold: boolean;
  #sentAt: number;
  #nextReportAt: number;
  #reports = 0;

  constructor(options: ModelAgentOptions, now: number) {
    this.#options = options;
    this.node = options.node;
    this.#resources = new Map(options.resources);
    this.#instances = new ModelInstances(options.instances, options.resources, options);
    this.#promised = new Map(options.promised);
    this.#found = options.found;
    this.#timing = options.timing;
    this.#revision = options.revision;
    this.#epochsTold = options.epochsKnown;
    this.#sentAt = now - 1;
    this.#nextReportAt = now;
  }

  /** A lease that it holds when the forecast begins. `run`: how the group fares there, as it reported it; null: it has not yet. */
  holds(
    group: string,
    { epoch, voters, rest }: Term & Pick<HeldLease, 'rest'>,
    run: GroupRun | null,
    now: number,
  ): void {
    if (rest !== undefined) this.#paused.set(group, now + rest.forMs);
    const term: Term = { epoch, voters };
    switch (run?.state) {
      case 'running':
      case 'degraded':
      case 'held':
        this.#held.set(group, { ...term, phase: 'up', endsAt: null, state: run.state, toStart: [], paused: false });
        return;
      case 'starting':
      case undefined:
        this.#start(group, term, this.#declared(group), now);
        this.#news.delete(group);
        return;
      case 'stopping':
      case 'stopped':
        this.#stop(group, term, now);
        return;
      case 'failed': {
        const failed = run.resources.find((resource) => resource.state === 'failed') ?? run.resources[0];
        const reason = failed?.reason ?? run.reason ?? 'failed';
        const failure =
          failed === undefined ? {} : { failure: { resource: failed.id, severity: 'soft', reason } as const };
        this.#stop(group, term, now, failure);
        return;
      }
      default:
        run?.state satisfies undefined;
    }
  }

  /** Groups that something of may be up here. */
  get groups(): readonly string[] {
    return [...this.#held.keys()];
  }

  /** Groups that it serves without a lease. */
  get unleased(): readonly string[] {
    return this.#instances.serving;
  }

  /** Something is being started or stopped here, or its end is yet to be told. */
  get busy(): boolean {
    return (
      this.#instances.busy ||
      this.#news.size > 0 ||
      this.#releases.length > 0 ||
      [...this.#held.values()].some((held) => held.endsAt !== null)
    );
  }

  /** Will it be able to claim this group later, but before the horizon? */
  waitsFor(group: string, now: number, horizon: number): boolean {
    const seen = this.#seen.get(group);
    if (seen === undefined || seen.claim === 'never') return false;
    const from = this.#claimableFrom(group, seen);
    return from > now && from <= horizon;
  }

  /** The owner of this group asks no more for promises, so the last one runs out. */
  askedNoMore(group: string, now: number): void {
    const promise = this.#promised.get(group);
    if (promise !== undefined) this.#promised.set(group, { ...promise, until: now + this.#timing.promiseMs });
  }

  /** Groups that go on by promises when the coordinator is away. Starts under way come to their end. */
  standing(): ReadonlyMap<string, { readonly starts: boolean; readonly endsAt: number | null }> {
    return new Map(
      [...this.#held].map(([group, { phase, endsAt }]) => [group, { starts: phase === 'starting', endsAt }]),
    );
  }

  /** When it reports next. */
  due(): number {
    let due = Math.min(this.#nextReportAt, this.#instances.due);
    const { readyAt } = this.#options;
    if (this.#sentAt < readyAt) due = Math.min(due, readyAt);
    for (const { endsAt } of this.#held.values()) if (endsAt !== null) due = Math.min(due, endsAt);
    for (const [group, seen] of this.#seen) {
      if (seen.claim === 'never' || this.#held.has(group)) continue;
      const at = this.#claimableFrom(group, seen);
      if (this.#sentAt < at) due = Math.min(due, at);
    }
    return due;
  }

  /** When the wait for the lease and the promise that keeps this node out are both over (P4); 0: nothing has to be waited for. */
  #claimableFrom(group: string, { claim, since, waitMs, released }: Seen): number {
    const promise = this.#promised.get(group);
    const keptOut = promise === undefined || (released !== null && promise.epoch <= released) ? 0 : promise.until;
    return Math.max(claim === 'after' ? since + waitMs : 0, keptOut);
  }

  nudge(at: number): void {
    this.#nextReportAt = Math.min(this.#nextReportAt, at);
  }

  /** Its report of now. */
  report(now: number): Report {
    const options = this.#options;
    this.endPhases(now);
    const groups = [...this.#groupReports(), ...this.#instances.reports(now)];
    this.#reports += 1;
    this.#sentAt = now;
    this.#nextReportAt = now + this.#timing.renewMs;
    return {
      type: 'report',
      version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
      id: `forecast-${this.#reports}`,
      node: this.node,
      incarnation: options.incarnation,
      agentVersion: options.agentVersion,
      ...(options.abilities === undefined ? {} : { abilities: [...options.abilities] }),
      history: options.history,
      revision: this.#revision,
      quarantineMs: Math.max(0, options.readyAt - now),
      leaseMs: this.#timing.leaseMs,
      leases: [...this.#held].map(([group, { epoch, voters }]) => {
        const backed = options.backs(group, epoch, voters.names);
        return { group, epoch, voters: voters.version, backed, ...this.#rest(group, now) };
      }),
      claims: this.#claims(now),
      releases: [...this.#releases],
      ...this.#keptOut(now),
      ...(this.#found === undefined
        ? {}
        : { found: Object.entries(this.#found).map(([group, resources]) => ({ group, resources: [...resources] })) }),
      ...(this.#epochsTold ? {} : { epochs: {} }),
      ...(groups.length === 0 ? {} : { groups }),
      ...(options.leaving ? { leaving: true } : {}),
      ...options.obstacles.told,
    };
  }

  /** The answer to the report that it has just sent. */
  answered(report: Report, reply: Reply, now: number): void {
    this.#nextReportAt = now + reply.renewInMs;
    if (reply.problem !== undefined) {
      for (const group of this.#held.keys()) this.#lose(group, now);
      return;
    }
    this.#epochsTold = true;
    this.#options.obstacles.answered();
    this.#releases = this.#releases.filter((release) => !report.releases.includes(release));
    for (const told of report.groups ?? []) this.#news.delete(told.group);
    for (const answer of reply.leases) this.#onLease(answer, now);
    for (const { group, epoch, voters } of reply.grants) {
      if (this.#held.has(group)) continue;
      this.#promised.delete(group);
      this.#options.ledger.granted(group, now);
      this.#start(group, { epoch, voters }, this.#declared(group), now);
    }
    if (reply.config !== undefined) this.#configure(reply.config, now);
    this.#instances.answered(reply, report.groups ?? [], now);
    if (this.#instances.busy) this.nudge(now + MOMENT_MS);
    this.#observe(reply.observed, report, now);
  }

  /** Nobody renews these leases any more: their groups are stopped at this time. */
  cutOff(groups: readonly string[], at: number): void {
    for (const group of groups) this.#lose(group, at);
  }

  #declared(group: string): readonly ResourceDeclaration[] {
    return this.#resources.get(group) ?? [];
  }

  #start(group: string, { epoch, voters }: Term, toStart: readonly ResourceDeclaration[], now: number): void {
    this.#deferred.delete(group);
    const { ms } = this.#options.times.starts(group, toStart);
    const endsAt = now + Math.max(MOMENT_MS, ms);
    this.#held.set(group, { epoch, voters, phase: 'starting', endsAt, state: 'starting', toStart, paused: false });
    this.#news.add(group);
  }

  #stop(group: string, { epoch, voters }: Term, now: number, failure: Pick<Held, 'failure'> = {}): void {
    const stop = this.#options.times.stops(group, this.#declared(group));
    const ending = { phase: 'stopping', endsAt: now + Math.max(MOMENT_MS, stop.ms), state: 'stopping' } as const;
    this.#held.set(group, { epoch, voters, ...ending, toStart: [], paused: false, ...failure });
    this.#options.ledger.stops(group, now, stop);
  }

  #lose(group: string, now: number): void {
    this.#held.delete(group);
    this.#news.delete(group);
    this.#options.ledger.stops(group, now);
  }

  /** Ends the starts and stops that are over by now. */
  endPhases(now: number): void {
    for (const [group, held] of this.#held) {
      if (held.endsAt === null || held.endsAt > now) continue;
      if (held.phase === 'stopping') {
        this.#held.delete(group);
        this.#news.delete(group);
        const failure = held.failure === undefined ? {} : { failure: held.failure };
        this.#releases.push({ group, epoch: held.epoch, ...failure });
      } else {
        const state = this.#options.obstacles.lacks(group).length === 0 ? 'running' : 'degraded';
        this.#held.set(group, { ...held, phase: 'up', endsAt: null, state, toStart: [] });
        this.#news.add(group);
        this.#options.ledger.runs(group, now, this.#options.times.starts(group, held.toStart).known);
      }
    }
  }

  #rest(group: string, now: number): Pick<HeldLease, 'rest'> {
    const forMs = (this.#paused.get(group) ?? 0) - now;
    return forMs <= 0 ? {} : { rest: { forMs, isKept: true } };
  }

  #claims(now: number): Claim[] {
    if (now < this.#options.readyAt) return [];
    return [...this.#seen].flatMap(([group, seen]) => {
      const may = seen.claim !== 'never' && this.#claimableFrom(group, seen) <= now;
      return may && !this.#held.has(group) ? [{ group, renewal: seen.renewal, seenForMs: now - seen.since }] : [];
    });
  }

  /** P4: groups that it would claim, but for its promise. */
  #keptOut(now: number): Pick<Report, 'promised'> {
    if (this.#promised.size === 0 || now < this.#options.readyAt) return {};
    const promised = [...this.#promised].flatMap(([group, { epoch }]) =>
      this.#isKeptOut(group, now) ? [{ group, epoch }] : [],
    );
    return promised.length === 0 ? {} : { promised };
  }

  /** Before the first answer, the promises from the beginning of the forecast count. */
  #isKeptOut(group: string, now: number): boolean {
    const seen = this.#seen.get(group);
    if (seen === undefined) return this.#seen.size === 0 && (this.#promised.get(group)?.until ?? 0) > now;
    const inSight = seen.claim === 'now' || (seen.claim === 'after' && now - seen.since >= seen.waitMs);
    return inSight && this.#claimableFrom(group, seen) > now;
  }

  #groupReports(): GroupReport[] {
    return [...this.#news].flatMap((group) => {
      const held = this.#held.get(group);
      if (held === undefined) return [];
      const each = held.phase === 'starting' ? 'starting' : 'running';
      const resources = this.#options.times.reported(group, this.#declared(group), each);
      const told = { group, epoch: held.epoch, state: held.state, forMs: 0, resources, revision: this.#revision };
      const [first] = held.state === 'degraded' ? this.#options.obstacles.lacks(group) : [];
      return [first === undefined ? told : { ...told, reason: `${first.resource}: ${first.reason}` }];
    });
  }

  #onLease(answer: LeaseAnswer, now: number): void {
    const before = this.#held.get(answer.group);
    if (before === undefined || before.epoch !== answer.epoch) return;
    if (answer.verdict === 'refused') {
      this.#lose(answer.group, now);
      this.#releases.push({ group: answer.group, epoch: answer.epoch, forced: true });
      return;
    }
    if (answer.pausedMs === undefined) this.#paused.delete(answer.group);
    else this.#paused.set(answer.group, now + answer.pausedMs);
    // C3: the next report names them
    const held = answer.voters === undefined ? before : { ...before, voters: answer.voters };
    this.#held.set(answer.group, held);
    switch (answer.order) {
      case 'release':
        if (held.phase !== 'stopping') this.#stop(answer.group, held, now);
        return;
      case 'pause':
        if (held.phase === 'starting') this.#held.set(answer.group, { ...held, endsAt: null, paused: true });
        return;
      case 'run':
        if (held.paused) this.#start(answer.group, held, held.toStart, now);
        return;
      default:
        answer.order satisfies never;
    }
  }

  /** A new configuration: what changes in it is stopped and started, with what rests on that. */
  #configure(config: NodeConfig, now: number): void {
    this.#revision = config.revision;
    this.#timing = config.timing;
    this.#nextReportAt = now + MOMENT_MS;
    this.#options.obstacles.follow(config);
    const known = this.#found;
    // a new group does not run yet, as far as anybody knows
    if (known !== undefined)
      this.#found = Object.fromEntries(config.groups.map(({ name }) => [name, known[name] ?? []]));
    const passed = this.#passedOn(config);
    const isLeft = (resource: ResourceDeclaration) => !passed.has(resource);
    for (const { name, resources, startsDeferred } of config.groups) {
      const held = this.#held.get(name);
      const own = resources.filter(isLeft);
      const change = memberChange(this.#declared(name).filter(isLeft), own, this.#options.abilities);
      this.#resources.set(name, resources);
      if (held === undefined || held.phase === 'stopping') continue;
      if (this.#options.obstacles.refuses(name)) {
        this.#stop(name, held, now);
        continue;
      }
      // others may wait for what it has let go of
      this.#news.add(name);
      const begins = own.filter((one) => change.starts.includes(one) || change.restarts.includes(one));
      if (startsDeferred !== true && this.#deferred.has(name) && !held.paused)
        this.#start(name, held, held.toStart, now);
      if (begins.length === 0) continue;
      const ends = [...change.stops, ...change.restarts];
      const stop = this.#options.times.stops(name, ends);
      // what is only added interrupts nothing
      if (ends.length > 0) this.#options.ledger.stops(name, now, stop);
      this.#start(name, held, held.phase === 'starting' ? own : begins, now + stop.ms);
      if (startsDeferred === true) this.deferStart(name);
    }
  }

  /** A start that is under way does not end before a configuration without `startsDeferred` comes. */
  deferStart(group: string): void {
    const held = this.#held.get(group);
    if (held?.phase !== 'starting') return;
    this.#held.set(group, { ...held, endsAt: null });
    this.#deferred.add(group);
  }

  /** C8: resources that change their group and go on running on this node. */
  #passedOn({ groups }: NodeConfig): ReadonlySet<ResourceDeclaration> {
    const passed = new Set<ResourceDeclaration>();
    if (this.#options.abilities?.includes(PASSES_THINGS) !== true) return passed;
    const homes = new Map(
      [...this.#held.keys()].flatMap((from) =>
        this.#declared(from).flatMap((was) => thingNames(was).map((thing) => [thing, { from, was }] as const)),
      ),
    );
    for (const { name, resources } of groups) {
      if (!this.#held.has(name) && this.#resources.has(name)) continue;
      for (const is of resources) {
        const home = thingNames(is).flatMap((thing) => homes.get(thing) ?? [])[0];
        if (home === undefined || home.from === name) continue;
        if (isSame(home.was, is)) passed.add(home.was).add(is);
      }
    }
    return passed;
  }

  #observe(observed: readonly Observation[], report: Report, now: number): void {
    const claimed = new Set(report.claims.map(({ group }) => group));
    const before = this.#seen;
    this.#seen = new Map();
    for (const one of observed) {
      const known = before.get(one.group);
      const since = known?.renewal === one.renewal ? known.since : (this.#options.told.get(one.renewal ?? '') ?? now);
      this.#seen.set(one.group, { ...one, since });
      // a permission that is new is used at once, a claim that was just refused is repeated with the next renewal
      const usable = one.claim === 'now' && now >= this.#options.readyAt && !this.#isKeptOut(one.group, now);
      if (usable && !claimed.has(one.group) && !this.#held.has(one.group)) this.nudge(now + MOMENT_MS);
    }
  }
}
