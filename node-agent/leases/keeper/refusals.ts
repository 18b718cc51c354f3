/**
 * Reports that the coordinator has refused as a whole. A refusal ends leases only if it can be a revocation: by a coordinator that is not older than what this
 * node has heard. Pure, as keeper.ts.
 */
import { inTurn } from '../../../schemas/in-turn.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import { lose } from './expiry.ts';
import { reportSoon } from './pace.ts';
import { persisted } from './promises.ts';
import { type KeepEffect, type KeepOutcome, type KeepState, nothing } from './state.ts';

/**
 * A coordinator in the place of a lost one renews nothing before every node has told it everything. Whoever has heard it takes up no grant of an earlier
 * one (C7).
 */
export function onGathering(before: KeepState, { generation, instance }: Reply, nowMs: number): KeepOutcome {
  const state = { ...before, epochsKnownBy: null, nextReportMs: nowMs + before.timing.renewMs };
  if (generation <= (before.coordinator?.generation ?? -1)) return nothing(state);
  const heard = { ...state, coordinator: { generation, instance } };
  return { state: reportSoon(heard, nowMs), effects: [persisted(heard)] };
}

const revoking = new Set<string>([
  'declared-dead',
  'node-removed',
  'node-unknown',
  'identity-conflict',
  'history-mismatch',
]);

/** A reply with a problem may still take single leases away. */
export function loseRefused({ state, effects }: KeepOutcome, { leases }: Reply, nowMs: number): KeepOutcome {
  const lost = inTurn(state, leases, (next, answer) =>
    answer.verdict === 'refused' && next.leases[answer.group]?.epoch === answer.epoch
      ? lose(next, answer.group, answer.reason, nowMs)
      : { state: next, effects: [] },
  );
  return { state: lost.state, effects: [...effects, ...lost.effects] };
}

/** A refusal renews nothing, so the coordinator counts as away all the same. One that is outdated revokes nothing either. */
export function onProblem(
  before: KeepState,
  problem: { code: string; detail: string },
  nowMs: number,
  outdated = false,
): KeepOutcome {
  const state = { ...before, lastAnswerMs: nowMs, nextReportMs: nowMs + before.timing.renewMs };
  const effects: KeepEffect[] = [{ kind: 'refused', code: problem.code, detail: problem.detail }];
  if (!revoking.has(problem.code)) return { state, effects }; // mutant: revocation/node
  // the coordinator may refuse by data older than what this node has seen: report that (C7)
  const telling: KeepState = { ...state, epochsKnownBy: null };
  if (outdated) return { state: telling, effects };
  const lost = inTurn(telling, Object.keys(before.leases), (next, group) => lose(next, group, problem.detail, nowMs));
  return { state: lost.state, effects: [...effects, ...lost.effects] };
}
