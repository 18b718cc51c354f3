/** The operations of a primitive as `timeouts` and `interval`, and `on-fail` with `migration-threshold` as what follows a failure. */
import { formatDuration } from '../../../schemas/duration.ts';
import {
  FAILURE_COUNT,
  FAILURE_WINDOW_MS,
  MAX_FAILURE_COUNT,
  MAX_OPERATION_MS,
  MIN_INTERVAL_MS,
  OPERATION_TIMES,
} from '../../../schemas/limits.ts';
import type { DraftScript, Finding, Verdict, WrittenResource } from '../../draft.ts';
import { isFalse } from '../../resources/index.ts';
import type { Configuration, Operation, Pair } from '../model.ts';
import { deepMonitorOf } from './deep-monitor.ts';
import type { Part, Parts } from './parts.ts';
import { choosesResources, holds } from './rule.ts';
import { durationOf, judged, pairIn, scoreOf, valueIn } from './values.ts';

type Action = keyof NonNullable<WrittenResource['timeouts']>;
type Keys = Pick<WrittenResource, 'timeouts' | 'interval' | 'check' | 'onFail' | 'failures' | 'critical'>;

const ON_FAIL: ReadonlyMap<string, Keys['onFail']> = new Map([
  ['block', 'hold'],
  ['ignore', 'ignore'],
  ['stop', 'stop'],
  ['fence', 'move'],
  ['standby', 'move'],
  ['demote', 'move'],
]);

export const MOVES_BY_DEFAULT = `Holdfast moves the group at the ${FAILURE_COUNT}rd failure within ${formatDuration(FAILURE_WINDOW_MS)}`;

const within = (ms: number, least: number) => formatDuration(Math.min(Math.max(ms, least), MAX_OPERATION_MS));
const intervalOf = ({ values }: Operation) => durationOf(valueIn(values, 'interval')) ?? 0;
const levelOf = ({ values }: Operation) =>
  Math.min(Number.parseInt(valueIn(values, 'OCF_CHECK_LEVEL') ?? '', 10) || 0, 999);

/** Reads the operations of one part. @param written what the part has become. */
export class Operations {
  readonly findings: Finding[] = [];
  readonly keys: Keys;
  /** Of `keys.check`. */
  readonly script: DraftScript | undefined;
  readonly #part: Part;
  readonly #written: WrittenResource;
  readonly #configuration: Configuration;
  readonly #enabled: readonly Operation[];
  /** The most frequent of those that Holdfast can run. */
  readonly #monitor: Operation | undefined;
  /** The one with the highest level, if that is above 0. */
  readonly #deep: Operation | undefined;

  constructor(part: Part, written: WrittenResource, parts: Parts, configuration: Configuration) {
    this.#part = part;
    this.#written = written;
    this.#configuration = configuration;
    this.#enabled = part.primitive.operations.filter(({ values }) => !isFalse(valueIn(values, 'enabled')));
    [this.#monitor] = this.#enabled
      .filter((one) => one.name === 'monitor' && intervalOf(one) > 0)
      .toSorted((a, b) => Math.sign(levelOf(a)) - Math.sign(levelOf(b)) || intervalOf(a) - intervalOf(b));
    const [deep] = this.#enabled
      .filter((one) => one.name === 'monitor' && intervalOf(one) > 0 && levelOf(one) > 0)
      .toSorted((a, b) => levelOf(b) - levelOf(a));
    // the monitor of a promoted instance does not end with 0
    const isPlain = written.drbd === undefined && written.ocf?.promotable === undefined;
    this.script = deep && isPlain ? deepMonitorOf(part.primitive, levelOf(deep), intervalOf(deep)) : undefined;
    this.#deep = this.script && deep;
    this.keys = { ...this.#times(), ...this.#check(), ...this.#failures(parts) };
    for (const operation of part.primitive.operations) this.#judge(operation);
    if (this.#monitor === undefined && part.primitive.advisedOperations !== true && written.drbd === undefined) {
      const what = 'Pacemaker did not watch it; Holdfast does, and restarts it when it fails';
      this.findings.push({
        at: part.primitive.at,
        old: `${part.primitive.id} without a monitor`,
        verdict: 'differently',
        what,
      });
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
    const byDefault = operationDefaults.find(
      ({ name: other, rule }) =>
        other === name &&
        (rule === undefined || (choosesResources(rule) && holds(rule, { primitive, operation: action }))),
    );
    return byDefault ?? (name === 'timeout' ? pairIn(properties, 'default-action-timeout') : undefined);
  }

  /** The actions whose time-outs the resource takes. */
  #timed(): readonly Action[] {
    const { ocf, service, mount } = this.#written;
    if (ocf?.promotable !== undefined) return ['start', 'stop', 'monitor', 'promote', 'demote'];
    if (ocf !== undefined || service !== undefined) return ['start', 'stop', 'monitor'];
    return mount === undefined ? [] : ['start', 'stop'];
  }

  #times(): Pick<Keys, 'timeouts' | 'interval'> {
    const least = this.#written.mount === undefined ? 0 : OPERATION_TIMES.mount.startMs;
    const timeouts = this.#timed().flatMap((action) => {
      const ms = durationOf(this.#value(action, 'timeout')?.value) ?? 0;
      return ms > least ? [[action, within(ms, 1)] as const] : [];
    });
    const monitor = this.#timed().includes('monitor') ? this.#monitor : undefined;
    return {
      ...(timeouts.length === 0 ? {} : { timeouts: Object.fromEntries(timeouts) }),
      ...(monitor === undefined ? {} : { interval: within(intervalOf(monitor), MIN_INTERVAL_MS) }),
    };
  }

