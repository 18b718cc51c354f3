/**
 * Preflight: asks nodes whether they could run a document. The question goes out in the reply to a report, and the
 * result arrives in the next report. A restart of the object loses both, and the request that waits for them.
 */
import type { Plan } from '../../schemas/api/api.ts';
import { UNABLE_RISK } from '../../schemas/api/warnings.ts';
import type { Config } from '../../schemas/document/config.ts';
import { PREFLIGHT_LONGEST_MS, PREFLIGHT_REPLY_MS } from '../../schemas/limits.ts';
import type { PreflightResult as Answer, PreflightRequest } from '../../schemas/wire/tasks.ts';
import {
  type ClusterState,
  evaluatePreflight,
  type PreflightPlan,
  type PreflightResults,
  planPreflight,
} from '../decide/index.ts';
import type { Time } from './clock.ts';
import { randomHex } from './encoding.ts';
import { done, type Result } from './result.ts';

/** The sender's consent to apply a document although no node can run one of its groups. */
export type AcceptedRisk = typeof UNABLE_RISK | undefined;

/** The result of a preflight. */
export interface PreflightOutcome {
  /** For the plan shown to the operator. */
  readonly found: Pick<Plan, 'doubts'>;
  /** For a forecast. */
  readonly preflight: PreflightResults;
}

interface Preflight extends Pick<PreflightPlan, 'questions' | 'free'> {
  readonly id: string;
  readonly answers: Map<string, Answer>;
  readonly end: () => void;
  /** Restarts the idle timeout: one of its nodes has finished another preflight. */
  readonly extend: () => void;
}

export class Preflights {
  /** Oldest first: a node gets one question at a time. */
  readonly #open = new Set<Preflight>();
  readonly #wake: (node: string) => void;
  readonly #time: Time;

  /** @param wake makes a node report at once. */
  constructor(wake: (node: string) => void, time: Time) {
    this.#time = time;
    this.#wake = wake;
  }

  /**
   * Asks the nodes about the new and changed parts of a document.
   * @returns their findings; or a refusal, if no node can run some group and the sender has not accepted that risk.
   */
  async run(state: ClusterState, config: Config, accepted: AcceptedRisk): Promise<Result<PreflightOutcome>> {
    const inquiry = planPreflight(state, config, this.#time.now());
    const { refused, doubts, preflight } = evaluatePreflight(inquiry, await this.#ask(inquiry));
    const [first] = refused;
    if (first === undefined || accepted === UNABLE_RISK)
      return done({ found: Object.keys(doubts).length === 0 ? {} : { doubts }, preflight });
    const more = refused.length > 1 ? ` (and ${refused.length - 1} more)` : '';
    const detail = `no node can run ${first.path}: ${first.detail}${more}; nothing was changed. To apply it anyway, accept the risk ${UNABLE_RISK}`;
    return { ok: false, problem: { code: 'invalid-configuration', detail, errors: refused } };
  }

  /** The results by node. Resolves when all nodes have replied, or at the idle or overall timeout. */
  async #ask({ questions, free }: PreflightPlan): Promise<ReadonlyMap<string, Answer>> {
    const answers = new Map<string, Answer>();
    if (questions.size === 0) return answers;
    const { promise, resolve } = Promise.withResolvers<void>();
    let cancelIdle = this.#time.after(PREFLIGHT_REPLY_MS, resolve);
    const extend = () => {
      cancelIdle();
      cancelIdle = this.#time.after(PREFLIGHT_REPLY_MS, resolve);
    };
    const preflight: Preflight = { id: randomHex(8), questions, free, answers, end: resolve, extend };
    this.#open.add(preflight);
    const cancelLimit = this.#time.after(PREFLIGHT_LONGEST_MS, resolve);
    for (const node of questions.keys()) this.#wake(node);
    await promise;
    cancelIdle();
    cancelLimit();
    this.#open.delete(preflight);
    return answers;
  }

  /** The question to send with the reply to this node's report. */
  questionFor(node: string): PreflightRequest | undefined {
    for (const { id, questions, free, answers } of this.#open) {
      const groups = questions.get(node);
      if (groups !== undefined && !answers.has(node)) return { id, groups: [...groups], free: [...free] };
    }
    return undefined;
  }

  /** Records a node's result, unless its preflight has already ended. */
  answered(node: string, result: Answer): void {
    const preflight = [...this.#open].find(({ id }) => id === result.id);
    if (preflight?.questions.has(node) !== true) return;
    preflight.answers.set(node, result);
    if (preflight.answers.size === preflight.questions.size) preflight.end();
    for (const { questions, answers, extend } of this.#open) if (questions.has(node) && !answers.has(node)) extend();
  }
}
