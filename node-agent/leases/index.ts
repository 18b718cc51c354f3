/** This node's leases: claims, renewals, expiry, and their enforcement by the guard. */
export { type Broken, Telling } from './announcements.ts';
export { beginning, QUARANTINE_NOTE } from './beginning.ts';
export { abilitiesWith, NodeFencing, type NodeFencingOptions } from './fencing.ts';
export { upgradeGuard } from './guard-upgrade.ts';
export { endOfProcess, GuardedLeases } from './guarded-leases.ts';
export { hasEnded, isToAbstain, isUnanswered, type Waiting, waitingForOwner } from './keeper/abstentions.ts';
export { beginDrill, type Drill, findingsOf, judge } from './keeper/drill.ts';
export { guardFireInstant, livesOnPromises, onAdopted } from './keeper/expiry.ts';
export {
  askDue,
  attemptOf,
  compose,
  composeAsks,
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  keep,
  mustTellEpochs,
  nextDue,
  reportDue,
  untilSuccessor,
} from './keeper/keeper.ts';
export { withCleanups } from './keeper/orders.ts';
export { lastsUntil, restsUntil, secondsLeft } from './keeper/paused.ts';
export { type Question, runningPromise } from './keeper/promises.ts';
export type { StrayTolerance } from './keeper/state.ts';
export { isOwnedElsewhere, toleratedStray } from './keeper/strays.ts';
export {
  guardArguments,
  LOAD_SOFTDOG,
  type ResetChoice,
  resetChoice,
  resetFileText,
  resetObstacle,
} from './reset-choice.ts';
export { type LeaseEnd, LeaseEnds, leaseEndOf } from './resets.ts';
export { SeenEpochs } from './seen-epochs.ts';
export { failureOf, Stuck } from './stuck.ts';
