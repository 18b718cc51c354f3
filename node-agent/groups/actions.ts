/** Probes, starts, repairs and stops the resources of one group. Actions on one resource never overlap. */
import type { GuardClient } from '../guard/index.ts';
import type { Outcome, Probe, Resource } from '../resources/index.ts';
import { aborted, anySignal, type Clock, type Log, textOf } from '../system/index.ts';
import { GroupHoldings } from './holdings.ts';
import { isLeftFailed } from './runner/report.ts';
import type { RunEffect, RunEvent, RunState } from './runner/runner.ts';
import { isToRun, whyStops } from './runner/state.ts';
import type { Arrival, Slot } from './slots.ts';

/** Lets a resource's own timeout fire first, so that the reason names the timeout and the interrupted step. */
const OUTER_TIMEOUT_MARGIN_MS = 500;

export type Action = Extract<RunEffect, { kind: 'probe' | 'start' | 'repair' | 'stop' }>;

export interface ActionsOptions {
  readonly name: string;
  readonly guard: Pick<GuardClient, 'hold' | 'unhold'>;
  readonly clock: Clock;
  readonly log: Log;
  /**
   * Takes over a resource from another group of this node, or waits until that group has stopped it. Runs before the
   * first probe under a lease, so that a resource that only changed its group keeps running.
   */
  readonly inherit?: (arrival: Arrival) => Promise<void>;
  /** True if another group of this node owns one of the exclusive keys. @param isLeased this group has a lease. */
  readonly isElsewhere?: (keys: readonly string[], isLeased: boolean) => boolean;
  /** Settles when the saved configuration names the resource. @returns the reason if saving failed. */
  readonly record?: ((key: string) => Promise<string | undefined>) | undefined;
  /** The runner's current state. */
  readonly state: () => RunState;
  /** Receives every outcome. */
  readonly apply: (event: RunEvent) => void;
  /** The guard holds nothing for a resource any more; only its stop commands are still running. */
  readonly onHoldingsReleased: () => void;
}

export class Actions {
  readonly #options: ActionsOptions;
  readonly holdings: GroupHoldings;

  constructor(options: ActionsOptions) {
    this.#options = options;
    this.holdings = new GroupHoldings(options.guard, options.name);
  }

