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
  /** The exclusive keys, which identify the resource in any group. */
  readonly things?: readonly string[];
  readonly check?: PlannedCheck;
}

export interface Slot {
  readonly id: string;
  /** The newest declaration with this key: times, policy and check may have changed. */
  declaration: ResourceDeclaration;
  readonly resource: Resource;
  readonly things: readonly string[];
  /** The group owns the resource from its first action until it is stopped; no other group acts on it (regroup.ts). */
  isOwned: boolean;
  /** The group has dropped this slot. A later declaration may create another under the same key. */
  isEnded: boolean;
  /** Settles when the last action queued for this resource has ended. */
  queue: Promise<void>;
  calledOff: AbortController;
  unwatch: (() => void) | undefined;
  /** Set while the group is not to run here. */
  idle: IdleLook | undefined;
  /** Aborts the idle probe in flight. */
  idleLook: AbortController | undefined;
  /** Monitors the replica for the lifetime of the slot. */
  attendance: Attendance | undefined;
  copy: Copy | undefined;
  readonly checkUp: CheckUp;
}

/** A resource that its group is about to probe, and does not own yet. */
export interface Arrival extends Pick<Slot, 'resource' | 'things'> {
  readonly key: string;
  readonly signal: AbortSignal;
  /** False once the group is to stop, or no longer declares the resource. */
  readonly isWanted: () => boolean;
  /** Makes the group the owner. Must be called in the same tick as the check for another owner. */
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

/** Aborts the actions in flight and ends all watches. */
export function endSlot(slot: Slot): void {
  slot.isEnded = true;
  slot.calledOff.abort();
  slot.idleLook?.abort();
  slot.idle?.end();
  slot.unwatch?.();
  slot.attendance?.end();
  slot.checkUp.end();
}
