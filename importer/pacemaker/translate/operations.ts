/** Translates operations into `timeouts`, `interval` and `check`, and failure settings into their equivalents. */

import { formatDuration } from '../../../schemas/duration.ts';
import {
  FAILURE_COUNT,
  FAILURE_WINDOW_MS,
  MAX_FAILURE_COUNT,
  MAX_OPERATION_MS,
  MIN_INTERVAL_MS,
  OPERATION_TIMES,
} from '../../../schemas/limits.ts';
import { shellWord } from '../../../schemas/phrases.ts';
import { keywordMap, wordSet } from '../../collections.ts';
import {
  type DraftScript,
  type Finding,
  type Judgement,
  overUnless,
  type Verdict,
  type WrittenResource,
} from '../../draft.ts';
import { plainName } from '../../names.ts';
import { canFence } from '../../power/index.ts';
import { isFalse, isWorkload } from '../../resources/index.ts';
import { byBoolean, byValue, IS_DEFAULT, type Judge, judgeBy, type Outcome } from '../../settings.ts';
import { type Configuration, type Operation, type Pair, type Primitive, parseScore } from '../model.ts';
import type { Cluster, Plan } from './cluster.ts';
import type { Part, Parts } from './parts.ts';
import { ON_FAIL_VALUES, OPERATION_ATTRIBUTES, ofPairs } from './settings.ts';
import { defaultIn, durationOf, judged, pairIn, valueIn } from './values.ts';

type Action = keyof NonNullable<WrittenResource['timeouts']>;
type Keys = Pick<WrittenResource, 'timeouts' | 'interval' | 'check' | 'onFail' | 'failures' | 'critical'>;

const ON_FAIL = keywordMap<Keys['onFail']>({
  block: 'hold',
  ignore: 'ignore',
  stop: 'stop',
  'fence standby demote': 'move',
});

const ACTIONS = wordSet('start stop monitor promote demote notify migrate_to migrate_from');
/** Agents list these in their metadata, and `pcs` copies them. */
const UNUSED_ACTIONS = wordSet('reload reload-agent restart recover status meta-data validate-all methods');

/** From the metadata of the container agents. Without a stop timeout, the engine kills a container after 10 s. */
const ADVISED_CONTAINER_STOP_MS = 90_000;

const isDuration = (value: string): Outcome | undefined => (durationOf(value) === undefined ? undefined : 'translated');

const judgeAttribute = judgeBy('operation attribute', {
  ...OPERATION_ATTRIBUTES,
  'timeout interval': isDuration,
  'id name': 'translated',
  enabled: byBoolean('translated'),
  role: byValue({ 'started promoted unpromoted stopped': 'translated' }),
  'on-fail': byValue({ [ON_FAIL_VALUES]: 'translated' }),
  OCF_CHECK_LEVEL: (value) => (/^\d+$/.test(value) ? 'translated' : undefined),
  depth: byValue({ 0: IS_DEFAULT }),
});

export const MOVES_BY_DEFAULT = `Holdfast moves the group at the ${FAILURE_COUNT}rd failure within ${formatDuration(FAILURE_WINDOW_MS)}`;

const within = (ms: number, least: number) => formatDuration(Math.min(Math.max(ms, least), MAX_OPERATION_MS));
const intervalOf = ({ values }: Operation) => durationOf(valueIn(values, 'interval')) ?? 0;
const isForStopped = ({ values }: Operation) => valueIn(values, 'role') === 'Stopped';
const levelOf = ({ values }: Operation) =>
  Math.min(Number.parseInt(valueIn(values, 'OCF_CHECK_LEVEL') ?? '', 10) || 0, 999);

/** True if the group gets `onStopFailure: fence`. With stonith, `on-fail=fence` is the default of every stop. */
export function fencesOnStopFailure({ configuration, power }: Cluster, { everywhere, on, parts }: Plan): boolean {
  const fences = ({ primitive }: Part) => {
    const own = pairIn(primitive.operations.find(({ name }) => name === 'stop')?.values ?? [], 'on-fail');
    const pair = own ?? defaultIn(configuration.operationDefaults, 'on-fail', { primitive, operation: 'stop' });
    return pair === undefined || pair.value.toLowerCase() === 'fence';
  };
  return !everywhere && on.length > 1 && canFence(power, on) && parts.every(fences);
}

