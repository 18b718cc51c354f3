/**
 * The coordinator's decisions, as pure functions: `(state, event, now) → {state, effects}`. The Durable Object, `why`, `plan`, `simulate` and the
 * simulator all run them.
 */

export { decide, emptyState, hasDeadline, hasOnlyDeadlines, nextTick, restart } from './decide.ts';
export { type Findings, type Foretold, findingsOf, type Inquiry, inquire } from './documents/examine.ts';
export { asNodesSay } from './documents/group-names.ts';
export { type PlannedChange, planChange } from './documents/plan.ts';
export type * from './events.ts';
export {
  basisOfFailures,
  beginForecast,
  type Forecast,
  failures,
  simulated,
  type WhatIf,
} from './forecast/index.ts';
export { takesSpare } from './leases/adoption.ts';
export { restoredFrom } from './leases/backup.ts';
export { allHeldAt, timingOf } from './leases/lease.ts';
export { shortLeaseErrors } from './leases/short.ts';
export { deletionProblem, membersOf } from './operations/deletion.ts';
export { isNews } from './operations/recall.ts';
export { forgotten, timedOf } from './operations/timed.ts';
export { onTrial } from './operations/trial.ts';
export { memberSince } from './records.ts';
export { buildReply, newestRenewals } from './reply.ts';
export { obstacleToPromotion } from './roles/changes.ts';
export type * from './state.ts';
export { coordinatorPlace, withPlace } from './status/coordinator-place.ts';
export { statusOf, whyOf } from './status/status.ts';
