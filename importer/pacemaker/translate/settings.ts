/** Verdicts on cluster properties, defaults and meta attributes. Other modules apply their effects. */
import { type Finding, findingOf, type Judgement, placedDifferently } from '../../draft.ts';
import {
  byBoolean,
  byValue,
  IS_DEFAULT,
  isFalse,
  isTrue,
  type Judge,
  judgeBy,
  type Setting,
  type Settings,
} from '../../settings.ts';
import { type Configuration, type Other, type Pair, type Pairs, parseScore, type Resource } from '../model.ts';
import { metaAmongParams, type Parts } from './parts.ts';
import { choosesResources, durationOf, hasDate, judged, valueIn } from './values.ts';

const LEASES: Judgement = [
  'not needed',
  'leases expire; groups that may write shared data get `fence: power` or `watchdog`',
];
const SELF_FENCING: Judgement = [
  'differently',
  'a node fences itself when its lease expires; groups that may write shared data get `fence: watchdog`',
];
const QUORUM: Judgement = ['not needed', 'the coordinator decides who runs a group'];
const DEFAULT_STATE: Judgement = ['not needed', 'that is a group’s default state'];
const PAUSED: Judgement = ['differently', 'state, not configuration: `holdfast group pause`'];
const STOPPED: Judgement = ['differently', 'state, not configuration: `holdfast group stop`'];
const OFF: Judgement = ['not needed', 'it is off'];
const TOKENS: Judgement = ['differently', 'tokens have roles: `holdfast token create`'];
const WEBHOOK: Judgement = ['differently', 'a webhook reports every event: `holdfast webhook add`'];

const ifScore = (outcome: Judgement) => (value: string) =>
  /^[+-]?(?:\d+(?:\.\d+)?|inf|infinity)$/i.test(value) ? outcome : undefined;
const ifDuration = (outcome: Judgement) => (value: string) => (durationOf(value) === undefined ? undefined : outcome);

const STICKINESS: Setting = (value) =>
  parseScore(value) < 0
    ? ['not possible', 'a group never avoids its own node: remove the negative stickiness']
    : ifScore(['over', 'a group stays where it is, and has `failback` where a preference was stronger'])(value);

