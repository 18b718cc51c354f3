/** Runs forecasts (`simulate`) in turns, so that renewals do not wait for them. */

import { doubtText } from '../../messages/warnings.ts';
import type { Failures, Simulation } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import type { InParts } from '../../schemas/document/in-parts.ts';
import {
  basisOfFailures,
  type ClusterState,
  coordinatorPlace,
  failures,
  simulated,
  type WhatIf,
} from '../decide/index.ts';
import { Queue } from '../turns.ts';
import { now } from './clock.ts';
import type { Engine } from './engine.ts';
import type { Examined } from './examinations.ts';
import { done, type Result, refuse } from './result.ts';
import { Waiters } from './waiters.ts';

/** How many simulations of people may wait, one running: each takes half a second in the largest cluster. */
const MAX_SIMULATIONS = 8;
/** Less than clients wait for an answer. Only hundreds of groups that all depend on each other take longer. */
const PATIENCE_MS = 15_000;
/** The runtime may end the work of a request whose connection closes: then one of those who wait begins anew. */
const LOOK_AGAIN_MS = 1_000;

const ALL = 'failures';

/** What is assumed beside a document. */
export type Assumed = Omit<WhatIf, 'config' | 'foretold'>;

export class Simulations {
  readonly #engine: () => Result<Pick<Engine, 'state'>>;
  readonly #machine: string | undefined;
  readonly #queue = new Queue(MAX_SIMULATIONS);
  readonly #alone = new Queue(1);
  readonly #waiting = new Waiters(Number.POSITIVE_INFINITY);
  /** Counts the questions for all failures. */
  #asked = 0;
  /** The newest answer to them, what it depends on, and the last question for which it was found to be right. */
  #known: { readonly answer: Failures; readonly basis: string; readonly asked: number } | undefined;

  /** @param machine on which the coordinator runs, as agents tell it of theirs. */
  constructor(engine: () => Result<Pick<Engine, 'state'>>, machine: string | undefined) {
    this.#engine = engine;
    this.#machine = machine;
  }

  /**
   * Forecasts under these assumptions, when those before are done. Changes nothing.
   * @param config is applied, if there is one.
   * @param examined what the nodes said about it.
   */
  async run(assumed: Assumed, config: Config | null, examined: Examined | undefined): Promise<Result<Simulation>> {
    const answer = await this.#queue.do(this.#simulated(assumed, config, examined));
    if (answer === undefined)
      return refuse('too-many-requests', `${MAX_SIMULATIONS} other simulations of this cluster are waiting; ask again`);
    if ('refused' in answer.result) return { ok: false, problem: answer.result.refused };
    const { simulation } = answer.result;
    const doubts = Object.entries(examined?.found.doubts ?? {}).map(([group, doubt]) => `${group} ${doubtText(doubt)}`);
    return done({ ...simulation, warnings: [...doubts, ...simulation.warnings] });
  }

  *#simulated(assumed: Assumed, config: Config | null, examined: Examined | undefined): ReturnType<typeof simulated> {
    const state = this.#state();
    const place = this.#placeIn(state);
    // the coordinator fails with the node on which it runs
    const coordinatorDown = assumed.coordinatorDown || (place !== undefined && assumed.down.includes(place));
    const foretold = examined === undefined ? {} : { foretold: examined.foretold };
    return yield* simulated(state, { ...assumed, coordinatorDown, config, ...foretold }, now());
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
   * What each single failure would do. Every open page asks this: it is worked out once while nothing changes that it depends on, and whoever asks meanwhile
   * waits for the same answer.
   */
  async failures(): Promise<Result<Failures>> {
    const opened = this.#engine();
    if (!opened.ok) return opened;
    this.#asked += 1;
    const mine = this.#asked;
    const until = Date.now() + PATIENCE_MS;
    for (;;) {
      if (this.#known !== undefined && this.#known.asked >= mine) return done(this.#known.answer);
      const left = until - Date.now();
      if (left <= 0)
        return refuse('too-many-requests', 'to look at every failure of this cluster takes longer; ask again');
      const woken = this.#waiting.wait(ALL, Math.min(left, LOOK_AGAIN_MS));
      let failed: { readonly error: unknown } | undefined;
      // nothing happens if somebody is at it; it is completed for others even if this request ends before
      this.#alone.do(this.#workOut()).catch((error: unknown) => {
        failed = { error };
        this.#waiting.wake(ALL);
      });
      await woken;
      if (failed !== undefined) throw failed.error;
    }
  }

  *#workOut(): InParts<void> {
    // one look at the state is enough for all that ask at the same time
    yield;
    const asked = this.#asked;
    const state = this.#state();
    const at = now();
    const place = this.#placeIn(state);
    const basis = basisOfFailures(state, at, place);
    const answer = this.#known?.basis === basis ? this.#known.answer : yield* failures(state, at, place);
    this.#known = { answer, basis, asked };
    this.#waiting.wake(ALL);
  }
}
