/** All rules; their order is irrelevant. */

import { countOn, receiveAbstentionEnd, revokeAbstention } from './abstentions.ts';
import { receiveClaim, receiveRelease, renew, renewWrongly } from './coordinator.ts';
import {
  agentRestarts,
  boots,
  changesVoters,
  clockBack,
  clockForward,
  coordinatorRestarts,
  crashes,
  drifts,
  fires,
  losesGuard,
  losesPower,
  pauses,
  provenDead,
  resumes,
} from './faults.ts';
import { fencing } from './fencing.ts';
import { hangs, receiveRestart, stopsOrphan } from './hang.ts';
import type { Machine, Rule } from './machine.ts';
import {
  decide,
  forfeit,
  receivePromise,
  receiveReply,
  release,
  releaseRepeatedGrant,
  start,
  stopAndForget,
} from './owner.ts';
import { replaces, reportsLeases, restores, switchesCoordinator } from './restore.ts';
import { tick } from './time.ts';
import { isAnswered, promise } from './voter.ts';

const RULES: readonly Rule[] = [
  receiveReply,
  receivePromise,
  countOn,
  revokeAbstention,
  decide,
  start,
  stopAndForget,
  release,
  releaseRepeatedGrant,
  forfeit,
  promise,
  isAnswered,
  receiveAbstentionEnd,
  renew,
  receiveClaim,
  receiveRelease,
  renewWrongly,
  reportsLeases,
  pauses,
  resumes,
  fires,
  crashes,
  agentRestarts,
  losesPower,
  boots,
  losesGuard,
  coordinatorRestarts,
  clockForward,
  clockBack,
  changesVoters,
  provenDead,
  restores,
  replaces,
  switchesCoordinator,
  drifts,
  fencing,
  hangs,
  stopsOrphan,
  receiveRestart,
  tick,
];

export function applyAll(machine: Machine): void {
  for (const rule of RULES) rule(machine);
}