const judgeProperty = judgeBy('cluster property', {
  'cluster-name': ['over', 'cluster'],
  'stonith-enabled fencing-enabled': byBoolean(['differently', LEASES[1]], LEASES),
  'stonith-timeout fencing-timeout': ifDuration(['over', 'the default `timeout` of the imported power devices']),
  'have-watchdog': byBoolean(SELF_FENCING, LEASES),
  [`stonith-max-attempts stonith-watchdog-timeout fencing-max-attempts
    fencing-watchdog-timeout fence-reaction fencing-reaction concurrent-fencing startup-fencing priority-fencing-delay
    fence-remote-without-quorum`]: LEASES,
  'stonith-action fencing-action': byValue({
    reboot: ['over', '`powerOn` of the imported power devices'],
    'off poweroff': [
      'differently',
      'a power device leaves the node off, but a node that its watchdog resets boots again',
    ],
  }),
  'no-quorum-policy': byValue({
    'stop demote suicide fence': QUORUM,
    'ignore freeze': ['differently', 'a node that reaches neither the coordinator nor its peers stops its groups'],
  }),
  'expected-quorum-votes': QUORUM,
  'symmetric-cluster': byBoolean(
    ['not needed', 'a group may run on every node unless `on` says otherwise'],
    ['over', '`on` has only the nodes that a location names'],
  ),
  'maintenance-mode': byBoolean(PAUSED, DEFAULT_STATE),
  'is-managed-default': byBoolean(DEFAULT_STATE, PAUSED),
  'stop-all-resources': byBoolean(STOPPED, DEFAULT_STATE),
  'default-resource-stickiness': STICKINESS,
  'default-action-timeout': ifDuration(['over', 'the default timeout of operations']),
  'enable-acl': byBoolean(TOKENS, OFF),
  'notification-agent notification-recipient': WEBHOOK,
  'start-failure-is-fatal': byBoolean(['differently', 'a start that fails counts like any other failure']),
  'shutdown-lock': byBoolean(
    ['differently', 'groups leave a node that shuts down, unless `holdfast node maintenance` came first'],
    OFF,
  ),
  'shutdown-lock-limit': ['not needed', 'it applies only with shutdown-lock'],
  'node-health-strategy': (value) =>
    value === 'none'
      ? OFF
      : ['not possible', 'Holdfast has no health scores: write `needs` with a script for each group'],
  'node-health-base node-health-green node-health-yellow node-health-red': [
    'not needed',
    'it applies only with node-health-strategy',
  ],
  'placement-strategy': byValue({
    'default utilization balanced': ['not needed', 'it matters only if resources have a utilization'],
    minimal: placedDifferently('groups without a preference are spread over the nodes, not packed: set their `on`'),
  }),
  'stop-orphan-resources stop-removed-resources': byBoolean(IS_DEFAULT, [
    'differently',
    'a resource that is removed from the document is stopped',
  ]),
  'stop-orphan-actions cancel-removed-actions': byBoolean(IS_DEFAULT, [
    'differently',
    'a check that is removed from the document ends',
  ]),
  'enable-startup-probes': byBoolean(IS_DEFAULT, ['differently', 'a node always probes its resources at startup']),
  'batch-limit node-action-limit': (value) =>
    parseScore(value) > 0 ? ['differently', 'groups start in parallel: order them with `after`'] : IS_DEFAULT,
  'migration-limit': ['not needed', 'Holdfast has no live migration'],
  'dc-version cluster-infrastructure last-lrm-refresh': ['not needed', 'Pacemaker wrote it for itself'],
  [`cluster-delay cluster-ipc-limit cluster-recheck-interval dc-deadtime election-timeout load-threshold
    join-finalization-timeout join-integration-timeout crmd-finalization-timeout crmd-integration-timeout
    node-pending-timeout pe-error-series-max pe-input-series-max pe-warn-series-max remove-after-stop
    shutdown-escalation transition-delay crmd-transition-delay transition-idle-timeout`]: [
    'not needed',
    'it tunes Pacemaker’s own daemons',
  ],
});

/** Properties and node attributes in which the agents of replicated databases record their state. */
export const AGENT_STATE = /^(?:master-|hana_|lpa_|rmq-node-attr-)|(?:_REPL_INFO|-data-status)$/;
export const STATE_IS_DROPPED: Judgement = [
  'differently',
  'the agent’s replication state is not imported: check that every replica is in sync before you migrate',
];

const REQUIRES = byValue({
  'quorum fencing': LEASES,
  nothing: ['differently', 'a group that runs on one node always needs a lease'],
  unfencing: ['not possible', 'Holdfast does not unfence a node: give every node permanent access to the storage'],
});

/** Meta attributes that a resource inherits from its group, its clone and `rsc_defaults`. */
const INHERITED: Settings = {
  'resource-stickiness': STICKINESS,
  'target-role': byValue({ 'stopped slave unpromoted': STOPPED, 'started master promoted default': DEFAULT_STATE }),
  target_role: byValue({ started: DEFAULT_STATE }),
  'is-managed': byBoolean(DEFAULT_STATE, PAUSED),
  maintenance: byBoolean(PAUSED, DEFAULT_STATE),
  'migration-threshold': ifScore(['not needed', 'it is translated for each resource that it applies to']),
  'failure-timeout': ifDuration([
    'not needed',
    'a failed node is retried automatically; with migration-threshold it is `failures.window`',
  ]),
  'allow-migrate': byBoolean(
    ['differently', 'there is no live migration: a move stops the resource and starts it, so a guest reboots'],
    OFF,
  ),
  'allow-unhealthy-nodes': ['not needed', 'it applies only with node-health-strategy'],
  critical: byBoolean(IS_DEFAULT, [
    'differently',
    'critical: false; later resources of the group keep running when it fails',
  ]),
  'remote-node remote-addr remote-port remote-connect-timeout remote-allow-migrate': [
    'not possible',
    'Holdfast has no guest nodes: install the agent in the guest, and name it in `nodes`',
  ],
  'container-attribute-target': ['not needed', 'it applies only in a bundle'],
  priority: ifScore(['not needed', 'no group is stopped to make room for another']),
  'multiple-active': byValue({
    'stop_start stop_unexpected': ['not needed', 'Holdfast stops what runs without a lease'],
    'block stop_only': ['differently', 'Holdfast stops the copy without a lease, and does not wait for an operator'],
  }),
  requires: REQUIRES,
  interleave: byBoolean(['not needed', 'each order between clones has its own verdict']),
  description: ['not needed', 'it changes nothing'],
};

