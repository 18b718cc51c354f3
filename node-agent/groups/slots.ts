/** A group's per-resource state outside the runner: actions in flight, ownership, watches and checks. */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import type { ReplicaMonitor, Resource } from '../resources/index.ts';
import { HealthCheck, isCheckable, type PlannedCheck } from './health-check.ts';
import { IdleProbe, type IdleProbes } from './idle-probe.ts';
import { resourceStateOf } from './runner/report.ts';
import type { Declared, RunEvent, RunResource, RunState } from './runner/runner.ts';
import { isStopped } from './runner/state.ts';

export interface Planned {
  readonly declared: Declared;
  readonly declaration: ResourceDeclaration;
  readonly resource: Resource;
  /** The exclusive keys, which identify the resource in any group. */
  readonly exclusiveKeys?: readonly string[];
  readonly check?: PlannedCheck;
}

export interface Slot {
  readonly id: string;
  /** The newest declaration with this key: times, policy and check may have changed. */
  declaration: ResourceDeclaration;
  readonly resource: Resource;
  readonly exclusiveKeys: readonly string[];
  /** The group owns the resource from its first action until it is stopped; no other group acts on it (regroup.ts). */
  isOwned: boolean;
  /** The group has dropped this slot. A later declaration may create another under the same key. */
  isEnded: boolean;
  /** Settles when the last action queued for this resource has ended. */
  queue: Promise<void>;
  actionAbort: AbortController;
  unwatch?: (() => void) | undefined;
  /** Set while the group is not to run here. */
  idle?: IdleProbe | undefined;
  /** Aborts the idle probe in flight. */
  idleAbort?: AbortController;
  /** Monitors the replica for the lifetime of the slot. */
  monitor?: ReplicaMonitor | undefined;
  replica?: DrbdReplica;
  readonly healthCheck: HealthCheck;
}

/** A resource that its group is about to probe, and does not own yet. */
export interface Arrival extends Pick<Slot, 'resource' | 'exclusiveKeys'> {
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
  readonly idleProbes?: IdleProbes;
  readonly apply: (event: RunEvent) => void;
  readonly probeIdle: (key: string, slot: Slot) => void;
  /** The status of a check has changed. */
  readonly onChange: () => void;
  readonly onStorageChange?: () => void;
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
    const { name, apply, onChange, onStorageChange } = this.#options;
    for (const planned of plan) {
      const { key } = planned.declared;
      const known = this.get(key);
      if (known !== undefined) {
        known.declaration = planned.declaration;
        known.resource.redeclare?.(planned.resource);
      } else {
        const healthCheck = new HealthCheck((what) =>
          what === 'verdict' ? apply({ type: 'probe-now', key }) : onChange(),
        );
        const slot = newSlot(planned, healthCheck);
        this.set(key, slot);
        slot.monitor = slot.resource.monitorReplica?.((facts) => {
          const replica = { group: name, resource: slot.id, ...facts };
          if (JSON.stringify(replica) === JSON.stringify(slot.replica)) return;
          slot.replica = replica;
          if (!this.#isEnded) onStorageChange?.();
        });
      }
      this.get(key)?.healthCheck.declare(planned.check);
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
          slot.healthCheck.suspectRestart();
          this.#options.apply({ type: 'changed', key, what });
        });
      if (!runs && slot.unwatch !== undefined) {
        slot.unwatch();
        slot.unwatch = undefined;
      }
      slot.healthCheck.follow(isUp && isCheckable(is), startMs === undefined);
      this.#watchIdle(state, slot, resource);
    }
  }

  #watchIdle({ want, downSent }: RunState, slot: Slot, { key, state: is }: RunResource): void {
    if (want === 'up') {
      slot.idle?.end();
      slot.idle = undefined;
      return;
    }
    const { probeIdle, idleProbes } = this.#options;
    const should = is.is === 'orphan' ? 'run' : 'be down';
    if (slot.idle?.should !== should) {
      slot.idle?.end();
      slot.idle = new IdleProbe(slot.resource, should, () => probeIdle(key, slot), idleProbes);
      if (is.is === 'orphan' && is.unsure !== undefined) slot.idle.retry();
    }
    slot.idle.open = downSent && (is.is === 'stopped' || is.is === 'orphan');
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
    return slot?.isOwned === true && slot.exclusiveKeys.some((exclusiveKey) => exclusiveKeys.includes(exclusiveKey));
  }

  end(): void {
    this.#isEnded = true;
    for (const slot of this.values()) endSlot(slot);
  }
}

function newSlot({ declared, declaration, resource, exclusiveKeys = [] }: Planned, healthCheck: HealthCheck): Slot {
  return {
    id: declared.id,
    declaration,
    resource,
    exclusiveKeys,
    isOwned: false,
    isEnded: false,
    queue: Promise.resolve(),
    actionAbort: new AbortController(),
    healthCheck,
  };
}

/** Aborts the actions in flight and ends all watches. */
function endSlot(slot: Slot): void {
  slot.isEnded = true;
  slot.actionAbort.abort();
  slot.idleAbort?.abort();
  slot.idle?.end();
  slot.unwatch?.();
  slot.monitor?.end();
  slot.healthCheck.end();
}
