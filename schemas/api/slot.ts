/** The maintenance slot: the right of one node of a cluster to be out of service. */
import * as z from 'zod';
import { MAX_GROUPS, PAUSE_MAX_MS } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { operatorReasonSchema, orderSchema } from './order.ts';

/**
 * - `draining`: the node's groups move away. The work must not begin yet.
 * - `held`: every group is served elsewhere, and the holder works on the node.
 * - `failed`: the work has failed. The node stays drained.
 * - `returning`: the work is done, and the node has yet to report.
 * - `recovering`: the node is ready again, and its instances and replicas catch up.
 */
const slotPhases = ['draining', 'held', 'failed', 'returning', 'recovering'] as const;
export type SlotPhase = (typeof slotPhases)[number];

/** The task of `node reboot`, and the only one that a node's own key may request. */
export const REBOOT_TASK = 'reboot';
export const DEFAULT_TASK = 'manual';

/** Identifies one acquisition, so that a request can be retried. */
const id = nameSchema;
/** Names the work. A later acquisition for the same node and task replaces one that is not attended. */
const task = nameSchema;

export const acquireSlotSchema = z.strictObject({
  id,
  task: task.default(DEFAULT_TASK),
  /** The node is back only with a new boot id. */
  reboot: z.boolean().default(false),
  /** The slot is overdue after this time. It never expires. */
  forMs: z.int().positive().max(PAUSE_MAX_MS).optional(),
  reason: operatorReasonSchema.optional(),
});
export type AcquireSlot = z.infer<typeof acquireSlotSchema>;

export const releaseSlotSchema = z.strictObject({
  id,
  /** `cancelled`: the work has not begun, so no reboot is awaited. */
  result: z.enum(['done', 'failed', 'cancelled']).default('done'),
});
export type ReleaseSlot = z.infer<typeof releaseSlotSchema>;

/** The body of `agentSlot`: a request of the slot's routes, for the node that has signed it. */
export const ownSlotRequestSchema = z.discriminatedUnion('route', [
  z.object({ route: z.literal('getSlot'), task: task.optional() }),
  z.object({ route: z.literal('acquireSlot'), body: acquireSlotSchema }),
  z.object({ route: z.literal('releaseSlot'), body: releaseSlotSchema }),
]);

/** The slot as it is stored with its node, and in recovery snapshots. Times are by the coordinator's clock. */
export const storedSlotSchema = z.object({
  id,
  task,
  phase: z.enum(slotPhases),
  order: orderSchema,
  since: z.number(),
  dueAt: z.number(),
  /** Since when nothing has blocked the next phase. */
  steadySince: z.number().optional(),
  /** The boot id that has to change. Absent: no reboot is required. */
  boot: z.string().optional(),
  /** An operator has drained the node as well, so it stays drained. */
  keepsDrain: z.boolean(),
  hostsCoordinator: z.boolean(),
  /** Earlier work may have left the node half updated, so a cancellation does not end the drain. */
  isRetry: z.boolean(),
  /** The lease names of groups that the node could not run before either. */
  ignoredGroups: z.array(nameSchema).max(MAX_GROUPS),
  /** `slot.overdue` was emitted. */
  isOverdue: z.boolean(),
  /** Why the work was cancelled, as text. */
  cancelled: z.string().optional(),
});
export type Slot = Readonly<z.infer<typeof storedSlotSchema>>;

/** Later versions may add codes. */
const blockers = z.array(z.object({ code: z.string(), detail: z.string() }));

export const shownSlotSchema = storedSlotSchema.pick({ id: true, task: true, phase: true, order: true }).extend({
  node: nameSchema,
  dueAt: z.iso.datetime(),
  /** The work has failed or is late, and needs an operator. */
  overdue: z.boolean(),
  /** Absent if no reboot is required. `begun`: the node shuts down or does not report. */
  reboot: z.enum(['pending', 'begun', 'done']).optional(),
  cancelled: z.string().optional(),
  /** What keeps the slot from its next phase. */
  waitsFor: blockers,
});
export type ShownSlot = z.infer<typeof shownSlotSchema>;

const slotResultSchema = z.object({ id, task, at: z.iso.datetime(), cancelled: z.string().optional() });
export type SlotResult = z.infer<typeof slotResultSchema>;

/** The slot from the perspective of one node. */
export const slotViewSchema = z.object({
  schema: z.literal('holdfast/slot/v1'),
  at: z.iso.datetime(),
  node: nameSchema,
  /** The slot, whichever node has it. Null: it is free. */
  slot: shownSlotSchema.nullable(),
  /** Why this node cannot acquire the slot. Present if the request names a task. */
  blockers: blockers.optional(),
  /** Why this node could not run all its groups now. */
  unready: blockers,
  /** How this node's last slot has ended. */
  last: slotResultSchema.nullable(),
});
export type SlotView = z.infer<typeof slotViewSchema>;
