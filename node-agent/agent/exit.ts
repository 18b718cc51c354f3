/** The agent's exit after a handover of its groups or the loss of its guard: stop, report, abstain, and only then leave. */

import { CLOCK_GRANULARITY_MS } from '../../schemas/lease-timing.ts';
import { type KeepEvent, type KeepState, shouldAbstain } from '../leases/index.ts';
import { type Log, textOf } from '../system/index.ts';
import { groupsOutlivingGuard, replaceGuard, waitsForGuard } from './guard-replacement.ts';
import type { Machine } from './machine.ts';
import type { Loop, Parts } from './parts.ts';

/** Why the agent exits, and with which code. */
export interface AgentEnd {
  readonly code: number;
  readonly reason: string;
}

/** Exit code after the loss of the guard; the unit restarts the agent. */
export const EXIT_GUARD_LOST = 70;
/** How long the last report (releases, events) may take before the agent ends. */
const LAST_REPORT_MS = 1_500;

interface ExitDeps {
  readonly parts: Parts;
  readonly loop: Loop;
  readonly machine: Machine;
  readonly log: Log;
  hasLeft(): boolean;
  leave(end: AgentEnd): void;
}

export const holdsNothing = ({ leases }: KeepState): boolean => Object.keys(leases).length === 0;

export class Exit {
  readonly #deps: ExitDeps;
  #end: AgentEnd | undefined;
  /** Paused groups that keep running while the guard is being replaced. */
  #awaitGuard: readonly string[] = [];
  /** A report has announced that nothing runs here any more and that this agent is exiting. */
  #retired = false;

  constructor(deps: ExitDeps) {
    this.#deps = deps;
  }

  get hasBegun(): boolean {
    return this.#end !== undefined;
  }

  get isGuardLost(): boolean {
    return this.#end?.code === EXIT_GUARD_LOST;
  }

  get isAllReported(): boolean {
    const { loop, parts } = this.#deps;
    return Object.keys(loop.keep().releases).length === 0 && parts.journal.pending === 0;
  }

  /** True if the event must not reach the lease keeper while the guard is being replaced. */
  waitsForGuard(event: KeepEvent): boolean {
    return this.#awaitGuard.length > 0 && waitsForGuard(this.#awaitGuard, event);
  }

  /** Call once per report. @returns true if the report announces that this agent retires. */
  announceRetirement(): boolean {
    const retiring = this.hasBegun && this.#isAllStopped(); // mutant: one-incarnation/retiring
    this.#retired ||= retiring;
    return retiring;
  }

  /**
   * Has the coordinator hand over all groups in dependency order, then exits for good. Only the unit's TimeoutStopSec=
   * bounds this; the guard fences any remaining group when its lease expires.
   * @param reason what is happening to the host, for the log.
   */
  handOver(reason: string): void {
    const { parts, loop, log, hasLeft } = this.#deps;
    if (hasLeft() || this.hasBegun) return;
    log.info(`${reason}: handing over all groups`);
    this.#end = { code: 0, reason: `${reason}, and this node holds no more leases` };
    // systemd stops the units after this agent; if only Holdfast is being removed, they keep running
    parts.groups.everywhere.end();
    loop.decide({ type: 'shutdown' });
    loop.reconsider();
    if (holdsNothing(loop.keep())) this.leaveWhenDown();
  }

  /** @param hasAdopted all leases in the lost guard were adopted. */
  onGuardLost(reason: string, hasAdopted: boolean): void {
    if (this.isGuardLost) return;
    const { parts, loop, machine, log, leave } = this.#deps;
    const paused = !this.hasBegun && hasAdopted ? groupsOutlivingGuard(loop.keep(), machine.clock.bootMs()) : [];
    const next =
      paused.length === 0
        ? 'everything is stopped, the agent restarts as a new incarnation'
        : 'paused groups keep running under a new guard, and all others are stopped';
    log.warn(`the guard is lost (${reason}): ${next}`, { event: 'agent.guard-lost' });
    parts.journal.add({ kind: 'agent.guard-lost', severity: 'error', detail: `${reason}; ${next}` });
    const end = { code: EXIT_GUARD_LOST, reason: 'the guard was lost' };
    this.#end = end;
    this.#awaitGuard = paused;
    // stop claiming: a group that cannot be guarded must not be granted
    loop.reconsider();
    this.#stopUnguarded();
    if (paused.length === 0) return;
    replaceGuard({ paused, keep: loop.keep, machine, parts }).then(
      () => leave(end),
      (error: unknown) => {
        const detail = `no new guard (${textOf(error)}): the paused groups are stopped as well`;
        log.warn(detail, { event: 'agent.guard-lost' });
        parts.journal.add({ kind: 'agent.guard-lost', severity: 'error', detail });
        this.#awaitGuard = [];
        this.#stopUnguarded();
      },
    );
  }

  /** Lets an exiting agent leave once all groups are down and that is reported. */
  leaveWhenDown(): void {
    const end = this.#end;
    if (end === undefined || this.#awaitGuard.length > 0) return;
    const { parts, loop, machine, leave } = this.#deps;
    const finish = () => void this.abstain().then(() => leave(end));
    // everywhere groups stop last: leased groups may depend on them
    if (end.code !== EXIT_GUARD_LOST && holdsNothing(loop.keep())) parts.groups.everywhere.stopOwn();
    const isStopped = this.#isAllStopped();
    if (isStopped && this.#retired && this.isAllReported) {
      finish();
      return;
    }
    // the wait is bounded once the guard is lost or nothing runs any more
    if (isStopped || end.code === EXIT_GUARD_LOST)
      machine.clock.setTimeout(finish, LAST_REPORT_MS + loop.keep().timing.stopMs).unref();
  }

  /** A1: waits for the next request of each owner that has lost the coordinator, so as to abstain before exiting. */
  async abstain(): Promise<void> {
    const { parts, loop, machine, hasLeft } = this.#deps;
    const { clock } = machine;
    // an owner asks when a renewal and its repetition are unanswered; after this time its lease is lost
    const { leaseMs, stopMs } = loop.keep().timing;
    const untilMs = clock.bootMs() + leaseMs - stopMs;
    const isAwaited = () => shouldAbstain(loop.keep(), clock.bootMs());
    while (!hasLeft() && isAwaited() && clock.bootMs() < untilMs) await clock.sleep(CLOCK_GRANULARITY_MS);
    await parts.effects.answered();
    // a socket that is closed in the same turn sends nothing
    await clock.sleep(CLOCK_GRANULARITY_MS);
  }

  #stopUnguarded(): void {
    const { loop } = this.#deps;
    for (const group of Object.keys(loop.keep().leases))
      loop.decide({ type: 'unprotected', group, why: 'the guard was lost' }); // mutant: guard-lost
    this.leaveWhenDown();
  }

  /** True if this agent has nothing left to stop before it exits. */
  #isAllStopped(): boolean {
    const { loop, parts } = this.#deps;
    return holdsNothing(loop.keep()) && (this.isGuardLost || parts.groups.everywhere.isOwnDown);
  }
}
