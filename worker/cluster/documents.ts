/** Plans and applies documents. The nodes are asked first whether they could run them. */
import type { Operation } from '../../schemas/api/api.ts';
import {
  type ClusterState,
  coordinatorPlace,
  type Foretold,
  obstacleToPromotion,
  onTrial,
  type PlannedChange,
  planChange,
  shortLeaseErrors,
} from '../decide/index.ts';
import { now } from './clock.ts';
import type { CommitTimes } from './commit-times.ts';
import { type ReadDocument, wrongCluster } from './document.ts';
import { operationId } from './encoding.ts';
import type { Engine } from './engine.ts';
import type { AcceptedRisk, Examinations, Examined } from './examinations.ts';
import type { Records } from './records.ts';
import { done, type Result, refuse } from './result.ts';

/** A plan, and the document that was in force when it was made ('' if there was none). */
export interface Planned {
  readonly plan: PlannedChange;
  readonly before: string;
}

export interface Applied extends Planned {
  readonly newRevision: number;
}

interface Around {
  readonly engine: () => Result<Engine>;
  readonly records: Records;
  readonly examinations: Examinations;
  readonly commits: CommitTimes;
  /** Which machine the coordinator runs on. */
  readonly machine: string | undefined;
}

export class Documents {
  readonly #around: Around;

  constructor(around: Around) {
    this.#around = around;
  }

  async plan(document: ReadDocument, accepted: AcceptedRisk): Promise<Result<Planned>> {
    const opened = this.#around.engine();
    if (!opened.ok) return opened;
    const examined = await this.examine(opened.value, document, accepted);
    if (!examined.ok) return examined;
    const { plan, before } = this.#plan(opened.value, document, examined.value.foretold);
    return done({ plan: { ...plan, ...examined.value.found, ...trialOf(opened.value) }, before });
  }

  /** Asks the nodes whether they could run the document. */
  async examine(engine: Engine, document: ReadDocument, accepted: AcceptedRisk): Promise<Result<Examined>> {
    const { state } = engine;
    const wrong = wrongCluster(state.durable.cluster, document) ?? this.#leaseProblem(state, document);
    if (wrong !== null) return wrong;
    const obstacle = obstacleToPromotion(state, document.config, now());
    if (obstacle !== undefined) return refuse('not-possible', obstacle);
    return await this.#around.examinations.examine(state, document.config, accepted);
  }

  #leaseProblem(state: ClusterState, { config }: ReadDocument): Result<never> | null {
    const errors = shortLeaseErrors(state, config, this.#around.commits.usualMs);
    const [first] = errors;
    if (first === undefined) return null;
    return { ok: false, problem: { code: 'invalid-configuration', detail: `lease: ${first.detail}`, errors } };
  }

  /**
   * Applies a document if the configuration is still at an expected revision and the nodes do not object. Applying the same text again changes
   * nothing, and confirms nothing.
   * @param confirmMs the document is rolled back unless somebody confirms it within this time.
   */
  async apply(
    document: ReadDocument,
    expected: readonly number[] | 'any',
    accepted: AcceptedRisk,
    confirmMs?: number,
  ): Promise<Result<Applied>> {
    const first = this.#atRevision(expected);
    if (!first.ok) return first;
    const examined = await this.examine(first.value, document, accepted);
    if (!examined.ok) return examined;
    // somebody else may have applied a document while the nodes were asked
    const opened = this.#atRevision(expected);
    if (!opened.ok) return opened;
    const engine = opened.value;
    const { plan, before } = this.#plan(engine, document, examined.value.foretold);
    const { revision } = engine.state.durable;
    if (before === document.text)
      return done({ plan: { ...plan, ...trialOf(engine), changed: false }, before, newRevision: revision });
    const trial = confirmMs === undefined ? {} : { trial: { forMs: confirmMs, operation: operationId() } };
    const outcome = engine.perform({ type: 'apply', config: document.config, ...trial }, { document: document.text });
    if (outcome.refused !== undefined) return { ok: false, problem: outcome.refused };
    const newRevision = engine.state.durable.revision;
    return done({ plan: { ...plan, ...examined.value.found, ...trialOf(engine), changed: true }, before, newRevision });
  }

  /** Confirms the document on trial. A second confirmation gets the same answer; one that comes too late is told what happened. */
  confirm(revision: number | null): Result<Operation> {
    const opened = this.#around.engine();
    if (!opened.ok) return opened;
    const { refused } = opened.value.perform({ type: 'confirm', revision });
    const last = this.#around.records.lastTrial();
    const { revision: current } = opened.value.state.durable;
    if (last?.state === 'succeeded' && last.trial?.revision === current && (revision ?? current) === current)
      return done(last);
    const outcome = last?.state === 'failed' ? `. The last trial: ${last.progress}` : '';
    return refuse('not-possible', `${refused?.detail ?? 'the trial is not on record'}${outcome}`);
  }

  #atRevision(expected: readonly number[] | 'any'): Result<Engine> {
    const opened = this.#around.engine();
    if (!opened.ok) return opened;
    const { revision } = opened.value.state.durable;
    if (expected !== 'any' && !expected.includes(revision)) {
      return refuse(
        'revision-mismatch',
        `the configuration is at revision ${revision}, not ${expected.join(' or ')}: read it again and repeat`,
      );
    }
    return opened;
  }

  #plan(engine: Engine, { text, config }: ReadDocument, foretold: Foretold): Planned {
    const before = this.#around.records.revision(null)?.document ?? '';
    const coordinator = coordinatorPlace(engine.state, this.#around.machine, config);
    const plan = planChange(engine.state, before, text, config, foretold);
    return { plan: { ...plan, ...(coordinator === undefined ? {} : { coordinator }) }, before };
  }
}

function trialOf({ state }: Engine): Pick<PlannedChange, 'unconfirmed'> {
  const unconfirmed = onTrial(state.durable)?.trial;
  return unconfirmed === undefined ? {} : { unconfirmed };
}
