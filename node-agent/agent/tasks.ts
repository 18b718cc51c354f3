/** Runs the tasks that the coordinator asks of this node (schemas/wire/tasks.ts). */
import type { Reply } from '../../schemas/wire/reply.ts';
import {
  TASK_KINDS,
  TASKS,
  type TaskInputs,
  type TaskKind,
  type TaskResult,
  type TaskResults,
} from '../../schemas/wire/tasks.ts';
import { type Groups, Preflights } from '../groups/index.ts';
import { advanceDrill, beginDrill, type Drill, findingsOf, type KeepState, type Request } from '../leases/index.ts';
import type { FenceOrders } from '../power/index.ts';
import type { Clock } from '../system/index.ts';
import type { CoordinatorSwitch } from './coordinator-switch.ts';

interface Handler<Kind extends TaskKind> {
  /**
   * Called for every reply, also a repeated or late one.
   * @param input undefined: the coordinator wants no such task.
   * @param request the report that it answers; undefined if that has expired.
   */
  receive(input: TaskInputs[Kind], reply: Reply, request: Request | undefined): void;
  /** Called for every report. */
  result(): TaskResult<Kind>;
  /** Called after every event of the lease keeper. */
  advance?(): void;
}

interface TaskContext {
  readonly groups: Pick<Groups, 'preflight'>;
  readonly following: Pick<CoordinatorSwitch, 'onOrder' | 'orderResult'>;
  readonly fenceOrders: FenceOrders;
  readonly keep: () => KeepState;
  readonly clock: Clock;
  readonly reportNow: () => void;
}

export class TaskRunner {
  readonly #handlers: { readonly [Kind in TaskKind]: Handler<Kind> };

  constructor(context: TaskContext) {
    this.#handlers = {
      examine: new Preflights((question, signal) => context.groups.preflight(question, signal), context.reportNow),
      drill: drillHandler(context),
      fence: fenceHandler(context),
      urlOrder: urlOrderHandler(context),
    };
  }

  receive(reply: Reply, request: Request | undefined): void {
    if (reply.problem !== undefined) return;
    const inputs: TaskInputs = reply;
    const deliver = <Kind extends TaskKind>(kind: Kind) => this.#handlers[kind].receive(inputs[kind], reply, request);
    for (const kind of TASK_KINDS) deliver(kind);
  }

  advance(): void {
    for (const kind of TASK_KINDS) this.#handlers[kind].advance?.();
  }

  results(): TaskResults {
    const results = TASK_KINDS.map((kind) => [TASKS[kind].resultKey, this.#handlers[kind].result()] as const);
    return Object.fromEntries(results.filter(([, result]) => result !== undefined));
  }
}

/** The drill only reads the keeper's state, so it cannot affect a lease. */
function drillHandler({ keep, clock }: TaskContext): Handler<'drill'> {
  let drill: Drill | undefined;
  /** The request whose reply began the drill. A late reply to an earlier one does not end it. */
  let orderedBy = 0;
  return {
    advance() {
      drill &&= advanceDrill(drill, keep(), clock.bootMs());
    },
    receive(order, _reply, request) {
      if (request === undefined || request.number < orderedBy) return;
      if (order !== undefined && order.id === drill?.order.id) return;
      drill = order && beginDrill(order, keep(), clock.bootMs());
      orderedBy = request.number;
    },
    result() {
      if (drill === undefined) return undefined;
      const nowMs = clock.bootMs();
      drill = advanceDrill(drill, keep(), nowMs);
      return findingsOf(drill, nowMs);
    },
  };
}

function fenceHandler({ fenceOrders, keep }: TaskContext): Handler<'fence'> {
  return {
    receive(order, { generation }, request) {
      // a replaced coordinator instance neither orders nor withdraws
      if (request !== undefined && generation >= (keep().coordinator?.generation ?? 0))
        fenceOrders.receive(order, request);
    },
    advance: () => fenceOrders.advance(),
    result: () => fenceOrders.result(),
  };
}

function urlOrderHandler({ following, reportNow }: TaskContext): Handler<'urlOrder'> {
  return {
    receive(order, { instance }) {
      if (order !== undefined) void following.onOrder(order, instance).then((hasChanged) => hasChanged && reportNow());
    },
    result: () => following.orderResult,
  };
}
