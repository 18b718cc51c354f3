/**
 * Abstentions (protocol.md A1 to A5): during a coordinator outage, a voter records on disk that it will not take over
 * the group until the owner's incarnation has ended. The owner then no longer needs that voter. Pure, as keeper.ts.
 */
import type { PeerAnswer, PeerAsk } from '../../../schemas/wire/peer.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { Abstention, CountedVoters, KeepState, OwnedLease, Request } from './state.ts';

type Lease = PeerAsk['leases'][number];
type Asking = Pick<PeerAsk, 'from' | 'incarnation' | 'abstain' | 'free'>;

/** True if two reports in a row are unanswered. */
export function isUnanswered({ unanswered }: Pick<KeepState, 'unanswered'>): boolean {
  return unanswered > 1;
}

/** A1: true after `abstainAfterMs` of unbroken silence. Two simultaneous unanswered reports are no outage. */
function isOutage(state: KeepState, nowMs: number): boolean {
  // mutant: abstain-after-delay
  return isUnanswered(state) && nowMs - state.unansweredSinceMs >= Math.max(state.abstainAfterMs, state.timing.retryMs);
}

/** True if the coordinator is replying. False for a new agent until its first reply. */
function isAnswered(state: KeepState): boolean {
  return state.instance !== null && !isUnanswered(state);
}

/** A3: true if an abstention keeps this node out of the group. Abstentions up to the released epoch are void. */
export function abstains({ abstentions }: KeepState, group: string, released: number | null): boolean {
  const abstention = abstentions[group];
  return abstention !== undefined && !(released !== null && abstention.epoch <= released);
}

/** The abstentions after a peer's request. @param promised the requested leases for which this node promises. */
export function abstentionsAfter(
  state: KeepState,
  { from, incarnation, abstain, free = 0 }: Asking,
  promised: readonly Lease[],
  nowMs: number,
): KeepState['abstentions'] {
  const next: Record<string, Abstention> = { ...state.abstentions };
  // mutant: abstain-only-in-outage, abstain-only-if-ended
  const mayAbstain = abstain !== undefined && state.frees && (isOutage(state, nowMs) || isExiting(state));
  for (const { group, epoch } of promised) {
    const known = next[group];
    // A5: a later epoch has begun. A4: the owner no longer relies on the abstention
    // mutant: free-by-number
    if (known !== undefined && (known.epoch < epoch || known.number <= free)) delete next[group];
    if (mayAbstain && next[group] === undefined) next[group] = { owner: from, incarnation, epoch, number: abstain };
  }
  return sameAbstentions(state.abstentions, next) ? state.abstentions : next;
}

function sameAbstentions(before: KeepState['abstentions'], next: KeepState['abstentions']): boolean {
  const groups = Object.keys(next);
  return groups.length === Object.keys(before).length && groups.every((group) => next[group] === before[group]);
}

const isExiting = ({ shutdown, isLeaving }: KeepState) => shutdown !== undefined || isLeaving === true;

/** The abstention fields of the reply to a peer, which apply to all promised leases together. */
export function abstentionReplyFields(
  state: KeepState,
  { from, incarnation }: Asking,
  promised: readonly Lease[],
): Pick<PeerAnswer, 'abstained' | 'hears'> {
  const numbers = promised.map(({ group, epoch }) => {
    const abstention = state.abstentions[group];
    const isThis = abstention?.owner === from && abstention.incarnation === incarnation && abstention.epoch === epoch;
    return isThis ? abstention.number : undefined;
  });
  const reported = numbers.filter((number) => number !== undefined);
  if (reported.length === 0 || reported.length < numbers.length) return {};
  // mutant: lowest-number
  return { abstained: Math.min(...reported), ...(isAnswered(state) && !isExiting(state) ? { hears: true } : {}) };
}

/** True if this node should abstain before it exits: an owner has asked, or an unanswered report suggests it will. */
export function shouldAbstain({ promises, abstentions, frees, unanswered }: KeepState, nowMs: number): boolean {
  return (
    frees &&
    Object.entries(promises).some(
      ([group, { isAlone, untilMs }]) =>
        (isAlone === true || unanswered > 0) && nowMs < untilMs && abstentions[group] === undefined,
    )
  );
}

/** A group that appears to be down until its owner is back: this node abstains, and the owner has gone silent. */
export interface Waiting {
  readonly group: string;
  readonly epoch: number;
  readonly owner: string;
}

/** The waiting groups during an outage. Otherwise the coordinator reports them. */
export function waitingForOwner(state: KeepState, nowMs: number): readonly Waiting[] {
  if (!isUnanswered(state)) return [];
  return Object.entries(state.abstentions).flatMap(([group, { epoch, owner }]) => {
    const silentFromMs = Math.max(state.promises[group]?.untilMs ?? 0, state.beganMs + state.timing.promiseMs);
    // nobody waits for a group that was removed
    return nowMs < silentFromMs || state.groups[group] === undefined ? [] : [{ group, epoch, owner }];
  });
}

/** A4: the number up to which a voter's abstentions are void. */
function freedUpTo({ freed, beganMs }: KeepState, node: string): number {
  return freed[node] ?? beganMs; // mutant: count-from-start
}

