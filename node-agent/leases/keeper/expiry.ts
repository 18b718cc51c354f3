/** One lease of this node: its extension (O1, O2), its expiry (O3) and its voters (C3). Pure, as keeper.ts. */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { fireInstant, GUARD_LATENESS_MS } from '../../../schemas/lease-timing.ts';
import type { LeaseVerdict } from '../../../schemas/wire/reply.ts';
import { withAbstaining, withFreed } from './abstentions.ts';
import { obey } from './orders.ts';
import { reportSoon } from './pace.ts';
import { lastsUntil, onPauseReply, type PauseUpdate, pauseEffect, pauseExtensionEnd } from './paused.ts';
import type { Extension } from './promises.ts';
import { shutdownProgressed } from './shutdown.ts';
import {
  type CountedVoters,
  type KeepEffect,
  type KeepEvent,
  type KeepOutcome,
  type KeepState,
  nothing,
  type OwnedLease,
  type Request,
  updatedLeases,
} from './state.ts';

/** The deadline that a reply gives (O1). */
export function deadlineFrom({ sentMs, leaseMs }: Request): number {
  return sentMs + leaseMs;
}

/** When every holding is released by force (O3). */
export function stopInstant(state: KeepState, lease: OwnedLease): number {
  return stopBefore(state, lease, lastsUntil(lease));
}

function stopBefore(state: KeepState, lease: OwnedLease, endMs: number): number {
  return endMs - Math.min(lease.stopMs ?? state.timing.stopMs, state.timing.stopMs);
}

/**
 * When the guard fires if this agent is dead or hung. Once the forced stop has begun, `lose` postpones that to
 * `fireInstant`. Never before the forced stop, which can be later than `fireInstant` under an old, shorter timing.
 */
export function guardFireInstant(state: KeepState, lease: OwnedLease, endMs = lease.deadlineMs): number {
  const stopMs = stopBefore(state, lease, endMs);
  return Math.max(stopMs, Math.min(fireInstant(endMs, state.timing), stopMs + GUARD_LATENESS_MS)); // mutant: unattended
}

/** Updates the guard for a new timing: a shorter S delays the forced stop, also at the end of a pause. */
export function onTiming(before: KeepState, state: KeepState, nowMs: number): KeepEffect[] {
  return Object.entries(state.leases).flatMap(([group, lease]) => {
    if (lease.phase === 'lost' || lease.phase === 'stuck') return [];
    const { epoch, deadlineMs } = lease;
    const ends = { pet: deadlineMs, rest: lease.rest?.askedMs ?? 0 };
    return (['pet', 'rest'] as const).flatMap((kind) => {
      const fireMs = guardFireInstant(state, lease, ends[kind]);
      if (fireMs <= guardFireInstant(before, lease, ends[kind]) || nowMs >= fireMs) return [];
      return [{ kind, group, epoch, deadlineMs: ends[kind], fireMs }];
    });
  });
}

/** As `onTiming`, for adopted leases: the previous agent may have saved a timing and died before petting the guard. */
export function onAdopted(
  state: KeepState,
  guarded: ReadonlyMap<string, { readonly fireAtMs: number }>,
  nowMs: number,
): KeepEffect[] {
  return Object.entries(state.leases).flatMap(([group, lease]) => {
    const deadlineMs = lease.rest?.askedMs ?? lease.deadlineMs;
    const fireMs = guardFireInstant(state, lease, deadlineMs);
    if (lease.phase !== 'active' || nowMs >= fireMs || fireMs <= (guarded.get(group)?.fireAtMs ?? 0)) return [];
    return [{ kind: lease.rest === undefined ? 'pet' : 'rest', group, epoch: lease.epoch, deadlineMs, fireMs }];
  });
}

