/** Verdicts on cluster properties, defaults and meta attributes. Other modules apply their effects. */
import type { Finding, Judgement } from '../../draft.ts';
import { isFalse, isTrue } from '../../resources/index.ts';
import type { Configuration, Other, Pair, Pairs } from '../model.ts';
import type { Cluster } from './cluster.ts';
import { choosesResources, hasDate, judged, valueIn } from './values.ts';

type Table = readonly (readonly [RegExp, Judgement | ((value: string) => Judgement)])[];

const LEASES: Judgement = ['not needed', 'leases expire; groups on a shared disk get `fence: watchdog`'];
const QUORUM: Judgement = ['not needed', 'the coordinator decides who runs a group'];
const DEFAULT_STATE: Judgement = ['not needed', 'that is a group’s default state'];
const PAUSED: Judgement = ['differently', 'state, not configuration: `holdfast group pause`'];
const STOPPED: Judgement = ['differently', 'state, not configuration: `holdfast group stop`'];
const STICKINESS: Judgement = ['over', 'a group stays where it is, and has `failback` where a preference was stronger'];
const TOKENS: Judgement = ['differently', 'tokens have roles: `holdfast token create`'];
const WEBHOOK: Judgement = ['differently', 'a webhook reports every event: `holdfast webhook add`'];

const PROPERTIES: Table = [
  [/^cluster-name$/, ['over', 'cluster']],
  [/stonith|fenc|watchdog/, LEASES],
  [/quorum/, QUORUM],
  [
    /^symmetric-cluster$/,
    (value) =>
      isFalse(value)
        ? ['over', '`on` has only the nodes that a location names']
        : ['not needed', 'a group may run on every node unless `on` says otherwise'],
  ],
  [/^maintenance-mode$/, (value) => (isTrue(value) ? PAUSED : DEFAULT_STATE)],
  [/^is-managed-default$/, (value) => (isFalse(value) ? PAUSED : DEFAULT_STATE)],
  [/^stop-all-resources$/, (value) => (isTrue(value) ? STOPPED : DEFAULT_STATE)],
  [/^default-resource-stickiness$/, STICKINESS],
  [/^default-action-timeout$/, ['over', 'the default timeout of operations']],
  [/^enable-acl$/, (value) => (isTrue(value) ? TOKENS : ['not needed', 'it is off'])],
  [/^notification-(?:agent|recipient)$/, WEBHOOK],
  [/^start-failure-is-fatal$/, ['differently', 'a start that fails counts like any other failure']],
  [
    /^shutdown-lock$/,
    (value) =>
      isTrue(value)
        ? ['differently', 'groups leave a node that shuts down, unless `holdfast node maintenance` came first']
        : ['not needed', 'it is off'],
  ],
  [
    /^node-health-strategy$/,
    (value) =>
      value === 'none'
        ? ['not needed', 'it is off']
        : ['not possible', 'Holdfast has no health scores: write `needs` with a script for each group'],
  ],
  [/^placement-strategy$/, ['not needed', 'it matters only if resources have a utilization']],
  [/^(?:dc-version|cluster-infrastructure|last-lrm-refresh)$/, ['not needed', 'Pacemaker wrote it for itself']],
  [/./, ['not needed', 'it tunes Pacemaker itself, or holds an agent’s state']],
];

const META: Table = [
  [/^resource[-_]stickiness$/, STICKINESS],
  [/^target[-_]role$/, (value) => (/^(?:stopped|slave|unpromoted)$/i.test(value) ? STOPPED : DEFAULT_STATE)],
  [/^is[-_]managed$/, (value) => (isFalse(value) ? PAUSED : DEFAULT_STATE)],
  [/^maintenance$/, (value) => (isTrue(value) ? PAUSED : DEFAULT_STATE)],
  [/^migration-threshold$/, ['not needed', 'it is translated for each resource that it applies to']],
  [
    /^failure-timeout$/,
    ['not needed', 'a failed node is retried automatically; with migration-threshold it is `failures.window`'],
  ],
  [/^allow[-_]migrate$/, ['not needed', 'it applies only to agents that can migrate']],
  [
    /^critical$/,
    (value) =>
      isFalse(value)
        ? ['differently', 'critical: false; later resources of the group keep running when it fails']
        : ['not needed', 'that is the default'],
  ],
  [
    /^remote-(?:node|addr|port|connect-timeout)$/,
    ['not possible', 'Holdfast has no guest nodes: install the agent in the guest, and name it in `nodes`'],
  ],
  [
    /^(?:clone|master|promoted)[-_]|^(?:promotable|notify|interleave|globally[-_]unique)$/,
    ['not needed', 'the resource type, `everywhere` and `on` determine the number of instances'],
  ],
  [/^(?:ordered|collocated)$/, ['not needed', 'it is part of the verdict on the group or clone']],
  [/^priority$/, ['not needed', 'no group is stopped to make room for another']],
  [/^multiple-active$/, ['not needed', 'Holdfast stops what runs without a lease']],
  [/^(?:requires|provides)$/, LEASES],
  [/^description$/, ['not needed', 'it changes nothing']],
  [/./, ['not needed', 'it changes nothing about where and how the resource runs']],
];

const OPERATION_DEFAULTS: Table = [
  [/^timeout$/, ['over', 'the default timeout; `pcs resource create` uses the agent’s timeouts instead']],
  [/^on-fail$/, ['differently', '`onFail` of each resource whose monitor has none']],
  [/./, ['not needed', 'it tunes Pacemaker itself']],
];

const OTHERS: Readonly<Record<Other['kind'], Judgement>> = {
  'fencing-level': LEASES,
  sbd: LEASES,
  quorum: QUORUM,
  alert: WEBHOOK,
  acl: TOKENS,
};

function byTable(table: Table, pair: Pair): Finding {
  if (pair.rule !== undefined && !choosesResources(pair.rule))
    return judged(
      pair,
      'not possible',
      hasDate(pair.rule)
        ? 'time-based settings are not supported, so this one is dropped: schedule a move with `holdfast move --at`'
        : 'per-node settings are not supported, so this one is dropped: choose one value',
    );
  const entry = table.find(([names]) => names.test(pair.name))?.[1] ?? ['not needed', 'it has no name'];
  return judged(pair, ...(typeof entry === 'function' ? entry(pair.value) : entry));
}

export const ofMeta = (pairs: Pairs) => pairs.map((pair) => byTable(META, pair));

/** Utilization matters only with a placement strategy. */
export function ofUtilization(pairs: Pairs, { properties }: Configuration, counts = true): Finding[] {
  const strategy = valueIn(properties, 'placement-strategy') ?? 'default';
  return pairs.map((pair) =>
    strategy === 'default' || !counts
      ? judged(pair, 'not needed', 'it did not affect placement')
      : judged(pair, 'not possible', 'Holdfast does not place by utilization: separate groups with `on` and `apart`'),
  );
}

export function ofCluster({ configuration, parts }: Cluster): Finding[] {
  const usesCapacity = parts.all.some(({ primitive }) => primitive.utilization.length > 0);
  const { properties, resourceDefaults, operationDefaults, others, nodes } = configuration;
  return [
    ...properties.map((pair) => byTable(PROPERTIES, pair)),
    ...ofMeta(resourceDefaults),
    ...operationDefaults.map((pair) => byTable(OPERATION_DEFAULTS, pair)),
    ...others.map(
      ({ kind, text, at }): Finding => ({ at, old: text, verdict: OTHERS[kind][0], what: OTHERS[kind][1] }),
    ),
    ...nodes.flatMap(({ utilization }) => ofUtilization(utilization, configuration, usesCapacity)),
  ];
}
