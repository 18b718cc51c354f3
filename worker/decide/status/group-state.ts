/** Derives each group's state and its reason for `status`, `why` and events. */

import { firstFailingCheckText } from '../../../messages/checks.ts';
import { unstoppedText } from '../../../messages/power.ts';
import { clauses, type Phrase, quote, reasonFrom } from '../../../messages/reason-parts.ts';
import { reasonText } from '../../../messages/reasons.ts';
import { hasCode } from '../../../messages/refusals.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { GroupState } from '../../../schemas/api/api.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { MAX_LEASE_MS } from '../../../schemas/lease-timing.ts';
import { NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { because, namesText, stateText } from '../../../schemas/phrases.ts';
import { RELEASES_ON_REQUEST } from '../../../schemas/wire/capabilities.ts';
import { type CoveredKey, coveredElsewhere, isIncomplete, withheld } from '../leases/exclusive-keys.ts';
import { missingSinceRestore, staleDataBlocker } from '../leases/history.ts';
import { currentOwner, freeAtOnce, isRestarting, remainingMs, timingOf } from '../leases/lease.ts';
import { awaitsFirstReport, hasOwnerRestarted, isGone, liveNode, lostSince, ownerReports } from '../leases/liveness.ts';
import { frozenUntil, haltedReason, startBlocker, unmanagedReason } from '../leases/maintenance.ts';
import { isAbandoned } from '../leases/paused.ts';
import { unfencedNodes } from '../leases/power-off.ts';
import { promisingNodes } from '../leases/voters.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { memoized, memoizedByGroup } from '../model/memo.ts';
import { event } from '../model/outcome.ts';
import { iso, supports, withGroup } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { capabilityViolation } from '../placement/capabilities.ts';
import { firstOwnerBlocker } from '../placement/first-owner.ts';
import { needsMoveOf, needsStatusOf, unmetText } from '../placement/needs.ts';
import { orphanViolation } from '../placement/orphans.ts';
import { bestNode, rank } from '../placement/ranking.ts';
import { notReady } from '../placement/relations.ts';
import { movedResourceWaits, type Wait, waitsOf } from '../reconcile/grant-conditions.ts';
import { handoverProblem } from '../reconcile/handover.ts';
import { replacement } from '../reconcile/needs-failover.ts';
import { awaitsStandby, leavingFirst, reasonToLeave } from '../reconcile/release.ts';
import { everywhereState } from './instances.ts';
import { mayRunOnPromises } from './outage.ts';
import { fencingText, isFenced } from './power.ts';
import { type Shown, shownAs } from './reason-codes.ts';
import { needsOperator, withReplicationState } from './roles.ts';
import { downWhileUnmanaged, lastServed } from './served.ts';

/** The state of a group, and the reason as a code and a text. */
export function groupState(state: ClusterState, group: GroupRecord, now: number): Shown {
  const everywhere = everywhereState(state, group, now);
  if (everywhere !== undefined) return withReplicationState(state, group, everywhere, now);
  const owner = currentOwner(state, group, now);
  // After a coordinator start, a voter may report its promise before the owner reports.
  if (owner !== undefined && state.volatile.nodes[owner] === undefined && isJustStarted(state, now))
    return { state: group.shown };
  const reports = group.lease !== null && ownerReports(state, group.lease, now);
  const voters = reports ? [] : promisingNodes(state, group, now);
  if (voters.length > 0 && group.lease?.provenDeadAt === null && isServed(group.run?.state)) {
    const reason = `${group.lease.owner} does not reach the coordinator and keeps running it on the promise of ${voters.join(', ')}`;
    return shownAs('degraded', 'lives-on-promises', reason);
  }
  if (owner !== undefined && reports) return ownedGroupState(state, group, now);
  const last = owner === undefined ? undefined : lastOwner(state, group, owner, now);
  if (state.durable.config?.groups[group.name] === undefined && group.lease !== null) {
    const ending = last?.ending ?? unreleased(state, group, group.lease, now);
    return shownAs('stopping', 'group-removed', `removed from the configuration; ${ending}`);
  }
  if (group.desired === 'stopped') {
    const code =
      mayRunOnPromises(state, group) || unfencedNodes(state, group).length > 0 ? 'stop-unconfirmed' : 'group-stopped';
    if (last === undefined) return shownAs('stopped', code, `stopped by an operator${noContactText(state, group)}`);
    return shownAs('stopping', last.code, last.ending);
  }
  const blocker = startBlocker(state, group, now) ?? firstOwnerBlocker(state, group, now);
  if (blocker !== undefined) {
    const lost = last === undefined ? '' : `${isAbandoned(group.lease) ? last.ending : last.is}; `;
    const shown = blocker.rule === 'group-halted' ? 'failed' : 'waiting';
    return shownAs(shown, blocker.rule, quote(lost, blocker, { group: group.name }));
  }
  const fencing = state.durable.restored === null ? fencingText(state, group, now) : undefined;
  if (fencing !== undefined) return shownAs('waiting', 'awaits-fencing', fencing);
  const orphan = orphanViolation(state, group, now);
  if (owner === undefined && orphan !== undefined) {
    const reason = `${orphan.holder} ${reasonText(orphan, { group: group.name, node: orphan.holder })}`;
    return shownAs('waiting', orphan.rule, reason);
  }
  const best = bestNode(state, group, now, { exceptOwner: true });
  if (state.durable.restored !== null)
    return shownAs('waiting', 'restored', reasonText({ rule: 'restored', ...missingSinceRestore(state) }));
  const waits = waitReasons(state, group.name, now);
  const wait = waits.map((reason) => reasonText(reason)).join('; ');
  if (last !== undefined && wait !== '') return shownAs('waiting', last.code, `${last.after} it ${wait}`);
  const changing = group.target === null ? 'starting' : 'moving';
  if (wait !== '')
    return shownAs(best !== undefined && isHandedOver(group, waits) ? changing : 'waiting', 'waits-for', wait);
  if (owner !== undefined && last !== undefined) {
    const caveat = mayRunOnPromises(state, group) ? `, unless the voters still have contact with ${owner}` : '';
    if (best !== undefined) return shownAs('waiting', last.code, `${last.after} ${best} takes over${caveat}`);
    const violations = firstViolations(rank(state, group, now, { exceptOwner: true }), group.name);
    return shownAs('waiting', last.code, `${last.after} no other node can take it (`, ...violations, ')');
  }
  if (voters.length > 0 && group.lease !== null && group.lease.provenDeadAt !== null) {
    const dead = group.lease.owner;
    const reason = `${dead} is declared dead; the promise of ${voters.join(', ')} to it must expire (if it does not, ${dead} is still running)`;
    return shownAs('waiting', 'promised', reason);
  }
  const [unfenced] = best === undefined ? [] : unfencedNodes(state, group, best);
  if (unfenced !== undefined) return shownAs('waiting', 'awaits-fencing', unfencedText(state, group, unfenced, now));
  if (best !== undefined && group.lease?.rest !== undefined && !freeAtOnce(group.lease)) {
    const once = atOnceIfOff(group.lease.owner);
    const reason = `${best} takes over when it has waited as long by its own clock, ${once}`;
    return shownAs('waiting', 'claimant-waits', reason);
  }
  if (best !== undefined) return { state: changing };
  const candidates = rank(state, group, now, { exceptOwner: true });
  const awaitsReport = candidates.some((candidate) => candidate.reasons.some((reason) => reason.rule === 'unheard'));
  if (awaitsReport && (group.shown === 'starting' || group.shown === 'moving'))
    return unplaced(group.shown, candidates, group.name);
  const failed = candidates.some((candidate) => candidate.reasons.some((reason) => reason.rule === 'failed-here'));
  // mutant: promotion/needs-person
  if (needsOperator(state, group, candidates, now))
    return unplaced('failed', candidates.map(withPromotionFirst), group.name);
  return unplaced(failed ? 'failed' : 'waiting', candidates, group.name);
}

/** A group that no node can take. If one rule excludes every node, that rule is the code. */
function unplaced(shown: GroupState, candidates: readonly Candidate[], group: string): Shown {
  const [rule = 'not-listed', ...others] = new Set(candidates.map(({ reasons }) => reasons[0]?.rule));
  return shownAs(shown, others.length === 0 ? rule : 'no-eligible-node', ...firstViolations(candidates, group));
}

/** Lists `not-promotable` first, because its text has the command that the operator needs. */
function withPromotionFirst(candidate: Candidate): Candidate {
  const isOfPromotion = (reason: Reason) => hasCode(reason, 'not-promotable');
  const isAway = candidate.reasons.some(({ rule }) => rule === 'lost' || rule === 'standby');
  const reasons = candidate.reasons.toSorted((a, b) => Number(isOfPromotion(b)) - Number(isOfPromotion(a)));
  return isAway ? candidate : { ...candidate, reasons };
}

/** True if the group was released cleanly and waits only for groups in transition, as during a drain. */
function isHandedOver({ lease }: GroupRecord, waits: readonly Reason[]): boolean {
  if (lease?.released !== true || lease.forced === true || lease.failed === true) return false;
  return areChanging(waits);
}

function areChanging(waits: readonly Reason[]): boolean {
  return waits.every((reason) => reason.rule === 'waits-for' && CHANGING.includes(reason.state));
}

const CHANGING: readonly string[] = ['starting', 'stopping', 'moving'];

const isJustStarted = (state: ClusterState, now: number) => now - state.volatile.startedAt <= timingOf(state).leaseMs;

/** Text fragments for a silent owner whose lease may still be valid. The caller appends the next step to `after`. */
function lastOwner(state: ClusterState, group: GroupRecord, owner: string, now: number) {
  if (isAbandoned(group.lease)) {
    const is = `${owner} has left the cluster and may still run it`;
    const ending = `${is}; when it is stopped there, \`holdfast confirm-dead ${owner}\``;
    return { code: 'owner-left', is, ending, after: `${ending}; then` } as const;
  }
  const lost = goneText(state, owner);
  // An older agent reports the pause extension as its lease duration.
  const isLong = group.lease?.rest !== undefined || (group.lease?.leaseMs ?? 0) > MAX_LEASE_MS;
  const another = liveNode(state, owner) !== undefined && lostSince(state, owner, now) === undefined;
  const isUnfenced = !another && unfencedNodes(state, group).includes(owner);
  if (!isLong || group.lease?.provenDeadAt !== null) {
    const is = another ? `${owner} has restarted` : lost;
    const code = another ? 'owner-restarted' : 'owner-lost';
    const after = `${is}; when its lease has expired${isUnfenced ? ' and it is proven off' : ''},`;
    return { code, is, ending: `${is}; its lease must expire`, after } as const;
  }
  const who = another ? `another machine reports as ${owner}; the one before is lost` : lost;
  const isFrozen = frozenUntil(state, group, now) !== undefined;
  const is = `${who} and may still run it${isFrozen ? '' : ', as it does not know that the pause is over'}`;
  const at = iso(now + remainingMs(state, group, now));
  const ending = `${is}; its lease expires at ${at}, ${atOnceIfOff(owner)}`;
  const after = `${ending}; then${isUnfenced ? ', once it is proven off,' : ''}`;
  return { code: another ? 'owner-replaced' : 'pause-extension', is, ending, after } as const;
}

/** Describes the wait for a silent owner. Undefined if the owner reports, or there is none. */
export function silenceOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || awaitsFirstReport(state, owner, now)) return undefined;
  if (group.lease !== null && ownerReports(state, group.lease, now)) return undefined;
  return lastOwner(state, group, owner, now).ending;
}