/** Translates the operations of one part. `written` is the resource that the part became. */
export class Operations {
  readonly findings: Finding[] = [];
  readonly keys: Keys;
  /** The script that `keys.check` names. */
  readonly script: DraftScript | undefined;
  readonly #part: Part;
  readonly #written: WrittenResource;
  readonly #configuration: Configuration;
  readonly #stopFences: boolean;
  readonly #enabled: readonly Operation[];
  /** The most frequent monitor, preferring check level 0. */
  readonly #monitor: Operation | undefined;
  /** The monitor with the highest `OCF_CHECK_LEVEL` above 0. */
  readonly #deep: Operation | undefined;

  constructor(part: Part, written: WrittenResource, { parts, configuration }: Cluster, stopFences: boolean) {
    this.#stopFences = stopFences;
    this.#part = part;
    this.#written = written;
    this.#configuration = configuration;
    this.#enabled = part.primitive.operations.filter(({ values }) => !isFalse(valueIn(values, 'enabled')));
    const monitors = this.#enabled.filter((one) => one.name === 'monitor' && intervalOf(one) > 0 && !isForStopped(one));
    [this.#monitor] = monitors.toSorted(
      (a, b) => Math.sign(levelOf(a)) - Math.sign(levelOf(b)) || intervalOf(a) - intervalOf(b),
    );
    const [deep] = monitors.filter((one) => levelOf(one) > 0).toSorted((a, b) => levelOf(b) - levelOf(a));
    // A promoted instance's monitor does not exit with 0, so it cannot be a check.
    const isPlain = written.drbd === undefined && written.ocf?.promotable === undefined && !isWorkload(written);
    this.script = deep && isPlain ? deepMonitorOf(part.primitive, levelOf(deep), intervalOf(deep)) : undefined;
    this.#deep = this.script && deep;
    this.keys = { ...this.#times(), check: this.#check(), ...this.#failures(parts) };
    for (const operation of part.primitive.operations) this.#judge(operation);
    if (this.#monitor === undefined && part.primitive.advisedOperations !== true && written.drbd === undefined) {
      const what = 'Pacemaker did not monitor it; Holdfast does, and restarts it when it fails';
      const { at, id } = part.primitive;
      this.findings.push({ at, old: `${id} without a monitor`, verdict: 'differently', what });
    }
  }

  /** A value of an operation, or its default. */
  #value(action: string, name: string): Pair | undefined {
    const { primitive } = this.#part;
    const operation =
      action === 'monitor' && this.#monitor ? this.#monitor : this.#enabled.find((one) => one.name === action);
    const own = pairIn(operation?.values ?? [], name);
    if (own !== undefined || (name === 'timeout' && primitive.advisedOperations)) return own;
    const { operationDefaults, properties } = this.#configuration;
    const byDefault = defaultIn(operationDefaults, name, { primitive, operation: action });
    return byDefault ?? (name === 'timeout' ? pairIn(properties, 'default-action-timeout') : undefined);
  }

  /** The actions for which this resource type accepts a timeout. */
  #timed(): readonly Action[] {
    const { ocf, service, mount } = this.#written;
    if (ocf?.promotable !== undefined) return ['start', 'stop', 'monitor', 'promote', 'demote'];
    if (ocf !== undefined || service !== undefined || isWorkload(this.#written)) return ['start', 'stop', 'monitor'];
    return mount === undefined ? [] : ['start', 'stop'];
  }

  /** The type's default timeout, where a shorter one from Pacemaker would change the behaviour. Otherwise 0. */
  #leastMs(action: Action): number {
    const { mount, container, compose } = this.#written;
    if (mount !== undefined) return OPERATION_TIMES.mount.startMs;
    // A start also waits for health checks, and a stop timeout would override the grace periods of a Compose file.
    if (action === 'start' && (container ?? compose) !== undefined) return OPERATION_TIMES.container.startMs;
    return action === 'stop' && compose !== undefined ? OPERATION_TIMES.container.stopMs : 0;
  }

