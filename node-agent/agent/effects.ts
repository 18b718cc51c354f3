/**
 * Executes the lease keeper's effects in the only safe order. A stop is never queued behind another effect.
 * Start: store the epoch, arm the guard, start resources. Release: stop resources, disarm the guard, release the lease.
 * Promise: store it on disk and in the guard, then reply.
 */
import { MAX_GROUPS } from '../../schemas/limits.ts';
import type { OrphanReport, Release } from '../../schemas/wire/report.ts';
import type { Groups } from '../groups/index.ts';
import { GuardError } from '../guard/index.ts';
import {
  type Announcer,
  type Closing,
  type GuardedLeases,
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  lastsUntil,
  type SeenEpochs,
  type Stuck,
} from '../leases/index.ts';
import type { Lan } from '../peers/index.ts';
import { type Clock, type Log, type Timer, textOf } from '../system/index.ts';

type Effect<Kind extends KeepEffect['kind']> = Extract<KeepEffect, { kind: Kind }>;

const FORGET_RETRY_MS = 30;
/** Shorter than the time for which the coordinator tolerates a failed stop. */
const RELEASE_RETRY_MS = 5_000;

export interface EffectsOptions {
  readonly groups: Groups;
  readonly guardedLeases: GuardedLeases;
  readonly stuck: Stuck;
  readonly seen: SeenEpochs;
  readonly lan: Lan;
  readonly announcer: Announcer;
  readonly log: Log;
  readonly clock: Pick<Clock, 'sleep' | 'bootMs' | 'setTimeout' | 'clear'>;
  /** Returns the keeper's current state. */
  readonly keep: () => KeepState;
  readonly decide: (event: KeepEvent) => void;
  /** Called when a group is down, whether or not its lease is released. */
  readonly onSettled: (group: string) => void;
}

export class Effects {
  readonly #deps: EffectsOptions;
  /** By peer, why the last promise failed. Logged once, although the peer asks several times a second. */
  readonly #promiseErrors = new Map<string, string>();
  #answered: Promise<void> = Promise.resolve();
  /** Groups whose lease the guard is being asked to forget. */
  readonly #forgetting = new Set<string>();
  /** Stopped `fence: power` groups of which the guard still finds a holding, with the timer of the next release. */
  readonly #held = new Map<string, { readonly retry: Timer; readonly isResetDue: boolean }>();
  /** By group, the failure to report with the release, which may take several attempts. */
  readonly #failures = new Map<string, { readonly epoch: number; readonly failure: Release['failure'] }>();

  constructor(parts: EffectsOptions) {
    this.#deps = parts;
  }

  execute(effects: readonly KeepEffect[]): void {
    const { groups, guardedLeases, seen, announcer, clock } = this.#deps;
    const promised: Promise<void>[] = [];
    for (const effect of effects) {
      switch (effect.kind) {
        case 'persist':
          seen.save(effect); // mutant: highest-durable/saved
          break;
        case 'arm':
          this.#arm(effect);
          break;
        case 'promise':
          promised.push(guardedLeases.promise(effect));
          break;
        case 'answer':
          this.#answer(effect, promised);
          break;
        case 'prepare':
          groups.get(effect.group)?.prepare();
          break;
        case 'run':
          this.#start(effect.group, effect.epoch);
          break;
        case 'pet':
          this.#pet(effect);
          break;
        case 'rest':
          this.#extendForPause(effect);
          break;
        case 'stop':
          groups.stop(effect.group, effect.how); // mutant: stop-at-deadline/carried-out
          break;
        case 'pause':
          groups.pause(effect.group, effect.paused);
          break;
        case 'cleanup':
          groups.get(effect.group)?.cleanup(effect.askedMs);
          break;
        case 'restart':
          groups.get(effect.group)?.restart(effect.restart);
          break;
        case 'configure':
          groups.configure(effect.config);
          break;
        case 'lost':
          announcer.announce(effect);
          guardedLeases.lost(effect.group, effect.epoch);
          break;
        case 'on-promises':
        case 'refused':
        case 'reconnected':
          announcer.announce(effect);
          break;
        case 'invariant-broken':
          announcer.broken(effect, clock.bootMs());
          break;
        default:
          effect satisfies never;
      }
    }
  }

