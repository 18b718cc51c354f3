/**
 * Carries out what the lease keeper decides, in the one order that is safe: an epoch is on disk, then the guard is armed, then the first
 * resource starts; everything is down, the guard has forgotten it, then it is given back; a promise is on disk and in the guard, then it is
 * answered. What stops a group is never queued behind anything.
 */
import type { Release } from '../../schemas/wire/report.ts';
import type { Groups } from '../groups/index.ts';
import { GuardError } from '../guard/index.ts';
import type { GuardedLeases, KeepEffect, KeepEvent, KeepState, SeenEpochs, Stuck, Telling } from '../leases/index.ts';
import type { Lan } from '../peers/index.ts';
import { type Clock, type Log, textOf } from '../system/index.ts';

type Effect<Kind extends KeepEffect['kind']> = Extract<KeepEffect, { kind: Kind }>;

const FORGET_AGAIN_MS = 30;

export interface EffectsOptions {
  readonly groups: Groups;
  readonly guardedLeases: GuardedLeases;
  readonly stuck: Stuck;
  readonly seen: SeenEpochs;
  readonly lan: Lan;
  readonly telling: Telling;
  readonly log: Log;
  readonly clock: Pick<Clock, 'sleep' | 'bootMs'>;
  /** The keeper's state as it is when it is asked for. */
  readonly keep: () => KeepState;
  readonly decide: (event: KeepEvent) => void;
  /** A group is down, and its lease given back or left to run out. */
  readonly onSettled: () => void;
}

export class Effects {
  readonly #parts: EffectsOptions;
  /** Why each neighbour was last promised nothing: said once, though it asks several times a second. */
  readonly #unpromised = new Map<string, string>();
  #answered: Promise<void> = Promise.resolve();
  /** Groups whose lease the guard is being asked to forget. */
  readonly #forgetting = new Set<string>();

  constructor(parts: EffectsOptions) {
    this.#parts = parts;
  }

