/**
 * O6: nobody else is granted a paused group (`startBlocker`), so its owner runs it on, however long it is cut off. The owner's report says for how long it
 * may; that is stored before the answer allows it, and T_C is as long. So after the pause nobody gets the group before the owner has heard of its end, or
 * that time has passed.
 */

import type { Status } from '../../../schemas/api/api.ts';
import { ABANDONED_MS } from '../../../schemas/limits.ts';
import { RESTS_PAUSED } from '../../../schemas/wire/abilities.ts';
import type { HeldLease, Report } from '../../../schemas/wire/report.ts';
import { leaseName } from '../model/group-names.ts';
import { supports, withGroup } from '../model/records.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { currentOwner, waitOrigin } from './lease.ts';
import { frozenUntil } from './maintenance.ts';

type CutOff = NonNullable<Status['groups'][string]['cutOff']>;

/** The stored time may be longer than the owner's by this part, and at most by ROUNDED_MS, so that it is not written each second. */
const ROUNDED = 1 / 8;
const ROUNDED_MS = 300_000;

/** The lease with the time that its owner has just reported. @param isOld a later report has arrived already, so this one shortens nothing. */
export function withRest(lease: Lease, told: HeldLease['rest'], isOld: boolean): Lease {
  const { rest: known, ...awake } = lease;
  if (told === undefined) return known === undefined || isOld ? lease : awake; // mutant: rest/overtaken-report
  const leastMs = known === undefined ? 0 : known.forMs - Math.min(known.forMs * ROUNDED, ROUNDED_MS);
  if (!isLonger(lease, told) && (isOld || (told.forMs >= leastMs && told.isKept === known?.isKept))) return lease;
  return { ...awake, rest: { forMs: told.forMs, isKept: told.isKept } };
}

/**
 * A lease of an overtaken report. If the pause is over, the answer allows no rest, and the later report has said what the owner still relies on. A node that
 * leaves relies on any answer.
 */
export function withoutEndedRest(state: ClusterState, held: HeldLease, now: number): HeldLease {
  const group = state.durable.groups[held.group];
  const { rest, ...awake } = held;
  if (group === undefined || rest?.forMs === ABANDONED_MS) return held;
  return frozenUntil(state, group, now) === undefined ? awake : held;
}

/** C7: does the owner rely on the lease for longer than an older copy of the data would know? Then the nodes must be able to recognise that copy. */
export function isLonger({ rest }: Lease, told: HeldLease['rest']): boolean {
  return told !== undefined && told.forMs > (rest?.forMs ?? 0);
}

/** True if the owner has left the cluster with the group running (`holdfast leave`), and nobody has confirmed that it is gone. */
export function isAbandoned(lease: Lease | null): boolean {
  return lease?.rest?.forMs === ABANDONED_MS && lease.provenDeadAt === null && !lease.released;
}

/** What the owner is told with its renewal: for how long the pause lasts. */
export function pauseTold(state: ClusterState, group: GroupRecord, now: number): { readonly pausedMs?: number } {
  const until = frozenUntil(state, group, now);
  if (until === undefined || group.lease === null || !canRest(state, group.lease.owner)) return {};
  return { pausedMs: Math.floor(until - now) };
}

/** Would the owner run the group on if it were cut off now? Undefined: nobody has the group, or it is not paused. */
export function whenCutOff(state: ClusterState, group: GroupRecord, now: number): CutOff | undefined {
  const owner = currentOwner(state, group, now);
  if (owner === undefined || group.lease === null) return undefined;
  const { rest } = group.lease;
  const until = frozenUntil(state, group, now);
  if (rest?.isKept === true) {
    const heardAt = waitOrigin(group.lease, state.volatile.renewals[group.name])?.at ?? now;
    if (heardAt + rest.forMs + group.lease.leaseMs >= (until ?? 0)) return 'runs-on';
  }
  if (until === undefined) return undefined;
  return canRest(state, owner) ? 'unconfirmed' : 'stopped';
}

function canRest({ durable }: ClusterState, node: string): boolean {
  return supports(durable.nodes[node], RESTS_PAUSED);
}

/**
 * Ends the longer wait for a paused group whose owner reports without the lease, or as another incarnation that has its epoch on disk. The wait is L again,
 * which is time for the node to report what still runs there.
 * @param isOld a later report may have arrived already.
 */
export function endRests(before: ClusterState, report: Report, isOld: boolean, now: number): ClusterState {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { name, lease } = group;
    if (lease?.rest === undefined || lease.owner !== report.node) continue;
    // mutant: rest/new-machine, rest/lost
    const isOver =
      lease.incarnation === report.incarnation
        ? !isOld && !report.leases.some((held) => held.group === name && held.epoch === lease.epoch)
        : (report.epochs?.[leaseName(group)] ?? 0) >= lease.epoch;
    // mutant: rest/new-incarnation
    if (isOver)
      state = withGroup(state, { ...group, lease: { ...withRest(lease, undefined, false), suspectSince: now } });
  }
  return state;
}