  #times(): Pick<Keys, 'timeouts' | 'interval'> {
    const hasAdvisedStop = this.#written.container !== undefined && this.#part.primitive.advisedOperations === true;
    const timeouts = this.#timed().flatMap((action) => {
      const advisedMs = hasAdvisedStop && action === 'stop' ? ADVISED_CONTAINER_STOP_MS : 0;
      const ms = durationOf(this.#value(action, 'timeout')?.value) ?? advisedMs;
      return ms > this.#leastMs(action) ? [[action, within(ms, 1)] as const] : [];
    });
    const monitor = this.#timed().includes('monitor') ? this.#monitor : undefined;
    return {
      timeouts: timeouts.length === 0 ? undefined : Object.fromEntries(timeouts),
      interval: monitor && within(intervalOf(monitor), MIN_INTERVAL_MS),
    };
  }

  #check(): Keys['check'] {
    if (this.#deep === undefined || this.script === undefined) return undefined;
    const timeout = durationOf(valueIn(this.#deep.values, 'timeout')) || OPERATION_TIMES.ocf.monitorMs;
    const every = within(intervalOf(this.#deep), MIN_INTERVAL_MS);
    return { script: this.script.name, every, timeout: within(timeout, MIN_INTERVAL_MS), fall: 1 };
  }

  #failures(parts: Parts): Pick<Keys, 'onFail' | 'failures' | 'critical'> {
    const part = this.#part;
    const requested = ON_FAIL.get(
      this.#value(this.#monitor === undefined ? 'start' : 'monitor', 'on-fail')?.value.toLowerCase() ?? '',
    );
    const onFail = requested === 'move' && part.runs === 'everywhere' ? undefined : requested;
    const threshold = parts.meta(part, 'migration-threshold');
    const count = parseScore(threshold?.value);
    const decided = (keys: Keys, verdict: Verdict, what: string) => {
      if (threshold !== undefined) this.findings.push(judged(threshold, verdict, what));
      return keys;
    };
    if (onFail !== undefined) return decided({ onFail }, 'not needed', 'on-fail takes precedence');
    if (part.runs === 'everywhere')
      return decided({}, 'differently', 'an instance is restarted in place indefinitely, with backoff');
    if (isFalse(parts.meta(part, 'critical')?.value))
      return decided({ critical: false }, 'differently', 'with `critical: false` it is always restarted in place');
    if (count === 1) return decided({ onFail: 'move' }, 'over', 'onFail: move');
    if (count < 1 || count > MAX_FAILURE_COUNT)
      return decided({}, 'differently', `${MOVES_BY_DEFAULT}; Pacemaker never did`);
    const expiry = durationOf(parts.meta(part, 'failure-timeout')?.value);
    const window = within(expiry || FAILURE_WINDOW_MS, 1_000);
    const differences = [
      !expiry && 'Pacemaker counted them until a cleanup',
      (expiry ?? 0) > MAX_OPERATION_MS && 'failure-timeout was longer',
    ];
    return decided({ failures: { count, window } }, ...overUnless(`failures: ${count} within ${window}`, differences));
  }

  #judge(operation: Operation): void {
    const { name, at, values } = operation;
    const old = `op ${name} of ${this.#part.primitive.id}`;
    const [verdict, what] = this.#verdict(operation);
    this.findings.push({ at, old, verdict, what });
    if (!this.#enabled.includes(operation)) return;
    const judge: Judge = (pair) => {
      const outcome = judgeAttribute(pair);
      return outcome === 'translated' ? this.#ofValue(operation, pair.name, pair.value.toLowerCase()) : outcome;
    };
    for (const finding of ofPairs(values, judge)) this.findings.push(finding);
  }

  #verdict(operation: Operation): Judgement {
    const { name } = operation;
    const { drbd, vip, mount } = this.#written;
    if (!this.#enabled.includes(operation)) return ['not needed', 'it is disabled'];
    if (UNUSED_ACTIONS.has(name) && intervalOf(operation) === 0)
      return ['not needed', 'Holdfast does not schedule this action'];
    if (!ACTIONS.has(name))
      return ['not possible', 'Holdfast does not run this action: write a `check` or a systemd timer for it'];
    if (isForStopped(operation)) return ['differently', 'Holdfast probes for orphans on its own schedule'];
    if (operation === this.#deep)
      return ['differently', `a \`check\`: the policy script ${this.script?.name} calls the agent at this level`];
    if (name === 'migrate_to' || name === 'migrate_from')
      return ['not needed', 'there is no live migration: a move stops the resource and starts it'];
    if (drbd !== undefined || vip !== undefined)
      return ['not needed', 'Holdfast manages this resource natively, and the kernel reports every change'];
    if (name === 'monitor' && mount !== undefined) return ['not needed', 'Holdfast monitors a mount natively'];
    if (name === 'monitor' && this.#monitor !== undefined && operation !== this.#monitor)
      return ['differently', `a resource has one monitor, here every ${this.keys.interval}`];
    const action = this.#timed().find((one) => one === name);
    if (action === undefined) return ['not needed', 'Holdfast needs no setting for it'];
    const timeout = this.keys.timeouts?.[action];
    const times = [
      ...(timeout === undefined ? [] : [`timeouts.${action}: ${timeout}`]),
      ...(operation === this.#monitor ? [`interval: ${this.keys.interval}`] : []),
    ];
    return times.length === 0 ? ['not needed', 'the default is enough'] : ['over', times.join(', ')];
  }

  /** The verdict on a valid attribute. */
  #ofValue(operation: Operation, name: string, value: string): Outcome {
    if ((name === 'timeout' || name === 'interval') && (durationOf(value) ?? 0) > MAX_OPERATION_MS)
      return ['differently', `it is shortened to the maximum of ${formatDuration(MAX_OPERATION_MS)}`];
    if (name === 'OCF_CHECK_LEVEL' && isWorkload(this.#written)) return ['not needed', 'the agent has no check levels'];
    if (name === 'OCF_CHECK_LEVEL' && Number(value) > 0 && (operation.name !== 'monitor' || this.#deep === undefined))
      return ['not possible', 'this operation runs at level 0: write the deeper test as a `check` of the resource'];
    if (name !== 'on-fail') return 'translated';
    if (operation.name === 'stop' && this.#stopFences)
      return ['over', 'onStopFailure: fence, if a forced stop fails too'];
    if (operation.name === 'stop')
      return ['differently', 'a failed stop is forced, and no other node starts the group until it has stopped'];
    const { onFail = 'restart' } = this.keys;
    const isSame = value === 'block' ? onFail === 'hold' : value === onFail;
    return isSame
      ? ['over', `onFail: ${onFail}`]
      : ['differently', `onFail: ${onFail}, for every failure of this resource`];
  }
}

const OCF_ROOT = '/usr/lib/ocf';

/**
 * A script that calls the agent's monitor with `OCF_CHECK_LEVEL`, for a `check`.
 * @returns undefined if the agent cannot be called from a script.
 */
function deepMonitorOf(primitive: Primitive, level: number, intervalMs: number): DraftScript | undefined {
  const { id, standard, provider = 'heartbeat', type, params } = primitive;
  if (standard !== 'ocf' || params.some(({ name, value }) => !/^\w+$/.test(name) || /[\0\n\r]/.test(value)))
    return undefined;
  const variables = {
    OCF_ROOT,
    OCF_RESOURCE_INSTANCE: plainName(id),
    OCF_CHECK_LEVEL: `${level}`,
    // Without an interval the agent treats the call as a probe.
    OCF_RESKEY_CRM_meta_interval: `${intervalMs}`,
    ...Object.fromEntries(params.toReversed().map(({ name, value }) => [`OCF_RESKEY_${name}`, value])),
  };
  const environment = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`);
  const program = shellWord(`${OCF_ROOT}/resource.d/${provider}/${type}`);
  return { name: `${plainName(id, 48)}-level-${level}`, command: [...environment, program, 'monitor'].join(' ') };
}
