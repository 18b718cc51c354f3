/** Handles a failure according to the resource's policy. Pure, as runner.ts. */
import { formatDuration } from '../../../schemas/duration.ts';
import {
  RESTART_BACKOFF_FIRST_MS,
  RESTART_BACKOFF_LAST_MS,
  UNCRITICAL_BACKOFF_FIRST_MS,
  UNCRITICAL_BACKOFF_LAST_MS,
} from '../../../schemas/limits.ts';
import { type Failure, fullReason, MAX_REASON, reportFailure, resourceEvent } from './events.ts';
import {
  type GiveUp,
  type LeftAlone,
  type ResourceState,
  type RunOutcome,
  type RunResource,
  type RunState,
  set,
  whyUnmanaged,
} from './state.ts';
import { asUnmanaged, leaveAlone } from './unmanaged.ts';

/** Free repairs within the window. One more is a failure: another program keeps removing the resource. */
export const FREE_REPAIRS = 10;

export function failed(state: RunState, resource: RunResource, failure: Failure, nowMs: number): RunOutcome {
  if (state.want !== 'up')
    return {
      state: set(state, resource.key, { state: { is: 'broken' }, reason: failure.reason }),
      effects: [resourceEvent('resource.failed', 'error', resource.id, fullReason(failure))],
    };
  const unmanaged = whyUnmanaged(state);
  if (unmanaged !== undefined) return leaveAlone(state, resource, unmanaged, failure, nowMs);
  const { onFail, critical } = resource.policy;
  if (onFail === 'ignore' || failure.ignored === true) return leaveAlone(state, resource, 'ignored', failure, nowMs);
  if (!critical) return retryWithBackoff(state, resource, failure, nowMs);
  if (onFail === 'hold') return hold(state, resource, failure, nowMs);
  const counted = count(state, resource, failure, nowMs);
  return {
    ...counted,
    state: set(counted.state, resource.key, { state: { is: 'broken' }, reason: failure.reason, repairsMs: [] }),
  };
}

/**
 * Handles a failure caused by a blocker. A resource that was up waits up to `blockerGraceMs` for the blocker to clear.
 * After that a local restart is useless, so the group is given up at once, and no failure is counted.
 */
export function failedByBlocker(
  state: RunState,
  resource: RunResource,
  failure: Failure,
  blocker: string | undefined,
  nowMs: number,
): RunOutcome {
  if (blocker === undefined || state.want !== 'up' || whyUnmanaged(state) !== undefined)
    return failed(state, resource, failure, nowMs);
  const { blockerGraceMs = 0, repairsMs } = resource;
  const sinceMs = resource.blocked?.sinceMs ?? nowMs;
  const untilMs = sinceMs + blockerGraceMs;
  if (resource.state.is !== 'starting' && nowMs < untilMs) {
    const unhealthy: ResourceState = { is: 'unhealthy', why: 'below-fall', checkAtMs: untilMs };
    const waiting = { state: unhealthy, reason: blocker, blocked: { by: blocker, sinceMs } };
    // a repair that a blocker prevented does not count against the free ones
    const repairs = resource.state.is === 'repairing' ? repairsMs.slice(0, -1) : repairsMs;
    return { state: set(state, resource.key, { ...waiting, repairsMs: repairs }), effects: [] };
  }
  const { onFail, critical } = resource.policy;
  if (!critical || onFail !== 'restart') return failed(state, resource, failure, nowMs);
  const givenUp: GiveUp = {
    resource: resource.id,
    severity: 'soft',
    reason: blocker.slice(0, MAX_REASON),
    obstacle: true,
  };
  const broken = set(state, resource.key, { state: { is: 'broken' }, reason: failure.reason, repairsMs: [] });
  return { state: { ...broken, want: 'down', givenUp, downSent: false }, effects: reportFailure(resource, failure) };
}