const CLONE_COUNTS = 'clone-max clone-node-max promoted-max promoted-node-max';
const CLONE_FLAGS = 'promotable notify globally-unique ordered';
const OUTSIDE_CLONE: Settings = {
  ...INHERITED,
  [`${CLONE_COUNTS} ${CLONE_FLAGS} clone-min master-max master-node-max`]: [
    'not needed',
    'Pacemaker reads it only on a clone',
  ],
};

const judgeDefault = judgeBy('resource default', INHERITED);
const judgeMeta: Readonly<Record<Resource['kind'], Judge>> = {
  primitive: judgeBy('meta attribute', OUTSIDE_CLONE),
  bundle: judgeBy('meta attribute', INHERITED),
  group: judgeBy('meta attribute', { ...OUTSIDE_CLONE, 'ordered collocated': byBoolean('translated') }),
  clone: judgeBy('meta attribute', {
    ...INHERITED,
    [CLONE_COUNTS]: (value) =>
      /^[1-9]\d*$/.test(value)
        ? 'translated'
        : ['not possible', 'only a positive number is imported: for 0, stop the group'],
    [CLONE_FLAGS]: byBoolean('translated'),
    'clone-min': (value) =>
      /^[01]$/.test(value)
        ? ['not needed', '`after` waits for one instance']
        : ['not possible', '`after` waits for one instance only: write `needs` with a script that counts them'],
  }),
};

/** Attributes that have the same verdict on an operation and in `op_defaults`. */
export const OPERATION_ATTRIBUTES: Settings = {
  'record-pending': ['not needed', '`holdfast status` always shows pending actions'],
  description: ['not needed', 'it changes nothing'],
  'trace_ra trace_file': ['differently', 'the agent is not traced'],
  'interval-origin': ['differently', 'the interval counts from the start of the resource, not from a time of day'],
  'start-delay': (value) =>
    durationOf(value) === 0
      ? IS_DEFAULT
      : ['differently', 'the operation runs without a delay; `ocf: heartbeat:Delay` can delay a start'],
  'requires prereq': REQUIRES,
};

export const ON_FAIL_VALUES = 'restart block ignore stop fence standby demote';

const judgeOperationDefault = judgeBy('operation default', {
  ...OPERATION_ATTRIBUTES,
  timeout: ifDuration(['over', 'the default timeout; `pcs resource create` uses the agent’s timeouts instead']),
  'on-fail': byValue({ [ON_FAIL_VALUES]: ['differently', '`onFail` of each resource whose monitor has none'] }),
  enabled: (value) => (isTrue(value) ? IS_DEFAULT : undefined),
});

const OTHERS: Readonly<Record<Other['kind'], Judgement>> = {
  sbd: SELF_FENCING,
  quorum: QUORUM,
  alert: WEBHOOK,
  acl: TOKENS,
};

