/** An agent's answer to "does this node own the group?": for `holdfast owns --json` and the HTTP endpoint. */
import * as z from 'zod';

const ownershipSchema = z.discriminatedUnion('owns', [
  z.object({
    owns: z.literal(true),
    /** `degraded`: a resource that the group can serve without has failed. */
    reason: z.enum(['running', 'degraded']),
    epoch: z.int().positive(),
    /** The time until the forced stop, unless the lease is renewed. A planned stop may begin sooner. */
    expiresInMs: z.number().positive(),
  }),
  z.object({ owns: z.literal(false), reason: z.enum(['no-lease', 'not-started', 'stopping']) }),
  z.object({
    owns: z.null(),
    reason: z.enum(['probing', 'guard-lost', 'unknown-group', 'everywhere']),
    /** The group that promotes an instance of this everywhere group. */
    promotedBy: z.string().optional(),
  }),
]);
export type Ownership = z.infer<typeof ownershipSchema>;

export const ownsResponseSchema = z
  .object({ schema: z.literal('holdfast/owns/v1'), node: z.string(), group: z.string() })
  .and(ownershipSchema);
export type OwnsResponse = z.infer<typeof ownsResponseSchema>;