const atOnceIfOff = (owner: string) =>
  `or at once after \`holdfast confirm-dead ${owner}\` (only if it is switched off)`;

/** How many groups of a dependency chain are named. */
const CHAIN_SHOWN = 4;
const WAIT_DETAIL_CHARACTERS = 400;

export function waitReasons(state: ClusterState, name: string, now: number, node?: string): Reason[] {
  return waitsOf(state, name, now, node).map((wait) => explainWait(state, wait, now));
}

/** Adds the state of the awaited group, and the reason for that state. */
export function explainWait(state: ClusterState, wait: Wait, now: number): Reason {
  if (wait.for === 'release') return heldText(state, wait, now);
  const { group } = wait;
  if (wait.for === 'dependency') {
    const detail = chainText(state, group, now)?.slice(0, WAIT_DETAIL_CHARACTERS);
    return {
      rule: 'waits-for',
      group,
      state: shownOf(state, group, now).state,
      ...(detail !== undefined && { detail }),
    };
  }
  const other = state.durable.groups[group];
  const off = other && unmanagedReason(state, other, now);
  const detail = `a resource that has moved there from ${wait.from} does not run yet${because(off && reasonText(off, { group }))}`;
  // Use the stored state, because the current one may depend on the waiting group.
  return { rule: 'waits-for', group, state: other?.shown ?? 'stopped', detail };
}