  carryOut(effect: Action, slot: Slot): void {
    const { key, timeoutMs } = effect;
    switch (effect.kind) {
      case 'probe': {
        const { state: is } = this.#options.state().resources.find((resource) => resource.key === key) ?? {};
        const wasFailed = is !== undefined && isLeftFailed(is);
        this.#act(
          slot,
          timeoutMs + OUTER_TIMEOUT_MARGIN_MS,
          async (resource, signal, cancelled) => {
            if (!this.#own(slot)) return { type: 'probed', key, probe: { state: 'stopped' } };
            const found = this.#unlessForeign(slot, await this.#probe(resource, effect.recurring, wasFailed, signal));
            const isHealthy = !effect.recurring || found.state === 'running';
            const probe = effect.recurring ? slot.healthCheck.judge(found) : found;
            return { type: 'probed', key, probe, ...(isHealthy ? {} : await blockerOf(resource, cancelled)) };
          },
          (signal) => this.#inherit(key, slot, signal),
        );
        return;
      }
      case 'start':
        this.#act(slot, timeoutMs + OUTER_TIMEOUT_MARGIN_MS, async (resource, signal, cancelled) => {
          if (!this.#own(slot)) return { type: 'elsewhere', key };
          const started = this.#start(key, resource, signal);
          return { type: 'started', key, ...(await withBlocker(resource, started, cancelled)) };
        });
        return;
      case 'repair':
        this.#act(slot, timeoutMs, async (resource, signal, cancelled) => ({
          type: 'repaired',
          key,
          ...(await withBlocker(resource, resource.repair?.(signal) ?? resource.start(signal), cancelled)),
        }));
        return;
      case 'stop': {
        const { method } = effect;
        const why = whyStops(this.#options.state());
        // a forced stop has no other timeout
        const limitMs = method === 'stop' ? slot.healthCheck.stopMs(timeoutMs) + OUTER_TIMEOUT_MARGIN_MS : timeoutMs;
        this.#act(slot, limitMs, async (resource, signal) => {
          // mutant: passes-on/owner
          if (!this.#own(slot)) return { type: 'stopped', key, method, outcome: { ok: true } };
          const release = async () => {
            if (await this.holdings.release(resource)) this.#options.onHoldingsReleased();
          };
          const outcome = await (method === 'stop'
            ? resource.stop(signal, release, why)
            : resource.forceStop(signal, release));
          return { type: 'stopped', key, method, outcome: await this.holdings.verifyStop(resource, outcome) };
        });
        return;
      }
      default:
        effect satisfies never;
    }
  }

  async #start(key: string, resource: Resource, signal: AbortSignal): Promise<Outcome> {
    // a stop does not wait for a disk that hangs
    const unrecorded = await Promise.race([this.#options.record?.(key), aborted(signal).then(() => 'not in time')]);
    if (unrecorded !== undefined)
      return { ok: false, severity: 'soft', reason: `the configuration that names it is not on disk: ${unrecorded}` };
    return await this.holdings.protect(resource, () => resource.start(signal, () => this.holdings.hold(resource)));
  }

  /** Makes this group the owner of the resource, unless another group is. @returns whether it may act on it. */
  #own(slot: Slot): boolean {
    const { isElsewhere, state } = this.#options;
    slot.isOwned ||= isElsewhere?.(slot.exclusiveKeys, state().leased) !== true;
    return slot.isOwned;
  }

  async #inherit(key: string, slot: Slot, signal: AbortSignal): Promise<void> {
    if (slot.isOwned) return;
    const { inherit, state } = this.#options;
    const isWanted = () => !signal.aborted && isToRun(state(), key);
    const own = () => {
      slot.isOwned = true;
    };
    await inherit?.({ key, resource: slot.resource, exclusiveKeys: slot.exclusiveKeys, signal, isWanted, own });
  }

  /**
   * Queues an action behind the previous one and applies its outcome. The timeout does not cover `first`.
   * @param action its `signal` fires at the timeout or a cancellation; `cancelled` only at a cancellation.
   */
  #act(
    slot: Slot,
    timeoutMs: number,
    action: (resource: Resource, signal: AbortSignal, cancelled: AbortSignal) => Promise<RunEvent>,
    first?: (signal: AbortSignal) => Promise<void>,
  ): void {
    const { apply } = this.#options;
    slot.idleAbort?.abort();
    const controller = new AbortController();
    slot.actionAbort = controller;
    // mutant: one-action
    slot.queue = slot.queue.then(async () => {
      try {
        await first?.(controller.signal);
        if (slot.isEnded) return;
        const outcome = await action(slot.resource, this.#limited(controller.signal, timeoutMs), controller.signal);
        if (!slot.isEnded) apply(outcome);
      } catch (error) {
        // A resource reports failures as outcomes. An exception is a bug, and must not pass for success.
        const { id } = slot.resource;
        this.#warn(id, error instanceof Error ? (error.stack ?? error.message) : String(error));
        const reason = `internal error: ${textOf(error)}`;
        apply({ type: 'give-up', failure: { resource: id, severity: 'hard', reason } });
      }
    });
  }

  /** The timeout is infinite for an action that is bounded elsewhere. */
  #limited(signal: AbortSignal, timeoutMs: number): AbortSignal {
    return Number.isFinite(timeoutMs) ? anySignal([signal, this.#options.clock.limit(timeoutMs)]) : signal;
  }

  /** Probes a resource while the group is down here. Any other action on the resource aborts the probe. */
  probeIdle(key: string, slot: Slot): void {
    const { state, apply } = this.#options;
    const find = () => state().resources.find((resource) => resource.key === key);
    const controller = new AbortController();
    slot.idleAbort = controller;
    const runProbe = async () => {
      const times = find()?.times;
      if (controller.signal.aborted || times === undefined) return;
      const signal = this.#limited(controller.signal, times.monitorMs + OUTER_TIMEOUT_MARGIN_MS);
      const probe = this.#unlessForeign(slot, await slot.resource.probe({ recurring: false, signal }));
      if (controller.signal.aborted) return;
      apply({ type: 'idle-probed', key, probe });
      const now = find()?.state;
      const unsure = now?.is === 'stopped' || (now?.is === 'orphan' && now.unsure !== undefined);
      if (probe.state === 'failed' && unsure) slot.idle?.retry();
    };
    slot.queue = slot.queue.then(runProbe).catch((error: unknown) => {
      this.#warn(slot.resource.id, `could not be probed: ${textOf(error)}`);
    });
  }

  #warn(resource: string, text: string): void {
    const { log, name } = this.#options;
    log.warn(`${name}: ${resource}: ${text}`, { group: name, resource });
  }

  /** Counts another local group's resource as stopped: two groups may declare one agent with the same parameters. */
  #unlessForeign(slot: Slot, probe: Probe): Probe {
    if (this.#options.state().leased || probe.state === 'stopped') return probe;
    return this.#options.isElsewhere?.(slot.exclusiveKeys, false) === true ? { state: 'stopped' } : probe;
  }

  async #probe(resource: Resource, recurring: boolean, wasFailed: boolean, signal: AbortSignal): Promise<Probe> {
    const probe = await resource.probe({ recurring, signal });
    // The guard must know the holdings of an adopted resource. Those of a failed resource may have changed.
    const isFound = probe.state === 'running' && (!recurring || wasFailed || this.holdings.isRefused(resource));
    const holdsMore = probe.state !== 'stopped' && probe.holdsMore === true;
    const needsHold = isFound || holdsMore; // mutant: hold-first/more
    if (needsHold && this.#options.state().want === 'up') {
      const held = await this.holdings.hold(resource);
      // mutant: hold-first/found
      if (!held.ok) return { state: 'failed', severity: held.severity, reason: held.reason };
    }
    return probe;
  }
}

/** Adds the blocker, if a cause outside the resource is known to have made the action fail. */
async function withBlocker(
  resource: Resource,
  action: Promise<Outcome>,
  cancelled: AbortSignal,
): Promise<{ readonly outcome: Outcome; readonly blocker?: string }> {
  const outcome = await action;
  return { outcome, ...(outcome.ok ? {} : await blockerOf(resource, cancelled)) };
}

/** A stop is queued behind a cancelled action, and must not wait for a runtime that hangs. */
async function blockerOf(resource: Resource, cancelled: AbortSignal): Promise<{ readonly blocker?: string }> {
  if (cancelled.aborted) return {};
  const blocker = await Promise.race([resource.blocker?.().catch(() => undefined), aborted(cancelled)]);
  return blocker === undefined ? {} : { blocker: blocker.reason };
}
