/** Warnings of `plan` and `status`; messages/warnings.ts has the texts. */
import * as z from 'zod';
import { nameSchema } from '../names.ts';

/** The risk that no node can run a group of the document, accepted by this name. */
export const UNABLE_RISK = 'may-not-start';

/** The preflight result for a group of a document that is not applied yet. */
export const groupPreflightSchema = z.object({
  cannot: z.array(
    z.object({
      node: z.string(),
      resource: z.string(),
      reason: z.string(),
      /** The blocker is transient, such as a link that is down. */
      passes: z.boolean().optional(),
    }),
  ),
  can: z.array(z.string()),
  /** Non-critical resources that nodes would start the group without. */
  without: z.array(z.object({ node: z.string(), resource: z.string(), reason: z.string() })).optional(),
  /** Conditions in the group's `needs` that nodes do not meet now. */
  unmet: z.array(z.object({ node: z.string(), need: z.string(), reason: z.string() })).optional(),
  /** Changed checks that fail against the running resources. */
  failing: z
    .array(z.object({ node: z.string(), resource: z.string(), check: z.string(), reason: z.string() }))
    .optional(),
  /** Nodes that could not be asked, and why. */
  unknown: z.array(z.object({ node: z.string(), reason: z.string() })),
});
export type Doubt = z.infer<typeof groupPreflightSchema>;

/** A group that could run on two nodes at once. */
export const riskSchema = z.object({
  /** The name by which a document accepts it. */
  name: z.string(),
  /** `failover: manual` with a silent owner: a move now would run the group twice, unless the owner is off. */
  manual: z.literal(true).optional(),
  resources: z.array(
    z.object({
      id: z.string(),
      type: z.string(),
      /** What the guard would leave behind, in a few words. */
      why: z.string(),
      /** An equivalent resource type that the guard can stop. */
      instead: z.string().optional(),
    }),
  ),
});
export type Risk = z.infer<typeof riskSchema>;

/** How the coordinator depends on its own cluster, which then cannot fail over. */
export const coordinatorPlaceSchema = z.object({
  /** The coordinator runs on the machine of this node. */
  node: nameSchema.optional(),
  /** Nodes reach the coordinator at an address of this group. */
  address: z.object({ address: z.string(), group: z.string() }).optional(),
});
export type CoordinatorPlace = z.infer<typeof coordinatorPlaceSchema>;

/** Has only the URL's host, because the rest may be a secret. */
export const disabledWebhookSchema = z.object({ id: z.string(), host: z.string(), reason: z.string() });
export type DisabledWebhook = z.infer<typeof disabledWebhookSchema>;

/** A standby coordinator (`holdfast serve --standby-of`). `behindMs` is the time since its last poll. */
export const knownStandbySchema = z.object({ host: z.string(), behindMs: z.int() });
export type KnownStandby = z.infer<typeof knownStandbySchema>;