  carryOut(effects: readonly KeepEffect[]): void {
    const { groups, guardedLeases, seen, telling, clock } = this.#parts;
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
          this.#rest(effect);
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
          telling.tell(effect);
          guardedLeases.lost(effect.group, effect.epoch);
          break;
        case 'on-promises':
        case 'refused':
        case 'reconnected':
          telling.tell(effect);
          break;
        case 'invariant-broken':
          telling.broken(effect, clock.bootMs());
          break;
        default:
          effect satisfies never;
      }
    }
  }

  /** P1: nothing is answered before it is certain to outlast this process and this host. */
  #answer({ kind: _, to, id, ...verdict }: Effect<'answer'>, noted: readonly Promise<void>[]): void {
    // mutant: guard-keeps-promise, highest-durable/answer
    this.#answered = Promise.all([this.#parts.seen.onDisk(this.#parts.keep), ...noted]).then(
      () => {
        this.#parts.lan.answer(to, id, verdict);
        this.#unpromised.delete(to);
      },
      (error: unknown) => {
        this.#parts.lan.answer(to, id, undefined); // mutant: promise-refused
        const reason = textOf(error);
        if (this.#unpromised.get(to) === reason) return;
        this.#unpromised.set(to, reason);
        this.#parts.log.warn(`nothing was promised to ${to}: ${reason}`);
      },
    );
  }

  /** Settles when the last answer to another node has left, or will not. */
  answered(): Promise<void> {
    return this.#answered;
  }

  /** The first time before the group starts; again when the guard is to know of other voters. */
  #arm(effect: Effect<'arm'>): void {
    const { group, epoch, voters } = effect;
    const again = this.#parts.keep().leases[group]?.armed === true;
    const stillHeld = () => (again ? this.#parts.keep().leases[group]?.epoch === epoch : this.#runs(group, epoch));
    // mutant: arm-first/on-disk
    this.#parts.guardedLeases.arm(effect, again ? Promise.resolve() : this.#parts.seen.saved, stillHeld);
    // mutant: confirm/kept
    this.#parts.guardedLeases.armed(group).then(
      () => {
        const { version, abstaining = [] } = voters;
        this.#parts.decide({ type: 'armed', group, epoch, version, abstaining });
      },
      (error: unknown) => {
        // the first time the start judges it
        if (!again || !stillHeld() || !(error instanceof GuardError)) return;
        this.#parts.decide({
          type: 'unprotected',
          group,
          why: `its voters could not be written to the guard: ${textOf(error)}`,
        });
      },
    );
  }

  /** Is this lease one to run the group by? */
  #runs(group: string, epoch: number): boolean {
    const lease = this.#parts.keep().leases[group];
    return lease?.epoch === epoch && lease.phase === 'active';
  }

  /** P2, O4: the epoch is on disk and the guard armed before the first start. */
  #start(group: string, epoch: number): void {
    // mutant: arm-first/start
    this.#parts.guardedLeases.armed(group).then(
      () => {
        if (this.#runs(group, epoch))
          this.#parts.groups.get(group)?.up(epoch, this.#parts.keep().leases[group]?.paused ?? false);
      },
      (error: unknown) => {
        if (!this.#runs(group, epoch)) return;
        const runner = this.#parts.groups.get(group);
        const reason = `not started: ${textOf(error)}`;
        // a lost guard is no fault of the group; what cannot be written here cannot be run here until somebody looks
        if (error instanceof GuardError) this.#parts.decide({ type: 'unprotected', group, why: reason });
        else runner?.giveUp({ resource: 'state', severity: 'hard', reason });
      },
    );
  }

  #pet(effect: Effect<'pet'>): void {
    const stillHeld = () => this.#parts.keep().leases[effect.group]?.epoch === effect.epoch;
    this.#parts.guardedLeases.pet(effect, stillHeld).catch((error: unknown) => {
      if (!stillHeld()) return;
      this.#parts.log.warn(`${effect.group}: the guard did not take the renewal: ${textOf(error)}`, {
        group: effect.group,
      });
      // mutant: unprotected/pet
      this.#parts.decide({ type: 'unprotected', group: effect.group, why: 'its fuse could not be petted' });
    });
  }

  /** O6: the coordinator and this agent rely on it when the guard has it. What it refuses is asked for again with the next renewal. */
  #rest(effect: Effect<'rest'>): void {
    const { group, epoch, deadlineMs: untilMs } = effect;
    const stillHeld = () => this.#parts.keep().leases[group]?.epoch === epoch;
    this.#parts.guardedLeases.rest(effect, stillHeld).then(
      (done) => {
        if (done) this.#parts.decide({ type: 'rested', group, epoch, untilMs });
      },
      (error: unknown) => {
        if (stillHeld())
          this.#parts.log.warn(`${group}: its guard was not told of the pause: ${textOf(error)}`, { group });
      },
    );
  }

  /**
   * The resources say that they are down. O5: the lease is given back only when the guard, which knows what was made exclusive under
   * it, finds nothing of it left; without that certainty it is left to run out.
   */
  async onDown(name: string, failure: Release['failure']): Promise<void> {
    const epoch = this.#parts.keep().leases[name]?.epoch;
    if (epoch !== undefined) {
      // once the guard is armed the group would be started in the middle of this
      this.#parts.decide({ type: 'closing', group: name }); // mutant: release-closing/shell
      const closing = await this.#parts.guardedLeases.close(name, epoch); // mutant: disarm-first
      // mutant: release-stopped
      if (closing.is === 'held') {
        this.#parts.groups.stuck(name, closing.what);
        this.onStuck(name);
        return;
      }
      if (closing.is === 'unsure') {
        this.#parts.log.warn(`${name}: not given back, because the guard does not answer: ${closing.why}`, {
          group: name,
        });
        this.#parts.onSettled();
        return; // mutant: disarm-first/unsure
      }
    }
    if (this.#parts.keep().leases[name]?.epoch === epoch && epoch !== undefined)
      this.#parts.decide({
        type: 'stopped',
        group: name,
        stops: this.#parts.groups.get(name)?.stops(epoch) ?? [],
        ...(failure === undefined ? {} : { failure }),
      });
    this.#parts.groups.settled(name);
    this.#parts.onSettled();
  }

  /** Under a lease the guard will end it. Without one, the node refuses the group and says why. */
  onStuck(name: string): void {
    const epoch = this.#parts.keep().leases[name]?.epoch;
    if (epoch !== undefined) this.#parts.stuck.note(name, epoch);
    this.#parts.decide({ type: 'stuck', group: name });
    this.#parts.decide({ type: 'news' });
  }

  /**
   * Of a lease that is lost only stop commands go on, which may take longer than it lasts. The guard is to forget it: before it fires, or it would end
   * this agent, which waits for them; where it has fired, or it would go on ending whatever runs in the group's cgroup, this agent's looks too. It
   * does so when it finds nothing held, which a look that is just under way may put off. Where another node must not start it before they are done, the
   * machine is reset instead.
   */
  async onOnlyStops(name: string): Promise<void> {
    const epoch = this.#parts.keep().leases[name]?.epoch;
    // mutant: watchdog/until-down
    if (epoch === undefined || this.#forgetting.has(name) || this.#parts.guardedLeases.needsReset(name)) return;
    this.#forgetting.add(name);
    try {
      while (this.#isLost(name, epoch) && !(await this.#parts.guardedLeases.forget(name, epoch)))
        await this.#parts.clock.sleep(FORGET_AGAIN_MS);
    } catch (error) {
      this.#parts.log.warn(`${name}: the guard was not told to forget it: ${textOf(error)}`, { group: name });
    } finally {
      this.#forgetting.delete(name);
    }
  }

  #isLost(name: string, epoch: number): boolean {
    const lease = this.#parts.keep().leases[name];
    return lease?.epoch === epoch && (lease.phase === 'lost' || lease.phase === 'stuck');
  }
}
