/** C2: grants a group to the node that claims it, or refuses the claim and records why. */

import { reasonText } from '../../../messages/reasons.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { Grant } from '../../../schemas/wire/reply.ts';
import type { Claim, Report } from '../../../schemas/wire/report.ts';
import { withCountedLease } from '../leases/auto-lease.ts';
import { lastHeldAt, leaseAvailability, nextEpoch, timingOf } from '../leases/lease.ts';
import { hostOfLease } from '../leases/power-off.ts';
import { baseAfter, firstVoters, newestVoters } from '../leases/voters.ts';
import type { NewDecision, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withGroup, withLease, withRenewals } from '../model/records.ts';
import type { ClusterState, Lease, Volatile } from '../model/state.ts';
import { alreadyRunning } from '../placement/already-running.ts';
import type { Wait } from './grant-conditions.ts';
import { bestSuccessor, type Claimant, claimRefusal, isRepeated, successors } from './grant-conditions.ts';
import { orderBehindGrant } from './operator-orders.ts';

type ClaimOutcome = Outcome & {
  readonly grant?: Grant;
  readonly refusal?: string;
  /** If a refusal was recorded: its entry for `Volatile.lastRefusals`. */
  readonly record?: { readonly key: string; readonly signature: string };
};

/** @param explain describes a wait for the record of a refusal. */
export function onClaim(
  before: ClusterState,
  report: Report,
  claim: Claim,
  now: number,
  recorded: Volatile['lastRefusals'],
  explain: (wait: Wait) => Reason,
): ClaimOutcome {
  const group = before.durable.groups[claim.group];
  const config = before.durable.config?.groups[claim.group];
  if (group === undefined || config === undefined)
    return { state: before, effects: [], refusal: reasonText({ rule: 'group-removed' }) };
  if (isRepeated(before, group, report, now)) {
    // a repeated claim counts as a renewal, so the takeover wait of other nodes restarts
    const renewed = withRenewals(before, [{ group: group.name }], now); // mutant: repeat-renews
    const { lease } = group;
    const leaseMs = Math.max(lease.leaseMs, report.leaseMs);
    const same = lease.suspectSince === null && lease.leaseMs === leaseMs && lease.expired !== true;
    const counted = withCountedLease(renewed, lease.leaseMs, leaseMs);
    const state = same ? renewed : withLease(counted, group, { suspectSince: null, leaseMs, expired: false });
    return { state, effects: [], grant: grantOf(lease, group.name) };
  }

  const best = bestSuccessor(before, group, now);
  const claimant = { state: before, group, node: report.node, now, best, claim };
  const reasons = claimRefusal(claimant).map((unmet) => ('for' in unmet ? explain(unmet) : unmet));
  if (reasons.length > 0) return refuse(claimant, reasons, recorded);

  const { lease } = group;
  const timing = timingOf(before);
  const state = leaseAvailability(lease, before.volatile.renewals[group.name], timing, now);
  const cause = state.free ? state.cause : 'lease-expired';
  const granted: Lease = {
    owner: report.node,
    incarnation: report.incarnation,
    epoch: nextEpoch(before, group),
    voters: firstVoters(before, group, report.node, now),
    pendingVoters: null,
    ...baseAfter(lease), // mutant: confirm/base
    barred: {},
    followsRelease: lease?.released === true ? lease.epoch : null, // mutant: void-by-release/grant
    grantedAt: now,
    leaseMs: report.leaseMs, // mutant: takeover-length/granted
    confirmedAt: null,
    released: false,
    suspectSince: null,
    provenDeadAt: null,
    ...(config.powerFenced && { host: hostOfLease(before, group.name, report) }),
    ...(lease === null || cause === 'first-start'
      ? {}
      : { before: { owner: lease.owner, how: cause === 'released' && lease.forced === true ? 'forced' : cause } }),
  };
  const counted = withCountedLease(before, 0, granted.leaseMs);
  const leased = withGroup(counted, { ...group, lease: granted, run: null, halt: null });
  const next = withRenewals(leased, [{ group: group.name }], now);
  const candidates = successors(before, group, now);
  const mine = candidates.find((candidate) => candidate.node === report.node);
  const { lastServedAt, lastServedBy } = group;
  const served = { lastRenewalAt: lastHeldAt(before, group), lastServedAt, lastServedBy };
  const about = { group: group.name, node: report.node, epoch: granted.epoch };
  const decision: NewDecision = {
    ...about,
    kind: 'grant',
    cause,
    from: lease?.owner,
    ...(lease?.fenced && { fenced: lease.fenced }),
    order: orderBehindGrant(before, group, report.node),
    reasons: mine?.reasons ?? [],
    candidates,
    ...served,
    ...(lease?.stops === undefined ? {} : { stops: lease.stops }),
    at: now,
  };
  const severity = cause === 'lease-expired' || cause === 'declared-dead' ? 'warning' : 'info';
  const from = lease?.owner === report.node ? undefined : lease?.owner;
  const adopted = alreadyRunning(before, group, report.node, now);
  const effects = [
    { kind: 'decision', decision } as const,
    event(now, 'group.granted', { ...about, severity, cause, from, adopted, fencedVia: lease?.fenced?.via }),
  ];
  return { state: next, effects, grant: grantOf(granted, group.name) };
}

function grantOf(lease: Lease, group: string): Grant {
  const { epoch, incarnation, followsRelease } = lease;
  return { group, epoch, incarnation, voters: newestVoters(lease), released: followsRelease };
}

/** A node repeats a refused claim every second: it is recorded again when the reasons change. */
function refuse(claimant: Claimant, reasons: readonly Reason[], recorded: Volatile['lastRefusals']): ClaimOutcome {
  const { state, group, node, now } = claimant;
  const text = reasons.map((reason) => reasonText(reason)).join('; ');
  const key = `${group.name}/${node}`;
  const signature = `${group.lease?.epoch ?? 0} ${reasons.map((reason) => reason.rule).join(' ')}`;
  if (recorded[key] === signature) return { state, effects: [], refusal: text };
  const about = { group: group.name, node, epoch: group.lease?.epoch ?? 0 };
  const lastRenewalAt = lastHeldAt(state, group);
  const candidates = successors(state, group, now);
  const decision: NewDecision = { ...about, kind: 'refusal', reasons, candidates, lastRenewalAt, at: now };
  return { state, record: { key, signature }, effects: [{ kind: 'decision', decision }], refusal: text };
}