  /** P1: replies only when the promise is certain to survive a restart of this process or this host. */
  #answer({ kind: _, to, id, ...verdict }: Effect<'answer'>, stored: readonly Promise<void>[]): void {
    // mutant: guard-keeps-promise, highest-durable/answer
    this.#answered = Promise.all([this.#deps.seen.onDisk(this.#deps.keep), ...stored]).then(
      () => {
        this.#deps.lan.answer(to, id, verdict);
        this.#promiseErrors.delete(to);
      },
      (error: unknown) => {
        this.#deps.lan.answer(to, id, undefined); // mutant: promise-refused
        const reason = textOf(error);
        if (this.#promiseErrors.get(to) === reason) return;
        this.#promiseErrors.set(to, reason);
        this.#deps.log.warn(`could not promise to ${to}: ${reason}`);
      },
    );
  }

  /** Settles when the last reply to a peer has been sent or has failed. */
  answered(): Promise<void> {
    return this.#answered;
  }

  /** Called before the group starts, and again whenever the voters change. */
  #arm(effect: Effect<'arm'>): void {
    const { keep, guardedLeases, seen, decide } = this.#deps;
    const { group, epoch, voters } = effect;
    const isRearm = keep().leases[group]?.armed === true;
    const stillHeld = () => (isRearm ? keep().leases[group]?.epoch === epoch : this.#isActive(group, epoch));
    // mutant: arm-first/on-disk
    guardedLeases.arm(effect, isRearm ? Promise.resolve() : seen.saved, stillHeld);
    // mutant: confirm/kept
    guardedLeases.armed(group).then(
      () => {
        const { version, abstaining = [] } = voters;
        decide({ type: 'armed', group, epoch, version, abstaining });
      },
      (error: unknown) => {
        // `#start` handles a failure of the first arming
        if (!isRearm || !stillHeld() || !(error instanceof GuardError)) return;
        decide({ type: 'unprotected', group, why: `its voters could not be written to the guard: ${textOf(error)}` });
      },
    );
  }

  /** True if the lease of this epoch is active. */
  #isActive(group: string, epoch: number): boolean {
    const lease = this.#deps.keep().leases[group];
    return lease?.epoch === epoch && lease.phase === 'active';
  }

  /** P2, O4: the epoch is on disk and the guard armed before the first start. */
  #start(group: string, epoch: number): void {
    // mutant: arm-first/start
    this.#deps.guardedLeases.armed(group).then(
      () => {
        if (this.#isActive(group, epoch))
          this.#deps.groups.get(group)?.up(epoch, this.#deps.keep().leases[group]?.paused ?? false);
      },
      (error: unknown) => {
        if (!this.#isActive(group, epoch)) return;
        const runner = this.#deps.groups.get(group);
        const reason = `not started: ${textOf(error)}`;
        // a lost guard is not the group's fault; a write failure blocks the group here until an operator repairs it
        if (error instanceof GuardError) this.#deps.decide({ type: 'unprotected', group, why: reason });
        else runner?.giveUp({ resource: 'state', severity: 'hard', reason });
      },
    );
  }

  #pet(effect: Effect<'pet'>): void {
    const { keep, guardedLeases, log, decide } = this.#deps;
    const stillHeld = () => keep().leases[effect.group]?.epoch === effect.epoch;
    guardedLeases.pet(effect, stillHeld).catch((error: unknown) => {
      if (!stillHeld()) return;
      log.warn(`${effect.group}: the guard did not accept the renewal: ${textOf(error)}`, { group: effect.group });
      // mutant: unprotected/pet
      decide({ type: 'unprotected', group: effect.group, why: 'its lease could not be renewed in the guard' });
    });
  }

  /** O6: a pause extension counts once the guard has it. After a refusal the next renewal requests it again. */
  #extendForPause(effect: Effect<'rest'>): void {
    const { group, epoch, deadlineMs: untilMs } = effect;
    const stillHeld = () => this.#deps.keep().leases[group]?.epoch === epoch;
    this.#deps.guardedLeases.extendForPause(effect, stillHeld).then(
      (done) => {
        if (done) this.#deps.decide({ type: 'rested', group, epoch, untilMs });
      },
      (error: unknown) => {
        if (stillHeld())
          this.#deps.log.warn(`${group}: the pause could not be updated in the guard: ${textOf(error)}`, { group });
      },
    );
  }

  /**
   * Called when all resources are down. O5: the lease is released only if the guard finds none of its holdings left.
   * If the guard is proven dead, the agent's own probes suffice, except with `fence: always`.
   */
  async onDown(name: string, newFailure?: Release['failure']): Promise<void> {
    const { keep, decide, guardedLeases, groups, log, onSettled } = this.#deps;
    const epoch = keep().leases[name]?.epoch;
    const known = this.#failures.get(name);
    const failure = newFailure ?? (known?.epoch === epoch ? known?.failure : undefined);
    if (epoch !== undefined) {
      this.#failures.set(name, { epoch, failure });
      // otherwise a pending arming would start the group during the release
      decide({ type: 'closing', group: name }); // mutant: release-closing/shell
      const closing = await guardedLeases.close(name, epoch); // mutant: disarm-first
      this.#trackHolding(name, epoch, closing);
      // mutant: release-stopped
      if (closing.is === 'held') {
        groups.stuck(name, closing.what);
        this.onStuck(name);
        return;
      }
      if (closing.is === 'unsure') {
        log.warn(`${name}: not released, because ${closing.why}`, { group: name });
        onSettled(name);
        return; // mutant: disarm-first/unsure
      }
    }
    if (keep().leases[name]?.epoch === epoch && epoch !== undefined)
      decide({
        type: 'stopped',
        group: name,
        stops: groups.get(name)?.stops(epoch) ?? [],
        ...(failure === undefined ? {} : { failure }),
      });
    this.#failures.delete(name);
    groups.settled(name);
    onSettled(name);
  }

  /** F6: expiry does not end such a lease, so the release is retried, and the holding is reported as an orphan. */
  #trackHolding(name: string, epoch: number, closing: Closing): void {
    const { groups, clock } = this.#deps;
    clock.clear(this.#held.get(name)?.retry);
    this.#held.delete(name);
    if (closing.is !== 'held' || !groups.configured.some((group) => group.name === name && group.powerFenced)) return;
    const retry = () => {
      if (this.#isLost(name, epoch) && groups.get(name)?.isDown !== false) void this.onDown(name);
      else this.#held.delete(name);
    };
    this.#held.set(name, { retry: clock.setTimeout(retry, RELEASE_RETRY_MS).unref(), isResetDue: closing.isResetDue });
  }

  /** Adds those holdings to the orphans that the groups report. */
  withHoldings(orphans: readonly OrphanReport[]): OrphanReport[] {
    const reason = 'the guard still finds a resource after the group was stopped';
    const held = [...this.#held.keys()].filter((name) => !orphans.some(({ group }) => group === name));
    const reportOf = (group: string) => ({ group, resource: 'guard', reason, stopFailed: !this.#awaitsReset(group) });
    return [...orphans, ...held.map(reportOf)].slice(0, MAX_GROUPS);
  }

  /** The guard keeps a lease whose reset is due, even if the stop has succeeded. That is no reason for power fencing. */
  #awaitsReset(group: string): boolean {
    const { guardedLeases, keep, clock } = this.#deps;
    // needsReset ignores stopped resources, whereas the guard keeps the mode that they required
    const isPending = this.#held.get(group)?.isResetDue === true || guardedLeases.needsReset(group);
    const lease = keep().leases[group];
    return isPending && lease !== undefined && clock.bootMs() < lastsUntil(lease);
  }

  /** With a lease, the guard will fence the group. Without one, the node refuses the group and reports why. */
  onStuck(name: string): void {
    const epoch = this.#deps.keep().leases[name]?.epoch;
    if (epoch !== undefined) this.#deps.stuck.note(name, epoch);
    this.#deps.decide({ type: 'stuck', group: name });
    this.#deps.decide({ type: 'report-now' });
  }

  /**
   * Disarms a lost lease of which only stop commands remain, as these may outlast it. An armed guard would fire and
   * kill this agent, which waits for them; a fired guard would keep killing the group's cgroup, probes included.
   * Disarming is retried, because a running probe counts as a holding. If no other node may start the group before the
   * commands finish, the lease stays armed and the machine is reset.
   */
  async onOnlyStops(name: string): Promise<void> {
    const epoch = this.#deps.keep().leases[name]?.epoch;
    // mutant: watchdog/until-down
    if (epoch === undefined || this.#forgetting.has(name) || this.#deps.guardedLeases.needsReset(name)) return;
    this.#forgetting.add(name);
    try {
      while (this.#isLost(name, epoch) && !(await this.#deps.guardedLeases.forget(name, epoch)))
        await this.#deps.clock.sleep(FORGET_RETRY_MS);
    } catch (error) {
      this.#deps.log.warn(`${name}: its lost lease could not be disarmed: ${textOf(error)}`, {
        group: name,
      });
    } finally {
      this.#forgetting.delete(name);
    }
  }

  #isLost(name: string, epoch: number): boolean {
    const lease = this.#deps.keep().leases[name];
    return lease?.epoch === epoch && (lease.phase === 'lost' || lease.phase === 'stuck');
  }
}
