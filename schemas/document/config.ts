/**
 * The document that configures a cluster, as written (`documentSchema`) and as used (`Config`). `document.ts` converts
 * the first into the second and reports every error with its line.
 *
 * The descriptions here are the only source of the editor schema (docs/schema/config.v1.json) and of
 * docs/reference/configuration.md. A default is given as `default` if it is one value, and otherwise in a sentence that
 * begins with "Default:".
 */
import * as z from 'zod';
import { DURATION_HINT, durationPattern, formatDuration, parseDuration } from '../duration.ts';
import {
  ABSTAIN_AFTER_MS,
  DEFAULT_PROFILE,
  FAILURE_COUNT,
  FAILURE_WINDOW_MS,
  LEASE_PROFILES,
  type LeaseTiming,
  MAX_ABSTAIN_AFTER_MS,
  MAX_FAILURE_COUNT,
  MAX_GROUPS,
  MAX_LABELS,
  MAX_LEASE_MS,
  MAX_NAME_LENGTH,
  MAX_NEEDS,
  MAX_NODES,
  MAX_OPERATION_MS,
  MAX_RESOURCES_PER_GROUP,
  MIN_INTERVAL_MS,
  MIN_LEASE_MS,
  MIN_RENEW_MS,
  type OperationTimes,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { namesText } from '../phrases.ts';
import { checkSchema, inARow, needSchema } from '../resources/conditions.ts';
import {
  kindOf,
  type Need,
  ON_FAIL,
  RESOURCE_KINDS,
  type ResourceDeclaration,
  writtenKinds,
} from '../resources/index.ts';
import { durationSchema } from '../resources/kind.ts';
import { onStartSchema, onStopSchema } from '../resources/script.ts';
import { type Fence, WRITTEN_FENCES } from '../wire/fencing.ts';

/** Describes the default of a timeout or interval for each resource type. */
function defaultsText(time: keyof OperationTimes, unitDefault?: string): string {
  // `promote` has the times of its instance
  const defaults = RESOURCE_KINDS.filter((type) => type !== 'promote').map((type) => {
    const own = formatDuration(kindOf(type).times[time]);
    if (type === 'ocf') return `ocf that of the agent’s meta-data, else ${own}`;
    return `${type} ${type === 'service' ? (unitDefault ?? own) : own}`;
  });
  return `Default: ${defaults.join(', ')}.`;
}

const timeouts = z
  .strictObject({
    start: durationSchema
      .optional()
      .describe(
        `How long a start may take. ${defaultsText('startMs', 'as long as the unit’s TimeoutStartSec= allows, which may be unlimited')}`,
      ),
    stop: durationSchema
      .optional()
      .describe(
        `How long a stop may take before it is forced. ${defaultsText('stopMs', 'as long as the unit’s TimeoutStopSec= allows, which may be unlimited')}`,
      ),
    monitor: durationSchema.optional().describe(`How long a monitor may take. ${defaultsText('monitorMs')}`),
    promote: durationSchema
      .optional()
      .describe(
        'How long the promotion of an `ocf` with `promotable` may take. Default: that of the agent’s meta-data, else as long as a start.',
      ),
    demote: durationSchema
      .optional()
      .describe(
        'How long the demotion of an `ocf` with `promotable` may take. Default: that of the agent’s meta-data, else as long as a stop.',
      ),
  })
  .describe(
    `Timeouts of the resource’s actions, each at most ${formatDuration(MAX_OPERATION_MS)}; an action that times out is killed and counts as failed.`,
  );

/** The failure policy of a resource, shared by monitors, starts and all other failures. */
const failurePolicy = {
  onFail: z.enum(ON_FAIL).optional().meta({
    description:
      'The reaction to a failure. restart: restart in place until `failures` is reached, then move; move: move to another node at once; stop: keep the group stopped until an operator cleans up; ignore: mark the group degraded; hold: take no action until an operator cleans up.',
    default: 'restart',
  }),
  failures: z
    .strictObject({
      count: z.int().min(1).max(MAX_FAILURE_COUNT).describe('The number of failures at which the group moves.'),
      window: durationSchema.describe('The period in which failures are counted.'),
    })
    .optional()
    .describe(
      `With \`onFail: restart\`: the group moves after this many failures within the window. Default: ${FAILURE_COUNT} within ${formatDuration(FAILURE_WINDOW_MS)}.`,
    ),
  fall: inARow
    .optional()
    .meta({ description: 'Consecutive failed monitors before the resource counts as failed.', default: 1 }),
  rise: inARow.optional().meta({
    description: 'Consecutive successful monitors that clear earlier failed ones.',
    default: 1,
  }),
  critical: z.boolean().optional().meta({
    description: 'false: the group keeps running without the resource, shown as degraded, and retries it with backoff.',
    default: true,
  }),
};

export const resourceSchema = z.strictObject({
  ...writtenKinds,
  id: nameSchema
    .optional()
    .describe(
      'Name of the resource in status and events, unique in its group. Default: derived from the resource, such as vip-192.0.2.10, drbd-r0, mount-srv-mysql, mariadb or nginx.',
    ),
  check: checkSchema.optional(),
  timeouts: timeouts.optional(),
  interval: durationSchema
    .optional()
    .describe(
      `Monitor interval, ${formatDuration(MIN_INTERVAL_MS)} to ${formatDuration(MAX_OPERATION_MS)}. Events from the kernel or systemd are detected without a monitor. ${defaultsText('monitorIntervalMs')}`,
    ),
  ...failurePolicy,
});

/** A node label: `key=value`. */
export const labelSchema = z
  .string()
  .max(2 * MAX_NAME_LENGTH + 1)
  .regex(
    /^[a-z0-9]([a-z0-9._-]*[a-z0-9])?=[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$/,
    'write a label as key=value, for example disk=ssd',
  );

const groupNames = z.union([nameSchema.transform((name) => [name]), z.array(nameSchema).max(MAX_GROUPS)]);

/** A rule that names groups: one entry or a list, each a name or a mapping with options. */
function entries<Mapping extends z.ZodObject>(mapping: Mapping) {
  return z.union([nameSchema, z.array(z.union([nameSchema, mapping])).max(MAX_GROUPS), mapping]);
}

const orderSchema = z.strictObject({
  group: nameSchema.describe('The group that comes first.'),
  optional: z.boolean().optional().meta({
    description:
      'true: it orders only starts and stops that coincide. This group does not wait for one that is stopped, has failed or has no node.',
    default: false,
  }),
  only: z
    .enum(['start', 'stop'])
    .optional()
    .describe(
      'start: this group starts after the other, and they stop in any order; stop: this group stops before the other, and they start in any order. Default: both.',
    ),
});

const apartSchema = z.strictObject({
  group: nameSchema.describe('The group with which this one never shares a node.'),
  givesWay: z.boolean().optional().meta({
    description: 'true: when the other group needs this one’s node, this one stops there first, and moves or waits.',
    default: false,
  }),
});

const notNearSchema = z.strictObject({
  not: nameSchema.describe('The group whose node this one avoids, as long as it has another.'),
});

const KIND_KEYS = RESOURCE_KINDS.map((type) => `\`${type}\``);

const groupKeys = z.strictObject({
  on: z
    .array(nameSchema)
    .min(1, 'name at least one node, or leave `on` out for every node')
    .optional()
    .describe('Nodes that may run it, best first. Default: every node, in the order of `nodes`.'),
  resources: z
    .array(resourceSchema)
    .describe(
      `The resources of the group, started in this order and stopped in reverse; each item is exactly one of ${namesText(KIND_KEYS)}. Default: \`onStart\` alone, which the group then needs.`,
    )
    .min(1, 'a group needs at least one resource, or `onStart` in place of `resources`')
    .max(MAX_RESOURCES_PER_GROUP, `at most ${MAX_RESOURCES_PER_GROUP} resources`)
    .optional(),
  onStart: onStartSchema.optional(),
  onStop: onStopSchema.optional(),
  needs: z
    .array(needSchema)
    .max(MAX_NEEDS, `at most ${MAX_NEEDS} conditions`)
    .optional()
    .describe(
      'Conditions that a node must meet before the group starts there, probed continuously on every node of `on`. The owner keeps the group as long as no other node meets them. Default: none.',
    ),
  everywhere: z.boolean().optional().meta({
    description:
      'true: it runs on each node of `on`, once each, and needs no lease. For services that may run on several nodes at once, never for an address, DRBD or a shared disk.',
    default: false,
  }),
  after: entries(orderSchema)
    .optional()
    .describe(
      'Groups that must be up, on whatever node, before this one starts; stopped together, this one stops first. Default: it waits for none.',
    ),
  with: groupNames
    .optional()
    .describe(
      'Groups on whose node this one runs: it starts where they are, and follows them when they move. Default: it follows none.',
    ),
  apart: entries(apartSchema)
    .optional()
    .describe(
      'Groups on whose node this one never starts; it waits rather than share a node with them. Default: it shares with any.',
    ),
  near: entries(notNearSchema)
    .optional()
    .describe(
      'Groups whose node this one prefers, or avoids (`{ not: batch }`), the most important first. It outranks `prefer` and the order of `on`, and never keeps the group from starting; a running group moves for it only by `failback`. Default: none.',
    ),
  prefer: z
    .union([z.string().transform((entry) => [entry]), z.array(z.string()).max(MAX_NODES)])
    .optional()
    .describe(
      'Nodes, or labels of nodes (`disk=ssd`), that are better than the others of `on`, best first. Default: the order of `on` alone.',
    ),
  failback: durationSchema
    .optional()
    .describe('Move back once a better node has been able to run the group for this long. Default: no failback.'),
  failover: z.enum(['automatic', 'manual']).optional().meta({
    description: 'manual: after a failure of its node or of the group only `holdfast move` starts it on another node.',
    default: 'automatic',
  }),
  fence: z
    .enum(WRITTEN_FENCES)
    .optional()
    .describe(
      'How a node that cannot release the group is fenced. guard: the node’s guard is enough; watchdog: the group starts only on nodes whose guard has a watchdog (`holdfast join --reset=watchdog`), which resets the machine if a resource remains; always: like watchdog, and the machine is also reset whenever the lease ends without an orderly stop. Default: guard, or watchdog if a mount has `disk: shared` without `acceptRisk`.',
    ),
  requires: z
    .literal('uplink')
    .optional()
    .describe(
      'uplink: stop the group when its node loses the coordinator, even if the other nodes promise not to start it; for services that are useless without the uplink. Default: the group keeps running on the promises of the other voters.',
    ),
});

/** A group may consist of `onStart` alone, such as an API call that moves a provider's address. */
export const groupSchema = groupKeys.superRefine(({ resources, onStart }, context) => {
  if (resources === undefined && onStart === undefined)
    context.addIssue({ code: 'invalid_type', expected: 'array', path: ['resources'] });
});

/** A list of node names, or a mapping from name to attributes. */
const nodesSchema = z.union([
  z.array(nameSchema).min(1, 'name at least one node').max(MAX_NODES, `at most ${MAX_NODES} nodes`),
  z
    .record(
      nameSchema,
      z.union([
        z.null(),
        z.strictObject({
          labels: z
            .array(labelSchema)
            .max(MAX_LABELS)
            .optional()
            .describe('`key=value`, for the `prefer` of groups. Default: none.'),
        }),
      ]),
    )
    .refine((nodes) => Object.keys(nodes).length >= 1, 'name at least one node')
    .refine((nodes) => Object.keys(nodes).length <= MAX_NODES, `at most ${MAX_NODES} nodes`),
]);

const DELAY_HINT = `${DURATION_HINT}; or never`;

const profileNames = Object.keys(LEASE_PROFILES) as [keyof typeof LEASE_PROFILES];
const profiles = profileNames.map((name) => `${name} ${formatDuration(LEASE_PROFILES[name].leaseMs)}`).join(', ');

export const documentSchema = z
  .strictObject({
    cluster: nameSchema.describe('The name of the cluster that this document is for.'),
    nodes: nodesSchema.describe(
      'The nodes, by the names under which they join, before or after they are listed here: a list of names, or a mapping from name to attributes (`alice: { labels: [disk=ssd] }`).',
    ),
    lease: z
      .union([
        z.enum(profileNames),
        z.strictObject({
          ttl: durationSchema.describe(
            `How long a lease lasts, ${formatDuration(MIN_LEASE_MS)} to ${formatDuration(MAX_LEASE_MS)}. A lost node is replaced soon after that.`,
          ),
          renew: durationSchema.describe(
            `Renewal interval, at least ${formatDuration(MIN_RENEW_MS)}. Must leave room in \`ttl\` for two retries and the forced stop; otherwise the error shows the sum.`,
          ),
        }),
      ])
      .optional()
      .meta({
        description: `Timing of the leases, and with it of takeovers: a profile (${profiles}), or custom times. Shorter leases cost more: \`lan\` takes 3 % of a core on each machine and 8 syncs a second of the coordinator’s disk, \`default\` 0.5 % and one. \`lan\` needs a coordinator in the same network. See safety.md.`,
        default: DEFAULT_PROFILE,
      }),
    outage: z
      .strictObject({
        abstainAfter: z
          .string({ error: DELAY_HINT })
          .regex(new RegExp(`^never$|${durationPattern.source}`), DELAY_HINT)
          .transform((text) => parseDuration(text) ?? ('never' as const))
          .optional()
          .meta({
            description: `How long the coordinator must be silent, without a break, before voters abstain; at most ${formatDuration(MAX_ABSTAIN_AFTER_MS)}. Until then a lost voter stops the group, and a lost owner is replaced when the coordinator is back. From then on a lost voter costs nothing, and a lost owner has to boot or be confirmed dead. never: nobody abstains. See operations.md.`,
            default: formatDuration(ABSTAIN_AFTER_MS),
          }),
      })
      .optional()
      .describe('Behaviour of the nodes during a coordinator outage. Default: see each key.'),
    groups: z
      .record(nameSchema, groupSchema)
      .default({})
      .describe(
        `The resource groups by name, at most ${MAX_GROUPS}. The resources of a group run on one node: the group is the unit of placement and of the lease. Default: none.`,
      ),
  })
  .describe('One Holdfast cluster');

export type Document = z.output<typeof documentSchema>;

/** An entry of `after`. */
export interface Order {
  readonly group: string;
  /** The order applies only while the other group is starting or about to start. */
  readonly optional?: true;
  /** If absent, both starts and stops are ordered. */
  readonly only?: 'start' | 'stop';
}

/** An entry of `near`. */
export interface Nearness {
  readonly group: string;
  /** The group avoids the node of the other one. */
  readonly not?: true;
}

export interface GroupConfig {
  readonly name: string;
  /** The nodes that may run the group, best first. */
  readonly on: readonly string[];
  readonly resources: readonly ResourceDeclaration[];
  /** Groups that start before this one and stop after it. `ordersOf` merges these with `looselyAfter`. */
  readonly after: readonly string[];
  /** The entries of `after` that are optional or one-way, if any. */
  readonly looselyAfter?: readonly Order[];
  /** Colocation: the group runs on the node of these groups. */
  readonly with: readonly string[];
  /** Anti-colocation: the group never starts on the node of these groups. */
  readonly apart: readonly string[];
  /** The groups in `apart` that may preempt this one, if any. */
  readonly givesWayTo?: readonly string[];
  /** Soft affinities, the most important first. */
  readonly near?: readonly Nearness[];
  /** Names of nodes and labels, best first. */
  readonly prefer: readonly string[];
  /** Null: no failback. */
  readonly failbackMs: number | null;
  readonly failover: 'automatic' | 'manual';
  /** `uplink`: the group stops when its owner loses the coordinator. Null: it may run on the voters' promises. */
  readonly requires: 'uplink' | null;
  /** `watchdog`: the group starts only on nodes with a watchdog. */
  readonly fence: Fence;
  /** `fence: always`: the node is also reset whenever the group's lease ends without an orderly stop. */
  readonly resetAlways?: true;
  /** Conditions that a node must meet before the group starts there. */
  readonly needs?: readonly Need[];
  /** The group runs on each node of `on`, without a lease. */
  readonly everywhere?: true;
  /** The ids of the resources with `acceptRisk: may-run-twice`, if any. */
  readonly mayRunTwice?: readonly string[];
}

/** A group without any rule of placement. */
export const NO_RULES = {
  after: [],
  with: [],
  apart: [],
  prefer: [],
  failbackMs: null,
  failover: 'automatic',
  requires: null,
  fence: 'guard',
} as const satisfies Partial<GroupConfig>;

export interface Config {
  readonly cluster: string;
  readonly nodes: readonly string[];
  /** By node. Nodes without labels are absent. */
  readonly labels: Readonly<Record<string, readonly string[]>>;
  readonly timing: LeaseTiming;
  /** `outage.abstainAfter`. Null: never. Default: `ABSTAIN_AFTER_MS`. */
  readonly abstainAfterMs?: number | null;
  readonly groups: Readonly<Record<string, GroupConfig>>;
}