/** @param areDefaults only defaults may have a rule, and only one that selects resources or operations. */
export function ofPairs(pairs: Pairs, judge: Judge, areDefaults = false): Finding[] {
  const outcomeOf = ({ rule, ...pair }: Pair): ReturnType<Judge> => {
    if (rule === undefined || (areDefaults && choosesResources(rule))) return judge(pair);
    return [
      'not possible',
      hasDate(rule)
        ? 'time-based settings are not supported, so this one is dropped: schedule a move with `holdfast move --at`'
        : 'settings with a rule are not supported, so this one is dropped: choose one value',
    ];
  };
  return pairs.flatMap((pair) => {
    const outcome = outcomeOf(pair);
    return outcome === 'translated' ? [] : judged(pair, ...outcome);
  });
}

export function ofMeta(resource: Resource): Finding[] {
  const judge = judgeMeta[resource.kind];
  const judgeMisplaced: Judge = (pair) => {
    const outcome = judge(pair);
    return outcome !== 'translated' && (outcome[0] === 'not possible' || outcome === DEFAULT_STATE)
      ? outcome
      : placedDifferently(
          'it is imported as a meta attribute, although current Pacemaker ignores it among the parameters',
        );
  };
  return [...ofPairs(resource.meta, judge), ...ofPairs(metaAmongParams(resource), judgeMisplaced)];
}

/** Pacemaker 3 renamed `stonith-…` to `fencing-…`. */
export const fencingProperty = ({ properties }: Configuration, name: 'enabled' | 'action' | 'timeout') =>
  valueIn(properties, `fencing-${name}`) ?? valueIn(properties, `stonith-${name}`);

const hasSbd = ({ properties, others }: Configuration) =>
  others.some(({ kind }) => kind === 'sbd') ||
  isTrue(valueIn(properties, 'have-watchdog')) ||
  properties.some(({ name, value }) => name.endsWith('-watchdog-timeout') && parseScore(value) !== 0);

export const hadWatchdog = (configuration: Configuration, parts: Parts) =>
  hasSbd(configuration) || parts.all.some(({ primitive }) => /^(?:fence_|external\/)sbd$/.test(primitive.type));

/** True if the configuration shows stonith or sbd, and does not disable it. */
export function wasFenced(configuration: Configuration, parts: Parts): boolean {
  const enabled = fencingProperty(configuration, 'enabled');
  const hasDevice = parts.all.some(({ primitive }) => primitive.standard === 'stonith');
  const fencesOnFailure = parts.all.some(({ primitive }) =>
    primitive.operations.some(({ values }) => valueIn(values, 'on-fail') === 'fence'),
  );
  return (
    configuration.mayBeFenced ||
    isTrue(enabled) ||
    hasSbd(configuration) ||
    ((hasDevice || fencesOnFailure) && !isFalse(enabled))
  );
}

/** Utilization matters only with a placement strategy. */
export function ofUtilization(pairs: Pairs, { properties }: Configuration, counts = true): Finding[] {
  const strategy = valueIn(properties, 'placement-strategy') ?? 'default';
  return pairs.map((pair) =>
    strategy === 'default' || !counts
      ? judged(pair, 'not needed', 'it did not affect placement')
      : judged(pair, 'not possible', 'Holdfast does not place by utilization: separate groups with `on` and `apart`'),
  );
}

export function ofCluster(configuration: Configuration, parts: Parts): Finding[] {
  const usesCapacity = parts.all.some(({ primitive }) => primitive.utilization.length > 0);
  const { properties, resourceDefaults, operationDefaults, others, nodes } = configuration;
  return [
    ...ofPairs(properties, (pair) => (AGENT_STATE.test(pair.name) ? STATE_IS_DROPPED : judgeProperty(pair))),
    ...ofPairs(resourceDefaults, judgeDefault, true),
    ...ofPairs(operationDefaults, judgeOperationDefault, true),
    ...others.map(({ kind, text, at }) => findingOf({ at, old: text }, OTHERS[kind])),
    ...nodes.flatMap(({ utilization }) => ofUtilization(utilization, configuration, usesCapacity)),
  ];
}
