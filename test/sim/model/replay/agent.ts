/** One agent process with its disk and guard. It drives the lease keeper as loop.ts and initial-state.ts do. */
import { leasesInGuard } from '../../../../node-agent/leases/guarded-leases.ts';
import {
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  keep,
  newKeep,
} from '../../../../node-agent/leases/keeper/keeper.ts';
import { runningPromise } from '../../../../node-agent/leases/keeper/promises.ts';
import type { LeaseTiming } from '../../../../schemas/lease-timing.ts';
import type { PeerAsk } from '../../../../schemas/wire/peer.ts';
import type { Reply } from '../../../../schemas/wire/reply.ts';
import { GROUP, Guard, OutOfOrder } from './guard.ts';

export type Ask = Pick<PeerAsk, 'id' | 'from' | 'incarnation' | 'leaseMs' | 'leases' | 'abstain' | 'free'>;
export type Answer = Extract<KeepEffect, { kind: 'answer' }>;

export class Agent {
  readonly name: string;
  readonly on: readonly string[];
  readonly timing: LeaseTiming;
  readonly guard = new Guard();
  /** Undefined while no agent runs. A paused agent keeps its state and does nothing. */
  keep: KeepState | undefined;
  paused = false;
  incarnation: string;
  process = 0;
  #boots = 1;
  /** The state to which a runner would have brought the group. */
  group: 'down' | 'starting' | 'up' = 'down';
  /** A lease or a change of voters that is on its way to the guard. */
  #arming: Extract<KeepEffect, { kind: 'arm' }> | undefined;
  #replies: readonly Answer[] = [];
  /** The guard is armed only at the start, so an agent that is killed earlier has not adopted the lease. */
  slow = false;
  /** The agent promises even with its own claim in flight, to test how it handles the resulting grant. */
  bold = false;
  /** The highest abstention number requested: a real clock would have passed it before the next process starts. */
  newestNumber = 0;
  /** Its lease may be shorter than in the model, see lockstep.ts `#align`. */
  shortened = false;

  constructor(name: string, on: readonly string[], timing: LeaseTiming, nowMs: number) {
    this.name = name;
    this.on = on;
    this.timing = timing;
    this.incarnation = `${name}-1`;
    this.startAgent(nowMs);
  }

  /** @returns a function that restores the current state. */
  save(): () => void {
    const { keep, paused, process, incarnation, group, slow, bold, shortened } = this;
    const guard = this.guard.save();
    const boots = this.#boots;
    const arming = this.#arming;
    const replies = this.#replies;
    return () => {
      Object.assign(this, { keep, paused, process, incarnation, group, slow, bold, shortened });
      guard();
      this.#boots = boots;
      this.#arming = arming;
      this.#replies = replies;
    };
  }

  get runs(): boolean {
    return this.keep !== undefined && !this.paused;
  }

  get held() {
    return this.keep?.leases[GROUP];
  }

  /** The held lease, if it is active. */
  get active() {
    const { held } = this;
    return held?.phase === 'active' ? held : undefined;
  }

  /** The unexpired promise that keeps this node out of the group. */
  promise(nowMs: number) {
    if (this.keep !== undefined) return runningPromise(this.keep, GROUP, nowMs);
    const { promised } = this.guard;
    return promised !== undefined && nowMs < promised.untilMs ? promised : undefined;
  }

  /** Recovers leases and promises from the guard, as initial-state.ts does. */
  startAgent(nowMs: number): void {
    const { history, epochs, promiseMs, coordinator, frees, abstentions } = this.guard.disk;
    const found = this.guard.state(this.incarnation, nowMs);
    this.process += 1;
    this.shortened = true;
    this.keep = {
      ...newKeep(
        {
          node: this.name,
          incarnation: this.incarnation,
          timing: this.timing,
          abstainAfterMs: 0,
          revision: 1,
          groups: { [GROUP]: { on: this.on, requiresUplink: false } },
          history,
          epochs,
          coordinator,
          promises: Object.fromEntries(found.promises),
          frees,
          abstentions,
          longestPromise: { ms: promiseMs, untilMs: nowMs + promiseMs },
          quarantineEndMs: this.guard.quarantineEndMs,
          leases: leasesInGuard(found, nowMs, this.timing.stopMs),
        },
        Math.max(nowMs, this.newestNumber),
      ),
      claimable: new Set([GROUP]),
    };
  }

