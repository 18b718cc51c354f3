/** Paused groups, groups on hold and resources with ignored failures are only probed. Pure, as runner.ts. */
import { type Failure, fullReason, reportFailure, resourceEvent } from './events.ts';
import {
  type LeftAlone,
  NOTHING_COUNTED,
  type ResourceState,
  type RunOutcome,
  type RunResource,
  type RunState,
  set,
  whyUnmanaged,
} from './state.ts';

const TEXTS: Readonly<Record<'ignored' | 'held' | 'paused', string>> = {
  ignored: 'the failure is ignored',
  held: 'the group is on hold, so no action is taken',
  paused: 'the group is paused, so no action is taken',
};

/** The probe interval for a resource that an operator may be working on: not every recovery sends an event. */
const UNMANAGED_PROBE_MS = 5_000;

/** When to probe an unhealthy resource again. */
export function nextProbeMs({ times }: RunResource, why: LeftAlone, nowMs: number): number {
  const isLeft = why === 'paused' || why === 'held' || why === 'unstarted';
  return nowMs + (isLeft ? Math.min(UNMANAGED_PROBE_MS, times.monitorIntervalMs) : times.monitorIntervalMs);
}

/** Only probes the resource from now on. */
export function leaveAlone(
  state: RunState,
  resource: RunResource,
  why: 'ignored' | 'held' | 'paused',
  failure: Failure,
  nowMs: number,
): RunOutcome {
  const unhealthy: ResourceState = { is: 'unhealthy', why, checkAtMs: nextProbeMs(resource, why, nowMs) };
  const next = set(state, resource.key, { state: unhealthy, reason: failure.reason, repairsMs: [], isReported: true });
  if (resource.isReported) return { state: next, effects: [] };
  const effects =
    why === 'ignored'
      ? [...reportFailure(resource, failure), resourceEvent('resource.ignored', 'warning', resource.id, TEXTS.ignored)]
      : [resourceEvent('resource.failed', 'error', resource.id, `${TEXTS[why]}: ${fullReason(failure)}`)];
  return { state: next, effects };
}

/** Failed resources are not stopped, nor stopped ones started. All are probed, as an operator may start them. */
export function asUnmanaged(state: RunState, why: 'held' | 'paused', nowMs: number): RunState {
  const unmanage = (resource: RunResource): RunResource => {
    const { is } = resource.state;
    const checkAtMs = nextProbeMs(resource, why, nowMs);
    // the failure was reported when it happened
    if (is === 'broken') return { ...resource, state: { is: 'unhealthy', why, checkAtMs }, isReported: true };
    const down = is === 'stopped' || is === 'waiting';
    return down ? { ...resource, state: { is: 'unhealthy', why: 'unstarted', checkAtMs } } : resource;
  };
  const resources = state.resources.map(unmanage);
  return resources.every((resource, index) => resource === state.resources[index]) ? state : { ...state, resources };
}

/** At the end of a pause everything is probed at once, and failures are treated by their policies. */
export function onPause(state: RunState, paused: boolean, nowMs: number): RunOutcome {
  if (state.want !== 'up' || state.paused === paused) return { state, effects: [] };
  const next = { ...state, paused };
  return { state: paused ? asUnmanaged(next, 'paused', nowMs) : asManaged(next, nowMs), effects: [] };
}

function asManaged(state: RunState, nowMs: number): RunState {
  if (whyUnmanaged(state) !== undefined) return state;
  const manage = ({ state: is }: RunResource): ResourceState => {
    if (is.is === 'unhealthy' && is.why === 'unstarted') return { is: 'unknown' };
    return is.is === 'running' || is.is === 'unhealthy' ? { ...is, checkAtMs: nowMs } : is;
  };
  return { ...state, resources: state.resources.map((resource) => ({ ...resource, state: manage(resource) })) };
}

/**
 * An operator's `cleanup` resets all counters, ends a hold, and repeats the first probe of unhealthy resources, so that
 * stopped ones are started. It does not apply to a hold that began after the request to the coordinator.
 */
export function onCleanup(before: RunState, askedMs: number, nowMs: number): RunOutcome {
  if (before.want !== 'up') return { state: before, effects: [] };
  if (before.held !== undefined && before.held.sinceMs >= askedMs) return { state: before, effects: [] };
  const resources = before.resources.map((resource) => ({
    ...resource,
    ...NOTHING_COUNTED,
    state: afterCleanup(resource.state, nowMs),
  }));
  const state = { ...before, held: undefined, resources };
  return { state: before.held === undefined ? state : asManaged(state, nowMs), effects: [] };
}

function afterCleanup(is: ResourceState, nowMs: number): ResourceState {
  switch (is.is) {
    case 'unhealthy':
      return is.why === 'below-fall' ? { is: 'running', checkAtMs: nowMs } : { is: 'unknown' };
    case 'checking':
      return is.was === undefined || is.was === 'below-fall' ? { is: 'checking' } : { ...is, reprobe: true };
    case 'waiting':
      return { ...is, untilMs: nowMs };
    case 'stuck':
      return is.quiet ? { ...is, untilMs: nowMs } : is;
    default:
      return is;
  }
}
