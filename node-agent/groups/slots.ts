/** A group's per-resource state outside the runner: actions in flight, ownership, watches and checks. */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import type { Attendance, Resource } from '../resources/index.ts';
import { CheckUp, isCheckable, type PlannedCheck } from './check-up.ts';
import { IdleLook, type IdleLooks } from './idle-look.ts';
import { resourceStateOf } from './runner/report.ts';
import type { Declared, RunEvent, RunResource, RunState } from './runner/runner.ts';
import { isStopped } from './runner/state.ts';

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

export interface SlotsOptions {
  /** The group's name. */
  readonly name: string;
  readonly idleLooks?: IdleLooks;
  readonly apply: (event: RunEvent) => void;
  readonly lookIdly: (key: string, slot: Slot) => void;
  /** The status of a check has changed. */
  readonly onChange: () => void;
  readonly onCopies?: () => void;
}

export class Slots extends Map<string, Slot> {
  readonly #options: SlotsOptions;
  #isEnded = false;

  constructor(options: SlotsOptions) {
    super();
    this.#options = options;
  }

  /** Creates slots for the plan's new resources, and updates the others. */
  adopt(plan: readonly Planned[]): Declared[] {
    const { name, apply, onChange, onCopies: onStorageChange } = this.#options;
    for (const planned of plan) {
      const { key } = planned.declared;
      const known = this.get(key);
      if (known !== undefined) known.declaration = planned.declaration;
      else {
        const checkUp = new CheckUp((what) => (what === 'verdict' ? apply({ type: 'look', key }) : onChange()));
        const slot = newSlot(planned, checkUp);
        this.set(key, slot);
        slot.attendance = slot.resource.attend?.((facts) => {
          const replica = { group: name, resource: slot.id, ...facts };
          if (JSON.stringify(replica) === JSON.stringify(slot.copy)) return;
          slot.copy = replica;
          if (!this.#isEnded) onStorageChange?.();
        });
      }
      this.get(key)?.checkUp.declare(planned.check);
    }
    return plan.map(({ declared }) => declared);
  }

  /** Starts and ends watches, and ends ownership, according to each resource's state. */
  watch(state: RunState): void {
    const isUp = state.want === 'up';
    for (const resource of state.resources) {
      const { key, state: is, startMs } = resource;
      const slot = this.get(key);
      if (slot === undefined) continue;
      if (isStopped(is)) slot.isOwned = false;
      const runs = isUp && resourceStateOf(is) === 'running';
      if (runs && slot.unwatch === undefined)
        slot.unwatch = slot.resource.watch((what) => {
          slot.checkUp.suspect();
          this.#options.apply({ type: 'changed', key, what });
        });
      if (!runs && slot.unwatch !== undefined) {
        slot.unwatch();
        slot.unwatch = undefined;
      }
      slot.checkUp.follow(isUp && isCheckable(is), startMs === undefined);
      this.#watchIdle(state, slot, resource);
    }
  }

  #watchIdle({ want, downSent }: RunState, slot: Slot, { key, state: is }: RunResource): void {
    if (want === 'up') {
      slot.idle?.end();
      slot.idle = undefined;
      return;
    }
    const { lookIdly: probeIdle, idleLooks: idleProbes } = this.#options;
    const should = is.is === 'stray' ? 'run' : 'be down';
    if (slot.idle?.should !== should) {
      slot.idle?.end();
      slot.idle = new IdleLook(slot.resource, should, () => probeIdle(key, slot), idleProbes);
      if (is.is === 'stray' && is.unsure !== undefined) slot.idle.again();
    }
    slot.idle.open = downSent && (is.is === 'stopped' || is.is === 'stray');
  }

  /** Drops the slots of resources that no declaration names any more. */
  forget({ resources, next = [] }: RunState): void {
    const named = new Set([...resources, ...next].map(({ key }) => key));
    for (const [key, slot] of this) {
      if (named.has(key)) continue;
      endSlot(slot);
      this.delete(key);
    }
  }

  get all(): Slot[] {
    return [...this.values()];
  }

  get owned(): Slot[] {
    return this.all.filter(({ isOwned }) => isOwned);
  }

  /** True if the resource is owned and has one of these exclusive keys. */
  owns(key: string, exclusiveKeys: readonly string[]): boolean {
    const slot = this.get(key);
    return slot?.isOwned === true && slot.things.some((exclusiveKey) => exclusiveKeys.includes(exclusiveKey));
  }

  end(): void {
    this.#isEnded = true;
    for (const slot of this.values()) endSlot(slot);
  }
}

function newSlot({ declared, declaration, resource, things: exclusiveKeys = [] }: Planned, checkUp: CheckUp): Slot {
  return {
    id: declared.id,
    declaration,
    resource,
    things: exclusiveKeys,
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

/** Aborts the actions in flight and ends all watches. */
function endSlot(slot: Slot): void {
  slot.isEnded = true;
  slot.calledOff.abort();
  slot.idleLook?.abort();
  slot.idle?.end();
  slot.unwatch?.();
  slot.attendance?.end();
  slot.checkUp.end();
}
