/** What a group keeps of each of its resources beside the state of the runner: what is under way there, and who watches it. */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import type { Attendance, Resource } from '../resources/index.ts';
import type { CheckUp, PlannedCheck } from './check-up.ts';
import type { IdleLook } from './idle-look.ts';
import type { Declared } from './runner/state.ts';

export interface Planned {
  readonly declared: Declared;
  readonly declaration: ResourceDeclaration;
  readonly resource: Resource;
  /** What identifies it, in whatever group it stands. */
  readonly things?: readonly string[];
  readonly check?: PlannedCheck;
}

export interface Slot {
  readonly id: string;
  /** The newest under its key: times, policy and check may have changed. */
  declaration: ResourceDeclaration;
  readonly resource: Resource;
  readonly things: readonly string[];
  /** This group has the resource on this node: from its first action until it is stopped. No other group acts on it meanwhile (regroup.ts). */
  isOwned: boolean;
  /** Its group has forgotten it. A later declaration may have another slot under the same key. */
  isEnded: boolean;
  /** Ends when the last action queued for this resource has ended. */
  queue: Promise<void>;
  calledOff: AbortController;
  unwatch: (() => void) | undefined;
  /** While the group is not to run here. */
  idle: IdleLook | undefined;
  /** Ends a look that nothing waits for. */
  idleLook: AbortController | undefined;
  /** Its standing work, from when it is known to when it is forgotten. */
  attendance: Attendance | undefined;
  copy: Copy | undefined;
  readonly checkUp: CheckUp;
}

/** A resource that its group is about to probe, and does not own yet. */
export interface Arrival extends Pick<Slot, 'resource' | 'things'> {
  readonly key: string;
  readonly signal: AbortSignal;
  /** False once its group is to stop, or no longer declares it. */
  readonly isWanted: () => boolean;
  /** Makes its group the owner. Called in the very step in which no other group owns it. */
  readonly own: () => void;
}

export function newSlot({ declared, declaration, resource, things = [] }: Planned, checkUp: CheckUp): Slot {
  return {
    id: declared.id,
    declaration,
    resource,
    things,
    isOwned: false,
    isEnded: false,
    queue: Promise.resolve(),
    calledOff: new AbortController(),
    unwatch: undefined,
    idle: undefined,
    idleLook: undefined,
    attendance: undefined,
    copy: undefined,
    checkUp,
  };
}

/** Begins its standing work. @param changed its copy of replicated data is not as it was. */
export function attend(slot: Slot, group: string, changed: () => void): void {
  slot.attendance = slot.resource.attend?.((facts) => {
    const copy = { group, resource: slot.id, ...facts };
    if (JSON.stringify(copy) === JSON.stringify(slot.copy)) return;
    slot.copy = copy;
    changed();
  });
}

/** Calls off what is under way, and watches it no longer. */
export function endSlot(slot: Slot): void {
  slot.isEnded = true;
  slot.calledOff.abort();
  slot.idleLook?.abort();
  slot.idle?.end();
  slot.unwatch?.();
  slot.attendance?.end();
  slot.checkUp.end();
}
