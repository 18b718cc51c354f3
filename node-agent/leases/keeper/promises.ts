/**
 * Promises between nodes (protocol.md O2, P1, P4). A lease's owner asks the other voters not to take over the group
 * until a given time. While all of them promise, the lease continues without the coordinator. Pure, as keeper.ts.
 *
 * Owners ask all the time, so that the start of an outage leaves no gap.
 */
import { CLOCK_GRANULARITY_MS, takeoverWaitMs } from '../../../schemas/lease-timing.ts';
import { LEASES_PER_ASK, MAX_EPOCH_STEP } from '../../../schemas/limits.ts';
import type { PeerAnswer, PeerAsk } from '../../../schemas/wire/peer.ts';
import {
  abstentionReplyFields,
  abstentionRequestFields,
  abstentionsAfter,
  free,
  isUnanswered,
  mustFree,
  votersAfter,
} from './abstentions.ts';
import { shortestTiming } from './pace.ts';
import {
  type CountedVoters,
  type KeepEffect,
  type KeepOutcome,
  type KeepState,
  type OwnedLease,
  type Promised,
  updatedLeases,
} from './state.ts';

type Lease = PeerAsk['leases'][number];
type Asking = Pick<PeerAsk, 'id' | 'from' | 'incarnation' | 'leaseMs' | 'leases' | 'abstain' | 'free'>;
type Answering = Pick<PeerAnswer, 'id' | 'from' | 'promised' | 'abstained' | 'hears'>;

/** One message to a voter; the transport signs it and adds a nonce. */
export interface Question {
  readonly to: string;
  readonly id: string;
  readonly leaseMs: number;
  readonly leases: readonly Lease[];
  readonly abstain?: number | undefined;
  readonly free?: number | undefined;
}

/** This node's promise about the group, if it still runs (P2, P4). */
export function runningPromise(state: KeepState, group: string, nowMs: number): Promised | undefined {
  const promise = state.promises[group];
  return promise !== undefined && nowMs < promise.untilMs ? promise : undefined;
}

/** True while this node renews a lease, or has a running promise to an owner. */
export function backsLease(state: KeepState, nowMs: number): boolean {
  return (
    Object.values(state.leases).some(({ phase }) => phase === 'active' || phase === 'draining') ||
    Object.keys(state.promises).some((group) => runningPromise(state, group, nowMs) !== undefined)
  );
}

/** A released epoch is over for ever, and so is every promise to its owner or an earlier one (P2). */
export function isVoid(promise: Promised, released: number | null): boolean {
  return released !== null && promise.epoch <= released; // mutant: void-by-release, void-by-release/epoch
}

/** Whether no older lease can still rely on a promise or an abstention of this node (O5, A3). */
export function isClean(state: KeepState, group: string, nowMs: number): boolean {
  // mutant: abstainer-gives-nothing-back
  const isBound = runningPromise(state, group, nowMs) !== undefined || state.abstentions[group] !== undefined;
  return nowMs >= state.quarantineEndMs && !isBound; // mutant: release-clean/quarantine
}

/**
 * Handles an owner's request for promises (P1, A1). The order of the effects matters: the reply is sent only after
 * epochs and abstentions are on disk and the promises are in the guard.
 */
export function onAsk(before: KeepState, ask: Asking, nowMs: number): KeepOutcome {
  const { id, from, leaseMs, leases } = ask;
  // rounded up by one step of the clock: a promise must not end early
  // mutant: promise-length, promise-length/asked
  const lengthMs = takeoverWaitMs(leaseMs, before.timing.promiseMarginMs);
  const untilMs = nowMs + CLOCK_GRANULARITY_MS + lengthMs; // mutant: promise-length/steps
  const mayPromise = (lease: Lease) => refusal(before, from, lease, nowMs) === undefined;
  const promised = leases.filter(mayPromise);
  const refused = leases.filter((lease) => !mayPromise(lease));
  const raised: Record<string, number> = {};
  const promises = { ...before.promises };
  const isAlone = ask.abstain === undefined ? {} : { isAlone: true };
  for (const { group, epoch } of promised) {
    if (epoch > (raised[group] ?? before.epochs[group] ?? 0)) raised[group] = epoch; // mutant: highest-durable/seen
    const until = Math.max(untilMs, sameLease(promises[group], epoch)); // mutant: promise-kept
    promises[group] = { owner: from, epoch, untilMs: until, ...isAlone };
  }
  const longest = promised.length === 0 ? before.longestPromise : longestWith(before, lengthMs, untilMs, nowMs);
  const abstentions = abstentionsAfter(before, ask, promised, nowMs); // mutant: free-promises
  const grew = Object.keys(raised).length > 0;
  const epochs = grew ? { ...before.epochs, ...raised } : before.epochs;
  const state: KeepState = { ...before, epochs, promises, abstentions, longestPromise: longest };
  const effects: KeepEffect[] = [];
  if (grew || longest.ms !== before.longestPromise.ms || abstentions !== before.abstentions)
    effects.push(persisted(state)); // mutant: abstention-durable, highest-durable/promise
  for (const { group, epoch } of promised)
    effects.push({ kind: 'promise', group, epoch, owner: from, untilMs: promises[group]?.untilMs ?? untilMs });
  // mutant: guard-keeps-promise/order
  effects.push({ kind: 'answer', to: from, id, promised, refused, ...abstentionReplyFields(state, ask, promised) });
  return { state, effects };
}

