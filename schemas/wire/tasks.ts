/**
 * Tasks that the coordinator asks of a node. The table is closed: a reply carries the input of a declared kind, never a
 * command. The input is repeated in every reply while the task is wanted, and the node's reports carry the result.
 *
 * A new kind needs an entry here, a handler in node-agent/agent/tasks.ts, and a source that is passed to `dispatch`.
 */
import * as z from 'zod';
import { MAX_GROUPS, MAX_PREFLIGHT_REFUSALS, MAX_RESOURCES_PER_GROUP } from '../limits.ts';
import { DRILLS, FENCES_POWER, RUNS_PREFLIGHT } from './capabilities.ts';
import { refusalSchema } from './conditions.ts';
import { drillFindingsSchema, drillOrderSchema } from './drill.ts';
import { identifier } from './fields.ts';
import { nodeGroupSchema } from './node-group.ts';
import { fenceOrderSchema, fenceResultSchema } from './power.ts';
import { urlOrderSchema, urlStatusSchema } from './url-order.ts';

/** Asks whether the node could run these groups of a document that is not applied yet. */
export const preflightRequestSchema = z.object({
  id: identifier,
  groups: z.array(nodeGroupSchema).max(MAX_GROUPS),
  /** Addresses that no node has under the current document, so any responder is foreign. Older coordinators omit it. */
  free: z
    .array(z.string().max(255))
    .max(MAX_GROUPS * MAX_RESOURCES_PER_GROUP)
    .optional(),
});
export type PreflightRequest = z.infer<typeof preflightRequestSchema>;

/** A preflight result: the resources of the proposed document that the node could not run. */
const preflightResultSchema = z.object({
  /** The id of the request. */
  id: identifier,
  /** How many of the groups, in their order, were checked. */
  judged: z.int().nonnegative().max(MAX_GROUPS),
  refusals: z
    .array(
      refusalSchema.extend({
        /** A similar name that exists on this node, as a document writes it. */
        meant: z.string().max(255).optional(),
        /** The cause is transient, such as a link that is down. */
        passes: z.boolean().optional(),
        /** Set if the cause is not a resource but this unmet need of the group, as `conditionText` names it. */
        need: z.string().max(300).optional(),
        /** The resource could run, but this `check`, as `conditionText` names it, currently fails. */
        check: z.string().max(300).optional(),
        /** The node has no unit or agent of that name. If the resource is not critical, the node can run the group without it. */
        absent: z.boolean().optional(),
        /** Another machine answers for the address. */
        taken: z.boolean().optional(),
      }),
    )
    .max(MAX_PREFLIGHT_REFUSALS),
});
export type PreflightResult = z.infer<typeof preflightResultSchema>;

/**
 * By the key of the input in a reply. `resultKey`: that of the result in a report. `capability`: the agent must name it
 * in `abilities`; null: a capable agent has a result in every report.
 */
export const TASKS = {
  examine: {
    input: preflightRequestSchema,
    result: preflightResultSchema,
    resultKey: 'examined',
    capability: RUNS_PREFLIGHT,
  },
  drill: { input: drillOrderSchema, result: drillFindingsSchema, resultKey: 'drill', capability: DRILLS },
  fence: { input: fenceOrderSchema, result: fenceResultSchema, resultKey: 'fenced', capability: FENCES_POWER },
  urlOrder: { input: urlOrderSchema, result: urlStatusSchema, resultKey: 'urlOrder', capability: null },
} as const;

type Tasks = typeof TASKS;
export type TaskKind = keyof Tasks;
export const TASK_KINDS = Object.keys(TASKS) as TaskKind[];

export type TaskInputs = { [Kind in TaskKind]?: z.infer<Tasks[Kind]['input']> | undefined };
export type TaskResult<Kind extends TaskKind> = z.infer<Tasks[Kind]['result']> | undefined;
export type TaskResults = { [Kind in TaskKind as Tasks[Kind]['resultKey']]?: TaskResult<Kind> };

export const taskInputFields = Object.fromEntries(TASK_KINDS.map((kind) => [kind, TASKS[kind].input.optional()])) as {
  [Kind in TaskKind]: z.ZodOptional<Tasks[Kind]['input']>;
};
export const taskResultFields = Object.fromEntries(
  Object.values(TASKS).map((task) => [task.resultKey, task.result.optional()]),
) as {
  [Kind in TaskKind as Tasks[Kind]['resultKey']]: z.ZodOptional<Tasks[Kind]['result']>;
};

/** A source receives the result that a node reports, and returns the input that is pending for the node. */
type TaskSources = { readonly [Kind in TaskKind]?: (result: TaskResult<Kind>) => TaskInputs[Kind] };

/** @returns the tasks for the reply to an accepted report, without those that its agent does not support. */
export function dispatch(report: TaskResults & { abilities?: string[] | undefined }, sources: TaskSources): TaskInputs {
  const inputs: TaskInputs = {};
  TASK_KINDS.forEach(<Kind extends TaskKind>(kind: Kind) => {
    const { resultKey, capability } = TASKS[kind];
    const result = report[resultKey] as TaskResult<Kind>;
    const input = sources[kind]?.(result);
    const isCapable = capability === null ? result !== undefined : report.abilities?.includes(capability) === true;
    if (input !== undefined && isCapable) inputs[kind] = input;
  });
  return inputs;
}
