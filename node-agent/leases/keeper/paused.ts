/**
 * Pause extensions (protocol.md O6): the coordinator grants a paused group to no other node, so neither this agent nor
 * its guard stops the group if renewals fail meanwhile. Pure, as keeper.ts.
 *
 * A reply gives the length of the pause. The next request asks for an extension, and its reply allows that. So the
 * coordinator has stored the extension before the owner relies on it.
 */

import type { LeaseVerdict } from '../../../schemas/wire/reply.ts';
import type { HeldLease } from '../../../schemas/wire/report.ts';
import type { KeepEffect, KeepEvent, KeepState, OwnedLease, PauseExtension, Request } from './state.ts';

type Renewed = Extract<LeaseVerdict, { verdict: 'renewed' }>;

/** Two answers about the same pause differ by their travel times. */
const SAME_END_MS = 1_000;

/** The end of the confirmed pause extension; 0 if there is none. */
export function pauseExtensionEnd({ rest }: OwnedLease): number {
  return rest?.isConfirmed === true && rest.pausedUntilMs > 0 ? rest.guardMs : 0;
}

/** When the lease ends: by renewals and promises, or by the pause if that is later. */
export function lastsUntil(lease: OwnedLease): number {
  return Math.max(lease.deadlineMs, pauseExtensionEnd(lease));
}

/** The remaining lease time in seconds, which is the lifetime of its addresses without the guard. */
export function secondsLeft(lease: OwnedLease | undefined, nowMs: number): number {
  return Math.max(1, Math.floor(((lease === undefined ? 0 : lastsUntil(lease)) - nowMs) / 1_000));
}

/** The pause extension for the next request. It is reported until the guard has confirmed its end. */
export function pauseExtensionToReport({ rest }: OwnedLease, nowMs: number): HeldLease['rest'] {
  if (rest === undefined) return undefined;
  const forMs = Math.ceil(Math.max(rest.pausedUntilMs, rest.guardMs) - nowMs); // mutant: pause-extension/named-on
  return forMs <= 0 ? undefined : { forMs, isKept: rest.isConfirmed };
}

export interface PauseUpdate {
  readonly lease: OwnedLease;
  /** The extension to request from the guard; 0: the pause is over. */
  readonly untilMs?: number;
  /** Send the next request at once: it has to name the pause. */
  readonly soon?: true;
}

/** Applies the pause state in a reply, unless a later request has been answered already. */
export function onPauseReply(
  state: KeepState,
  before: OwnedLease,
  { group, pausedMs }: Renewed,
  request: Request,
): PauseUpdate {
  // mutant: pause-extension/overtaken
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
  const namedMs = namedUntil(state, request, group); // mutant: pause-extension/named
  const next: PauseExtension = { askedMs: 0, guardMs: 0, isConfirmed: false, ...rest, pausedUntilMs };
  if (namedMs === undefined) return { lease: { ...lease, rest: next }, soon: true };
  const untilMs = Math.min(pausedUntilMs, namedMs);
  if (next.isConfirmed && Math.abs(untilMs - next.guardMs) <= SAME_END_MS) return { lease: { ...lease, rest: next } };
  const guardMs = Math.max(next.guardMs, untilMs);
  return { lease: { ...lease, rest: { ...next, askedMs: untilMs, guardMs, isConfirmed: false } }, untilMs };
}

/**
 * The earliest end of the extension in this request and all later ones; undefined if one of them has none. The
 * coordinator stores the time from the newest report, regardless of which it answered last.
 */
function namedUntil({ requests }: KeepState, request: Request, group: string): number | undefined {
  let untilMs = Number.POSITIVE_INFINITY;
  // mutant: pause-extension/named-later
  for (const { number, sentMs, pauseExtensions: rests } of [request, ...requests.values()]) {
    if (number < request.number) continue;
    const forMs = rests[group];
    if (forMs === undefined) return undefined;
    untilMs = Math.min(untilMs, sentMs + forMs);
  }
  return untilMs;
}

/** The guard has confirmed a pause extension, or its end. */
export function onPauseConfirmed(
  state: KeepState,
  { group, epoch, untilMs }: Extract<KeepEvent, { type: 'rested' }>,
): KeepState {
  const lease = state.leases[group];
  if (lease?.rest === undefined || lease.epoch !== epoch || lease.rest.askedMs !== untilMs) return state;
  const { rest, ...unpaused } = lease;
  const isOver = untilMs === 0 && rest.pausedUntilMs === 0;
  const kept: OwnedLease = isOver
    ? unpaused
    : { ...lease, rest: { ...rest, guardMs: untilMs, isConfirmed: untilMs > 0 } };
  return { ...state, leases: { ...state.leases, [group]: kept } };
}

export function pauseEffect(group: string, epoch: number, deadlineMs: number, fireMs: number): KeepEffect {
  return { kind: 'rest', group, epoch, deadlineMs, fireMs };
}
