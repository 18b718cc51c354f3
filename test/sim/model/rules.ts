/** All rules; their order is irrelevant. */

import { countOn, hearEnd, takeBack } from './abstentions.ts';
import { hearClaim, hearRelease, renew, renewWrongly } from './coordinator.ts';
import {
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
  startsAgain,
} from './faults.ts';
import type { Machine, Rule } from './machine.ts';
import { decide, forfeit, giveBack, hearAnswer, hearPromise, release, start, stopAndForget } from './owner.ts';
import { goesOver, replaces, restores, tells } from './restore.ts';
import { tick } from './time.ts';
import { isAnswered, promise } from './voter.ts';

const RULES: readonly Rule[] = [
  hearAnswer,
  hearPromise,
  countOn,
  takeBack,
  decide,
  start,
  stopAndForget,
  release,
  giveBack,
  forfeit,
  promise,
  isAnswered,
  hearEnd,
  renew,
  hearClaim,
  hearRelease,
  renewWrongly,
  tells,
  pauses,
  resumes,
  fires,
  crashes,
  startsAgain,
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
  goesOver,
  drifts,
  tick,
];

export function applyAll(machine: Machine): void {
  for (const rule of RULES) rule(machine);
}
