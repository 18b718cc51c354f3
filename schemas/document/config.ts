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
  DEFAULT_PROFILE,
  LEASE_PROFILES,
  type LeaseTiming,
  MAX_LEASE_MS,
  MIN_LEASE_MS,
  MIN_RENEW_MS,
} from '../lease-timing.ts';
import {
  ABSTAIN_AFTER_MS,
  FAILURE_COUNT,
  FAILURE_WINDOW_MS,
  MAX_ABSTAIN_AFTER_MS,
  MAX_FAILURE_COUNT,
  MAX_GROUPS,
  MAX_LABELS,
  MAX_NAME_LENGTH,
  MAX_NEEDS,
  MAX_NODES,
  MAX_OPERATION_MS,
  MAX_PREFERENCES,
  MAX_RELATED_GROUPS,
  MAX_RESOURCES_PER_GROUP,
  MIN_INTERVAL_MS,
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
    if (type === 'ocf') return `for \`ocf\`, the value in the OCF agent’s metadata, or else ${own}`;
    return `for \`${type}\`, ${type === 'service' ? (unitDefault ?? own) : own}`;
  });
  return `Default: ${defaults.join('; ')}.`;
}

const timeouts = z
  .strictObject({
    start: durationSchema
      .optional()
      .describe(
        `How long a start may take. ${defaultsText('startMs', 'the unit’s TimeoutStartSec=, which may be unlimited')}`,
      ),
    stop: durationSchema
      .optional()
      .describe(
        `How long a stop may take before it is forced. ${defaultsText('stopMs', 'the unit’s TimeoutStopSec=, which may be unlimited')}`,
      ),
    monitor: durationSchema.optional().describe(`How long a monitor may take. ${defaultsText('monitorMs')}`),
    promote: durationSchema
      .optional()
      .describe(
        'How long the promotion of an `ocf` with `promotable` may take. Default: the value in the OCF agent’s metadata, or else the start timeout.',
      ),
    demote: durationSchema
      .optional()
      .describe(
        'How long the demotion of an `ocf` with `promotable` may take. Default: the value in the OCF agent’s metadata, or else the stop timeout.',
      ),
  })
  .describe(
    `Timeouts of the resource’s actions, each at most ${formatDuration(MAX_OPERATION_MS)}; an action that times out is killed and counts as failed.`,
  );

/** The failure policy of a resource, shared by monitors, starts and all other failures. */
const failurePolicy = {
  onFail: z.enum(ON_FAIL).optional().meta({
    description:
      'The reaction to a failure. `restart` restarts the resource in place until `failures` is reached, then moves the group. `move` moves the group immediately. `ignore` only marks the group as degraded. `stop` keeps the group stopped, and `hold` leaves it untouched, until you run `holdfast group cleanup`. See docs/configuration.md#failure-handling.',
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
    description:
      'If false, the group runs degraded when the resource fails, and the agent retries the resource with backoff.',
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

/** The limit to publish. rules.ts enforces it, with a more helpful message than the schema's. */
const RELATED_LIMIT = { maxItems: MAX_RELATED_GROUPS };

const groupNames = z.union([
  nameSchema.transform((name) => [name]),
  z.array(nameSchema).max(MAX_GROUPS).meta(RELATED_LIMIT),
]);

/** A rule that names groups: one entry or a list, each a name or a mapping with options. */
function entries<Mapping extends z.ZodObject>(mapping: Mapping) {
  return z.union([
    nameSchema,
    z
      .array(z.union([nameSchema, mapping]))
      .max(MAX_GROUPS)
      .meta(RELATED_LIMIT),
    mapping,
  ]);
}

const orderSchema = z.strictObject({
  group: nameSchema.describe('The group that starts first and stops last.'),
  optional: z.boolean().optional().meta({
    description:
      'If true, the order applies only when both groups start or stop together. This group does not wait for a group that is stopped, has failed or has no node.',
    default: false,
  }),
  only: z
    .enum(['start', 'stop'])
    .optional()
    .describe('Applies the order only to starts, or only to stops. Default: both are ordered.'),
});

const apartSchema = z.strictObject({
  group: nameSchema.describe('The group with which this one never shares a node.'),
  givesWay: z.boolean().optional().meta({
    description: 'If true, this group stops when the other group needs its node, and then moves or waits.',
    default: false,
  }),
});

const notNearSchema = z.strictObject({
  not: nameSchema.describe('The group whose node this group avoids if another node is eligible.'),
});

const KIND_KEYS = RESOURCE_KINDS.map((type) => `\`${type}\``);

const groupKeys = z.strictObject({
  on: z
    .array(nameSchema)
    .min(1, 'name at least one node, or leave `on` out for every node')
    .optional()
    .describe('The nodes that may run the group, best first. Default: every node, in the order of `nodes`.'),
  resources: z
    .array(resourceSchema)
    .describe(
      `The resources of the group, started in this order and stopped in reverse. Each item is exactly one of ${namesText(KIND_KEYS)}. Default: none, in which case \`onStart\` is required.`,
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
      'Conditions that a node must meet before the group starts there, probed continuously on every node of `on`. The owner keeps the group as long as no other node meets them. See docs/configuration.md#needs. Default: none.',
    ),
  everywhere: z.boolean().optional().meta({
    description:
      'If true, the group runs one instance on each node in `on`, without a lease. It cannot contain a virtual IP, DRBD, a shared disk or a virtual machine. See docs/configuration.md#everywhere-groups.',
    default: false,
  }),
  after: entries(orderSchema)
    .optional()
    .describe(
      'Groups that must be up, on any node, before this group starts. When they stop together, this group stops first. See docs/configuration.md#rules-between-groups. Default: none.',
    ),
  with: groupNames
    .optional()
    .describe('Groups that this group must share a node with. This group follows them when they move. Default: none.'),
  apart: entries(apartSchema)
    .optional()
    .describe(
      'Groups that this group must not share a node with. If no other node is eligible, this group waits. Default: none.',
    ),
  near: entries(notNearSchema)
    .optional()
    .describe(
      'Groups whose node this group prefers or avoids (`{ not: batch }`), the most important first. The rule outranks `prefer` and the order of `on`, and never prevents a start. It moves a running group only if `failback` is set. Default: none.',
    ),
  prefer: z
    .union([
      z.string().transform((entry) => [entry]),
      z.array(z.string()).max(MAX_NODES).meta({ maxItems: MAX_PREFERENCES }),
    ])
    .optional()
    .describe(
      'Preferred nodes or node labels (`disk=ssd`), best first. They outrank the order of `on`. See docs/configuration.md#placement. Default: none.',
    ),
  failback: durationSchema
    .optional()
    .describe('Moves the group to a better node once that node has been eligible for this long. Default: no failback.'),
  failover: z.enum(['automatic', 'manual']).optional().meta({
    description:
      'With `manual`, only `holdfast move` starts the group on another node after the group or its owner fails.',
    default: 'automatic',
  }),
  fence: z
    .enum(WRITTEN_FENCES)
    .optional()
    .describe(
      'The fencing that the group requires. `guard` needs no watchdog. With `watchdog`, the group starts only on nodes with a watchdog, which resets the node if a resource remains active. `always` also resets the node whenever the lease expires without an orderly stop. With `power`, no node takes over from a lost owner until a power device has proven it off, or its watchdog must have reset it. See docs/configuration.md#fencing. Default: `guard`, or `watchdog` if a mount has `disk: shared` without `acceptRisk`.',
    ),
  onStopFailure: z.enum(['block', 'fence']).optional().meta({
    description:
      'What happens if a resource cannot be stopped, even by force. `block`: the group starts nowhere until the resource is gone. `fence`: a power device switches the node off, with everything else that it runs. See docs/power-fencing.md.',
    default: 'block',
  }),
  requires: z
    .literal('uplink')
    .optional()
    .describe(
      'Stops the group when its owner cannot reach the coordinator. See docs/configuration.md#outage-settings. Default: the group keeps running on the promises of the other voters.',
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
            .describe('Labels of the form `key=value`, which a group can name in `prefer`. Default: none.'),
        }),
      ]),
    )
    .refine((nodes) => Object.keys(nodes).length >= 1, 'name at least one node')
    .refine((nodes) => Object.keys(nodes).length <= MAX_NODES, `at most ${MAX_NODES} nodes`),
]);

