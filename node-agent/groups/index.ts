/** The groups of this node: start and stop order, failure handling, and refusals. */
export { markAddresses } from './address-marks.ts';
export { type LocalReplica, type ManualReplica, manualReplica } from './drbd-by-hand.ts';
export { Fences, type FenceVerdict } from './drbd-fences.ts';
export { Thaw } from './drbd-thaw.ts';
export { Preflights } from './examine.ts';
export { Groups } from './groups.ts';
export { type GroupMachine, groupMachine } from './machine.ts';
export { changesBelow, type FileChanges, FixWatcher } from './mended.ts';
export { Needs } from './needs.ts';
export { unitsOf } from './plan.ts';
export type { ResourceEvent } from './runner/runner.ts';
