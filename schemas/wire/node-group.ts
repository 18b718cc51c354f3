/** A group as a node receives it, in its configuration or for a preflight. */
import * as z from 'zod';
import { MAX_NEEDS, MAX_RESOURCES_PER_GROUP } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { needDeclaration } from '../resources/conditions.ts';
import { declarationSchema } from '../resources/index.ts';
import { FENCES } from './fencing.ts';

export const nodeGroupSchema = z.object({
  /** The name of its lease, which never changes. */
  name: nameSchema,
  /** Its current name in the document. Default: `name`. */
  label: nameSchema.optional(),
  on: z.array(nameSchema),
  /** `requires: uplink`: it stops when its owner loses the coordinator, even if all voters have promised. */
  requiresUplink: z.boolean().default(false),
  /** The fencing that it demands of its node. */
  fence: z.enum(FENCES).default('guard'),
  /** The node is reset whenever its lease ends without an orderly stop. */
  resetAlways: z.boolean().optional(),
  /** `fence: power`: the node needs no watchdog, although `fence` demands one of older agents. */
  powerFenced: z.boolean().optional(),
  /** Where it may start. Absent: anywhere. */
  needs: z.array(needDeclaration).max(MAX_NEEDS).optional(),
  /**
   * The group runs on each node of `on`, without a lease. Sent only to agents with `RUNS_EVERYWHERE`; a node that still
   * holds a lease of the group gets this flag after the release.
   */
  everywhere: z.boolean().optional(),
  /** The owner starts none of its resources: a prerequisite has moved to a group that does not run it yet. Only to an agent with `DEFERS_STARTS`. */
  startsDeferred: z.boolean().optional(),
  resources: z.array(declarationSchema).max(MAX_RESOURCES_PER_GROUP),
});
