/** Requests for the maintenance slot, from operators (`cluster.slots`) and from nodes. */
import { RpcTarget } from 'cloudflare:workers';
import { shownBlockers } from '../../messages/slot.ts';
import type { Order } from '../../schemas/api/order.ts';
import {
  type AcquireSlot,
  ownSlotRequestSchema,
  REBOOT_TASK,
  type ReleaseSlot,
  type SlotView,
} from '../../schemas/api/slot.ts';
import { SLOT_ATTENDED_MS } from '../../schemas/limits.ts';
import { type CoordinatorEvent, iso, shownSlot, slotViewOf, withJoinedNode } from '../decide/index.ts';
import { now } from './clock.ts';
import { jsonIn } from './encoding.ts';
import type { Engine } from './engine.ts';
import { done, mapResult, type Result, refuse, type With } from './result.ts';
import type { Simulations } from './simulations.ts';

/** When the holder's command last polled each engine. */
const attendedAt = new WeakMap<Engine, number>();
const isRecent = (at = 0) => Math.abs(now() - at) < SLOT_ATTENDED_MS;

/** True if a roll's command may still take the node down. Killing it is no remedy: its remote part would continue. */
export function isBeingRolled(engine: Engine, node: string): boolean {
  const slot = isRecent(attendedAt.get(engine)) ? shownSlot(engine.state, now()) : undefined;
  return slot?.node === node && (slot.phase === 'held' || (slot.phase === 'returning' && slot.reboot === 'pending'));
}

export class Slots extends RpcTarget {
  readonly #withEngine: With<Engine>;
  readonly #simulations: Simulations;

  constructor(withEngine: With<Engine>, simulations: Simulations) {
    super();
    this.#withEngine = withEngine;
    this.#simulations = simulations;
  }

  /** `task` adds the blockers of an acquisition. `attends`: the id of the caller's own acquisition. */
  view(
    node: string,
    { task, attends }: Partial<Record<'task' | 'attends', string | undefined>>,
  ): Promise<Result<SlotView>> {
    return this.#withEngine(async (engine) => {
      const view = viewOf(engine, node);
      if (view.ok && attends !== undefined && attends === view.value.slot?.id) attendedAt.set(engine, now());
      if (!view.ok || task === undefined) return view;
      const forecast = await this.#forecast(engine, node, task);
      return mapResult(forecast, ({ forecastBlockers }) => ({
        ...view.value,
        blockers: shownBlockers(forecastBlockers),
      }));
    });
  }

  acquire(node: string, { reason, ...request }: AcquireSlot, by: Order['by']): Promise<Result<SlotView>> {
    return this.#withEngine(async (engine) => {
      const forecast = await this.#forecast(engine, node, request.task);
      if (!forecast.ok) return forecast;
      const { basis, ...facts } = forecast.value;
      if (basis !== engine.state.durable) return refuse('slot-unavailable', 'the cluster changed during the forecast');
      const order = { action: 'drain', subject: node, by, reason, at: iso(now()) } as const;
      if (facts.forecastBlockers.length === 0) attendedAt.set(engine, 0);
      return perform(engine, { type: 'slot-acquire', node, ...request, ...facts, order });
    });
  }

  #forecast(engine: Engine, node: string, task: string) {
    // the command may have polled the previous instance of this object
    return this.#simulations.slot(node, task, isRecent(attendedAt.get(engine) ?? engine.state.volatile.startedAt));
  }

  release(node: string, request: ReleaseSlot): Promise<Result<SlotView>> {
    return this.#withEngine((engine) => perform(engine, { type: 'slot-release', node, ...request }));
  }

  /** A request that a node has signed. It concerns only that node's reboot, and never an operator's work. */
  async answerNode(node: string, body: Uint8Array): Promise<Result<SlotView>> {
    const { data: request, error } = ownSlotRequestSchema.safeParse(jsonIn(body));
    if (error !== undefined) return refuse('malformed-body', `not a valid slot request: ${error.issues[0]?.message}`);
    if (request.route === 'getSlot') return await this.view(node, request);
    if (request.route === 'acquireSlot')
      return await this.acquire(
        node,
        { ...request.body, task: REBOOT_TASK, reboot: true },
        { kind: 'node', name: node },
      );
    return await this.#withEngine(({ state }) =>
      state.durable.nodes[node]?.slot?.order.by.kind === 'token'
        ? refuse('forbidden', `an operator has the maintenance slot for ${node}`)
        : this.release(node, request.body),
    );
  }
}

function viewOf({ state }: Engine, node: string): Result<SlotView> {
  const { refused } = withJoinedNode(state, node, () => ({ state, effects: [] }));
  return refused === undefined ? done(slotViewOf(state, node, now())) : { ok: false, problem: refused };
}

function perform(engine: Engine, action: CoordinatorEvent & { readonly node: string }): Result<SlotView> {
  const { refused } = engine.perform(action);
  return refused === undefined ? viewOf(engine, action.node) : { ok: false, problem: refused };
}
