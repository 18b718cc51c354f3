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
  readonly declaration: ResourceDeclaration;
  readonly resource: Resource;
  readonly things: readonly string[];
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

/** A resource that is about to be probed for the first time under a lease. Another group of the node may still have it. */
export interface Arrival extends Pick<Slot, 'resource' | 'things'> {
  readonly key: string;
  /** Aborted when its group stops it, or no longer declares it. */
  readonly signal: AbortSignal;
  /** Called in the step in which the other group forgets it. */
  readonly onPassed: () => void;
}

export function newSlot({ declared, declaration, resource, things = [] }: Planned, checkUp: CheckUp): Slot {
  return {
    id: declared.id,
    declaration,
    resource,
    things,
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
  slot.calledOff.abort();
  slot.idleLook?.abort();
  slot.idle?.end();
  slot.unwatch?.();
  slot.attendance?.end();
  slot.checkUp.end();
}