/** Counts a failure of a critical resource: a restart in place follows, or the group is given up. */
function count(state: RunState, resource: RunResource, failure: Failure, nowMs: number): RunOutcome {
  const { onFail, failureCount, failureWindowMs } = resource.policy;
  const failuresMs = [...within(resource.failuresMs, failureWindowMs, nowMs), nowMs];
  const next = set(state, resource.key, { failuresMs });
  const effects = reportFailure(resource, failure);
  const { length: failures } = failuresMs;
  if (onFail === 'restart' && failure.severity === 'soft' && failures < failureCount) {
    const detail = `restart ${failures} of ${failureCount - 1} in place`;
    const restart = resourceEvent('resource.restarting', 'warning', resource.id, detail);
    return { state: next, effects: [...effects, restart] };
  }
  const often = onFail === 'restart' && failure.severity === 'soft' && failures > 1;
  const givenUp: GiveUp = {
    resource: resource.id,
    severity: failure.severity,
    reason: (often
      ? `${failure.reason} (failed ${failures} times within ${formatDuration(failureWindowMs)})`
      : failure.reason
    ).slice(0, MAX_REASON),
    ...(failure.output === undefined ? {} : { output: failure.output }),
    ...(onFail === 'stop' ? { verdict: onFail } : {}),
  };
  return { state: { ...next, want: 'down', givenUp, downSent: false }, effects };
}

/** The group keeps running without the resource, which is restarted alone, with backoff. */
function retryWithBackoff(state: RunState, resource: RunResource, failure: Failure, nowMs: number): RunOutcome {
  const { upSinceMs, policy } = resource;
  const wasStable = upSinceMs !== undefined && nowMs - upSinceMs >= policy.failureWindowMs;
  const known = resource.isReported && resource.reason === failure.reason;
  const restart = 'the group keeps running without it; retrying with backoff';
  return {
    state: set(state, resource.key, {
      state: { is: 'broken' },
      reason: failure.reason,
      tries: wasStable ? 1 : resource.tries + 1,
      upSinceMs: undefined,
      repairsMs: [],
      isReported: true,
    }),
    // a repeated failure is reported only once
    effects: known
      ? []
      : [
          resourceEvent('resource.failed', 'warning', resource.id, fullReason(failure)),
          resourceEvent('resource.restarting', 'warning', resource.id, restart),
        ],
  };
}

function hold(before: RunState, resource: RunResource, failure: Failure, nowMs: number): RunOutcome {
  const { id: name } = resource;
  const held = { resource: name, reason: failure.reason.slice(0, MAX_REASON), sinceMs: nowMs };
  const { state } = leaveAlone({ ...before, held }, resource, 'held', failure, nowMs);
  const detail = `${before.group} is on hold and only monitored; after fixing the cause, run: holdfast group cleanup ${before.group}`;
  return {
    state: asUnmanaged(state, 'held', nowMs),
    effects: [...reportFailure(resource, failure), resourceEvent('resource.held', 'error', name, detail)],
  };
}

/**
 * A graceful stop under a lease has failed. If the resource was stopped for its own failure, that was counted already;
 * if it was stopped for another resource, its own policy applies now.
 */
export function stopFailed(state: RunState, resource: RunResource, failure: Failure, nowMs: number): RunOutcome {
  const { onFail, critical } = resource.policy;
  const own = resource.state.is === 'stopping' && resource.state.failed;
  if (state.want !== 'up' || own || !critical || onFail === 'ignore') return { state, effects: [] };
  return onFail === 'hold' ? hold(state, resource, failure, nowMs) : count(state, resource, failure, nowMs);
}

export function within(timesMs: readonly number[], windowMs: number, nowMs: number): readonly number[] {
  return timesMs.filter((at) => nowMs - at < windowMs);
}

/** The delay before a failed resource starts again; 0 for none. */
export function backoffMs({ policy, failuresMs, tries }: RunResource): number {
  return policy.critical
    ? doubled(RESTART_BACKOFF_FIRST_MS, RESTART_BACKOFF_LAST_MS, failuresMs.length)
    : doubled(UNCRITICAL_BACKOFF_FIRST_MS, UNCRITICAL_BACKOFF_LAST_MS, tries);
}

function doubled(firstMs: number, lastMs: number, count: number): number {
  return count === 0 ? 0 : Math.min(lastMs, firstMs * 2 ** (count - 1));
}

/** True if later resources may start. An ignored failure blocks no other resource. */
export function isUp(state: ResourceState): boolean {
  const isTolerable = (why: LeftAlone | undefined) => why === undefined || why === 'below-fall' || why === 'ignored';
  switch (state.is) {
    case 'running':
    case 'repairing':
      return true;
    case 'checking':
      return isTolerable(state.was);
    case 'unhealthy':
      return isTolerable(state.why);
    default:
      return false;
  }
}
