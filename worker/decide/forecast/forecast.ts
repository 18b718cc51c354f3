/**
 * Runs the real decisions and replies (`decide`, `buildReply`) in virtual time, with a model agent for every living node, until nothing changes any more. No
 * rule of placement or of leases is repeated here.
 *
 * In a coordinator outage, the operator's actions take effect first; then the coordinator and the nodes fail together.
 * From then on, an owner keeps its group if all voters promise to keep out, and stops it otherwise.
 *
 * The state that it starts from is not changed, so a forecast may run in slices (`advance`) while the cluster changes.
 *
 * Bounds: HORIZON_MS of virtual time beyond what leases and known starts and stops take, and MAX_WORK reports × groups. The largest cluster that a
 * document can name (200 groups on 16 nodes) is decided in about 0.3 s; MAX_WORK ends whatever would take longer than about a second.
 */

import { isServed } from '../../../messages/takeover.ts';
import type { Simulation } from '../../../schemas/api/api.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import { decide } from '../decide.ts';
import { withDocumentNames } from '../documents/successors.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import { restoredUntil } from '../leases/history.ts';
import { leaseAvailability, timingOf } from '../leases/lease.ts';
import { startBlocker } from '../leases/maintenance.ts';
import { abstentionDelayMs } from '../leases/outage-windows.ts';
import { isKeptByPromises } from '../leases/voters.ts';
import type { CoordinatorEvent, Effect, Outcome, Verdicts } from '../model/events.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { powerOf } from '../power/devices.ts';
import { orderTimes } from '../power/orders.ts';
import { holdDownTimes } from '../reconcile/needs-failover.ts';
import { buildReply } from '../reply.ts';
import { hasConfirmedPause, outageOf } from '../status/outage.ts';
import {
  assumed,
  type Liveness,
  liveness,
  presentStatus,
  type Rejection,
  unknownNode,
  type WhatIf,
  withoutProbes,
  withoutTimedOperations,
} from './assume.ts';
import { ActionTimes, Interruptions } from './interruptions.ts';
import { MOMENT_MS, ModelAgent } from './model-agent.ts';
import { type Ending, simulationOf } from './result.ts';

/** Waits that end within this time are part of the forecast, with the leases and starts that follow. Later ones are only mentioned. */
const HORIZON_MS = 60_000;
const MAX_WORK = 200_000;
/** The forecast ends when nothing has changed for so many renewal intervals, in which every node has reported twice. */
const QUIET_RENEWALS = 2.5;
/** A tick without effect is repeated with backoff, as in the coordinator. */
const TICK_PAUSE_FIRST_MS = 5;
const TICK_PAUSE_LAST_MS = 1_000;

export class Forecast {
  readonly #whatIf: WhatIf;
  readonly #original: ClusterState;
  readonly #beganAt: number;
  readonly #ledger = new Interruptions();
  readonly #times: ActionTimes;
  readonly #alive: ReadonlyMap<string, Liveness>;
  /** By group, whether its owner has reported promises from these voters. */
  readonly #reportedPromises = new Map<
    string,
    { readonly epoch: number; readonly voters: string; readonly backed: boolean }
  >();
  /** By group, the owner that has no contact with the coordinator and runs it on promises. */
  readonly #isolatedOwners = new Map<string, string>();
  /** Nodes that give no more promises. */
  #dead: ReadonlySet<string>;
  #horizon = 0;
  #agents: readonly ModelAgent[];
  #state: ClusterState;
  #now: number;
  #changedAt: number;
  #checkAt: number;
  #tickAt: number | null = null;
  #tickPauseMs = TICK_PAUSE_FIRST_MS;
  #reports = 0;
  /** Reports of this moment that are decided and not answered yet. */
  #unanswered: { readonly agent: ModelAgent; readonly report: Report; readonly verdicts: Verdicts }[] = [];
  /** Nodes to wake once those reports are answered. */
  readonly #toWake = new Set<string>();
  #ended: Ending['how'] | undefined;
  /** The coordinator has gone away. */
  #outage: Ending['outage'];

