/** Operators' actions and their operations. The routes call it through the cluster's object (`cluster.actions`). */
import { RpcTarget } from 'cloudflare:workers';
import type { Operation } from '../../schemas/api/api.ts';
import type { EventOf, Schedulable } from '../decide/index.ts';
import type { Agents } from './agents.ts';
import { operationId } from './encoding.ts';
import type { Engine } from './engine.ts';
import type { LongPolls } from './long-polls.ts';
import type { Records } from './records.ts';
import { done, type Result, refuse, type With } from './result.ts';
import { isBeingRolled } from './slots.ts';

/** An event that starts an operation, without the operation's id. */
export type Action =
  | Schedulable
  | WithoutId<EventOf<'schedule' | 'group-stop' | 'group-start' | 'group-restart' | 'drill' | 'node-fence'>>;
type WithoutId<Event> = Event extends unknown ? Omit<Event, 'operation'> : never;
type GroupAction = 'cleanup' | 'pause' | 'resume';
type NodeAction = 'node-maintenance' | 'node-ready' | 'node-remove' | 'confirm-dead';
export type InstantAction = EventOf<GroupAction | NodeAction | 'confirm-history' | 'slot-clear-result'>;

export class Actions extends RpcTarget {
  readonly #withEngine: With<Engine>;
  readonly #records: Records;
  readonly #agents: Agents;
  readonly #polls: LongPolls;

  constructor(withEngine: With<Engine>, records: Records, agents: Agents, polls: LongPolls) {
    super();
    this.#withEngine = withEngine;
    this.#records = records;
    this.#agents = agents;
    this.#polls = polls;
  }

  start(action: Action): Promise<Result<Operation>> {
    return this.#withEngine((engine) => {
      const operation = operationId();
      const { refused } = engine.perform({ ...action, operation });
      return refused === undefined ? this.operation(operation, 0) : { ok: false, problem: refused };
    });
  }

  /** Performs an action that completes at once. */
  perform(action: InstantAction): Promise<Result<null>> {
    return this.#withEngine((engine) => {
      if (action.type === 'node-ready' && isBeingRolled(engine, action.node))
        return refuse(
          'not-possible',
          `\`holdfast node roll\` is working on ${action.node}; wait for it, or interrupt it and retry in half a minute`,
        );
      const { refused } = engine.perform(action);
      if (refused !== undefined) return { ok: false, problem: refused };
      if (action.type === 'node-remove') this.#agents.removed(action.node);
      return done(null);
    });
  }

  /** Waits up to `waitMs` for the operation to end. */
  operation(id: string, waitMs: number, tokenId?: string): Promise<Result<Operation>> {
    return this.#withEngine(async (engine) => {
      const read = () => running(engine, id) ?? this.#records.operation(id);
      const operation = await this.#polls.poll(waitMs, tokenId, read, (found) => found?.state !== 'running');
      if (!operation.ok) return operation;
      if (operation.value !== null) return done(operation.value);
      return refuse(
        'operation-unknown',
        `no operation ${id} (only the newest are kept); \`holdfast op list\` shows them`,
      );
    });
  }

  /** Cancels the remaining steps of an operation. Idempotent. */
  cancel(id: string): Promise<Result<Operation>> {
    return this.#withEngine((engine) => {
      const ended = running(engine, id) === undefined ? this.#records.operation(id) : null;
      if (ended?.state === 'cancelled') return done(ended);
      if (ended !== null)
        return refuse(
          'not-possible',
          `${id} has ended: ${ended.fence ? 'fencing' : ended.kind} ${ended.state}: ${ended.progress}`,
        );
      const { refused } = engine.perform({ type: 'cancel', operation: id });
      return refused === undefined ? this.operation(id, 0) : { ok: false, problem: refused };
    });
  }

  /** The last drill of the coordinator and of each group. */
  drillReports(): Promise<Result<Operation[]>> {
    return this.#withEngine(() => done(this.#records.drillReports()));
  }
}

function running({ state }: Engine, id: string) {
  return Object.hasOwn(state.durable.operations, id) ? state.durable.operations[id] : undefined;
}
