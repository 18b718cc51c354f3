/**
 * When a node is granted a group (C2, C6, C7, C8). The same list of conditions says whether a node is told to claim the group (`mayClaim`), and why
 * its claim is refused (`claimRefusal`).
 */

import { refuses } from '../../../messages/refusals.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import type { Observation } from '../../../schemas/wire/reply.ts';
import type { Claim, Report } from '../../../schemas/wire/report.ts';
import { runsEverywhere } from '../instances/instances.ts';
import { missingSinceRestore, unheardInDoubt } from '../leases/history.ts';
import { claimProblem, currentOwner, freeAtOnce, isSuperseded, timingOf } from '../leases/lease.ts';
import { startBlocker } from '../leases/maintenance.ts';
import { type CoveredThing, coveredElsewhere } from '../leases/things.ts';
import { objectionByVoters, promisingNodes } from '../leases/voters.ts';
import { memoized } from '../model/memo.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { apartOn } from '../placement/displacement.ts';
import { firstOwnerBlocker, othersYetToChoose, yetToLook } from '../placement/first-owner.ts';
import { outlookOf } from '../placement/outlook.ts';
import { awaitedGroups } from '../placement/prerequisites.ts';
import { chosen, rank } from '../placement/ranking.ts';
import { notReady } from '../placement/relations.ts';
import { objectionsByGroups } from '../placement/rules.ts';

interface Claimant {
  readonly state: ClusterState;
  readonly group: GroupRecord;
  readonly node: string;
  readonly now: number;
  readonly candidates: () => readonly Candidate[];
  /** Left out: the node only asks whether to claim. */
  readonly claim?: Claim;
}

/** @returns what keeps this node from the group; empty: nothing does. */
type Condition = (claimant: Claimant) => readonly (Reason | Wait)[];

/**
 * What a node is told while the condition is not met. `never`: not to claim. `claim`: to claim all the same. Then its next claim is granted as soon as
 * the condition is met; and a node that has promised to keep out reports that only of groups that it would claim (P4).
 */
type Told = 'never' | 'claim';

const OF_THE_GROUP: readonly (readonly [Told, Condition])[] = [
  ['never', needsNoLease],
  ['never', isStopped],
  ['never', isKeptDown],
  ['never', isRestored], // mutant: history
];

/** In the order in which a refusal names them. */
const CONDITIONS: readonly (readonly [Told, Condition])[] = [
  ...OF_THE_GROUP,
  ['claim', mayHaveUnknownLease], // mutant: doubt
  ['never', waitsForOthers],
  ['claim', isLeased],
  ['claim', mayRunElsewhereInParts], // mutant: old-data/claims
  ['claim', runsOnPromises], // mutant: kept-out
  ['claim', isNoVoter], // mutant: eligible
  ['never', isNotBest],
  ['never', isNotApart], // mutant: gives-way/released-first
  ['claim', mayRunUnleased],
];

/** @returns what the node is told about claiming a group that it does not renew. */
export function mayClaim(state: ClusterState, group: GroupRecord, report: Report, now: number): Observation['claim'] {
  const { node } = report;
  const candidates = () => successorsOf(state, group.name, now);
  const allow = (conditions: typeof CONDITIONS) =>
    conditions.every(
      ([told, unmet]) => told === 'claim' || unmet({ state, group, node, now, candidates }).length === 0,
    );
  // its grant may have been lost on the way; but where another node should have the group by now, that lease is left to run out
  if (isOwnLease(state, group, report))
    return allow(OF_THE_GROUP) && chosen(rank(state, group, now)) === node ? 'now' : 'never';
  if (!allow(CONDITIONS)) return 'never';
  return freeAtOnce(group.lease) ? 'now' : 'after';
}

/**
 * @returns who could take the group over from its owner, best first. C7: an owner by old data, of which a later epoch was seen, has to be granted the
 * group anew like everybody else; it is where nobody else can take it.
 */
export function successors(state: ClusterState, group: GroupRecord, now: number): Candidate[] {
  const others = rank(state, group, now, { exceptOwner: true });
  return chosen(others) === undefined && isSuperseded(state, group) ? rank(state, group, now) : others;
}

/** Every node that reports is told of every group: the replies of one commit share this. */
const successorsOf = memoized((state, name, now): readonly Candidate[] => {
  const group = state.durable.groups[name];
  return group === undefined ? [] : successors(state, group, now);
});

/** @returns why the claim is refused; empty: it is granted. */
export function claimRefusal(claimant: Claimant): ReturnType<Condition> {
  for (const [, unmet] of CONDITIONS) {
    const reasons = unmet(claimant);
    if (reasons.length > 0) return reasons;
  }
  return [];
}

/** Is this the lease of the group, granted to this very incarnation? */
function isOwnLease(
  state: ClusterState,
  group: GroupRecord,
  { node, incarnation }: Report,
): group is GroupRecord & { readonly lease: Lease } {
  const { lease } = group;
  if (lease === null || lease.released || lease.provenDeadAt !== null || isSuperseded(state, group)) return false;
  return lease.owner === node && lease.incarnation === incarnation; // mutant: incarnation/claim
}

/**
 * Is the claim answered by the same grant again, because the first answer was lost? C7: not while somebody else may have been granted the group since,
 * by data that is lost. Nor where the lease has run out, and what the group may not run beside has come to the node meanwhile.
 */
