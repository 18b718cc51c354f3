/** A group's per-resource state outside the runner: actions in flight, ownership, watches and checks. */
import type { Things } from '../../schemas/resources/index.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import { CheckUp, isCheckable } from './check-up.ts';
import type { Frozen } from './drbd-thaw.ts';
import { IdleLook, type IdleLooks } from './idle-look.ts';
import { resourceStateOf } from './runner/report.ts';
import type { Declared, RunEvent, RunResource, RunState } from './runner/runner.ts';
import { isStopped } from './runner/state.ts';
import { attend, endSlot, newSlot, type Planned, type Slot } from './slot.ts';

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
  #isOver = false;

  constructor(options: SlotsOptions) {
    super();
    this.#options = options;
  }

  /** Creates slots for the plan's new resources, and updates the others. */
  adopt(plan: readonly Planned[]): Declared[] {
    const { name, apply, onChange, onCopies } = this.#options;
    for (const planned of plan) {
      const { key } = planned.declared;
      const known = this.get(key);
      if (known !== undefined) known.declaration = planned.declaration;
      else {
        const checkUp = new CheckUp((what) => (what === 'verdict' ? apply({ type: 'look', key }) : onChange()));
        const slot = newSlot(planned, checkUp);
        this.set(key, slot);
        attend(slot, name, () => {
          if (!this.#isOver) onCopies?.();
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
      this.#watchIdly(state, slot, resource);
    }
  }

  #watchIdly({ want, downSent }: RunState, slot: Slot, { key, state: is }: RunResource): void {
    if (want === 'up') {
      slot.idle?.end();
      slot.idle = undefined;
      return;
    }
    const { lookIdly, idleLooks } = this.#options;
    const should = is.is === 'stray' ? 'run' : 'be down';
    if (slot.idle?.should !== should) {
      slot.idle?.end();
      slot.idle = new IdleLook(slot.resource, should, () => lookIdly(key, slot), idleLooks);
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

  get owned(): Slot[] {
    return [...this.values()].filter(({ isOwned }) => isOwned);
  }

  /** True if the resource is owned and has one of these exclusive keys. */
  owns(key: string, things: readonly string[]): boolean {
    const slot = this.get(key);
    return slot?.isOwned === true && slot.things.some((thing) => things.includes(thing));
  }

  get things(): Things {
    return Object.fromEntries([...this.values()].flatMap(({ id, things }) => things.map((thing) => [thing, id])));
  }

  get copies(): Copy[] {
    return [...this.values()].flatMap(({ copy }) => (copy === undefined ? [] : [copy]));
  }

  get frozen(): Frozen[] {
    return [...this.values()].flatMap(({ copy, attendance }) =>
      copy !== undefined && attendance?.frozen === true
        ? [{ name: copy.name, thaw: async (isLeaseHeld) => (await attendance.thaw?.(isLeaseHeld)) === true }]
        : [],
    );
  }

  /** @returns whether all probes succeeded. */
  async lookAtCopies(): Promise<boolean> {
    const seen = await Promise.all([...this.values()].map(({ attendance }) => attendance?.look() ?? true));
    return seen.every((one) => one);
  }

  end(): void {
    this.#isOver = true;
    for (const slot of this.values()) endSlot(slot);
  }
}