  killed(): void {
    this.keep = undefined;
    this.paused = false;
    this.#arming = undefined;
  }

  beginIncarnation(nowMs: number): void {
    this.#boots += 1;
    this.incarnation = `${this.name}-${this.#boots}`;
    this.guard.begin(nowMs + Math.max(this.timing.promiseMs, this.guard.disk.promiseMs));
    this.startAgent(nowMs);
  }

  /** Handles an event and then a tick, as loop.ts does. Arming completes only in `settle`. */
  handle(event: KeepEvent, nowMs: number): void {
    for (const next of [event, { type: 'tick' } as const]) {
      if (this.keep === undefined) return;
      // assume an outage: the model decides about abstentions through requests and replies alone
      const outage = { unanswered: 2, unansweredSinceMs: nowMs - this.keep.timing.retryMs, frees: true };
      if (next.type === 'ask' || next.type === 'promised') this.keep = { ...this.keep, ...outage };
      const outcome = keep(this.keep, next, nowMs);
      this.keep = outcome.state;
      for (const effect of outcome.effects) this.#applyEffect(effect, nowMs);
    }
  }

  /** Completes the arming of the lease or its voters, and notifies the keeper. */
  settle(nowMs: number): void {
    const arming = this.#arming;
    if (arming === undefined) return;
    this.#arming = undefined;
    if (this.held?.epoch !== arming.epoch) return;
    this.guard.arm(arming);
    this.handle({ type: 'armed', group: GROUP, epoch: arming.epoch, ...arming.voters }, nowMs);
  }

  #applyEffect(effect: KeepEffect, nowMs: number): void {
    switch (effect.kind) {
      case 'stop':
        this.group = 'down';
        break;
      case 'persist':
        this.guard.persist(effect);
        break;
      // in force at once
      case 'configure':
        if (this.keep !== undefined) this.keep = { ...this.keep, claimable: new Set([GROUP]) };
        break;
      case 'arm':
        if ((this.guard.disk.epochs[GROUP] ?? 0) < effect.epoch)
          throw new OutOfOrder(`${this.name} arms epoch ${effect.epoch} before it is on disk`);
        this.#arming = effect;
        break;
      case 'run':
        if (this.#arming?.epoch !== effect.epoch)
          throw new OutOfOrder(`${this.name} is to run epoch ${effect.epoch}, which is not being armed`);
        break;
      case 'pet':
        this.#pet(effect);
        break;
      case 'promise':
        this.guard.promise(effect, nowMs);
        break;
      case 'answer':
        this.guard.mayAnswer(effect, nowMs);
        this.#replies = [...this.#replies.slice(-3), effect];
        break;
      default:
    }
  }

  /** A pet waits for its lease to be armed (fuse.ts). */
  #pet(effect: Extract<KeepEffect, { kind: 'pet' }>): void {
    const arming = this.#arming;
    if (this.guard.lease?.epoch === effect.epoch || arming?.epoch !== effect.epoch) this.guard.pet(effect);
    else this.#arming = { ...arming, deadlineMs: effect.deadlineMs, fireMs: effect.fireMs };
  }

  /** Handles a peer's request. @returns the reply. */
  receiveAsk(ask: Ask, nowMs: number): Answer | undefined {
    if (this.bold && this.keep !== undefined) {
      const unclaimed = [...this.keep.requests].map(([id, request]) => [id, { ...request, claims: [] }] as const);
      this.keep = { ...this.keep, requests: new Map(unclaimed) };
    }
    this.handle({ type: 'ask', ask }, nowMs);
    return this.#replies.findLast(({ id }) => id === ask.id);
  }

  /** True if the event would change nothing. */
  ignores(event: KeepEvent, nowMs: number): boolean {
    return this.keep === undefined || keep(this.keep, event, nowMs).state === this.keep;
  }

  /** True if the agent would adopt this grant. Has no side effects. */
  wouldAdopt(reply: Reply, nowMs: number): boolean {
    if (this.keep === undefined || this.held !== undefined) return false;
    return keep(this.keep, { type: 'reply', reply }, nowMs).state.leases[GROUP] !== undefined;
  }
}
