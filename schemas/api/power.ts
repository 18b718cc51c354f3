/** Power fencing in the API. messages/power.ts has the texts. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { DEVICE_STATES } from '../wire/power.ts';

const at = z.iso.datetime();

/** `via`: the node whose device is used. Default: one with a verified, healthy device, or else any with a device. */
export const fenceNodeSchema = z.strictObject({ via: nameSchema.optional() });

/** The device, or list of devices, with which the node `via` can switch this node off. */
const deviceSchema = z.object({
  via: nameSchema,
  agents: z.array(z.string()),
  /** The result of its latest probe. */
  state: z.enum(DEVICE_STATES),
  detail: z.string().optional(),
  /**
   * Only `identity` (it names the node's hardware) and `fence` (`node fence` ended the node's incarnation) allow a
   * proof. `pending`: `node fence` has switched it off, and the node has yet to boot. `refuted`: it read off while the
   * node was running.
   */
  verification: z.enum(['identity', 'fence', 'pending', 'none', 'refuted']),
});
export type Device = z.infer<typeof deviceSchema>;

/** Why no device can prove the node off, whatever its state. */
const unfenceableCodes = ['no-device', 'unverified', 'hibernates', 'agent-too-old', 'hosts-coordinator'] as const;
export type Unfenceable = (typeof unfenceableCodes)[number];

/** Why a node that groups wait for is not being fenced. */
const blockerSchema = z.enum([
  ...unfenceableCodes,
  /** It is in maintenance, holds the maintenance slot, or has a paused group. */
  'unmanaged',
  /** The coordinator's data was restored, and is not confirmed yet. */
  'restored',
  /** Another node still has contact with it, or the coordinator rejects its reports. */
  'in-contact',
  'no-successor',
  /** Its database may have writes that no standby has. */
  'newer-writes',
  'attempts-exhausted',
  /** It was fenced for a failed stop within the last hour. */
  'repeated',
  /** No node with a verified device for it reports. */
  'no-executor',
  /** Another order is still valid, or the node has not had time to return. */
  'delayed',
]);
export type FenceBlocker = z.infer<typeof blockerSchema>;

/** One order to switch a node off. */
const attemptSchema = z.object({
  via: nameSchema,
  cause: z.enum(['lost', 'stop-failed', 'operator']),
  /**
   * `off`: the device reads off, and the node has yet to fall silent. `unproven`: it did, but the device allows no
   * proof. `withdrawn`: the order is no longer needed or allowed.
   */
  phase: z.enum(['ordered', 'off', 'proven', 'unproven', 'failed', 'withdrawn']),
  orderedAt: at,
  /** When the phase began. */
  since: at,
  /** `still-running`: the device read off, but the node kept running. */
  failure: z.enum(['device', 'timeout', 'executor-lost', 'still-running']).optional(),
  /** With `device`: the fence agent's last line. */
  detail: z.string().optional(),
});
export type FenceAttempt = z.infer<typeof attemptSchema>;

export const nodePowerSchema = z.object({
  devices: z.array(deviceSchema),
  /** Absent if a device can prove the node off. */
  unfenceable: z.enum(unfenceableCodes).optional(),
  /** The groups that wait for the proof that the node is off. Without `blocker`, an order is open. */
  awaited: z.object({ groups: z.array(z.string()), blocker: blockerSchema.optional() }).optional(),
  /** The names under `power` in this node's own policy that are neither members nor in the document. */
  unknownTargets: z.array(nameSchema).optional(),
  /** The latest order. */
  attempt: attemptSchema.optional(),
});
export type NodePower = z.infer<typeof nodePowerSchema>;

/** The fencing that proved a group's previous owner dead. */
export const fencedSchema = z.object({ via: nameSchema, orderedAt: at, provenAt: at });
export type Fenced = z.infer<typeof fencedSchema>;