function heldText(state: ClusterState, { key, group: name, owner, perhaps }: CoveredKey, now: number): Reason {
  const group = state.durable.groups[name];
  const silent = isGone(state, owner, now);
  const off = silent || group === undefined ? undefined : unmanagedReason(state, group, now);
  const why = off === undefined ? '' : `: ${reasonText(off, { group: name })}`;
  const advice = silent ? `; if ${owner} is switched off: \`holdfast confirm-dead ${owner}\`` : why;
  const what = perhaps === true ? `a disk that may be ${key}` : `its ${key}`;
  const detail = `${owner} has not released ${what} yet${advice}`;
  return { rule: 'waits-for', group: name, state: group?.shown ?? 'stopping', detail };
}

interface Chain {
  /** The first groups of the chain; each waits for the next. */
  readonly names: readonly string[];
  readonly length: number;
  readonly last: string;
  readonly end: Shown;
}

const chainOf = memoized((state, name, now): Chain => {
  const shown = shownOf(state, name, now);
  const next = shown.state === 'waiting' ? notReady(state, name, now)[0] : undefined;
  if (next === undefined) return { names: [name], length: 1, last: name, end: shown };
  const { names, length, last, end } = chainOf(state, next, now);
  return { names: [name, ...names].slice(0, CHAIN_SHOWN + 1), length: length + 1, last, end };
});

