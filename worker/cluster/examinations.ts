/**
 * Asks nodes whether they could run a document. The question goes out with the reply to a report, the answer comes with the next report. A
 * restart of the object loses both, and the request that waits for them.
 */
import type { Plan } from '../../schemas/api/api.ts';
import { UNABLE_RISK } from '../../schemas/api/warnings.ts';
import type { Config } from '../../schemas/document/config.ts';
import { EXAMINE_ANSWER_MS, EXAMINE_LONGEST_MS } from '../../schemas/limits.ts';
import type { Examined as Answer, Question } from '../../schemas/wire/tasks.ts';
import { type ClusterState, type Foretold, findingsOf, type Inquiry, inquire } from '../decide/index.ts';
import { now } from './clock.ts';
import { randomHex } from './encoding.ts';
import { done, type Result } from './result.ts';

/** The sender's consent to apply a document although no node can run one of its groups. */
export type AcceptedRisk = typeof UNABLE_RISK | undefined;

/** The result of an examination. */
export interface Examined {
  /** For the plan that people see. */
  readonly found: Pick<Plan, 'doubts'>;
  /** For a forecast. */
  readonly foretold: Foretold;
}

interface Examination {
  readonly id: string;
  readonly questions: Inquiry['questions'];
  readonly free: Inquiry['free'];
  readonly answers: Map<string, Answer>;
  readonly end: () => void;
  /** One of its nodes has said something, and is asked next. */
  readonly goOn: () => void;
}

export class Examinations {
  /** Oldest first: a node gets one question at a time. */
  readonly #open = new Set<Examination>();
  readonly #nudge: (node: string) => void;

  /** @param nudge makes a node report at once. */
  constructor(nudge: (node: string) => void) {
    this.#nudge = nudge;
  }

  /**
   * Asks the nodes about what is new or changed in a document.
   * @returns their objections; or a refusal, if no node can run one of the groups and the sender has not accepted that.
   */
  async examine(state: ClusterState, config: Config, accepted: AcceptedRisk): Promise<Result<Examined>> {
    const inquiry = inquire(state, config, now());
    const { refused, doubts, foretold } = findingsOf(inquiry, await this.#ask(inquiry));
    const [first] = refused;
    if (first === undefined || accepted === UNABLE_RISK)
      return done({ found: Object.keys(doubts).length === 0 ? {} : { doubts }, foretold });
    const more = refused.length > 1 ? ` (and ${refused.length - 1} more)` : '';
    const detail = `no node can run ${first.path}: ${first.detail}${more}; nothing was changed. To apply it anyway, accept the risk ${UNABLE_RISK}`;
    return { ok: false, problem: { code: 'invalid-configuration', detail, errors: refused } };
  }

  /** The answers by node. Resolves when all have answered, or when those that have not were silent for a while. */
  async #ask({ questions, free }: Inquiry): Promise<ReadonlyMap<string, Answer>> {
    const answers = new Map<string, Answer>();
    if (questions.size === 0) return answers;
    const { promise, resolve } = Promise.withResolvers<void>();
    let silence = setTimeout(resolve, EXAMINE_ANSWER_MS);
    const goOn = () => {
      clearTimeout(silence);
      silence = setTimeout(resolve, EXAMINE_ANSWER_MS);
    };
    const examination: Examination = { id: randomHex(8), questions, free, answers, end: resolve, goOn };
    this.#open.add(examination);
    const limit = setTimeout(resolve, EXAMINE_LONGEST_MS);
    for (const node of questions.keys()) this.#nudge(node);
    await promise;
    clearTimeout(silence);
    clearTimeout(limit);
    this.#open.delete(examination);
    return answers;
  }

  /** The question to send with the reply to this node's report. */
  questionFor(node: string): Question | undefined {
    for (const { id, questions, free, answers } of this.#open) {
      const groups = questions.get(node);
      if (groups !== undefined && !answers.has(node)) return { id, groups: [...groups], free: [...free] };
    }
    return undefined;
  }

  /** Ignores an answer that nobody waits for any more. */
  answered(node: string, examined: Answer): void {
    const examination = [...this.#open].find(({ id }) => id === examined.id);
    if (examination?.questions.has(node) !== true) return;
    examination.answers.set(node, examined);
    if (examination.answers.size === examination.questions.size) examination.end();
    for (const { questions, answers, goOn } of this.#open) if (questions.has(node) && !answers.has(node)) goOn();
  }
}