export function onRenewed(
  state: KeepState,
  answer: Extract<LeaseVerdict, { verdict: 'renewed' }>,
  request: Request,
  nowMs: number,
): KeepOutcome {
  const { group } = answer;
  const lease = state.leases[group];
  // mutant: named-lease, named-epoch
  if (lease === undefined || lease.epoch !== answer.epoch || !request.groups.includes(group)) return nothing(state);
  if (lease.phase === 'lost' || lease.phase === 'stuck') return nothing(state); // mutant: lost-is-lost
  // mutant: lost-is-lost/late-answer
  if (nowMs >= stopInstant(state, lease)) return lose(state, group, 'the coordinator’s answer came too late', nowMs);
  const untilMs = deadlineFrom(request); // mutant: send-time
  const answered: OwnedLease = {
    ...lease,
    coordinatorMs: Math.max(lease.coordinatorMs, untilMs),
    onPromises: lease.onPromises === true && !isTimely(state, lease, untilMs, nowMs),
    ...(answer.copies === 'stored' ? { copiesStoredMs: Math.max(lease.copiesStoredMs ?? 0, request.sentMs) } : {}),
  };
  const longer = extend(state, { group, lease: answered, untilMs, stopMs: request.stopMs }, nowMs);
  // a recovered link delivers old replies first, and these would end the pause with no lease left (O6)
  if (pauseExtensionEnd(lease) > nowMs && !isTimely(state, lease, untilMs, nowMs))
    return { state: withLease(state, group, longer.lease), effects: longer.effects }; // mutant: pause-extension/late
  // such a late reply may name the voters from coordinator data that has been replaced since (C7)
  const inTime = nowMs < untilMs; // mutant: voters-in-time
  const changed = inTime ? changeVoters(longer.lease, answer, state) : { lease: longer.lease, effects: [] };
  const obeyed = obey(changed.lease, answer, request);
  const pause = onPauseReply(state, obeyed.lease, answer, request);
  const next = withLease(state, group, pause.lease);
  const progressed = pause.lease.phase === lease.phase ? next : shutdownProgressed(next, nowMs);
  return {
    state: pause.soon === true ? reportSoon(progressed, nowMs) : progressed,
    // the pause comes last: the guard ends a pause extension only for a lease that it knows to be renewed
    effects: [...longer.effects, ...changed.effects, ...obeyed.effects, ...pauseEffects(state, group, pause)],
  };
}

function pauseEffects(state: KeepState, group: string, { lease, untilMs }: PauseUpdate): KeepEffect[] {
  if (untilMs === undefined) return [];
  return [pauseEffect(group, lease.epoch, untilMs, untilMs === 0 ? 0 : guardFireInstant(state, lease, untilMs))];
}

/**
 * True if a reply leaves at least half of the time until the forced stop. A slower one does not show that the
 * coordinator is back: the next may be too late again, and every group would emit an event each time.
 */
function isTimely(state: KeepState, lease: OwnedLease, untilMs: number, nowMs: number): boolean {
  const { leaseMs, stopMs } = state.timing;
  return stopBefore(state, lease, untilMs) - nowMs >= (leaseMs - stopMs) / 2;
}

/** Extends a lease and pets the guard. Never shortens it. */
function extend(
  state: KeepState,
  { group, lease, untilMs, stopMs }: Extension,
  nowMs: number,
): { readonly lease: OwnedLease; readonly effects: readonly KeepEffect[] } {
  if (untilMs <= lease.deadlineMs) return { lease, effects: [] }; // mutant: never-shorter
  const longer: OwnedLease = { ...lease, deadlineMs: untilMs, stopMs };
  const fireMs = guardFireInstant(state, longer);
  // the guard accepts no pet after it has fired (I2)
  if (nowMs >= fireMs) return { lease: longer, effects: [] }; // mutant: pet-in-time
  return { lease: longer, effects: [{ kind: 'pet', group, epoch: lease.epoch, deadlineMs: untilMs, fireMs }] };
}

/** Extends leases by promises (O2), unless their forced stop is already due. */
export function extendAll(before: KeepState, extensions: readonly Extension[], nowMs: number): KeepOutcome {
  return foldLeases(before, extensions, (state, extension) => {
    const { group, lease } = extension;
    // mutant: lost-is-lost/promise
    if (nowMs >= stopInstant(state, lease))
      return lose(state, group, whyExpired(state, group, state.leases[group] ?? lease, nowMs), nowMs);
    const longer = extend(state, extension, nowMs); // mutant: send-time/promise
    return { state: withLease(state, group, longer.lease), effects: longer.effects };
  });
}