  #check(): Pick<Keys, 'check'> {
    if (this.#deep === undefined || this.script === undefined) return {};
    const timeout = durationOf(valueIn(this.#deep.values, 'timeout')) || OPERATION_TIMES.ocf.monitorMs;
    return {
      check: {
        script: this.script.name,
        every: within(intervalOf(this.#deep), MIN_INTERVAL_MS),
        timeout: within(timeout, MIN_INTERVAL_MS),
        fall: 1,
      },
    };
  }

  #failures(parts: Parts): Pick<Keys, 'onFail' | 'failures' | 'critical'> {
    const part = this.#part;
    const asked = ON_FAIL.get(this.#value(this.#monitor === undefined ? 'start' : 'monitor', 'on-fail')?.value ?? '');
    const onFail = asked === 'move' && part.runs === 'everywhere' ? undefined : asked;
    const threshold = parts.meta(part, 'migration-threshold');
    const count = scoreOf(threshold?.value);
    const say = (verdict: Verdict, what: string) => {
      if (threshold !== undefined) this.findings.push(judged(threshold, verdict, what));
    };
    if (onFail !== undefined) {
      say('not needed', 'on-fail decides what follows a failure');
      return { onFail };
    }
    if (part.runs === 'everywhere') {
      say('differently', 'an instance is restarted on its node for ever, with a growing pause');
      return {};
    }
    if (isFalse(parts.meta(part, 'critical')?.value)) {
      say('differently', 'with `critical: false` it is restarted in place for ever');
      return { critical: false };
    }
    if (count === 1) {
      say('over', 'onFail: move');
      return { onFail: 'move' };
    }
    if (count < 1 || count > MAX_FAILURE_COUNT) {
      say('differently', `${MOVES_BY_DEFAULT}, not never`);
      return {};
    }
    const expiry = durationOf(parts.meta(part, 'failure-timeout')?.value);
    const window = within(expiry || FAILURE_WINDOW_MS, 1_000);
    say(
      expiry ? 'over' : 'differently',
      `failures: ${count} within ${window}${expiry ? '' : '; Pacemaker counted them until a cleanup'}`,
    );
    return { failures: { count, window } };
  }

  #judge(operation: Operation): void {
    const { name, at, values } = operation;
    const old = `op ${name} of ${this.#part.primitive.id}`;
    const [verdict, what] = this.#verdict(operation);
    this.findings.push({ at, old, verdict, what });
    if (!this.#enabled.includes(operation)) return;
    for (const pair of values) {
      const finding = this.#ofValue(operation, pair);
      if (finding !== undefined) this.findings.push(finding);
    }
  }

  #verdict(operation: Operation): [Verdict, string] {
    const { name } = operation;
    const { drbd, vip, mount } = this.#written;
    if (!this.#enabled.includes(operation)) return ['not needed', 'it is disabled'];
    if (operation === this.#deep)
      return [
        'differently',
        `a \`check\`: the script ${this.script?.name} of the policy calls the agent at this level`,
      ];
    if (name === 'migrate_to' || name === 'migrate_from')
      return ['not needed', 'a move stops the resource and starts it'];
    if (drbd !== undefined || vip !== undefined)
      return ['not needed', 'Holdfast does this itself, and the kernel tells it of every change'];
    if (name === 'monitor' && mount !== undefined) return ['not needed', 'Holdfast watches a mount by itself'];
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

  #ofValue(operation: Operation, pair: Pair): Finding | undefined {
    const { name, value } = pair;
    if (pair.rule !== undefined) return judged(pair, 'not possible', 'operations follow no rules: choose one value');
    if ((name === 'timeout' || name === 'interval') && durationOf(value) === undefined)
      return judged(pair, 'differently', 'this is no time, so the default holds');
    if (name === 'OCF_CHECK_LEVEL' && Number(value) > 0 && operation.name === 'monitor' && this.#deep === undefined)
      return judged(
        pair,
        'not possible',
        'this monitor runs at level 0: write the deeper test as a `check` of the resource',
      );
    if (name === 'start-delay' && operation.name === 'start' && (durationOf(value) ?? 0) > 0)
      return judged(
        pair,
        'differently',
        'it starts without a delay; put `ocf: heartbeat:Delay` before it if it needs one',
      );
    if (name !== 'on-fail') return undefined;
    if (operation.name === 'stop')
      return judged(
        pair,
        'not needed',
        'a stop that fails is forced, and no other node starts the group before it is gone',
      );
    const { onFail = 'restart' } = this.keys;
    const isSame = value === 'block' ? onFail === 'hold' : value === onFail;
    return judged(
      pair,
      isSame ? 'over' : 'differently',
      `onFail: ${onFail}${isSame ? '' : ', for every failure of this resource'}`,
    );
  }
}
