/**
 * Reports that the coordinator has refused as a whole. A refusal ends leases only if it is a revocation from a
 * coordinator instance that is not outdated. Pure, as keeper.ts.
 */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import { lose } from './expiry.ts';
import { reportSoon } from './pace.ts';
import { persisted } from './promises.ts';
import { type KeepEffect, type KeepOutcome, type KeepState, nothing } from './state.ts';

/**
 * A replacement coordinator renews nothing until every node has reported its full state. After its first reply, this
 * node accepts no grant from an earlier coordinator (C7).
 */
export function onAwaitingNodes(before: KeepState, { generation, instance }: Reply, nowMs: number): KeepOutcome {
  const state = { ...before, epochsKnownBy: null, nextReportMs: nowMs + before.timing.renewMs };
  if (generation <= (before.coordinator?.generation ?? -1)) return nothing(state);
  const updated = { ...state, coordinator: { generation, instance } };
  return { state: reportSoon(updated, nowMs), effects: [persisted(updated)] };
}

const revoking = new Set<string>([
  'declared-dead',
  'node-removed',
  'node-unknown',
  'identity-conflict',
  'history-mismatch',
]);

/** A reply with a problem may still revoke individual leases. */
export function loseRefused({ state, effects }: KeepOutcome, { leases }: Reply, nowMs: number): KeepOutcome {
  const lost = foldSteps(state, leases, (next, answer) =>
    answer.verdict === 'refused' && next.leases[answer.group]?.epoch === answer.epoch
      ? lose(next, answer.group, answer.reason, nowMs)
      : { state: next, effects: [] },
  );
  return { state: lost.state, effects: [...effects, ...lost.effects] };
}

/** A refusal renews nothing, so the report still counts as unanswered. An outdated refusal revokes nothing. */
export function onProblem(
  before: KeepState,
  problem: { code: string; detail: string },
  nowMs: number,
  outdated = false,
): KeepOutcome {
  const state = { ...before, lastAnswerMs: nowMs, nextReportMs: nowMs + before.timing.renewMs };
  const effects: KeepEffect[] = [{ kind: 'refused', code: problem.code, detail: problem.detail }];
  if (!revoking.has(problem.code)) return { state, effects }; // mutant: revocation/node
  // the refusal may rest on data older than this node's, so report the epochs (C7)
  const resending: KeepState = { ...state, epochsKnownBy: null };
  if (outdated) return { state: resending, effects };
  const lost = foldSteps(resending, Object.keys(before.leases), (next, group) =>
    lose(next, group, problem.detail, nowMs),
  );
  return { state: lost.state, effects: [...effects, ...lost.effects] };
}