/**
 * New voters count, and are named in requests, only when the guard has them (C3): a restarted agent reads the voters
 * from the guard, and must not rely on promises of nodes that no longer vote.
 */
function changeVoters(
  lease: OwnedLease,
  { group, voters }: Extract<LeaseVerdict, { verdict: 'renewed' }>,
  state: KeepState,
): { readonly lease: OwnedLease; readonly effects: readonly KeepEffect[] } {
  if (voters === undefined || !lease.armed) return { lease, effects: [] };
  // mutant: newer-voters
  if (voters.version <= (lease.nextVoters ?? lease.voters).version) return { lease, effects: [] };
  // abstentions carry over until the owner cancels them (A4)
  const { abstaining = [] } = lease.nextVoters ?? lease.voters;
  return withNextVoters(state, group, lease, withAbstaining(voters, abstaining));
}

function withNextVoters(
  state: KeepState,
  group: string,
  lease: OwnedLease,
  voters: CountedVoters,
): { readonly lease: OwnedLease; readonly effects: readonly KeepEffect[] } {
  const { epoch, deadlineMs } = lease;
  const fireMs = guardFireInstant(state, lease);
  return {
    lease: { ...lease, nextVoters: voters }, // mutant: count-when-guarded, guard-keeps-voters
    effects: [{ kind: 'arm', group, epoch, deadlineMs, fireMs, voters }],
  };
}

/** A2, A4: changes which voters abstain. The change counts once the guard has stored it. */
export function changeAbstaining(
  before: KeepState,
  changed: readonly { readonly group: string; readonly voters: CountedVoters }[],
  nowMs: number,
): KeepOutcome {
  return foldLeases(before, changed, (state, { group, voters }) => {
    const lease = state.leases[group];
    if (lease === undefined || lease.phase === 'lost' || lease.phase === 'stuck') return nothing(state);
    // the lease of a paused group may be past its deadline (O6): the guard would refuse
    if (nowMs >= guardFireInstant(state, lease)) return nothing(state);
    const next = withNextVoters(state, group, lease, voters);
    return { state: withLease(state, group, next.lease), effects: next.effects };
  });
}

export function onArmed(
  before: KeepState,
  { group, epoch, version, abstaining = [] }: Extract<KeepEvent, { type: 'armed' }>,
  nowMs: number,
): KeepState {
  const lease = before.leases[group];
  if (lease === undefined || lease.epoch !== epoch) return before; // mutant: confirm/epoch
  const { nextVoters, ...present } = lease;
  const isNext = nextVoters?.version === version && (nextVoters.abstaining ?? []).join(' ') === abstaining.join(' ');
  if (!isNext) return withLease(before, group, { ...lease, armed: true });
  const state = withFreed(before, lease.voters, nextVoters, nowMs);
  return withLease(state, group, { ...present, voters: nextVoters, armed: true });
}

/** An answer that proves a higher epoch or a revocation ends the lease now (O3). */
export function onRefused(
  state: KeepState,
  answer: { group: string; epoch: number; reason: string },
  nowMs: number,
): KeepOutcome {
  const lease = state.leases[answer.group];
  if (lease === undefined || lease.epoch !== answer.epoch) return nothing(state);
  // mutant: revocation
  return lose(state, answer.group, `the coordinator refused its renewal: ${answer.reason}`, nowMs);
}

/** True if the coordinator's renewal has expired, so that only promises sustain the lease. */
export function livesOnPromises(state: KeepState, lease: OwnedLease, nowMs: number): boolean {
  return nowMs >= stopBefore(state, lease, Math.max(lease.coordinatorMs, pauseExtensionEnd(lease)));
}

/** Reports once that a lease lives on promises. */
export function announceOnPromises(before: KeepState, nowMs: number): KeepOutcome {
  return foldSteps(before, Object.entries(before.leases), (state, [group, lease]) => {
    const { epoch, phase, onPromises, voters } = lease;
    if (phase === 'lost' || phase === 'stuck' || onPromises === true || !livesOnPromises(state, lease, nowMs))
      return nothing(state);
    const by = voters.names.filter((node) => node !== state.node);
    return {
      state: withLease(state, group, { ...lease, onPromises: true }),
      effects: [{ kind: 'on-promises', group, epoch, by }],
    };
  });
}

