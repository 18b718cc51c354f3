/**
 * The agent of a node in a forecast. Like a real agent it renews and claims leases and obeys orders. Every start and
 * stop succeeds, in its last measured time or else in MOMENT_MS.
 */

import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../../schemas/limits.ts';
import { exclusiveKeyNames, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { LeaseVerdict, NodeConfig, Observation, Reply } from '../../../schemas/wire/reply.ts';
import type { Claim, GroupReport, HeldLease, Release, Report, Voters } from '../../../schemas/wire/report.ts';
import { isSame, memberChange } from '../documents/members.ts';
import { defersStarts } from '../leases/exclusive-keys.ts';
import { ownedGroups, timingOf } from '../leases/lease.ts';
import type { ClusterState, GroupRun, NodeLive } from '../model/state.ts';
import type { WhatIf } from './assume.ts';
import type { ActionTimes, Interruptions } from './interruptions.ts';
import { ModelInstances } from './model-instances.ts';
import { fenceResult, uptimeMs } from './model-power.ts';
import { Preconditions } from './preconditions.ts';

/** The time of a message or of the shortest action. */
export const MOMENT_MS = 5;

/** A lease that the node holds. */
interface Term {
  readonly epoch: number;
  /** The nodes whose promises can extend the lease. */
  readonly voters: Voters;
}

/** A group that the node holds the lease of. */
interface Held extends Term {
  /** `up`: in the state that the node reported, running or not. */
  readonly phase: 'starting' | 'up' | 'stopping';
  /** When the phase ends; null if it waits for an order. */
  readonly endsAt: number | null;
  readonly state: GroupReport['state'];
  /** The resources that are starting. */
  readonly toStart: readonly ResourceDeclaration[];
  /** The group was paused during its start. */
  readonly paused: boolean;
  /** The failure for which the node releases the group. */
  readonly failure?: Release['failure'];
}

interface Seen extends Observation {
  readonly since: number;
}

interface AgentContext {
  /** The agent starts as this state describes its node. */
  readonly state: ClusterState;
  readonly preflight?: WhatIf['preflight'];
  /** By group, the owner that runs it on promises alone. Promises to these owners stay in force. */
  readonly isolatedOwners?: ReadonlyMap<string, string>;
  /** True if these voters have promised the owner to keep out of the group. */
  readonly backs: (owner: string, group: string, epoch: number, voters: readonly string[]) => boolean;
  readonly isDead?: (node: string) => boolean;
  readonly ledger: Interruptions;
  readonly times: ActionTimes;
}

type Identity = Pick<Report, 'incarnation' | 'agentVersion' | 'abilities' | 'leaving'>;

/** Describes a node that the state does not know. */
type NewNode = { readonly identity: Identity; readonly timing: LeaseTiming };

export class ModelAgent {
  readonly node: string;
  readonly #context: AgentContext;
  readonly #identity: Identity;
  readonly #readyAt: number;
  readonly #preconditions: Preconditions;
  /** By id, when the node learned of each renewal before the forecast. */
  readonly #knownRenewals: ReadonlyMap<string, number>;
  readonly #held = new Map<string, Held>();
  readonly #resources: Map<string, readonly ResourceDeclaration[]>;
  readonly #promised = new Map<string, { readonly epoch: number; readonly until: number }>();
  /** O6: by group, when its pause ends. */
  readonly #paused = new Map<string, number>();
  /** Groups whose state has not been reported yet. */
  readonly #unreported = new Set<string>();
  readonly #deferred = new Set<string>();
  /** Groups that run everywhere. */
  readonly #instances: ModelInstances;
  #seen = new Map<string, Seen>();
  /** Active resources of groups that never had an owner; undefined if the agent does not probe for them. */
  #found: NodeLive['found'];
  #releases: Release[] = [];
  #fenced: Report['fenced'];
  #timing: LeaseTiming;
  #revision: number;
  #epochsReported: boolean;
  #sentAt: number;
  #nextReportAt: number;
  #reports = 0;

  constructor(node: string, context: AgentContext, now: number, fresh?: NewNode) {
    const { state, preflight, isolatedOwners, times } = context;
    const { durable, volatile } = state;
    const { agentVersion, abilities } = durable.nodes[node] ?? {};
    const live = volatile.nodes[node];
    const owned = ownedGroups(state, node, now);
    this.node = node;
    this.#context = context;
    this.#identity = fresh?.identity ?? {
      incarnation: live?.incarnation ?? owned[0]?.lease?.incarnation ?? `forecast-${node}`,
      agentVersion: agentVersion ?? 'unknown',
      ...(abilities === undefined ? {} : { abilities: [...abilities] }),
      ...(live?.leaving ? { leaving: true } : {}),
    };
    this.#readyAt = live?.readyAt ?? 0;
    this.#preconditions = new Preconditions(state, node, owned, preflight?.get(node));
    // a connected node learns of each renewal at once
    this.#knownRenewals = new Map(live && Object.values(volatile.renewals).map(({ id, at }) => [id, at]));
    this.#resources = new Map(Object.values(durable.config?.groups ?? {}).map((one) => [one.name, one.resources]));
    this.#instances = new ModelInstances(live?.instances, this.#resources, times, this.#preconditions);
    this.#found = fresh === undefined ? live?.found : {};
    this.#timing = fresh?.timing ?? timingOf(state);
    this.#revision = live?.revision ?? durable.revision;
    this.#epochsReported = live?.epochsKnown ?? false;
    this.#sentAt = now - 1;
    this.#nextReportAt = now;
    for (const { group, epoch } of live?.promised ?? [])
      if (isolatedOwners?.has(group)) this.#promised.set(group, { epoch, until: Number.POSITIVE_INFINITY });
    for (const group of owned) {
      const { name, lease, run } = group;
      if (lease?.incarnation !== this.#identity.incarnation) continue;
      if (lease.rest !== undefined) this.#paused.set(name, now + lease.rest.forMs);
      this.#resume(name, { epoch: lease.epoch, voters: lease.voters }, run?.epoch === lease.epoch ? run : null, now);
      if (defersStarts(group, lease.owner)) this.#deferStart(name);
    }
  }

  /** Continues an existing lease. @param run the group's last reported state; null if there is none yet. */
  #resume(group: string, term: Term, run: GroupRun | null, now: number): void {
    switch (run?.state) {
      case 'running':
      case 'degraded':
      case 'held':
        this.#held.set(group, { ...term, phase: 'up', endsAt: null, state: run.state, toStart: [], paused: false });
        return;
      case 'starting':
      case undefined:
        this.#start(group, term, this.#declared(group), now);
        this.#unreported.delete(group);
        return;
      case 'stopping':
      case 'stopped':
        this.#stop(group, term, now);
        return;
      case 'failed': {
        const failed = run.resources.find((resource) => resource.state === 'failed') ?? run.resources[0];
        const reason = failed?.reason ?? run.reason ?? 'failed';
        this.#stop(group, term, now, failed && { resource: failed.id, severity: 'soft', reason });
        return;
      }
      default:
        run?.state satisfies undefined;
    }
  }

  /** Groups that may have active resources on this node. */
  get groups(): readonly string[] {
    return [...this.#held.keys()];
  }

  /** Groups that this node serves without a lease. */
  get unleased(): readonly string[] {
    return this.#instances.serving;
  }

  /** True while a start or stop is running or unreported. */
  get busy(): boolean {
    return (
      this.#instances.busy ||
      this.#unreported.size > 0 ||
      this.#releases.length > 0 ||
      [...this.#held.values()].some((held) => held.endsAt !== null)
    );
  }

  /** True if the group becomes claimable between now and the horizon. */
  waitsFor(group: string, now: number, horizon: number): boolean {
    const seen = this.#seen.get(group);
    if (seen === undefined || seen.claim === 'never') return false;
    const from = this.#claimableFrom(group, seen);
    return from > now && from <= horizon;
  }

  /** The group's owner has stopped asking for promises, so the last one expires. */
  expirePromise(group: string, now: number): void {
    const promise = this.#promised.get(group);
    if (promise !== undefined) this.#promised.set(group, { ...promise, until: now + this.#timing.promiseMs });
  }

  get held(): ReadonlyMap<string, Held> {
    return this.#held;
  }

  /** The time of the next report. */
  due(): number {
    let due = Math.min(this.#nextReportAt, this.#instances.due);
    if (this.#sentAt < this.#readyAt) due = Math.min(due, this.#readyAt);
    for (const { endsAt } of this.#held.values()) if (endsAt !== null) due = Math.min(due, endsAt);
    for (const [group, seen] of this.#seen) {
      if (seen.claim === 'never' || this.#held.has(group)) continue;
      const at = this.#claimableFrom(group, seen);
      if (this.#sentAt < at) due = Math.min(due, at);
    }
    return due;
  }

  /** P4: when both the lease and this node's promise have expired; 0 if there is no wait. */
  #claimableFrom(group: string, { claim, since, waitMs, released }: Seen): number {
    const promise = this.#promised.get(group);
    const keptOut = promise === undefined || (released !== null && promise.epoch <= released) ? 0 : promise.until;
    return Math.max(claim === 'after' ? since + waitMs : 0, keptOut);
  }

  wake(at: number): void {
    this.#nextReportAt = Math.min(this.#nextReportAt, at);
  }

  report(now: number): Report {
    const { state, isDead } = this.#context;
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
      ...this.#identity,
      history: state.durable.history,
      sentMs: uptimeMs(state, this.node, now),
      contacts: (state.volatile.nodes[this.node]?.contacts ?? []).filter((peer) => !isDead?.(peer)),
      fenced: this.#fenced,
      revision: this.#revision,
      quarantineMs: Math.max(0, this.#readyAt - now),
      leaseMs: this.#timing.leaseMs,
      leases: [...this.#held].map(([group, { epoch, voters }]) => {
        const backed = this.#context.backs(this.node, group, epoch, voters.names);
        return { group, epoch, voters: voters.version, backed, ...this.#leaseExtension(group, now) };
      }),
      claims: this.#claims(now),
      releases: [...this.#releases],
      ...this.#keptOut(now),
      ...(this.#found === undefined
        ? {}
        : { found: Object.entries(this.#found).map(([group, resources]) => ({ group, resources: [...resources] })) }),
      ...(this.#epochsReported ? {} : { epochs: {} }),
      ...(groups.length === 0 ? {} : { groups }),
      ...this.#preconditions.fields,
    };
  }

  /** Handles the reply to the report that was just sent. */
  answered(report: Report, reply: Reply, now: number): void {
    this.#nextReportAt = now + reply.renewInMs;
    if (reply.problem !== undefined) {
      for (const group of this.#held.keys()) this.loseLease(group, now);
      return;
    }
    this.#epochsReported = true;
    this.#preconditions.answered();
    this.#releases = this.#releases.filter((release) => !report.releases.includes(release));
    for (const reported of report.groups ?? []) this.#unreported.delete(reported.group);
    for (const answer of reply.leases) this.#onLease(answer, now);
    for (const { group, epoch, voters } of reply.grants) {
      if (this.#held.has(group)) continue;
      this.#promised.delete(group);
      this.#context.ledger.entry(group).startsAt = now;
      this.#start(group, { epoch, voters }, this.#declared(group), now);
    }
    if (reply.config !== undefined) this.#configure(reply.config, now);
    this.#instances.answered(reply, report.groups ?? [], now);
    this.#fenced = fenceResult(this.#context.state, this.node, reply);
    if (this.#instances.busy || (this.#fenced ?? report.fenced) !== undefined) this.wake(now + MOMENT_MS);
    this.#observe(reply.observed, report, now);
  }

  #declared(group: string): readonly ResourceDeclaration[] {
    return this.#resources.get(group) ?? [];
  }

  #start(group: string, { epoch, voters }: Term, toStart: readonly ResourceDeclaration[], now: number): void {
    this.#deferred.delete(group);
    const { ms } = this.#context.times.starts(group, toStart);
    const endsAt = now + Math.max(MOMENT_MS, ms);
    this.#held.set(group, { epoch, voters, phase: 'starting', endsAt, state: 'starting', toStart, paused: false });
    this.#unreported.add(group);
  }

  #stop(group: string, { epoch, voters }: Term, now: number, failure?: Held['failure']): void {
    const stop = this.#context.times.stops(group, this.#declared(group));
    const ending = { phase: 'stopping', endsAt: now + Math.max(MOMENT_MS, stop.ms), state: 'stopping' } as const;
    this.#held.set(group, { epoch, voters, ...ending, toStart: [], paused: false, failure });
    this.#context.ledger.stops(group, now, stop);
  }

  /** The lease is no longer renewed, so the group stops at this time. */
  loseLease(group: string, now: number): void {
    this.#held.delete(group);
    this.#unreported.delete(group);
    this.#context.ledger.stops(group, now);
  }

  /** Ends the starts and stops that are over by now. */
  endPhases(now: number): void {
    for (const [group, held] of this.#held) {
      if (held.endsAt === null || held.endsAt > now) continue;
      if (held.phase === 'stopping') {
        this.#held.delete(group);
        this.#unreported.delete(group);
        const failure = held.failure === undefined ? {} : { failure: held.failure };
        this.#releases.push({ group, epoch: held.epoch, ...failure });
      } else {
        const state = this.#preconditions.lacks(group).length === 0 ? 'running' : 'degraded';
        this.#held.set(group, { ...held, phase: 'up', endsAt: null, state, toStart: [] });
        this.#unreported.add(group);
        this.#context.ledger.runs(group, now, this.#context.times.starts(group, held.toStart).known);
      }
    }
  }

  #leaseExtension(group: string, now: number): Pick<HeldLease, 'rest'> {
    const forMs = (this.#paused.get(group) ?? 0) - now;
    return forMs <= 0 ? {} : { rest: { forMs, isKept: true } };
  }

  #claims(now: number): Claim[] {
    if (now < this.#readyAt) return [];
    return [...this.#seen].flatMap(([group, seen]) => {
      const may = seen.claim !== 'never' && this.#claimableFrom(group, seen) <= now;
      return may && !this.#held.has(group) ? [{ group, renewal: seen.renewal, seenForMs: now - seen.since }] : [];
    });
  }

  /** P4: groups that only a promise keeps this node from claiming. */
  #keptOut(now: number): Pick<Report, 'promised'> {
    if (this.#promised.size === 0 || now < this.#readyAt) return {};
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
    return [...this.#unreported].flatMap((group) => {
      const held = this.#held.get(group);
      if (held === undefined) return [];
      const each = held.phase === 'starting' ? 'starting' : 'running';
      const resources = this.#context.times.reported(group, this.#declared(group), each);
      const reported = { group, epoch: held.epoch, state: held.state, forMs: 0, resources, revision: this.#revision };
      const [first] = held.state === 'degraded' ? this.#preconditions.lacks(group) : [];
      return [first === undefined ? reported : { ...reported, reason: `${first.resource}: ${first.reason}` }];
    });
  }

  #onLease(answer: LeaseVerdict, now: number): void {
    const before = this.#held.get(answer.group);
    if (before === undefined || before.epoch !== answer.epoch) return;
    if (answer.verdict === 'refused') {
      this.loseLease(answer.group, now);
      this.#releases.push({ group: answer.group, epoch: answer.epoch, forced: true });
      return;
    }
    if (answer.pausedMs === undefined) this.#paused.delete(answer.group);
    else this.#paused.set(answer.group, now + answer.pausedMs);
    // C3: the next report acknowledges the new voters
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

  /** Applies a new configuration: restarts the changed resources and their dependents. */
  #configure(config: NodeConfig, now: number): void {
    this.#revision = config.revision;
    this.#timing = config.timing;
    this.#nextReportAt = now + MOMENT_MS;
    this.#preconditions.follow(config, uptimeMs(this.#context.state, this.node, now));
    const known = this.#found;
    // a new group is assumed to be inactive
    if (known !== undefined)
      this.#found = Object.fromEntries(config.groups.map(({ name }) => [name, known[name] ?? []]));
    const passed = this.#passedOn(config);
    const isLeft = (resource: ResourceDeclaration) => !passed.has(resource);
    for (const { name, resources, startsDeferred } of config.groups) {
      const held = this.#held.get(name);
      const own = resources.filter(isLeft);
      const change = memberChange(this.#declared(name).filter(isLeft), own, this.#identity.abilities);
      this.#resources.set(name, resources);
      if (held === undefined || held.phase === 'stopping') continue;
      if (this.#preconditions.refuses(name)) {
        this.#stop(name, held, now);
        continue;
      }
      // other groups may be waiting for a resource that this one has released
      this.#unreported.add(name);
      const begins = own.filter((one) => change.starts.includes(one) || change.restarts.includes(one));
      if (startsDeferred !== true && this.#deferred.has(name) && !held.paused)
        this.#start(name, held, held.toStart, now);
      if (begins.length === 0) continue;
      const ends = [...change.stops, ...change.restarts];
      const stop = this.#context.times.stops(name, ends);
      // adding a resource causes no downtime
      if (ends.length > 0) this.#context.ledger.stops(name, now, stop);
      this.#start(name, held, held.phase === 'starting' ? own : begins, now + stop.ms);
      if (startsDeferred === true) this.#deferStart(name);
    }
  }

  /** Holds a running start until a configuration without `startsDeferred` arrives. */
  #deferStart(group: string): void {
    const held = this.#held.get(group);
    if (held?.phase !== 'starting') return;
    this.#held.set(group, { ...held, endsAt: null });
    this.#deferred.add(group);
  }

  /** C8: resources that change their group and keep running on this node. */
  #passedOn({ groups }: NodeConfig): ReadonlySet<ResourceDeclaration> {
    const passed = new Set<ResourceDeclaration>();
    if (this.#identity.abilities?.includes(TRANSFERS_RESOURCES) !== true) return passed;
    const homes = new Map(
      [...this.#held.keys()].flatMap((from) =>
        this.#declared(from).flatMap((was) => exclusiveKeyNames(was).map((key) => [key, { from, was }] as const)),
      ),
    );
    for (const { name, resources } of groups) {
      if (!this.#held.has(name) && this.#resources.has(name)) continue;
      for (const is of resources) {
        const home = exclusiveKeyNames(is).flatMap((key) => homes.get(key) ?? [])[0];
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
      const since = known?.renewal === one.renewal ? known.since : (this.#knownRenewals.get(one.renewal ?? '') ?? now);
      this.#seen.set(one.group, { ...one, since });
      // a new permission is used at once; a refused claim is retried with the next renewal
      const usable = one.claim === 'now' && now >= this.#readyAt && !this.#isKeptOut(one.group, now);
      if (usable && !claimed.has(one.group) && !this.#held.has(one.group)) this.wake(now + MOMENT_MS);
    }
  }
}
