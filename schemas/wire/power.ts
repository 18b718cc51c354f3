/**
 * Power fencing on the wire (F1–F6). Devices and credentials stay in the nodes' policies: a node reports only the
 * state of its devices, and an order names only the node to switch off.
 */
import * as z from 'zod';
import { nameSchema } from '../names.ts';
import { durationMs, identifier } from './fields.ts';

/** Devices in the entry for one node, such as one for each power supply. */
export const MAX_DEVICES_PER_NODE = 8;
export const MAX_HARDWARE_IDS = 8;
export const MAX_DEVICE_DETAIL = 300;
/** An order that has not succeeded by then fails. Stopping a cloud instance can take minutes. */
export const FENCE_TIMEOUT_MS = 300_000;

/** The fence agent's last line, or why it could not run. Secrets are removed. */
const detail = z.string().max(MAX_DEVICE_DETAIL);

/** `off`: all devices of the entry read off. `failed`: one is invalid or does not answer. `unknown`: not probed yet. */
export const DEVICE_STATES = ['on', 'off', 'failed', 'unknown'] as const;

/** An entry of `power` in the reporting node's policy, with the result of its latest probe. */
export const deviceReportSchema = z.object({
  /** The node that it switches. */
  node: nameSchema,
  /** A digest of its agents and parameters, without the contents of secrets. */
  entry: identifier,
  agents: z.array(identifier).max(MAX_DEVICES_PER_NODE),
  state: z.enum(DEVICE_STATES),
  detail: detail.optional(),
  /** With `off`: when that probe began, by the clock of `sentMs`. */
  probedMs: durationMs.optional(),
  /** The hardware id that every device of the entry names, in the form of `hardware.ids`. */
  identity: identifier.optional(),
});
export type DeviceReport = z.infer<typeof deviceReportSchema>;

/** The reporting node as a target of fencing. */
export const hardwareSchema = z.object({
  /** Digests of its system UUID and cloud instance id. */
  ids: z.array(identifier).max(MAX_HARDWARE_IDS),
  /** It can hibernate, so it could read as off and later resume with its leases. */
  hibernates: z.boolean().optional(),
});
export type Hardware = z.infer<typeof hardwareSchema>;

/** Prove that `node` is off. Every reply repeats the order until it ends; a reply without it withdraws it. */
export const fenceOrderSchema = z.object({
  id: identifier,
  node: nameSchema,
  /** The newest incarnation of `node` that the proof would cover. */
  incarnation: identifier,
  /** The order is void if the entry's digest differs. */
  entry: identifier,
  /** The order expires this long after the answered report was sent, unless a later reply repeats it. */
  validMs: durationMs,
  /** The order stands even if this node has contact with `node`: a failed stop, or an operator's request. */
  evenIfAlive: z.boolean(),
});
export type FenceOrder = z.infer<typeof fenceOrderSchema>;

export const fenceResultSchema = z.object({
  id: identifier,
  /**
   * `switched-off`, `already-off`: every device read off after the order had arrived. `aborted`: the order expired,
   * its entry changed, or this node has contact with the target.
   */
  outcome: z.enum(['switched-off', 'already-off', 'failed', 'aborted']),
  detail: detail.optional(),
});
export type FenceResult = z.infer<typeof fenceResultSchema>;