  /** Use {@link beginForecast}. */
  constructor(present: ClusterState, whatIf: WhatIf, now: number) {
    const original = withDocumentNames(present, whatIf.config);
    this.#whatIf = whatIf;
    this.#original = original;
    this.#state = withoutProbes(original, now);
    this.#beganAt = this.#now = this.#changedAt = this.#checkAt = now;
    this.#times = new ActionTimes(original);
    this.#alive = liveness(original, now);
    const here = (verdict: Liveness | undefined) => verdict === 'alive' || verdict === 'unheard';
    const names = [...this.#alive].filter(([, verdict]) => here(verdict)).map(([name]) => name);
    this.#dead = new Set([...this.#alive].filter(([, verdict]) => verdict === 'silent').map(([name]) => name));
    for (const group of Object.values(original.durable.groups)) {
      const { name, lease } = group;
      if (lease === null) continue;
      if (!names.includes(lease.owner) && isKeptByPromises(original, group, now))
        this.#isolatedOwners.set(name, lease.owner);
      if (lease.released) continue;
      const { survives, settling } = outageOf(original, group, now);
      // a negative report that is about to change does not count
      if (survives || settling !== true)
        this.#reportedPromises.set(name, {
          epoch: lease.epoch,
          voters: nodesText(lease.voters.names),
          backed: survives,
        });
    }
    const context = {
      state: original,
      preflight: whatIf.preflight,
      isolatedOwners: this.#isolatedOwners,
      backs: this.#backs.bind(this),
      isDead: (node: string) => this.#dead.has(node),
      ledger: this.#ledger,
      times: this.#times,
    };
    this.#agents = names.map((name) => new ModelAgent(name, context, now));
    this.#recordInitialDowntime();
  }

  /** Applies the assumptions. @returns the reason if they are refused. */
  assume(): Rejection | undefined {
    const { standby, maintenance = [], remove = [], move, stop, config, coordinatorDown } = this.#whatIf;
    const ordersFirst =
      coordinatorDown && ([standby, maintenance, remove, move, stop].flat().length > 0 || config !== null);
    if (!ordersFirst) this.#losePower();
    const outcome = assumed(this.#state, this.#whatIf, this.#now);
    if (outcome.refused !== undefined) return outcome.refused;
    this.#state = outcome.state;
    const { durable } = this.#state;
    this.#horizon = this.#now + HORIZON_MS + 2 * timingOf(this.#state).takeoverMs + this.#longestMove(durable.config);
    this.#schedule();
    if (coordinatorDown && !ordersFirst) this.#loseCoordinator('settled');
    return undefined;
  }

  /** Processes at most this many reports and ticks. @returns true when the forecast is complete. */
  advance(events: number): boolean {
    for (let left = events; left > 0 && this.#ended === undefined; left--) this.#step();
    return this.#ended !== undefined;
  }

  /** By node, the groups that may have active resources there. */
  holders(): ReadonlyMap<string, readonly string[]> {
    return new Map(this.#agents.map((agent) => [agent.node, agent.groups]));
  }

  result(): Simulation {
    return simulationOf({
      whatIf: this.#whatIf,
      before: this.#original,
      after: this.#state,
      beganAt: this.#beganAt,
      endedAt: this.#now,
      how: this.#ended ?? 'unfinished',
      outage: this.#outage,
      alive: this.#alive,
      ledger: this.#ledger,
    });
  }

  /** Notes the groups that are not served when the forecast begins, or whose node does not report. */
  #recordInitialDowntime(): void {
    const held = new Set([...this.#isolatedOwners.keys(), ...this.#agents.flatMap((agent) => agent.groups)]);
    const names = new Set([
      ...Object.keys(this.#original.durable.groups),
      ...Object.keys(this.#whatIf.config?.groups ?? {}),
    ]);
    const { groups } = presentStatus(this.#original, this.#now);
    for (const name of names) {
      const served = isServed(groups[name]?.state);
      if (!served) this.#ledger.entry(name).downSince = this.#now;
      else if (runsEverywhere(this.#original, name)) continue;
      else if (!held.has(name)) this.#ledger.stops(name, this.#now);
    }
  }

  #longestMove(config: Config | null): number {
    const each = Object.values(config?.groups ?? {}).map(
      ({ name, resources }) => this.#times.stops(name, resources).ms + this.#times.starts(name, resources).ms,
    );
    return Math.max(0, ...each);
  }

  #losePower(down = this.#whatIf.down): void {
    const dying = this.#agents.filter(({ node }) => down.includes(node));
    // worst case: each node fails right after a renewal, so the whole lease has to expire
    for (const agent of dying) this.#receiveReport(agent, false);
    for (const agent of dying) for (const group of agent.groups) agent.loseLease(group, this.#now);
    this.#agents = this.#agents.filter((agent) => !dying.includes(agent));
    this.#dead = new Set([...this.#dead, ...down]);
    for (const [group, owner] of this.#isolatedOwners) {
      if (!down.includes(owner)) continue;
      this.#ledger.stops(group, this.#now);
      for (const agent of this.#agents) agent.expirePromise(group, this.#now);
    }
  }

  /** O2: true if the voters promise to keep out. The owner's own report takes precedence. */
  #backs(owner: string, group: string, epoch: number, voters: readonly string[]): boolean {
    const { durable } = this.#state;
    if (durable.config?.groups[group]?.requires === 'uplink') return false;
    const others = voters.filter((node) => node !== owner && !this.#abstains(owner, node));
    if (others.some((node) => this.#dead.has(node))) return false;
    const reported = this.#reportedPromises.get(group);
    if (reported?.epoch === epoch && reported.voters === nodesText(voters)) return reported.backed;
    const listens = (node: string) => (durable.nodes[node]?.endpoint ?? null) !== null;
    const answers = (node: string) => listens(node) && this.#agents.some((agent) => agent.node === node);
    return others.length === 0 || (listens(owner) && others.every(answers));
  }

  /** A1: a voter that fails during the outage is assumed to fail after its delay, so it has abstained by then. */
  #abstains(owner: string, voter: string): boolean {
    const { down, coordinatorDown } = this.#whatIf;
    if (!coordinatorDown || !down.includes(voter) || this.#alive.get(voter) !== 'alive') return false;
    return [owner, voter].every((node) => abstentionDelayMs(this.#state, node) !== null);
  }

  /** @returns why the group does not outlive the coordinator; undefined if it does. */
  #whyItEnds(group: string, owner: string): string | undefined {
    const now = this.#state.durable.groups[group];
    const lease = now?.lease;
    if (now === undefined || lease == null || hasConfirmedPause(this.#state, now, this.#now)) return undefined;
    if (this.#backs(owner, group, lease.epoch, lease.voters.names)) return undefined;
    if (this.#state.durable.config?.groups[group]?.requires === 'uplink') return 'the group has `requires: uplink`';
    const dead = lease.voters.names.filter(
      (node) => node !== owner && this.#dead.has(node) && !this.#abstains(owner, node),
    );
    if (dead.length > 0)
      return `${dead.join(' and ')}, ${dead.length === 1 ? 'one of its voters, does' : 'its voters, do'} not answer ${owner}`;
    const record = this.#original.durable.groups[group];
    const reason = record === undefined ? undefined : outageOf(this.#original, record, this.#beganAt).reason;
    return reason ?? `not all of its voters have given ${owner} a promise`;
  }

  /** The coordinator goes away: groups survive if their voters promise to keep out, and stop with their leases otherwise. */
  #loseCoordinator(how: Ending['how']): void {
    const { leaseMs, stopMs } = timingOf(this.#state);
    const goneAt = this.#now;
    const stoppedAt = goneAt + leaseMs - stopMs;
    const ends = new Map<string, string>();
    for (const agent of this.#agents)
      for (const group of agent.groups) {
        const why = this.#whyItEnds(group, agent.node);
        if (why !== undefined) ends.set(group, why);
      }
    for (const [group, owner] of this.#isolatedOwners) {
      const why = this.#dead.has(owner) ? `${owner}, its owner, is down` : this.#whyItEnds(group, owner);
      if (why === undefined) continue;
      ends.set(group, why);
      this.#ledger.stops(group, stoppedAt);
    }
    for (const { name, lease } of Object.values(this.#state.durable.groups))
      if (lease !== null && !lease.released && this.#whatIf.down.includes(lease.owner) && !ends.has(name))
        ends.set(name, `${lease.owner}, its owner, is down`);
    for (const agent of this.#agents)
      for (const group of agent.groups) if (ends.has(group)) agent.loseLease(group, stoppedAt);
    const phases = new Map(this.#agents.flatMap((agent) => [...agent.held]));
    const endings = [...phases.values()].flatMap(({ endsAt }) => endsAt ?? []).toSorted((a, b) => a - b);
    for (const at of endings) for (const agent of this.#agents) agent.endPhases(at);
    const leased = this.#agents.flatMap((agent) => agent.groups);
    const goesOn = new Map(leased.map((group) => [group, { starts: phases.get(group)?.phase === 'starting' }]));
    // groups without a lease need no coordinator
    for (const group of this.#agents.flatMap((agent) => agent.unleased)) goesOn.set(group, { starts: false });
    for (const [group] of this.#isolatedOwners) if (!ends.has(group)) goesOn.set(group, { starts: false });
    this.#outage = { shown: statusOf(this.#state, goneAt).groups, goesOn, ends };
    this.#now = Math.max(stoppedAt, ...endings);
    this.#ended = how;
  }

  #step(): void {
    for (const node of this.#alive.keys())
      if (powerOf(this.#state, node).order?.phase === 'off' && !this.#dead.has(node)) this.#losePower([node]);
    const agent = this.#agents.reduce<ModelAgent | undefined>(
      (first, one) => (first === undefined || one.due() < first.due() ? one : first),
      undefined,
    );
    const reportAt = agent?.due() ?? Number.POSITIVE_INFINITY;
    if (reportAt > this.#now && this.#answer()) return;
    const tickAt = this.#tickAt ?? Number.POSITIVE_INFINITY;
    const at = Math.max(this.#now, Math.min(reportAt, tickAt));
    if (at >= this.#checkAt && this.#settled(at)) this.#ended = 'settled';
    else if (at > this.#horizon) this.#ended = this.#quiet(at) ? 'settled' : 'horizon';
    else if (this.#reports * Math.max(1, Object.keys(this.#state.durable.groups).length) > MAX_WORK)
      this.#ended = 'unfinished';
    if (this.#ended !== undefined) {
      if (!this.#whatIf.coordinatorDown) return;
      // every action of the operator has taken effect
      this.#losePower();
      this.#loseCoordinator(this.#ended);
      return;
    }
    this.#now = at;
    if (agent !== undefined && reportAt <= tickAt) this.#receiveReport(agent, true);
    else this.#tick();
    this.#schedule();
  }

  #receiveReport(agent: ModelAgent, answered: boolean): void {
    this.#reports += 1;
    const report = agent.report(this.#now);
    const { verdicts } = this.#decide({ type: 'report', report });
    if (answered && verdicts !== undefined) this.#unanswered.push({ agent, report, verdicts });
  }

  /**
   * Answers one report, or returns false if none is pending. As in one commit of the coordinator, simultaneous reports
   * are all decided first, and nodes are woken afterwards.
   */
  #answer(): boolean {
    const next = this.#unanswered.shift();
    if (next === undefined) return false;
    const { agent, report, verdicts } = next;
    agent.answered(report, buildReply(this.#state, report, verdicts, this.#now), this.#now);
    if (this.#unanswered.length > 0) return true;
    for (const one of this.#agents) if (this.#toWake.has(one.node)) one.wake(this.#now + MOMENT_MS);
    this.#toWake.clear();
    return true;
  }

  #tick(): void {
    const { durable } = this.#state;
    const outcome = this.#decide({ type: 'tick' });
    const fruitful = outcome.state.durable !== durable || outcome.effects.length > 0;
    this.#tickPauseMs = fruitful ? TICK_PAUSE_FIRST_MS : Math.min(2 * this.#tickPauseMs, TICK_PAUSE_LAST_MS);
  }

  #decide(event: CoordinatorEvent): Outcome {
    const outcome = decide(this.#state, event, this.#now);
    if (outcome.state.durable !== this.#state.durable || outcome.effects.length > 0) this.#changedAt = this.#now;
    this.#state = outcome.state;
    for (const effect of outcome.effects) this.#follow(effect);
    for (const { name, everywhere } of Object.values(this.#state.durable.config?.groups ?? {}))
      if (everywhere === true) this.#followEverywhere(name);
    return outcome;
  }

  /** An everywhere group is available while at least one node serves it. */
  #followEverywhere(group: string): void {
    if (servingNodes(this.#state, group, this.#now).length > 0) this.#ledger.runs(group, this.#now, true);
    else this.#ledger.stops(group, this.#now, { ms: 0, known: false });
  }

  #follow(effect: Effect): void {
    if (effect.kind === 'decision' && effect.decision.kind === 'grant')
      this.#ledger.entry(effect.decision.group).lastGrant = effect.decision;
    if (effect.kind !== 'nudge') return;
    if (this.#unanswered.length > 0) this.#toWake.add(effect.node);
    else for (const agent of this.#agents) if (agent.node === effect.node) agent.wake(this.#now + MOMENT_MS);
  }

  #schedule(): void {
    const due = nextTick(this.#state, this.#now);
    this.#tickAt = due === null ? null : Math.max(this.#now + this.#tickPauseMs, due);
  }

  /** True if every node has reported since the last change. No event lies between now and `at`. */
  #quiet(at: number): boolean {
    const quietMs = QUIET_RENEWALS * timingOf(this.#state).renewMs;
    return at >= this.#changedAt + quietMs && !this.#agents.some((agent) => agent.busy);
  }

  /** True if the forecast is complete. A pending timer restarts the quiet period. */
  #settled(at: number): boolean {
    this.#checkAt = at + timingOf(this.#state).renewMs / 2;
    if (!this.#pending()) return this.#quiet(at);
    this.#changedAt = this.#now;
    return false;
  }

  /** True if a timer expires before the horizon. */
  #pending(): boolean {
    const { durable, volatile } = this.#state;
    if (volatile.doubtUntil > this.#now || (durable.restored !== null && restoredUntil(this.#state) > this.#now))
      return true;
    const timers = [...holdDownTimes(this.#state, this.#now), ...orderTimes(this.#state, this.#now)];
    if (timers.some((at) => at <= this.#horizon)) return true;
    const here = new Set(this.#agents.map(({ node }) => node));
    for (const [name, live] of Object.entries(volatile.nodes)) {
      const record = durable.nodes[name];
      const willBeLost = live.ended === null && record?.lost === false && !record.removed;
      if (here.has(name) ? live.readyAt > this.#now : willBeLost) return true;
    }
    const held = new Set(this.#agents.flatMap((agent) => agent.groups));
    const wanted = ({ name, desired }: GroupRecord) =>
      desired === 'started' && durable.config?.groups[name] !== undefined;
    const open = Object.values(durable.groups).filter((group) => wanted(group) && !held.has(group.name));
    const waited = (group: GroupRecord) =>
      this.#leaseRuns(group) || this.#agents.some((agent) => agent.waitsFor(group.name, this.#now, this.#horizon));
    return open.some(waited) || (open.length > 0 && this.#retriedSoon(open));
  }

  /** True if the lease, which is no longer renewed, expires before the horizon. */
  #leaseRuns({ name, lease }: GroupRecord): boolean {
    const still = leaseAvailability(lease, this.#state.volatile.renewals[name], timingOf(this.#state), this.#now);
    return !still.free && still.until <= this.#horizon;
  }

  /** True if a backoff of one of these groups, or of a candidate for it, ends soon. */
  #retriedSoon(open: readonly GroupRecord[]): boolean {
    const { groups } = statusOf(this.#state, this.#now);
    const waits = open.flatMap((group) => [
      ...(groups[group.name]?.candidates ?? []).flatMap(({ reasons }) => reasons),
      ...[startBlocker(this.#state, group, this.#now)].filter((bar) => bar !== undefined),
    ]);
    return waits.some((reason) => {
      const until = 'until' in reason && reason.until !== undefined ? Date.parse(reason.until) : 0;
      return until > this.#now && until <= this.#beganAt + HORIZON_MS;
    });
  }
}

const nodesText = (nodes: readonly string[]) => nodes.toSorted().join(' ');

/** @param now the coordinator's clock. The time of the state's newest event is used if that is later. */
export function beginForecast(
  state: ClusterState,
  whatIf: WhatIf,
  now: number,
): { readonly forecast: Forecast } | { readonly refused: Rejection } {
  const problem = unknownNode(state, whatIf);
  if (problem !== undefined) return { refused: problem };
  const forecast = new Forecast(withoutTimedOperations(state), whatIf, Math.max(now, state.volatile.lastEventAt));
  const refused = forecast.assume();
  return refused === undefined ? { forecast } : { refused };
}
