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
import { type CoordinatorEvent, iso, slotViewOf, withJoinedNode } from '../decide/index.ts';
import { now } from './clock.ts';
import { jsonIn } from './encoding.ts';
import type { Engine } from './engine.ts';
import { done, mapResult, type Result, refuse, type With } from './result.ts';
import type { Simulations } from './simulations.ts';

export class Slots extends RpcTarget {
  readonly #withEngine: With<Engine>;
  readonly #simulations: Simulations;
  /** When the holder's command last polled. It may have polled the previous instance of this object. */
  #attendedAt = now();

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
      if (view.ok && attends !== undefined && attends === view.value.slot?.id) this.#attendedAt = now();
      if (!view.ok || task === undefined) return view;
      const forecast = await this.#forecast(node, task);
      return mapResult(forecast, ({ forecastBlockers }) => ({
        ...view.value,
        blockers: shownBlockers(forecastBlockers),
      }));
    });
  }

  acquire(node: string, { reason, ...request }: AcquireSlot, by: Order['by']): Promise<Result<SlotView>> {
    return this.#withEngine(async (engine) => {
      const forecast = await this.#forecast(node, request.task);
      if (!forecast.ok) return forecast;
      const { basis, ...facts } = forecast.value;
      if (basis !== engine.state.durable) return refuse('slot-unavailable', 'the cluster changed during the forecast');
      const order = { action: 'drain', subject: node, by, reason, at: iso(now()) } as const;
      if (facts.forecastBlockers.length === 0) this.#attendedAt = 0;
      return perform(engine, { type: 'slot-acquire', node, ...request, ...facts, order });
    });
  }

  #forecast(node: string, task: string) {
    return this.#simulations.slot(node, task, Math.abs(now() - this.#attendedAt) < SLOT_ATTENDED_MS);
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
