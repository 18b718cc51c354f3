/**
 * The lease of a paused group rests (protocol.md O6): the coordinator grants the group to nobody else before the pause ends, so neither this agent
 * nor its guard stops anything when the lease is not renewed meanwhile. Pure, as keeper.ts.
 *
 * The coordinator says how long the pause lasts. The next request names how long the lease is to rest, and its answer allows that. So the coordinator
 * has on record what the owner relies on before the owner relies on it.
 */

import type { LeaseAnswer } from '../../../schemas/wire/reply.ts';
import type { HeldLease } from '../../../schemas/wire/report.ts';
import type { KeepEffect, KeepEvent, KeepState, OwnedLease, Request, Rest } from './state.ts';

type Renewed = Extract<LeaseAnswer, { verdict: 'renewed' }>;

/** Two answers about the same pause differ by their travel times. */
const SAME_END_MS = 1_000;

/** Until when the lease rests; 0: it does not. */
export function restsUntil({ rest }: OwnedLease): number {
  return rest?.isConfirmed === true && rest.pausedUntilMs > 0 ? rest.guardMs : 0;
}

/** When the lease ends: by renewals and promises, or by the pause if that is later. */
export function lastsUntil(lease: OwnedLease): number {
  return Math.max(lease.deadlineMs, restsUntil(lease));
}

/** What is left of the lease, in seconds: how long its addresses may live without the guard. */
export function secondsLeft(lease: OwnedLease | undefined, nowMs: number): number {
  return Math.max(1, Math.floor(((lease === undefined ? 0 : lastsUntil(lease)) - nowMs) / 1_000));
}

/** What the next request says about the pause; also after its end, until the guard has confirmed that. */
export function restToReport({ rest }: OwnedLease, nowMs: number): HeldLease['rest'] {
  if (rest === undefined) return undefined;
  const forMs = Math.ceil(Math.max(rest.pausedUntilMs, rest.guardMs) - nowMs); // mutant: rest/named-on
  return forMs <= 0 ? undefined : { forMs, isKept: rest.isConfirmed };
}

export interface Rested {
  readonly lease: OwnedLease;
  /** What to ask of the guard; 0: the pause is over. */
  readonly untilMs?: number;
  /** Send the next request at once: it has to name the pause. */
  readonly soon?: true;
}

/** Takes from an answer whether the group is paused, unless a later request was answered before. */
export function onPauseTold(
  state: KeepState,
  before: OwnedLease,
  { group, pausedMs }: Renewed,
  request: Request,
): Rested {
  // mutant: rest/overtaken
  if (state.guardCanRest !== true || request.number < (before.pauseOrderedBy ?? 0)) return { lease: before };
  const lease = { ...before, pauseOrderedBy: request.number };
  const { rest } = lease;
  if (pausedMs === undefined) {
    if (rest === undefined) return { lease };
    return {
      lease: { ...lease, rest: { ...rest, pausedUntilMs: 0, askedMs: 0, isConfirmed: false } },
      untilMs: 0,
    };
  }
  const pausedUntilMs = request.sentMs + pausedMs;
  const namedMs = namedUntil(state, request, group); // mutant: rest/named
  const next: Rest = { askedMs: 0, guardMs: 0, isConfirmed: false, ...rest, pausedUntilMs };
  if (namedMs === undefined) return { lease: { ...lease, rest: next }, soon: true };
  const untilMs = Math.min(pausedUntilMs, namedMs);
  if (next.isConfirmed && Math.abs(untilMs - next.guardMs) <= SAME_END_MS) return { lease: { ...lease, rest: next } };
  const guardMs = Math.max(next.guardMs, untilMs);
  return { lease: { ...lease, rest: { ...next, askedMs: untilMs, guardMs, isConfirmed: false } }, untilMs };
}

/**
 * The earliest end of the rest that this request or a later one names; undefined: one of them names none. The coordinator keeps the time of the newest
 * report, whichever it has answered last.
 */
function namedUntil({ requests }: KeepState, request: Request, group: string): number | undefined {
  let untilMs = Number.POSITIVE_INFINITY;
  // mutant: rest/named-later
  for (const { number, sentMs, rests } of [request, ...requests.values()]) {
    if (number < request.number) continue;
    const forMs = rests[group];
    if (forMs === undefined) return undefined;
    untilMs = Math.min(untilMs, sentMs + forMs);
  }
  return untilMs;
}

/** The guard has confirmed what it was asked. */
export function onRested(
  state: KeepState,
  { group, epoch, untilMs }: Extract<KeepEvent, { type: 'rested' }>,
): KeepState {
  const lease = state.leases[group];
  if (lease?.rest === undefined || lease.epoch !== epoch || lease.rest.askedMs !== untilMs) return state;
  const { rest, ...awake } = lease;
  const isOver = untilMs === 0 && rest.pausedUntilMs === 0;
  const kept: OwnedLease = isOver ? awake : { ...lease, rest: { ...rest, guardMs: untilMs, isConfirmed: untilMs > 0 } };
  return { ...state, leases: { ...state.leases, [group]: kept } };
}

export function restEffect(group: string, epoch: number, deadlineMs: number, fireMs: number): KeepEffect {
  return { kind: 'rest', group, epoch, deadlineMs, fireMs };
}