function chainText(state: ClusterState, first: string, now: number): string | undefined {
  const { names, length, last, end } = chainOf(state, first, now);
  if (length === 1) return end.reason;
  const shown =
    length <= CHAIN_SHOWN + 1
      ? names.slice(1)
      : [...names.slice(1, CHAIN_SHOWN - 1), `${length - CHAIN_SHOWN} others and in the end ${last}`];
  const why = end.reason === undefined ? '' : ` (${end.reason})`;
  return `for ${shown.join(', which waits for ')}, which ${stateText(end.state)}${why}`;
}

const shownOf = memoizedByGroup({ state: 'stopped' }, groupState);

/** Why an expired lease of a removed group is still on record. */
function unreleased(state: ClusterState, group: GroupRecord, lease: Lease, now: number): string {
  const { owner } = lease;
  if (ownerReports(state, lease, now)) {
    const isAsked = supports(state.durable.nodes[owner], RELEASES_ON_REQUEST);
    return `${owner} has not released it${isAsked ? ' yet' : ', and its agent is too old to be asked: upgrade that, or reboot the node'}`;
  }
  if (lease.barred[owner] !== undefined && lostSince(state, owner, now) === undefined)
    return `${owner} has joined again, and the machine that had that name may still run it; if that is off, \`holdfast confirm-dead ${owner}\``;
  return `${goneText(state, owner)}${noContactText(state, group)}`;
}

/** F6: why a takeover waits for a node that fencing does not apply to. */
function unfencedText(state: ClusterState, group: GroupRecord, owner: string, now: number): string {
  const { lease } = group;
  if (lease === null || group.orphanedOn?.includes(owner))
    return `${owner} had it without a lease, and has not verified that it has stopped; see \`holdfast doctor\` there`;
  const isPresent = state.durable.nodes[owner]?.removed === false && lostSince(state, owner, now) === undefined;
  if (isPresent && !hasOwnerRestarted(state, lease)) return unreleased(state, group, lease, now);
  const is = isPresent ? `${owner} has restarted` : goneText(state, owner);
  return `${is}, and has not reported the group stopped; if the machine that ran it is off, \`holdfast confirm-dead ${owner}\``;
}

function goneText(state: ClusterState, owner: string): string {
  if (state.volatile.assumedDown?.includes(owner)) return `${owner} would be lost`;
  if (isDeclaredDead(state, owner)) return `${owner} was ${isFenced(state, owner) ? 'proven off' : 'declared dead'}`;
  if (state.durable.nodes[owner]?.removed === true) return `${owner} was removed`;
  return state.volatile.nodes[owner]?.ended === 'retired' ? `the agent of ${owner} ended` : `${owner} is lost`;
}

/** A caveat for a stopped group whose owner may not have received the order. */
function noContactText(state: ClusterState, group: GroupRecord): string {
  const [unfenced] = unfencedNodes(state, group);
  if (unfenced !== undefined) return `; ${unstoppedText(unfenced)}`;
  if (group.lease === null || !mayRunOnPromises(state, group)) return '';
  const { owner } = group.lease;
  return `; ${owner} has not reported since, and stops it as soon as it reaches the coordinator or its voters do not answer it`;
}

export function isDeclaredDead(state: ClusterState, node: string): boolean {
  return (state.durable.nodes[node]?.declaredDead ?? null) !== null && liveNode(state, node) === undefined;
}

