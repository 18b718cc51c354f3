/** Runs forecasts (`simulate`) in time slices, so that they do not delay renewals. */

import { doubtText } from '../../messages/warnings.ts';
import type { Failures, Simulation } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import type { Incremental } from '../../schemas/document/incremental.ts';
import {
  basisOfFailures,
  type ClusterState,
  coordinatorPlace,
  failures,
  simulated,
  slotBlockers,
  type WhatIf,
} from '../decide/index.ts';
import { now, type Time } from './clock.ts';
import type { Engine } from './engine.ts';
import type { PreflightOutcome } from './preflights.ts';
import { done, type Result, refuse } from './result.ts';
import { Queue } from './time-slices.ts';
import { Waiters } from './waiters.ts';

/** The queue limit, including the running simulation. Each takes half a second in the largest cluster. */
const MAX_SIMULATIONS = 8;
/** Below the clients' timeout. Only hundreds of interdependent groups take longer. */
const TIMEOUT_MS = 15_000;
/** The runtime may cancel a request whose connection closes. Another waiting request then restarts the work. */
const RETRY_MS = 1_000;

const ALL = 'failures';

const queueFull = () =>
  refuse('too-many-requests', `${MAX_SIMULATIONS} other simulations of this cluster are waiting; ask again`);

/** The assumptions other than a document. */
export type Assumed = Omit<WhatIf, 'config' | 'preflight'>;

export class Simulations {
  readonly #engine: () => Result<Pick<Engine, 'state'>>;
  readonly #machine: string | undefined;
  readonly #queue: Queue;
  readonly #alone: Queue;
  readonly #waiting: Waiters;
  /** Counts the calls of `failures`. */
  #asked = 0;
  /** The cached answer, its cache key, and the last call for which it was validated. */
  #cached: { readonly answer: Failures; readonly basis: string; readonly asked: number } | undefined;

  /** @param machine the identity of the coordinator's machine, in the form that agents report. */
  constructor(engine: () => Result<Pick<Engine, 'state'>>, machine: string | undefined, time: Time) {
    this.#engine = engine;
    this.#machine = machine;
    this.#queue = new Queue(MAX_SIMULATIONS, time);
    this.#alone = new Queue(1, time);
    this.#waiting = new Waiters(Number.POSITIVE_INFINITY, time);
  }

  /** Queues a forecast, which changes no state. @param checked the nodes' preflight results for `config`. */
  async run(
    assumed: Assumed,
    config: Config | null,
    checked: PreflightOutcome | undefined,
  ): Promise<Result<Simulation>> {
    const preflight = checked && { preflight: checked.preflight };
    const answer = await this.#queue.do(this.#simulated({ ...assumed, config, ...preflight }));
    if (answer === undefined) return queueFull();
    if ('refused' in answer.result) return { ok: false, problem: answer.result.refused };
    const { simulation } = answer.result;
    const doubts = Object.entries(checked?.found.doubts ?? {}).map(([group, doubt]) => `${group} ${doubtText(doubt)}`);
    return done({ ...simulation, warnings: [...doubts, ...simulation.warnings] });
  }

  *#simulated(whatIf: WhatIf): ReturnType<typeof simulated> {
    const state = this.#state();
    const place = this.#placeIn(state);
    // the coordinator fails with the node on which it runs
    const coordinatorDown = whatIf.coordinatorDown || (place !== undefined && whatIf.down.includes(place));
    return yield* simulated(state, { ...whatIf, coordinatorDown }, now());
  }

  /** Forecasts an acquisition of the maintenance slot. `basis`: the stored state for which the result holds. */
  async slot(node: string, task: string, isAttended: boolean) {
    const state = this.#state();
    const hostsCoordinator = this.#placeIn(state) === node;
    const answer = await this.#queue.do(slotBlockers(state, { node, task, hostsCoordinator, isAttended }, now()));
    return answer === undefined
      ? queueFull()
      : done({ basis: state.durable, hostsCoordinator, forecastBlockers: answer.result });
  }

  #state(): ClusterState {
    const opened = this.#engine();
    if (!opened.ok) throw new Error(opened.problem.detail);
    return opened.value.state;
  }

  /** The node on which the coordinator runs, if it is one of the cluster. */
  #placeIn(state: ClusterState): string | undefined {
    return coordinatorPlace(state, this.#machine)?.node;
  }

  /**
   * Forecasts every single failure. Each open dashboard polls this, so the result is cached and calls share one run.
   */
  async failures(): Promise<Result<Failures>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    this.#asked += 1;
    const mine = this.#asked;
    const until = Date.now() + TIMEOUT_MS;
    for (;;) {
      if (this.#cached !== undefined && this.#cached.asked >= mine) return done(this.#cached.answer);
      const left = until - Date.now();
      if (left <= 0)
        return refuse('too-many-requests', 'simulating every failure of this cluster needs more time; ask again');
      const woken = this.#waiting.wait(ALL, Math.min(left, RETRY_MS));
      let failed: { readonly error: unknown } | undefined;
      // a no-op if a run is in progress; the run finishes for other callers even if this request ends
      this.#alone.do(this.#computeFailures()).catch((error: unknown) => {
        failed = { error };
        this.#waiting.wake(ALL);
      });
      await woken;
      if (failed !== undefined) throw failed.error;
    }
  }

  *#computeFailures(): Incremental<void> {
    // let simultaneous callers share one read of the state
    yield;
    const asked = this.#asked;
    const state = this.#state();
    const at = now();
    const place = this.#placeIn(state);
    const basis = basisOfFailures(state, at, place);
    const answer = this.#cached?.basis === basis ? this.#cached.answer : yield* failures(state, at, place);
    this.#cached = { answer, basis, asked };
    this.#waiting.wake(ALL);
  }
}