/** The effect that stores the state which must survive a restart of this process or the host. */
export function persisted(state: KeepState): Extract<KeepEffect, { kind: 'persist' }> {
  const { history, epochs, longestPromise, coordinator, frees, abstentions } = state;
  return { kind: 'persist', history, epochs, promiseMs: longestPromise.ms, coordinator, frees, abstentions };
}

function sameLease(promise: Promised | undefined, epoch: number): number {
  return promise?.epoch === epoch ? promise.untilMs : 0;
}

/** @returns why this node refuses to promise (P1), for example its own claim in flight; undefined if it promises. */
function refusal(state: KeepState, owner: string, { group, epoch }: Lease, nowMs: number): string | undefined {
  const declared = state.groups[group];
  if (declared === undefined) return 'unknown'; // mutant: refuse-unknown
  // an owner that a new document removes from the group counts until its lease ends; no other outsider does
  // mutant: refuse-unknown/stranger
  if (!declared.on.includes(owner) && state.promises[group]?.owner !== owner) return 'unknown';
  const seen = state.epochs[group] ?? 0;
  if (epoch < seen || epoch > seen + MAX_EPOCH_STEP) return 'epoch'; // mutant: refuse-lower, epoch-step
  if (state.leases[group] !== undefined) return 'held'; // mutant: refuse-holder
  if (isClaimInFlight(state, group, nowMs)) return 'claimed'; // mutant: refuse-claimant
  const promise = runningPromise(state, group, nowMs);
  // mutant: refuse-second
  return promise !== undefined && promise.epoch === epoch && promise.owner !== owner ? 'promised' : undefined;
}

/** A claim stays in flight after its reply: a duplicate may be granted after the original was refused. */
function isClaimInFlight(state: KeepState, group: string, nowMs: number): boolean {
  for (const { claims, sentMs, leaseMs } of state.requests.values())
    if (claims.includes(group) && nowMs < sentMs + leaseMs) return true;
  return false;
}

/** The longest promise that may still run, including the new one. The next quarantine must outlast it (P3). */
function longestWith(state: KeepState, ms: number, untilMs: number, nowMs: number): KeepState['longestPromise'] {
  const { longestPromise } = state;
  if (ms < longestPromise.ms && nowMs < longestPromise.untilMs) return longestPromise; // mutant: longest-promise
  return { ms, untilMs: Math.max(untilMs, longestPromise.untilMs) };
}

/** The voters whose promises count, or will count when the guard has them. */
function otherVoters(state: KeepState, { voters, nextVoters }: OwnedLease): string[] {
  return [...new Set([...voters.names, ...(nextVoters?.names ?? [])])].filter((node) => node !== state.node);
}

/** Whether promises may extend the lease at all. */
function mayLiveOnPromises(state: KeepState, group: string, lease: OwnedLease): boolean {
  // mutant: lost-is-lost/asks, requires-uplink
  return (lease.phase === 'active' || lease.phase === 'draining') && state.groups[group]?.requiresUplink !== true;
}

/**
 * @returns the earliest expiry among the promises of the other voters that do not abstain (O2); undefined if one has
 * not promised; `Infinity` if there are no such voters.
 */
export function promisedUntil(state: KeepState, lease: OwnedLease): number | undefined {
  const { names, abstaining = [] } = lease.voters;
  let least = Number.POSITIVE_INFINITY; // mutant: all-voters/earliest
  for (const node of names) {
    if (node === state.node || abstaining.includes(node)) continue;
    const until = lease.promised[node];
    if (until === undefined) return undefined; // mutant: all-voters
    least = Math.min(least, until); // mutant: all-voters/earliest#2
  }
  return least;
}

/** Whether the group would survive an outage of the coordinator that begins now. */
export function isBacked(state: KeepState, group: string, lease: OwnedLease, nowMs: number): boolean {
  return (
    lease.armed &&
    mayLiveOnPromises(state, group, lease) &&
    (promisedUntil(state, lease) ?? 0) > nowMs + state.timing.stopMs
  );
}

/** @returns when to ask the voters next, if at all: as often as reports, and more often while those go unanswered. */
export function askDue(state: KeepState): number | undefined {
  const hasVoters = Object.entries(state.leases).some(
    ([group, lease]) => mayLiveOnPromises(state, group, lease) && otherVoters(state, lease).length > 0,
  );
  if (!hasVoters) return undefined;
  const { retryMs, renewMs } = shortestTiming(state);
  return state.askedMs + (isUnanswered(state) ? retryMs : 0.75 * renewMs);
}