export const violationsText = (candidates: readonly Candidate[], group: string): string =>
  reasonFrom(...firstViolations(candidates, group)).reason;

/** The first violation of each node. */
function firstViolations(candidates: readonly Candidate[], group: string): Phrase[] {
  if (candidates.length === 0) return ['no node in its `on` list'];
  const failed = failedAlike(candidates, group);
  if (failed !== undefined) return [failed];
  return clauses(
    candidates.map(({ node, reasons }) => quote(`${node} `, reasons[0] ?? { rule: 'not-listed' }, { group, node })),
  );
}

/** One sentence for a resource that has failed on every node with the same error. */
function failedAlike(candidates: readonly Candidate[], group: string): Phrase | undefined {
  const failures = candidates.flatMap(({ reasons: [first] }) => (first?.rule === 'failed-here' ? [first] : []));
  const [last] = failures.toSorted((a, b) => b.since.localeCompare(a.since));
  const isAlike = failures.every(({ resource, detail }) => resource === last?.resource && detail === last.detail);
  if (last === undefined || !isAlike || failures.length < Math.max(2, candidates.length)) return undefined;
  const until = failures.flatMap((one) => one.until ?? []).toSorted()[0];
  const reason: Reason = { ...last, ...(until === undefined ? {} : { until }) };
  return quote(`${namesText(candidates.map(({ node }) => node))} `, reason, { group });
}

function ownedGroupState(state: ClusterState, group: GroupRecord, now: number): Shown {
  const run = group.run?.epoch === group.lease?.epoch ? group.run : null;
  if (group.halt?.kind === 'hold')
    return shownAs('failed', 'group-halted', quote('', haltedReason(group.halt), { group: group.name }));
  const order = reasonToLeave(state, group.name, now);
  const others = order === undefined ? [] : leavingFirst(state, group.name, now);
  const until = others.length === 0 ? '' : `; ${others.join(', ')} ${others.length === 1 ? 'stops' : 'stop'} first`;
  const moves = group.target !== null || needsMoveOf(state, group) !== undefined;
  if (order !== undefined && isServed(run?.state) && awaitsStandby(state, group.name, now)) {
    const problem = handoverProblem(state, group.name);
    const waits = `${order}, but it keeps running here until a standby has caught up${because(problem)}`;
    return shownAs(problem === undefined && run?.state === 'running' ? 'running' : 'degraded', 'awaits-standby', waits);
  }
  if (order !== undefined) return shownAs(moves ? 'moving' : 'stopping', 'releasing', `${order}${until}`);
  if (run === null) return { state: group.target === null ? 'starting' : 'moving' };
  const by = isRestarting(state, group, now) ? 'an operator restarts it' : undefined;
  const why = run.reason ?? by;
  const code = run.reason === undefined ? 'restarting' : 'owner-reported';
  const reported = (shown: GroupState) => (why === undefined ? { state: shown } : shownAs(shown, code, why));
  switch (run.state) {
    case 'running':
    case 'degraded': {
      const reason = run.reason ?? firstFailingCheckText(run.resources);
      const missing = stillMissing(state, group, now) ?? unsupportedState(state, group, now, reason);
      if (missing !== undefined) return missing;
      if (isIncomplete(state, group, now)) return { state: 'starting' };
      const cause = run.reason === undefined ? 'check-failing' : 'owner-reported';
      const shown = reason === undefined ? { state: run.state } : shownAs(run.state, cause, reason);
      return unmetNeedsState(state, group, now) ?? shown;
    }
    case 'held':
      // The hold was cleared, and the owner learns that at its next renewal.
      return { state: 'starting' };
    case 'starting':
      return deferredStart(state, group, now) ?? reported(group.target === null ? 'starting' : 'moving');
    case 'stopping':
    case 'stopped':
    case 'failed':
      return reported('stopping');
    default:
      return run.state satisfies never;
  }
}

/** A group whose owner defers its starts is `waiting`, unless the awaited groups are in transition. */
function deferredStart(state: ClusterState, group: GroupRecord, now: number): Shown | undefined {
  const waits = movedResourceWaits(state, group.name, now).map((wait) => explainWait(state, wait, now));
  if (waits.length === 0) return undefined;
  const reason = waits.map((wait) => reasonText(wait)).join('; ');
  return shownAs(areChanging(waits) ? 'starting' : 'waiting', 'waits-for', reason);
}

