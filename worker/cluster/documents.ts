/** Plans and applies documents, after a preflight on the nodes. */

import { RpcTarget } from 'cloudflare:workers';
import type { Operation, ProblemError, Revision } from '../../schemas/api/api.ts';
import type { Config } from '../../schemas/document/config.ts';
import {
  type ClusterState,
  coordinatorPlace,
  onTrial,
  type PlannedChange,
  type PreflightResults,
  planChange,
  restoreBlocker,
  roleChangeBlocker,
  shortLeaseErrors,
} from '../decide/index.ts';
import { now } from './clock.ts';
import type { CommitTimes } from './commit-times.ts';
import { operationId } from './encoding.ts';
import type { Engine } from './engine.ts';
import type { AcceptedRisk, PreflightOutcome, Preflights } from './preflights.ts';
import type { Records, StoredRevision } from './records.ts';
import { done, type Result, refuse, type With } from './result.ts';

/** A document that has been parsed and validated. */
export interface ReadDocument {
  readonly text: string;
  readonly config: Config;
}

/** A plan, and the document that was in force when it was made ('' if there was none). */
export interface Planned {
  readonly plan: PlannedChange;
  readonly before: string;
}

export interface Applied extends Planned {
  readonly newRevision: number;
}

interface Dependencies {
  readonly withEngine: With<Engine>;
  readonly records: Records;
  readonly preflights: Preflights;
  readonly commits: CommitTimes;
  /** Which machine the coordinator runs on. */
  readonly machine: string | undefined;
}

export class Documents extends RpcTarget {
  readonly #deps: Dependencies;

  constructor(deps: Dependencies) {
    super();
    this.#deps = deps;
  }

  /** @param revision null: the current one. @returns null before the first document. */
  revision(revision: number | null): Promise<Result<StoredRevision | null>> {
    return this.#deps.withEngine(() => {
      const stored = this.#deps.records.revision(revision);
      if (stored !== null || revision === null) return done(stored);
      return refuse('not-found', `revision ${revision} is not stored (any more)`);
    });
  }

  /** The stored revisions, newest first. */
  revisions(): Promise<Result<Revision[]>> {
    return this.#deps.withEngine(() => done(this.#deps.records.revisions()));
  }

  plan(document: ReadDocument, accepted: AcceptedRisk): Promise<Result<Planned>> {
    return this.#deps.withEngine(async (engine) => {
      const checked = await this.preflight(engine, document, accepted);
      if (!checked.ok) return checked;
      const planned = this.#plan(engine, document, checked.value.preflight);
      if (!planned.ok) return planned;
      const { plan, before } = planned.value;
      return done({ plan: { ...plan, ...checked.value.found, ...trialOf(engine) }, before });
    });
  }

  /** Asks the nodes whether they could run the document. */
  async preflight(engine: Engine, document: ReadDocument, accepted: AcceptedRisk): Promise<Result<PreflightOutcome>> {
    const { state } = engine;
    const wrong = wrongCluster(state.durable.cluster, document) ?? this.#leaseProblem(state, document);
    if (wrong !== null) return wrong;
    const blocker = roleChangeBlocker(state, document.config, now());
    if (blocker !== undefined) return refuse('not-possible', blocker);
    return await this.#deps.preflights.run(state, document.config, accepted);
  }

  #leaseProblem(state: ClusterState, { config }: ReadDocument): Result<never> | null {
    const errors = shortLeaseErrors(state, config, this.#deps.commits.usualMs);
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
    const atRevision = this.#atRevision(expected);
    const checked = await atRevision((engine) => this.preflight(engine, document, accepted));
    if (!checked.ok) return checked;
    // somebody else may have applied a document while the nodes were asked
    return await atRevision<Applied>((engine) => {
      const planned = this.#plan(engine, document, checked.value.preflight);
      if (!planned.ok) return planned;
      const { plan, before } = planned.value;
      const { revision, restored } = engine.state.durable;
      // `restoreBlocker` accepts an unchanged document, so its surrounding whitespace must not create a revision
      if (before === document.text || (!plan.changed && restored !== null))
        return done({ plan: { ...plan, ...trialOf(engine), changed: false }, before, newRevision: revision });
      const trial = confirmMs === undefined ? {} : { trial: { forMs: confirmMs, operation: operationId() } };
      const outcome = engine.perform({ type: 'apply', config: document.config, ...trial }, { document: document.text });
      if (outcome.refused !== undefined) return { ok: false, problem: outcome.refused };
      const newRevision = engine.state.durable.revision;
      return done({
        plan: { ...plan, ...checked.value.found, ...trialOf(engine), changed: true },
        before,
        newRevision,
      });
    });
  }

  /** Confirms the document on trial. Idempotent; a late confirmation is refused with the trial's outcome. */
  confirm(revision: number | null): Promise<Result<Operation>> {
    return this.#deps.withEngine((engine) => {
      const { refused } = engine.perform({ type: 'confirm', revision });
      const last = this.#deps.records.lastTrial();
      const { revision: current } = engine.state.durable;
      if (last?.state === 'succeeded' && last.trial?.revision === current && (revision ?? current) === current)
        return done(last);
      const outcome = last?.state === 'failed' ? `. The last trial: ${last.progress}` : '';
      return refuse('not-possible', `${refused?.detail ?? 'the trial is not on record'}${outcome}`);
    });
  }

  /** Like `withEngine`, but only if the configuration is at an expected revision. */
  #atRevision(expected: readonly number[] | 'any'): With<Engine> {
    return (use) =>
      this.#deps.withEngine((engine) => {
        const { revision } = engine.state.durable;
        if (expected === 'any' || expected.includes(revision)) return use(engine);
        const detail = `the configuration is at revision ${revision}, not ${expected.join(' or ')}: read it again and repeat`;
        return refuse('revision-mismatch', detail);
      });
  }

  #plan(engine: Engine, { text, config }: ReadDocument, preflight: PreflightResults): Result<Planned> {
    const before = this.#deps.records.revision(null)?.document ?? '';
    const coordinator = coordinatorPlace(engine.state, this.#deps.machine, config);
    const plan = planChange(engine.state, before, text, config, preflight);
    const blocker = restoreBlocker(engine.state, !plan.changed);
    if (blocker !== undefined) return refuse('not-possible', blocker);
    return done({ plan: { ...plan, ...(coordinator === undefined ? {} : { coordinator }) }, before });
  }
}

function trialOf({ state }: Engine): Pick<PlannedChange, 'unconfirmed'> {
  const unconfirmed = onTrial(state.durable)?.trial;
  return unconfirmed === undefined ? {} : { unconfirmed };
}

/** @returns the refusal of a document that names another cluster; null: it names this one. */
function wrongCluster(cluster: string, { text, config }: ReadDocument): Result<never> | null {
  if (config.cluster === cluster) return null;
  const line = text.split('\n').findIndex((content) => /^\s*["']?cluster["']?\s*:/.test(content)) + 1;
  const error: ProblemError = {
    path: 'cluster',
    ...(line > 0 ? { line } : {}),
    detail: `the document is for cluster ${config.cluster}, this is cluster ${cluster}`,
    suggestion: cluster,
  };
  return { ok: false, problem: { code: 'invalid-configuration', detail: error.detail, errors: [error] } };
}