/** The messages to send now. Records their time of sending before the first byte leaves (O1). */
export function composeAsks(
  state: KeepState,
  newId: () => string,
  nowMs: number,
): { readonly state: KeepState; readonly questions: readonly Question[] } {
  // A4: `free` applies to a whole message, so leases that rely on an abstention go into a separate one
  const bodies = new Map<string, { readonly to: string; readonly isCounted: boolean; readonly all: Lease[] }>();
  for (const [group, lease] of Object.entries(state.leases)) {
    if (!mayLiveOnPromises(state, group, lease)) continue;
    for (const to of otherVoters(state, lease)) {
      const isCounted = countsOnAbstention(lease, to);
      const name = [to, isCounted].join(' '); // mutant: free-per-message
      const body = bodies.get(name) ?? { to, isCounted, all: [] };
      bodies.set(name, body);
      body.all.push({ group, epoch: lease.epoch });
    }
  }
  const { leaseMs, stopMs } = state.timing;
  const asks = new Map([...state.asks].filter(([, { sentMs }]) => nowMs < sentMs + leaseMs));
  const questions: Question[] = [];
  for (const { to, isCounted, all } of bodies.values())
    for (let first = 0; first < all.length; first += LEASES_PER_ASK) {
      const leases = all.slice(first, first + LEASES_PER_ASK);
      const question = { to, id: newId(), leaseMs, leases, ...abstentionRequestFields(state, to, isCounted, nowMs) };
      questions.push(question);
      asks.set(question.id, { to, sentMs: nowMs, leaseMs, stopMs, leases: question.leases });
    }
  return { state: { ...state, asks, askedMs: nowMs }, questions };
}

/** True if the owner or its guard relies on this voter's abstention. */
function countsOnAbstention({ voters, nextVoters }: OwnedLease, node: string): boolean {
  return [voters, nextVoters].some((one) => one?.abstaining?.includes(node) === true);
}

/** A lease, and until when it may be extended. */
export interface Extension {
  readonly group: string;
  readonly lease: OwnedLease;
  readonly untilMs: number;
  readonly stopMs: number;
}

/** The result of a voter's reply. */
interface PromiseResult {
  readonly state: KeepState;
  /** The leases for which all other voters have now promised (O2), counted from the sending of the request (O1). */
  readonly extensions: readonly Extension[];
  /** The leases that now count the voter's abstention, or no longer do, once the guard has stored that (A2, A4). */
  readonly changed: readonly { readonly group: string; readonly voters: CountedVoters }[];
}

/** Applies a voter's reply. */
export function onPromised(before: KeepState, answer: Answering, nowMs: number): PromiseResult {
  const { id, from, promised } = answer;
  const ask = before.asks.get(id); // mutant: request-ids/promise
  // mutant: asked-voter
  if (ask === undefined || ask.to !== from) return { state: before, extensions: [], changed: [] };
  const asks = new Map(before.asks);
  asks.delete(id);
  let state: KeepState = { ...before, asks };
  const untilMs = ask.sentMs + Math.min(ask.leaseMs, before.timing.leaseMs);
  const extensions: Extension[] = [];
  const changed: { readonly group: string; readonly voters: CountedVoters }[] = [];
  const updated = new Map<string, OwnedLease>();
  for (const { group, epoch } of promised) {
    const lease = state.leases[group];
    // mutant: promised-epoch
    if (lease === undefined || lease.epoch !== epoch || !mayLiveOnPromises(state, group, lease)) continue;
    if (!ask.leases.some((lease) => lease.group === group && lease.epoch === epoch)) continue; // mutant: asked-lease
    const promising = {
      ...lease,
      promised: { ...lease.promised, [from]: Math.max(untilMs, lease.promised[from] ?? 0) },
    };
    updated.set(group, promising);
    if (mustFree(state, lease, answer)) state = free(state, from, nowMs);
    const voters = votersAfter(state, group, promising, answer);
    if (voters !== undefined) changed.push({ group, voters });
    const endMs = promisedUntil(state, promising);
    if (endMs === undefined || !Number.isFinite(endMs)) continue;
    extensions.push({ group, lease: promising, untilMs: endMs, stopMs: Math.min(ask.stopMs, state.timing.stopMs) });
  }
  return { state: { ...state, leases: updatedLeases(before, updated) }, extensions, changed };
}

/** O2: a sole voter extends its own leases, about once per renewal interval, or at every tick while the agent exits. */
export function soleVoterExtensions(state: KeepState, nowMs: number): readonly Extension[] {
  const { leaseMs, renewMs, stopMs } = state.timing;
  const spentMs = state.isLeaving === true ? 0 : 0.75 * renewMs;
  return Object.entries(state.leases).flatMap(([group, lease]) => {
    // mutant: sole-voter, sole-voter/kept
    const only =
      lease.armed && mayLiveOnPromises(state, group, lease) && promisedUntil(state, lease) === Number.POSITIVE_INFINITY;
    const untilMs = nowMs + leaseMs;
    return only && lease.deadlineMs < untilMs - spentMs ? [{ group, lease, untilMs, stopMs }] : [];
  });
}
