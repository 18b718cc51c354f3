import type { Operation, Order } from '../../schemas/api/api.ts';
import { DRILL_DEFAULT_MS } from '../../schemas/limits.ts';
import type { Action, InstantAction, Schedulable } from '../cluster/index.ts';
import { ADMINISTRATOR, permitGroup } from './authorise.ts';
import { callCluster, clusterOf, doneAfter, type Handlers, nameIn, type RequestContext } from './context.ts';
import { longPoll } from './long-poll.ts';
import { unwrap } from './problem.ts';

export const operations = {
  drill: (c, { body: { forMs = DRILL_DEFAULT_MS } }) => start(c, { type: 'drill', forMs }),
  confirmHistory: (c) => perform(c, { type: 'confirm-history' }),
  listDrills: async (c) => operationList(await callCluster(c, ({ actions }) => actions.drillReports())),
  listOperations: async (c) => operationList(await callCluster(c, (cluster) => cluster.operations())),
  getOperation: (c, { params, query }) =>
    longPoll(c, query.wait, async (...poll) => (await clusterOf(c)).actions.operation(params.operation, ...poll)),

  async cancelOperation(c, { params }) {
    const cluster = await clusterOf(c);
    const caller = c.get('caller');
    if (caller?.groups != null) {
      const found = await cluster.actions.operation(params.operation, 0);
      permitGroup(caller, found.ok ? found.value.group : null);
    }
    return unwrap(await cluster.actions.cancel(params.operation));
  },
} satisfies Handlers;

const operationList = (operations: Operation[]) => ({ schema: 'holdfast/operations/v1', operations }) as const;

/** The caller's order for the group or node in the path. */
export function orderOf(c: RequestContext, action: Order['action'], reason?: string): Order {
  const subject = nameIn(c, action === 'drain' ? 'node' : 'group');
  const by = { kind: 'token', name: (c.var.caller ?? ADMINISTRATOR).name } as const;
  return { action, subject, by, ...(reason !== undefined && { reason }), at: new Date().toISOString() };
}

/** Starts an operation, and sets `Location` to its address. */
export async function start(c: RequestContext, action: Action): Promise<Operation> {
  const operation = await callCluster(c, ({ actions }) => actions.start(action));
  c.header('location', `/v1/clusters/${nameIn(c, 'cluster')}/operations/${operation.id}`);
  return operation;
}

/** Schedules an operation, or starts it now if `at` is undefined. */
export function startAt(c: RequestContext, action: Schedulable, at: string | undefined): Promise<Operation> {
  return start(c, at === undefined ? action : { type: 'schedule', action, at: Date.parse(at) });
}

/** Performs an action that completes at once. */
export function perform(c: RequestContext, action: InstantAction) {
  return doneAfter(callCluster(c, ({ actions }) => actions.perform(action)));
}
