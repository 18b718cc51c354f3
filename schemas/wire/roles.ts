/**
 * Instances of promotable OCF agents: their roles, and the attributes by which the agents on different nodes talk to each other. The coordinator stores
 * them (worker/decide/instances/); each node answers its agent's calls of Pacemaker's tools from its view (node-agent/resources/ocf/promotable/).
 */
import * as z from 'zod';
import { MAX_ATTRIBUTE_BYTES, MAX_ATTRIBUTE_LENGTH, MAX_ATTRIBUTE_WRITES, MAX_NODES } from '../limits.ts';
import { nameSchema } from '../names.ts';
import { demotionSchema, replicationReportSchema, replicationViewSchema, stampSchema } from './replication.ts';

export type { Stamp } from './replication.ts';

/** `promoting`: it has the lease, and waits until the other instances were notified. */
export const ROLES = ['stopped', 'unpromoted', 'promoting', 'promoted'] as const;
export type Role = (typeof ROLES)[number];

export const attributeNameSchema = z
  .string()
  .max(MAX_ATTRIBUTE_LENGTH)
  .regex(/^[A-Za-z0-9][\w.:-]*$/);

/** No word is an option, and none has a character that means something to a shell, to `printf` or to SQL. */
const WORD = /^(?:[-+](?:\d+|INFINITY)|[A-Za-z0-9][\w.:,#/+=@-]*)$/;
/** The other values that heartbeat:pgsql writes. */
const OF_PGSQL =
  /^(?:(?:STARTUP|CATCHUP|STREAMING|BACKUP|STOPPING)\|(?:ASYNC|SYNC|POTENTIAL|QUORUM)|normal \(master\))$/;

/** Values come from the network and reach scripts that run as root, some of which put them into command lines without quotes. */
// mutant: promotion/values
export const attributeValueSchema = z
  .string()
  .max(MAX_ATTRIBUTE_LENGTH)
  .refine((value) => value === '' || OF_PGSQL.test(value) || value.split(' ').every((word) => WORD.test(word)));

const count = z.int().nonnegative();
const id = z.string().min(1).max(64);

const attributeSchema = z.object({
  /** Null: of the cluster. */
  node: nameSchema.nullable(),
  name: attributeNameSchema,
  value: attributeValueSchema,
  /** It outlasts a boot of its node. */
  forever: z.boolean(),
});
export type Attribute = z.infer<typeof attributeSchema>;

export const attributeWriteSchema = attributeSchema.extend({
  /** Rises within a session. */
  number: count,
  /** Null: the attribute is deleted. */
  value: attributeValueSchema.nullable(),
  /** The view with which the writing action began. Null: it had none. */
  seen: stampSchema.nullable(),
});
export type AttributeWrite = z.infer<typeof attributeWriteSchema>;

/** In every report, for each group of which the node has a promotable resource. */
export const roleReportSchema = z.object({
  group: nameSchema,
  /** Changes when the machine boots. */
  session: id,
  role: z.enum(ROLES),
  /** The `since` of the last `promoting` instance of which its agent was notified. */
  prepared: count,
  /** The `life` of the view with which its last monitor as the promoted instance ran to its end. */
  monitored: id.optional(),
  /** Until a view says that they are stored. */
  writes: z.array(attributeWriteSchema).max(MAX_ATTRIBUTE_WRITES),
  /** Counts the starts of the instance within the session. Omitted by older agents. */
  run: count.optional(),
  /** Of its last promotion. The role stays `promoted` until the standbys have caught up. Absent: it was not demoted. */
  demotion: demotionSchema.optional(),
  /** The `poll` of the last view with `detach` since which it follows no primary. */
  detached: count.optional(),
  /** It does not start, because a standby may still follow it as a former primary. */
  isHeld: z.boolean().optional(),
  /** Absent: there is no probe for this agent. */
  replication: replicationReportSchema.optional(),
});
export type RoleReport = z.infer<typeof roleReportSchema>;

/** `since`: the version at which it got its role. The instance of a node that is lost counts as stopped. */
export const instanceRoleSchema = z.object({ node: nameSchema, role: z.enum(ROLES), since: count, prepared: count });
export type InstanceRole = z.infer<typeof instanceRoleSchema>;

/** The reply to a `RoleReport`. */
export const roleViewSchema = stampSchema.extend({
  group: nameSchema,
  session: id,
  /** The writes of that session are processed up to this number. */
  stored: count,
  /** The number of the last rejected write; 0: none. */
  refused: count,
  instances: z.array(instanceRoleSchema).max(MAX_NODES),
  /** The node that was cleanly demoted for the current owner of the lease. */
  handedOverBy: nameSchema.optional(),
  attributes: z.array(attributeSchema).refine((all) => fitAttributes(all)),
  /** Omitted by older coordinators. */
  replication: replicationViewSchema.optional(),
});
export type RoleView = z.infer<typeof roleViewSchema>;

export function fitAttributes(attributes: readonly object[]): boolean {
  return JSON.stringify(attributes).length <= MAX_ATTRIBUTE_BYTES;
}

type Key = Pick<Attribute, 'node' | 'name'>;

export const isSameAttribute = (one: Key, other: Key): boolean => one.node === other.node && one.name === other.name;

export function withWrite(
  attributes: readonly Attribute[],
  { node, name, value, forever }: Omit<AttributeWrite, 'number' | 'seen'>,
): Attribute[] {
  const others = attributes.filter((one) => !isSameAttribute(one, { node, name }));
  return value === null ? others : [...others, { node, name, value, forever }];
}

/** The attribute that holds the promotion score of a resource, as Pacemaker calls it. */
export const scoreName = (resource: string): string => `master-${resource}`;

/** Pacemaker's INFINITY. */
const HIGHEST_SCORE = 1_000_000;

/** @returns undefined if the value is not a score. */
export function scoreOf(value: string | null | undefined): number | undefined {
  const [, sign, amount] = /^([-+]?)(\d+|INFINITY)$/.exec(value ?? '') ?? [];
  if (amount === undefined) return undefined;
  const size = amount === 'INFINITY' ? HIGHEST_SCORE : Math.min(HIGHEST_SCORE, Number(amount));
  return sign === '-' ? -size : size;
}

/** As in Pacemaker: a score that is missing or negative forbids the promotion. */
export const allowsPromotion = (value: string | null | undefined): boolean => (scoreOf(value) ?? -1) >= 0;
