/** A test driver for the runner of one group. */

import { DEFAULT_POLICY, type FailurePolicy } from '../../../schemas/resources/index.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import type { OrphanTolerance } from '../../leases/keeper/state.ts';
import { START } from '../../leases/testing/keeper.ts';
import type { Outcome, Probe, ReplicaFacts } from '../../resources/index.ts';
import {
  type Declared,
  type GiveUp,
  groupReport,
  newRun,
  type RunEffect,
  type RunEvent,
  type RunState,
  run,
  runDue,
} from '../runner/runner.ts';
/** A Secondary replica. */
export const replicaFacts = (disk: string): ReplicaFacts => ({
  name: 'r0',
  host: 'n1',
  role: 'Secondary',
  disk,
  guarded: true,
  peers: [],
});

const times = { startMs: 20_000, stopMs: 15_000, monitorMs: 5_000, monitorIntervalMs: 10_000 };

export function declared(id: string, key = id): Declared {
  return { key, id, times, policy: DEFAULT_POLICY, repairable: false };
}

/** A resource in a test: its id, and its differences from the default policy. */
export type Described = { id: string; repairable?: boolean } & Pick<
  Declared,
  'splitBrainRisk' | 'dependence' | 'blockerGraceMs' | 'keepsAddresses'
> &
  Partial<FailurePolicy>;

function described(one: string | Declared | Described): Declared {
  if (typeof one === 'string') return declared(one);
  if ('policy' in one) return one;
  const { id, repairable = false, splitBrainRisk, dependence, blockerGraceMs, keepsAddresses, ...policy } = one;
  const more = {
    ...(keepsAddresses === undefined ? {} : { keepsAddresses }),
    ...(splitBrainRisk === undefined ? {} : { splitBrainRisk }),
    ...(dependence === undefined ? {} : { dependence }),
    ...(blockerGraceMs === undefined ? {} : { blockerGraceMs }),
  };
  return { ...declared(id), repairable, ...more, policy: { ...DEFAULT_POLICY, ...policy } };
}

/** The runner of one group, with effects rendered as text: `start a`, `force b`, `down`. */
export class Track {
  state: RunState;
  now = START;
  effects: string[] = [];
  failure: GiveUp | undefined;
  readonly #declared: Declared[];

  constructor(...resources: (string | Declared | Described)[]) {
    this.#declared = resources.map(described);
    this.state = newRun('db', this.#declared, this.now);
  }

  /** As an agent that has just started: nothing is known. */
  reset(): void {
    this.state = newRun('db', this.#declared, this.now);
  }

  apply(event: RunEvent): string[] {
    const outcome = run(this.state, event, this.now);
    for (const effect of outcome.effects) if (effect.kind === 'invariant-broken') throw new Error(effect.invariant);
    this.state = outcome.state;
    for (const effect of outcome.effects) if (effect.kind === 'down') this.failure = effect.failure;
    this.effects = outcome.effects.map(effectText);
    return this.effects;
  }

  pause(paused = true): string[] {
    return this.apply({ type: 'pause', paused });
  }

  /** An operator's cleanup, in the reply to a request that was sent just now. */
  cleanup(askedMs = this.now): string[] {
    return this.apply({ type: 'cleanup', askedMs });
  }

  /** An operator's `count`th restart order. */
  restart(count = 1, resource?: string): string[] {
    return this.apply({ type: 'restart', count, ...(resource === undefined ? {} : { resource }) });
  }

  want(want: RunState['want'], epoch = 1): string[] {
    return this.apply({ type: 'want', want, epoch });
  }

  tick(): string[] {
    return this.apply({ type: 'tick' });
  }

  /** Runs the first probes, which find every resource stopped. */
  discover(): void {
    this.tick();
    for (const { key } of this.#declared) this.probed(key, { state: 'stopped' });
  }

  declare(...resources: (string | Described)[]): string[] {
    return this.apply({ type: 'declare', resources: resources.map(described) });
  }

  /** A probe while the group is down here. */
  idleProbed(key: string, probe: Probe): string[] {
    return this.apply({ type: 'idle-probed', key, probe });
  }

  /** Starts or stops tolerating orphans. */
  tolerate(why?: OrphanTolerance): string[] {
    return this.apply({ type: 'tolerate', why });
  }

  /** @param blocker why the resource cannot start, if it cannot. */
  probed(key: string, probe: Probe, blocker?: string): string[] {
    return this.apply({ type: 'probed', key, probe, ...(blocker === undefined ? {} : { blocker }) });
  }

  started(key: string, outcome: Outcome = { ok: true }, blocker?: string): string[] {
    return this.apply({ type: 'started', key, outcome, ...(blocker === undefined ? {} : { blocker }) });
  }

  repaired(key: string, outcome: Outcome = { ok: true }, blocker?: string): string[] {
    return this.apply({ type: 'repaired', key, outcome, ...(blocker === undefined ? {} : { blocker }) });
  }

  start(...keys: string[]): void {
    for (const key of keys) this.started(key);
  }

  stopped(key: string, outcome: Outcome = { ok: true }, method: 'stop' | 'force' = 'stop'): string[] {
    return this.apply({ type: 'stopped', key, method, outcome });
  }

  /** Completes stops until none is in flight. */
  stopAll(): void {
    for (;;) {
      const next = this.state.resources.find(({ state }) => state.is === 'stopping');
      if (next === undefined) return;
      this.stopped(next.key);
    }
  }

  is(id: string): string | undefined {
    return this.state.resources.find((resource) => resource.id === id)?.state.is;
  }

  /** True if a declaration is waiting. */
  get pending(): boolean {
    return this.state.next !== undefined;
  }

  due(): number | undefined {
    return runDue(this.state, this.now);
  }

  report(): GroupReport {
    return groupReport(this.state, this.now);
  }

  get shown(): string {
    return this.report().state;
  }
}

function effectText(effect: RunEffect): string {
  switch (effect.kind) {
    case 'event':
      return `${effect.event.kind} ${effect.event.resource}`;
    case 'down':
      return effect.failure === undefined
        ? 'down'
        : `down: ${effect.failure.resource} ${effect.failure.severity} ${effect.failure.reason}`;
    case 'stuck':
      return `stuck ${effect.id} ${effect.reason}`;
    case 'stop':
      return `${effect.method === 'force' ? 'force' : 'stop'} ${effect.key}`;
    default:
      return `${effect.kind} ${effect.key}`;
  }
}
