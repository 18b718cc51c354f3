/**
 * Abstentions (protocol.md A1 to A5): while the coordinator is away, a voter writes down that it takes the group from nobody before this incarnation of the owner
 * is over. From then on the owner does without that voter, whatever becomes of it. Pure, as keeper.ts.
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

/** A1: whether the coordinator has been silent for `abstainAfterMs` without a break. Two reports of news in one moment are no silence. */
function isOutage(state: KeepState, nowMs: number): boolean {
  // mutant: abstain-after-delay
  return isUnanswered(state) && nowMs - state.unansweredSinceMs >= Math.max(state.abstainAfterMs, state.timing.retryMs);
}

/** True if the coordinator answers this agent. One that has just started has heard nothing yet. */
function isAnswered(state: KeepState): boolean {
  return state.instance !== null && !isUnanswered(state);
}

/** A3: whether an abstention keeps this node out of the group. One from a lease that was released, or from an earlier one, does not. */
export function abstains({ abstentions }: KeepState, group: string, released: number | null): boolean {
  const abstention = abstentions[group];
  return abstention !== undefined && !(released !== null && abstention.epoch <= released);
}

/**
 * The abstentions after an ask.
 * @param promised the leases of it that this node promises to keep out of.
 */
export function abstentionsAfter(
  state: KeepState,
  { from, incarnation, abstain, free = 0 }: Asking,
  promised: readonly Lease[],
  nowMs: number,
): KeepState['abstentions'] {
  const next: Record<string, Abstention> = { ...state.abstentions };
  // mutant: abstain-only-in-outage, abstain-only-if-ended
  const mayAbstain = abstain !== undefined && state.frees && (isOutage(state, nowMs) || isGoing(state));
  for (const { group, epoch } of promised) {
    const known = next[group];
    // A5: a later epoch has begun. A4: the owner does not count on it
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

const isGoing = ({ shutdown, isLeaving }: KeepState) => shutdown !== undefined || isLeaving === true;

/** What the answer to an ask says of them, for all of its leases together. */
export function abstentionTold(
  state: KeepState,
  { from, incarnation }: Asking,
  promised: readonly Lease[],
): Pick<PeerAnswer, 'abstained' | 'hears'> {
  const numbers = promised.map(({ group, epoch }) => {
    const abstention = state.abstentions[group];
    const isThis = abstention?.owner === from && abstention.incarnation === incarnation && abstention.epoch === epoch;
    return isThis ? abstention.number : undefined;
  });
  const told = numbers.filter((number) => number !== undefined);
  if (told.length === 0 || told.length < numbers.length) return {};
  // mutant: lowest-number
  return { abstained: Math.min(...told), ...(isAnswered(state) && !isGoing(state) ? { hears: true } : {}) };
}

/**
 * Whether this node is to abstain before it goes: an owner has asked it to, or is about to find out, as the coordinator does not answer this node either.
 */
export function isToAbstain({ promises, abstentions, frees, unanswered }: KeepState, nowMs: number): boolean {
  return (
    frees &&
    Object.entries(promises).some(
      ([group, { isAlone, untilMs }]) =>
        (isAlone === true || unanswered > 0) && nowMs < untilMs && abstentions[group] === undefined,
    )
  );
}

/** A group that is down until its owner is back, as far as this node can tell: it keeps out for an owner that asks no more. */
export interface Waiting {
  readonly group: string;
  readonly epoch: number;
  readonly owner: string;
}

/** Such groups while the coordinator, which would tell of them, is away. */
export function waitingForOwner(state: KeepState, nowMs: number): readonly Waiting[] {
  if (!isUnanswered(state)) return [];
  return Object.entries(state.abstentions).flatMap(([group, { epoch, owner }]) => {
    const heardMs = Math.max(state.promises[group]?.untilMs ?? 0, state.beganMs + state.timing.promiseMs);
    // nobody waits for a group that was removed
    return nowMs < heardMs || state.groups[group] === undefined ? [] : [{ group, epoch, owner }];
  });
}

/** Up to which number the abstentions of a voter count no more (A4). */
function freedUpTo({ freed, beganMs }: KeepState, node: string): number {
  return freed[node] ?? beganMs; // mutant: count-from-start
}

/** What an ask says beside its leases. @param isCounted the owner does without this voter for all of them. */
export function abstentionAsked(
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
 * The voters of a lease after a voter's answer. While the coordinator answers neither, the owner does without one that abstains (A2); otherwise it takes that
 * one back (A4).
 * @returns undefined: they stay as they are.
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
  // mutant: free-when-copies-told
  const isNeeded =
    isCounted && state.groups[group]?.isReplicated === true
      ? isAnswered(state) && isCopyTold(state, lease)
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
 * Without a voter that abstains the owner writes on (A3). Does the coordinator know by now whose copies lack that? By a report from after its absence, since when
 * no write goes on without a peer before it knows.
 */
function isCopyTold({ answersSinceMs }: KeepState, { copiesStoredMs = 0 }: OwnedLease): boolean {
  return copiesStoredMs > answersSinceMs;
}

/** Whether a voter still abstains that the owner needs and has never counted on: it is to be told so (A4). */
export function mustFree(
  state: KeepState,
  { voters, nextVoters }: OwnedLease,
  { from, abstained, hears }: Pick<PeerAnswer, 'from' | 'abstained' | 'hears'>,
): boolean {
  if (abstained === undefined || abstained <= freedUpTo(state, from) || nextVoters !== undefined) return false;
  return voters.abstaining?.includes(from) !== true && (!isUnanswered(state) || hears === true);
}

export function withAbstaining({ version, names }: CountedVoters, abstaining: readonly string[]): CountedVoters {
  const still = abstaining.filter((node) => names.includes(node));
  return { version, names, ...(still.length === 0 ? {} : { abstaining: still }) };
}

/** The voters that the owner takes back when the guard has the new list: what they have said so far counts no more. */
export function withFreed(state: KeepState, before: CountedVoters, now: CountedVoters, nowMs: number): KeepState {
  const back = (before.abstaining ?? []).filter((node) => now.abstaining?.includes(node) !== true);
  if (back.length === 0) return state;
  return back.reduce((next, node) => free(next, node, nowMs), state);
}

/** A4: no number that this voter was asked for so far counts any more, also where the clock has not moved since. */
export function free(state: KeepState, node: string, nowMs: number): KeepState {
  return { ...state, freed: { ...state.freed, [node]: Math.max(nowMs, freedUpTo(state, node) + 1) } };
}

/** A5: the coordinator knows that these leases are over. A late answer knows nothing of a later lease of the same incarnation. */
export function abstentionsOver(
  { abstentions }: KeepState,
  { over = [] }: Pick<Reply, 'over'>,
  { abstentions: told }: Pick<Request, 'abstentions'>,
): KeepState['abstentions'] {
  // mutant: over-known
  const isOver = (group: string, { incarnation, epoch }: Abstention) =>
    told[group]?.epoch === epoch && over.some((one) => one.group === group && one.incarnation === incarnation);
  const still = Object.entries(abstentions).filter(([group, abstention]) => !isOver(group, abstention));
  return still.length === Object.keys(abstentions).length ? abstentions : Object.fromEntries(still);
}

/** A5: has this node's lease of this epoch ended for good? It takes up no grant of an epoch that it has seen (P2). */
export function hasEnded({ epochs, leases }: KeepState, { group, epoch }: Lease): boolean {
  // mutant: let-go-when-ended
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
