/** The groups of this node: start and stop order, failure handling, and refusals. */
export { markAddresses } from './address-marks.ts';
export { Fences, type FenceVerdict } from './drbd-fences.ts';
export { type LocalReplica, type ManualReplica, manualReplica } from './drbd-manual.ts';
export { Thaw } from './drbd-thaw.ts';
export { changesBelow, type FileChanges, FixWatcher } from './fix-watcher.ts';
export { Groups } from './groups.ts';
export { type GroupMachine, groupMachine } from './machine.ts';
export { Needs } from './needs.ts';
export { unitsOf } from './plan.ts';
export { Preflights } from './preflight.ts';
export type { Readiness } from './runner/readiness.ts';
export type { ResourceEvent } from './runner/runner.ts';