const DELAY_HINT = `${DURATION_HINT}; or never`;

const profileNames = Object.keys(LEASE_PROFILES) as [keyof typeof LEASE_PROFILES];

export const documentSchema = z
  .strictObject({
    cluster: nameSchema.describe('The name of the cluster that this document is for.'),
    nodes: nodesSchema.describe(
      'The nodes of the cluster, as a list of names or a mapping from name to attributes (`alice: { labels: [disk=ssd] }`). A node may join before or after you list it.',
    ),
    lease: z
      .union([
        z.enum(['auto', ...profileNames]),
        z.strictObject({
          ttl: durationSchema.describe(
            `How long a lease lasts, ${formatDuration(MIN_LEASE_MS)} to ${formatDuration(MAX_LEASE_MS)}. A lost node is replaced soon after that.`,
          ),
          renew: durationSchema.describe(
            `Renewal interval, at least ${formatDuration(MIN_RENEW_MS)}. The interval must leave room in \`ttl\` for two retries and a forced stop.`,
          ),
        }),
      ])
      .optional()
      .meta({
        description:
          '`auto`, which takes the shortest lease that the cluster sustains; or a fixed profile, or custom times. A shorter lease fails over sooner, but tolerates less network delay and loads the coordinator more. See docs/configuration.md#lease and docs/concepts.md#times.',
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
            description: `How long the coordinator must be continuously unreachable before voters abstain, at most ${formatDuration(MAX_ABSTAIN_AFTER_MS)}. With \`never\`, voters do not abstain. See docs/concepts.md#coordinator-outages.`,
            default: formatDuration(ABSTAIN_AFTER_MS),
          }),
      })
      .optional()
      .describe('Behaviour of the nodes during a coordinator outage. Default: see each key.'),
    groups: z
      .record(nameSchema, groupSchema)
      .default({})
      .describe(
        `The resource groups by name, at most ${MAX_GROUPS}. The resources of a group run on the same node and move together. Default: none.`,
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
  /** `fence: power`: a node needs no watchdog, and without one it must be proven off before a takeover. */
  readonly powerFenced?: true;
  /** Absent: `block`. */
  readonly onStopFailure?: 'fence';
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
  /** With `autoLease`: that of `default`, which applies until the coordinator has chosen one. */
  readonly timing: LeaseTiming;
  /** `lease: auto`. */
  readonly autoLease?: true;
  /** `outage.abstainAfter`. Null: never. Default: `ABSTAIN_AFTER_MS`. */
  readonly abstainAfterMs?: number | null;
  readonly groups: Readonly<Record<string, GroupConfig>>;
}
