/** This node's leases: claims, renewals, expiry, and their enforcement by the guard. */
export { Announcer, type Broken } from './announcements.ts';
export { capabilitiesWith, NodeFencing, type NodeFencingOptions } from './fencing.ts';
export { upgradeGuard } from './guard-upgrade.ts';
export { type Closing, endOfProcess, GuardedLeases } from './guarded-leases.ts';
export { initialState, QUARANTINE_NOTE } from './initial-state.ts';
export { hasEnded, isUnanswered, shouldAbstain, type Waiting, waitingForOwner } from './keeper/abstentions.ts';
export { advanceDrill, beginDrill, type Drill, findingsOf } from './keeper/drill.ts';
export { guardFireInstant, livesOnPromises, onAdopted, stopInstant } from './keeper/expiry.ts';
export {
  askDue,
  attemptOf,
  compose,
  composeAsks,
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  keep,
  mustReportEpochs,
  nextDue,
  type Request,
  reportDue,
  untilSuccessor,
} from './keeper/keeper.ts';
export { withCleanups } from './keeper/orders.ts';
export { isOwnedElsewhere, orphanTolerance } from './keeper/orphans.ts';
export { shortestTiming } from './keeper/pace.ts';
export { lastsUntil, pauseExtensionEnd, secondsLeft } from './keeper/paused.ts';
export { backsLease, type Question, runningPromise } from './keeper/promises.ts';
export type { OrphanTolerance } from './keeper/state.ts';
export {
  guardArguments,
  LOAD_SOFTDOG,
  type ResetChoice,
  resetBlocker,
  resetChoice,
  resetFileText,
} from './reset-choice.ts';
export { type LeaseEnd, LeaseEnds, leaseEndOf } from './resets.ts';
export { SeenEpochs } from './seen-epochs.ts';
export { failureOf, Stuck } from './stuck.ts';