/** The abstention fields of a request. @param isCounted all its leases rely on this voter's abstention. */
export function abstentionRequestFields(
  state: KeepState,
  to: string,
  isCounted: boolean,
  nowMs: number,
): Pick<PeerAsk, 'abstain' | 'free'> {
  const free = freedUpTo(state, to);
  return {
    ...(isUnanswered(state) ? { abstain: Math.max(nowMs, free + 1) } : {}),
    ...(isCounted ? {} : { free }), // mutant: free-when-guarded
  };
}

/**
 * A lease's voters after one of them has replied; undefined if unchanged. While neither node reaches the coordinator,
 * the owner counts the voter's abstention (A2); otherwise it needs the voter's promise again (A4).
 */
export function votersAfter(
  state: KeepState,
  group: string,
  lease: OwnedLease,
  { from, abstained, hears }: Pick<PeerAnswer, 'from' | 'abstained' | 'hears'>,
): CountedVoters | undefined {
  const { voters, nextVoters, armed } = lease;
  // one change at a time; a list that the coordinator has sent comes first
  if (!armed || nextVoters !== undefined || !voters.names.includes(from)) return undefined;
  const { abstaining = [] } = voters;
  const isCounted = abstaining.includes(from);
  // mutant: free-when-replicas-known
  const isNeeded =
    isCounted && state.groups[group]?.isReplicated === true
      ? isAnswered(state) && areReplicasReported(state, lease)
      : isAnswered(state) || hears === true;
  if (isCounted && isNeeded)
    return withAbstaining(
      voters,
      abstaining.filter((node) => node !== from),
    );
  // mutant: count-newer
  if (isCounted || isNeeded || abstained === undefined || abstained <= freedUpTo(state, from)) return undefined;
  return withAbstaining(voters, [...abstaining, from]);
}

/**
 * The owner keeps writing without an abstaining voter (A3). True if the coordinator knows which replicas lack those
 * writes, from a report sent after the outage. From then on, writes without a peer wait for the coordinator.
 */
function areReplicasReported({ answersSinceMs }: KeepState, { copiesStoredMs = 0 }: OwnedLease): boolean {
  return copiesStoredMs > answersSinceMs;
}

/** A4: true if the owner needs this voter and has never counted its abstention, which must then be cancelled. */
export function mustFree(
  state: KeepState,
  { voters, nextVoters }: OwnedLease,
  { from, abstained, hears }: Pick<PeerAnswer, 'from' | 'abstained' | 'hears'>,
): boolean {
  if (abstained === undefined || abstained <= freedUpTo(state, from) || nextVoters !== undefined) return false;
  return voters.abstaining?.includes(from) !== true && (!isUnanswered(state) || hears === true);
}

export function withAbstaining({ version, names }: CountedVoters, abstaining: readonly string[]): CountedVoters {
  const remaining = abstaining.filter((node) => names.includes(node));
  return { version, names, ...(remaining.length === 0 ? {} : { abstaining: remaining }) };
}

/** Voids the abstentions of the voters that the guard's new list requires again. */
export function withFreed(state: KeepState, before: CountedVoters, now: CountedVoters, nowMs: number): KeepState {
  const requiredAgain = (before.abstaining ?? []).filter((node) => now.abstaining?.includes(node) !== true);
  if (requiredAgain.length === 0) return state;
  return requiredAgain.reduce((next, node) => free(next, node, nowMs), state);
}

/** A4: voids every abstention requested from this voter so far, even if the clock has not advanced since. */
export function free(state: KeepState, node: string, nowMs: number): KeepState {
  return { ...state, freed: { ...state.freed, [node]: Math.max(nowMs, freedUpTo(state, node) + 1) } };
}

/** A5: drops the abstentions from ended leases. A late reply does not cover a later lease of the same incarnation. */
export function abstentionsOver(
  { abstentions }: KeepState,
  { over = [] }: Pick<Reply, 'over'>,
  { abstentions: reported }: Pick<Request, 'abstentions'>,
): KeepState['abstentions'] {
  // mutant: over-known
  const isOver = (group: string, { incarnation, epoch }: Abstention) =>
    reported[group]?.epoch === epoch && over.some((one) => one.group === group && one.incarnation === incarnation);
  const remaining = Object.entries(abstentions).filter(([group, abstention]) => !isOver(group, abstention));
  return remaining.length === Object.keys(abstentions).length ? abstentions : Object.fromEntries(remaining);
}

/** A5: true if this node's lease of this epoch has ended for good. A seen epoch is never accepted again (P2). */
export function hasEnded({ epochs, leases }: KeepState, { group, epoch }: Lease): boolean {
  // mutant: lease-end-when-ended
  return (epochs[group] ?? 0) >= epoch && (leases[group]?.epoch ?? Number.POSITIVE_INFINITY) > epoch;
}

export function abstentionsToReport({ abstentions }: KeepState): NonNullable<Report['abstained']> {
  return Object.entries(abstentions).map(([group, { owner, incarnation, epoch }]) => ({
    group,
    owner,
    incarnation,
    epoch,
  }));
}