export function isRepeated(
  state: ClusterState,
  group: GroupRecord,
  report: Report,
  now: number,
): group is GroupRecord & { readonly lease: Lease } {
  if (!isOwnLease(state, group, report) || startBlocker(state, group, now) !== undefined) return false;
  // mutant: restored/repeat
  if (state.durable.restored !== null || unheardInDoubt(state, now, { repeated: true }).length > 0) return false;
  if (currentOwner(state, group, now) !== undefined) return true;
  const { node } = report;
  return (
    objectionsByGroups(state, group, node, now, { outlook: outlookOf(state, now) }).length +
      apartOn(state, group.name, node, now).length ===
    0
  );
}

function needsNoLease({ state, group }: Claimant): Reason[] {
  return runsEverywhere(state, group.name) ? [refuses('no-lease-needed', 'everywhere', 'it needs no lease')] : [];
}

function isStopped({ group }: Claimant): Reason[] {
  return group.desired === 'stopped' ? [{ rule: 'group-stopped' }] : [];
}

function isKeptDown({ state, group, now }: Claimant): Reason[] {
  return listed(startBlocker(state, group, now) ?? firstOwnerBlocker(state, group, now)); // mutant: first-owner/refused
}

function isRestored({ state }: Claimant): Reason[] {
  return state.durable.restored === null ? [] : [{ rule: 'restored', ...missingSinceRestore(state) }];
}

/** C7: a lease that this data does not know of may still begin. */
function mayHaveUnknownLease({ state, group, now }: Claimant): Reason[] {
  return freeAtOnce(group.lease) ? unheard(state, now, unheardInDoubt(state, now)) : [];
}

/** C8, `after`, `with`. */
function waitsForOthers({ state, group, node, now }: Claimant): Wait[] {
  return waitsOf(state, group.name, now, node);
}

function isLeased({ state, group, now, claim }: Claimant): Reason[] {
  if (claim === undefined) return [];
  return listed(claimProblem(group, state.volatile.renewals[group.name], claim, timingOf(state), now));
}

/**
 * C8: by a document that was lost, the owner of any other group may have been given something of this one. A lease that has run out covers nothing.
 */
function mayRunElsewhereInParts({ state, group, now }: Claimant): Reason[] {
  const leases = Object.values(state.durable.groups).flatMap(({ name, lease }) =>
    name === group.name || lease === null || lease.released || lease.expired === true ? [] : [lease],
  );
  const owners = unheardInDoubt(state, now).filter((node) => leases.some(({ owner }) => owner === node));
  return unheard(state, now, owners);
}

function runsOnPromises({ state, group, now }: Claimant): Reason[] {
  const voters = promisingNodes(state, group, now);
  if (group.lease === null || voters.length === 0) return [];
  return [{ rule: 'lives-on-promises', owner: group.lease.owner, voters }];
}

/** C3, C6. */
function isNoVoter({ group, node }: Claimant): Reason[] {
  const objection = objectionByVoters(group.lease, node);
  return objection === undefined ? [] : [objection];
}

function isNotBest({ node, candidates }: Claimant): readonly Reason[] {
  const ranked = candidates();
  const best = chosen(ranked);
  if (best === node) return [];
  const own = ranked.find((candidate) => candidate.node === node);
  if (own === undefined) return [{ rule: 'not-listed' }];
  return own.eligible && best !== undefined ? [{ rule: 'better-candidate', node: best }] : own.reasons;
}

/** The best node may be one that another group has yet to leave for this one. */
function isNotApart({ state, group, node, now }: Claimant): Reason[] {
  return apartOn(state, group.name, node, now).map((other) => ({ rule: 'not-apart', group: other }));
}

/** It never had an owner, and may run somewhere all the same; so may a group that it goes by. */
function mayRunUnleased({ state, group, now }: Claimant): Reason[] {
  return listed(yetToLook(state, group, now) ?? othersYetToChoose(state, group, now));
}

const listed = (reason: Reason | undefined): Reason[] => (reason === undefined ? [] : [reason]);

function unheard({ volatile }: ClusterState, now: number, waitingFor: string[]): Reason[] {
  return waitingFor.length === 0 ? [] : [{ rule: 'instance-new', waitingFor, remainingMs: volatile.doubtUntil - now }];
}

// What a group waits for before it may be granted. This is a safety condition of the grant: see C8 in docs/protocol.md.

/** `group` is the one that is waited for. */
export type Wait =
  /** C8: its lease still covers a resource of the waiting group. */
  | ({ readonly for: 'release' } & CoveredThing)
  /** `after` or `with` names it, and it does not run. */
  | { readonly for: 'dependency'; readonly group: string }
  /** A resource has moved there from the waiting group, and does not run yet. */
  | { readonly for: 'moved-resource'; readonly group: string; readonly from: string };

/** @param node the one that is to run the group; by default any. */
export function waitsOf(state: ClusterState, name: string, now: number, node?: string): Wait[] {
  const group = state.durable.groups[name];
  const held = group === undefined ? [] : coveredElsewhere(state, group, now, node);
  const unready = notReady(state, name, now);
  return [
    ...held.map((one): Wait => ({ for: 'release', ...one })),
    ...unready.map((other): Wait => ({ for: 'dependency', group: other })),
    ...movedResourceWaits(state, name, now).filter((wait) => !unready.includes(wait.group)),
  ];
}

export function movedResourceWaits(state: ClusterState, from: string, now: number): Wait[] {
  const { groups } = state.durable;
  const awaited = groups[from] === undefined ? [] : awaitedGroups(state, groups[from], now);
  return awaited
    .filter((group) => groups[group] !== undefined)
    .map((group) => ({ for: 'moved-resource', group, from }));
}