/** The state of a group whose owner does not meet its needs. It is degraded after `NEEDS_STEADY_MS`. */
function unmetNeedsState(state: ClusterState, group: GroupRecord, now: number): Shown | undefined {
  const owner = group.lease?.owner ?? '';
  const found = needsStatusOf(state, group.name, owner);
  if (found.is !== 'unfit') return undefined;
  const next = replacement(state, group, now);
  const then =
    next === undefined
      ? 'it stays there until another node can take it'
      : `${next.node} takes it at ${iso(next.from)}, if it meets them until then`;
  const isDegraded = group.run?.state === 'degraded' || now - found.since >= NEEDS_STEADY_MS;
  const needs = found.unmet.map((need) => {
    const quotes = { node: owner, resource: need.resource, detail: need.reason };
    return { text: unmetText([need]), brief: `\`${need.resource}\``, quotes };
  });
  const since = { text: `since ${iso(found.since)} `, brief: '', quotes: needs[0]?.quotes };
  const phrases = [since, `${owner} does not meet `, ...clauses([...needs, then])];
  return shownAs(isDegraded ? 'degraded' : 'running', 'need-unmet', ...phrases);
}

/** The state of a group whose owner's agent is too old for a part of it. */
function unsupportedState(state: ClusterState, group: GroupRecord, now: number, reported?: string): Shown | undefined {
  const node = group.lease?.owner ?? '';
  const violation = capabilityViolation(state, group.name, node);
  if (violation === undefined) return undefined;
  const refusal = quote(`${node} `, violation, { group: group.name, node });
  const rest = `, or move the group to a newer agent${reported === undefined ? '' : `; ${reported}`}`;
  return shownAs(isIncomplete(state, group, now) ? 'waiting' : 'degraded', 'owner-too-old', refusal, rest);
}

/** Why the owner does not run the whole group yet: another lease covers the rest. */
function stillMissing(state: ClusterState, group: GroupRecord, now: number): Shown | undefined {
  if (group.lease?.things === undefined) return undefined;
  const held = coveredElsewhere(state, group, now, group.lease.owner);
  if (held.length > 0)
    return shownAs('starting', 'waits-for', held.map((one) => reasonText(heldText(state, one, now))).join('; '));
  const blocker = withheld(state, group).size === 0 ? undefined : staleDataBlocker(state, now);
  return blocker === undefined ? undefined : shownAs('starting', blocker.rule, reasonText(blocker));
}

export function updateGroupStates(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const group of Object.values(before.durable.groups)) {
    const { state: shown, reason } = groupState(before, group, now);
    const lastServedAt = lastServed(before, group, shown, now);
    if (shown === group.shown && lastServedAt === group.lastServedAt) continue;
    const { lastServedAt: _, lastServedBy = group.lease?.owner, ...known } = group;
    const unserved = lastServedAt === undefined ? {} : { lastServedAt, lastServedBy };
    state = withGroup(state, { ...known, ...unserved, shown, since: shown === group.shown ? group.since : now });
    if (group.shown === 'failed') effects.push(...retried(state, group, now));
    // A degraded group can lose or regain service without changing its state.
    if (shown === group.shown && shown !== 'degraded') continue;
    const down = shown === 'degraded' ? downWhileUnmanaged(before, group, now) : [];
    const about = { group: group.name, epoch: group.lease?.epoch };
    const node = group.lease?.owner;
    if (down.length > 0) effects.push(event(now, 'group.degraded/unmanaged', { ...about, node, down }));
    else if (shown === 'running') effects.push(event(now, 'group.running', { ...about, node }));
    else if (shown === 'degraded') effects.push(event(now, 'group.degraded', { ...about, node, reason }));
    else if (shown === 'stopped') effects.push(event(now, 'group.stopped', about));
    // A hold has its own event.
    else if (shown === 'waiting' || (shown === 'failed' && group.halt?.kind !== 'hold'))
      effects.push(event(now, `group.${shown}`, { ...about, reason }));
  }
  return { state, effects };
}

/** The event for a retry of a group that had failed everywhere. The node may have got the lease in the same step. */
function retried(state: ClusterState, group: GroupRecord, now: number): Effect[] {
  const node = currentOwner(state, group, now) ?? bestNode(state, group, now, { exceptOwner: true });
  const failure = node === undefined ? undefined : group.failures[node];
  if (node === undefined || failure === undefined || now < failure.until) return [];
  const { count, at, reason } = failure;
  return [event(now, 'group.retried', { node, group: group.name, failures: count, failedAt: iso(at), reason })];
}
