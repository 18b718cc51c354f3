/** Checks one step of a runner against the protocol, and refuses a step that breaks it. Pure, as runner.ts. */
import type { BrokenInvariant } from '../../../schemas/invariants.ts';
import {
  allStopped,
  type RunEffect,
  type RunEvent,
  type RunOutcome,
  type RunState,
  set,
  whyUnmanaged,
} from './state.ts';

type Start = Extract<RunEffect, { kind: 'start' | 'repair' }>;

const isStart = (effect: RunEffect): effect is Start => effect.kind === 'start' || effect.kind === 'repair';

function brokenInvariant(before: RunState, { state, effects }: RunOutcome): BrokenInvariant['invariant'] | undefined {
  if (effects.length === 0) return undefined;
  if (state.want !== 'up' && effects.some(isStart)) return 'starts-only-by-order';
  const isUnmanaged = whyUnmanaged(before) !== undefined && whyUnmanaged(state) !== undefined;
  if (isUnmanaged && effects.some((effect) => isStart(effect) || effect.kind === 'stop'))
    return 'unmanaged-is-untouched';
  return effects.some(({ kind }) => kind === 'down') && !allStopped(state) ? 'down-is-verified' : undefined;
}

/** @returns the outcome, or its safe part if it breaks an invariant. */
export function checked(before: RunState, event: RunEvent, outcome: RunOutcome): RunOutcome {
  const invariant = brokenInvariant(before, outcome);
  if (invariant === undefined) return outcome;
  const { state, effects } = outcome.state.want === 'up' ? refused(before, event) : withoutStarts(outcome);
  return {
    state,
    effects: [...effects, { kind: 'invariant-broken', invariant, group: state.group, event: event.type }],
  };
}

/** After a refused result the resource is probed again, or a later stop would wait for an action that has ended. */
function refused(before: RunState, event: RunEvent): RunOutcome {
  const isResult =
    event.type === 'probed' || event.type === 'started' || event.type === 'repaired' || event.type === 'stopped';
  return { state: isResult ? set(before, event.key, { state: { is: 'unknown' } }) : before, effects: [] };
}

/** A stop is never refused. */
function withoutStarts({ state, effects }: RunOutcome): RunOutcome {
  return {
    state: effects.filter(isStart).reduce((next, { key }) => set(next, key, { state: { is: 'unknown' } }), state),
    effects: effects.filter((effect) => !isStart(effect)),
  };
}
