/**
 * Which groups this node may claim, and when: after the owner's lease has expired on this node's own clock (C2), after
 * its quarantine (P3), and never against its own promise (P4). Pure, as keeper.ts.
 */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { CLOCK_GRANULARITY_MS } from '../../../schemas/lease-timing.ts';
import { PREPARE_MS } from '../../../schemas/limits.ts';
import type { Renewals, Reply } from '../../../schemas/wire/reply.ts';
import type { Claim } from '../../../schemas/wire/report.ts';
import { abstains } from './abstentions.ts';
import { reportSoon } from './pace.ts';
import { isVoid, runningPromise } from './promises.ts';
import { type KeepOutcome, type KeepState, nothing, type Observed } from './state.ts';

/**
 * When the wait for the owner's lease (C2) and this node's promise (P4) have both ended.
 * 0: no wait. `Infinity`: this node abstains (A3).
 */
export function claimableFrom(state: KeepState, group: string, seen: Observed): number {
  if (abstains(state, group, seen.released)) return Number.POSITIVE_INFINITY;
  const promise = state.promises[group];
  const promisedUntilMs = promise === undefined || isVoid(promise, seen.released) ? 0 : promise.untilMs;
  return Math.max(seen.claim === 'after' ? seen.sinceMs + seen.waitMs : 0, promisedUntilMs);
}

/** When to prepare the group for a claim; undefined if it is prepared already, or will not be claimed. */
export function prepareFrom(state: KeepState, group: string, seen: Observed): number | undefined {
  const isOpen = seen.claim !== 'never' && state.claimable.has(group) && state.leases[group] === undefined;
  if (!isOpen || seen.prepared === true || state.shutdown !== undefined) return undefined;
  return Math.max(claimableFrom(state, group, seen), state.quarantineEndMs) - PREPARE_MS;
}

export function prepareClaims(before: KeepState, nowMs: number): KeepOutcome {
  return foldSteps(before, Object.entries(before.observed), (state, [group, seen]) => {
    if (nowMs < (prepareFrom(state, group, seen) ?? Number.POSITIVE_INFINITY)) return nothing(state);
    const observed = { ...state.observed, [group]: { ...seen, prepared: true } };
    return { state: { ...state, observed }, effects: [{ kind: 'prepare', group }] };
  });
}

/** The possible claims, ignoring this node's own promises. */
function claimsOpenToUs(state: KeepState, nowMs: number): Claim[] {
  if (nowMs < state.quarantineEndMs || state.shutdown !== undefined) return []; // mutant: quarantine/claim
  return Object.entries(state.observed).flatMap(([group, { claim, renewal, released, sinceMs, waitMs }]) => {
    if (abstains(state, group, released)) return []; // mutant: abstainer-claims-nothing
    if (!state.claimable.has(group) || state.leases[group] !== undefined || state.releases[group] !== undefined)
      return [];
    const seenForMs = Math.max(0, nowMs - sinceMs);
    // mutant: wait-claimant/claim
    return claim === 'now' || (claim === 'after' && seenForMs >= waitMs) ? [{ group, renewal, seenForMs }] : [];
  });
}

/** This node's promise that a claim has to wait for (P4). */
function promiseAgainst(state: KeepState, group: string, nowMs: number): { readonly epoch: number } | undefined {
  const promise = runningPromise(state, group, nowMs);
  return promise === undefined || isVoid(promise, state.observed[group]?.released ?? null) ? undefined : promise;
}

/**
 * True while this node is still stopping a group whose lease it has lost. The coordinator may already count that group
 * as gone, and grant one that must not run beside it.
 */
export function isForcingDown(state: KeepState, nowMs: number): boolean {
  return Object.values(state.leases).some(({ phase, deadlineMs }) => phase === 'lost' && nowMs < deadlineMs);
}

/** The claims to report now, by group: only those whose grant this node would accept (P2, P3, P4). */
export function claims(state: KeepState, nowMs: number): Record<string, Claim> {
  if (isForcingDown(state, nowMs)) return {};
  // mutant: wait-for-promise
  const open = claimsOpenToUs(state, nowMs).filter(({ group }) => promiseAgainst(state, group, nowMs) === undefined);
  return Object.fromEntries(open.map((claim) => [claim.group, claim]));
}

/** Groups that only a promise keeps this node from claiming. They reveal an owner that the coordinator has lost. */
export function claimsBlockedByPromise(state: KeepState, nowMs: number): { group: string; epoch: number }[] {
  return Object.entries(state.observed).flatMap(([group, { claim, sinceMs, waitMs }]) => {
    if (state.leases[group] !== undefined || (claim !== 'now' && nowMs - sinceMs < waitMs)) return [];
    const promise = promiseAgainst(state, group, nowMs);
    return promise === undefined ? [] : [{ group, epoch: promise.epoch }];
  });
}

/** Whether these `claimable` groups allow a claim that the present ones do not. */
export function mayClaimNow(state: KeepState, claimable: ReadonlySet<string>, nowMs: number): boolean {
  return Object.keys(claims({ ...state, claimable }, nowMs)).length > Object.keys(claims(state, nowMs)).length;
}

/** Records the reply's view of other nodes' groups, and reports soon if that allows a new claim. */
export function observe(state: KeepState, reply: Reply, nowMs: number): KeepState {
  const observed: Record<string, Observed> = {};
  for (const { group, ...seen } of reply.observed) {
    const known = state.observed[group];
    const same = known !== undefined && known.renewal === seen.renewal;
    const prepared = same && known.claim === seen.claim && known.prepared === true ? { prepared: true } : {};
    // mutant: wait-claimant/measure, wait-claimant/steps
    observed[group] = { ...seen, ...prepared, sinceMs: same ? known.sinceMs : nowMs + CLOCK_GRANULARITY_MS };
  }
  const next = { ...state, observed };
  // a claim that this answer refuses waits for the next report
  const fresh = Object.entries(claims(next, nowMs)).some(
    ([group]) => state.observed[group]?.claim !== 'now' && !reply.refused.some((refusal) => refusal.group === group),
  );
  return fresh ? reportSoon(next, nowMs) : next;
}

/** Each renewal restarts the wait for the owner's lease, counted from when this node receives it. */
export function onRenewals(state: KeepState, renewals: Renewals['renewals'], nowMs: number): KeepState {
  const observed = { ...state.observed };
  for (const { group, renewal } of renewals) {
    const known = observed[group];
    if (known === undefined || known.renewal === renewal) continue;
    // mutant: wait-claimant/reported
    observed[group] = { ...known, renewal, prepared: false, sinceMs: nowMs + CLOCK_GRANULARITY_MS };
  }
  return { ...state, observed };
}
