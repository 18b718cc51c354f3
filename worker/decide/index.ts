/**
 * The coordinator's decisions, as pure functions: `(state, event, now) → {state, effects}`. The Durable Object, `why`, `plan`, `simulate` and the
 * simulator all run them.
 */

export { statusOf, whyOf } from './cluster-status.ts';
export { hasDeadline, hasOnlyDeadlines, nextTick } from './controllers.ts';
export { decide, emptyState, restart } from './decide.ts';
export { restoreBlocker } from './documents/after-restore.ts';
export { type PlannedChange, planChange } from './documents/plan.ts';
export {
  evaluatePreflight,
  type PreflightPlan,
  type PreflightResults,
  planPreflight,
} from './documents/preflight.ts';
export { roleChangeBlocker } from './documents/role-changes.ts';
export type { WhatIf } from './forecast/assume.ts';
export { basisOfFailures, failures, simulated } from './forecast/failures.ts';
export { beginForecast, type Forecast } from './forecast/forecast.ts';
export { slotBlockers } from './forecast/slot.ts';
export { allHeldAt, timingOf } from './leases/lease.ts';
export { shortLeaseErrors } from './leases/short.ts';
export type * from './model/events.ts';
export { leaseNameOf } from './model/group-names.ts';
export { withJoinedNode } from './model/outcome.ts';
export { iso, memberSince, membersOf } from './model/records.ts';
export type * from './model/state.ts';
export { adoptsSnapshot, lostOperationEvents, timedOf } from './operations/adoption.ts';
export { restoredFrom } from './operations/backup.ts';
export { deletionProblem } from './operations/deletion.ts';
export { isNewerProof } from './operations/recall.ts';
export { onTrial } from './operations/trial.ts';
export { buildReply, emptyReply, newestRenewals } from './reply.ts';
export { coordinatorPlace, withPlace } from './status/coordinator-place.ts';
export type { GroupCode } from './status/reason-codes.ts';
export { shownSlot, slotViewOf } from './status/slot.ts';