/** At deadline − S every holding is released by force (O3). */
export function loseExpired(before: KeepState, nowMs: number): KeepOutcome {
  return foldSteps(before, Object.entries(before.leases), (state, [group, lease]) => {
    if (nowMs < stopInstant(before, lease)) return nothing(state); // mutant: stop-at-deadline
    return lose(state, group, whyExpired(before, group, lease, nowMs), nowMs);
  });
}

/** Explains to an operator why neither the coordinator nor the voters have extended the lease. */
function whyExpired(state: KeepState, group: string, lease: OwnedLease, nowMs: number): string {
  const { leaseMs, stopMs } = state.timing;
  const silence = `no renewal was answered for ${leaseMs - stopMs} ms`;
  if (state.groups[group]?.requiresUplink === true) return `${silence} (requires: uplink)`;
  const { names, abstaining = [] } = lease.voters;
  const silent = names.filter(
    (node) => node !== state.node && !abstaining.includes(node) && nowMs >= (lease.promised[node] ?? 0) - stopMs,
  );
  return silent.length === 0 ? silence : `${silence}, and ${silent.join(', ')} did not promise to keep out`;
}

/** Ends a lease for good: the group is stopped by force, and only a new epoch brings it back. */
export function lose(state: KeepState, group: string, why: string, nowMs: number): KeepOutcome {
  const lease = state.leases[group];
  if (lease === undefined || lease.phase === 'lost' || lease.phase === 'stuck') return nothing(state);
  const { epoch, rest, ...running } = lease;
  // the forced stop has S from now, less the guard's own part, however the lease was lost
  const overMs = Math.min(lastsUntil(lease), nowMs + state.timing.stopMs);
  const deadlineMs = Math.max(lease.deadlineMs, overMs);
  const fireMs = fireInstant(overMs, state.timing);
  const begun = fireMs > guardFireInstant(state, lease) && nowMs < fireMs;
  return {
    state: withLease(state, group, { ...running, epoch, deadlineMs, phase: 'lost' }),
    effects: [
      ...(begun ? [{ kind: 'pet', group, epoch, deadlineMs, fireMs } as const] : []),
      ...(rest === undefined ? [] : [pauseEffect(group, epoch, 0, 0)]),
      { kind: 'lost', group, epoch, why },
      { kind: 'stop', group, how: 'forced', why }, // mutant: stop-at-deadline/forced
    ],
  };
}

/** Even the forced stop failed. The lease is no longer renewed, and the guard will fence the group. */
export function onStuck(state: KeepState, group: string, nowMs: number): KeepOutcome {
  const lease = state.leases[group];
  if (lease === undefined) return nothing(state);
  const lost = lose(state, group, 'a resource could not be stopped', nowMs); // mutant: stop-at-deadline/stuck
  return { ...lost, state: withLease(lost.state, group, { ...(lost.state.leases[group] ?? lease), phase: 'stuck' }) };
}

/**
 * Like `foldSteps`, for a step that reads and updates only the lease of its item. It is given no other lease, so that
 * the record of all leases is copied once and not for each item.
 */
export function foldLeases<Item extends { readonly group: string }>(
  before: KeepState,
  items: readonly Item[],
  step: (state: KeepState, item: Item) => KeepOutcome,
): KeepOutcome {
  const updated = new Map<string, OwnedLease>();
  const { state, effects } = foldSteps(before, items, (current, item) => {
    const lease = updated.get(item.group) ?? before.leases[item.group];
    const outcome = step({ ...current, leases: lease === undefined ? {} : { [item.group]: lease } }, item);
    const next = outcome.state.leases[item.group];
    if (next !== undefined && next !== lease) updated.set(item.group, next);
    return outcome;
  });
  return { state: items.length === 0 ? before : { ...state, leases: updatedLeases(before, updated) }, effects };
}

export function withLease(state: KeepState, group: string, lease: OwnedLease): KeepState {
  return { ...state, leases: { ...state.leases, [group]: lease } };
}
