/**
 * A restart ordered by an operator: the affected resources stop in reverse order, then start as usual. The restart is
 * done when the group is up again; failures on the way follow each resource's policy. Pure, as runner.ts.
 */
import type { Restart } from '../../../schemas/wire/reply.ts';
import { resourcesToStop } from '../../../schemas/wire/restarts.ts';
import { isStopped, type RunOutcome, type RunResource, type RunState, whyUnmanaged } from './state.ts';
import { stopFrom } from './stop.ts';

/** A repeated order restarts nothing. */
export function onRestart(state: RunState, { count, resource }: Restart, nowMs: number): RunOutcome {
  const isKnown = state.restart !== undefined && state.restart.count >= count;
  if (isKnown || state.want !== 'up') return { state, effects: [] };
  const affected = affectedBy(state.resources, resource);
  const restart = { count, down: new Set([...affected, ...(state.restart?.down ?? [])]), isDone: false };
  // an ordered restart skips the backoff
  const resources = state.resources.map((one) =>
    one.state.is === 'waiting' && affected.has(one.key)
      ? { ...one, state: { is: 'waiting', untilMs: nowMs } as const }
      : one,
  );
  return { state: { ...state, restart, resources }, effects: [] };
}

/** Keys of the resource with this id and of its possible dependents; without an id, all keys. */
function affectedBy(resources: readonly RunResource[], id: string | undefined): ReadonlySet<string> {
  if (id === undefined) return new Set(resources.map(({ key }) => key));
  const others = resources.filter((one) => one.id !== id);
  return resourcesToStop(resources, others);
}

/** Takes the next step in stopping the affected resources. @returns `done`: starts may proceed. */
export function takeDown(state: RunState, nowMs: number): RunOutcome & { readonly done: boolean } {
  const { restart, resources } = state;
  if (restart === undefined || restart.down.size === 0) return { state, effects: [], done: true };
  // a pause or a hold defers the restart
  if (whyUnmanaged(state) !== undefined) return { state, effects: [], done: true };
  const isTarget = (one: RunResource) => restart.down.has(one.key) && !isQuietlyStuck(one);
  if (resources.every((one) => !isTarget(one) || isStopped(one.state)))
    return { state: { ...state, restart: { ...restart, down: new Set() } }, effects: [], done: true };
  return { ...stopFrom(state, 0, nowMs, isTarget), done: false };
}

/** True if the resource cannot be stopped, and the group runs without it. */
const isQuietlyStuck = ({ state }: RunResource) => state.is === 'stuck' && state.quiet;

/** The restart is done once the group is up. */
export function withRestartDone(state: RunState): RunState {
  const { restart, reported } = state;
  const isUp = reported === 'running' || reported === 'degraded';
  if (restart === undefined || restart.isDone || restart.down.size > 0 || !isUp) return state;
  if (whyUnmanaged(state) !== undefined) return state;
  return { ...state, restart: { ...restart, isDone: true } };
}
