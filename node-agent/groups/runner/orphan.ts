/** Orphans are stopped unless tolerated, because another node may run the group. Pure, as runner.ts. */
import { foldSteps } from '../../../schemas/fold-steps.ts';
import type { OrphanTolerance } from '../../leases/index.ts';
import type { Probe } from '../../resources/index.ts';
import { orphanText, resourceEvent } from './events.ts';
import { type RunOutcome, type RunResource, type RunState, set } from './state.ts';
import { stop } from './stop.ts';

/** Messages: why an orphan is left alone, and until when. */
const TOLERATED: Readonly<Record<OrphanTolerance, string>> = {
  'no-reply': 'runs here without a lease; left alone until the coordinator says whether another node has the group',
  unowned: 'runs here already, and the group never had an owner; left alone until it has one',
  unmanaged:
    'runs here without a lease; left alone while the group is paused or on hold, or this node is in maintenance or standby',
};

/** Why the probe is inconclusive; undefined if it shows whether the resource runs. */
export function unsureOf(probe: Probe): string | undefined {
  return probe.state === 'failed' && probe.severity === 'soft' ? probe.reason : undefined;
}

/** Leaves an orphan alone. Emits an event if another node may have the group and the orphan certainly runs. */
export function tolerate(state: RunState, resource: RunResource, why: OrphanTolerance, unsure?: string): RunOutcome {
  const known = resource.state.is === 'orphan' && resource.isReported;
  const mustReport = why === 'unmanaged' && !known && unsure === undefined;
  const reason =
    unsure === undefined ? TOLERATED[why] : `may be running here, and will be probed again soon: ${unsure}`;
  return {
    state: set(state, resource.key, { state: { is: 'orphan', unsure }, reason, isReported: known || mustReport }),
    effects: mustReport ? [resourceEvent('resource.ignored', 'warning', resource.id, TOLERATED[why])] : [],
  };
}

/** Emits one event until a probe finds the resource stopped; an error if two instances can damage data. */
function stopOrphan(
  before: RunState,
  resource: RunResource,
  unsure: string | undefined,
  startedBy?: string,
): RunOutcome {
  const risksData = before.resources.some(({ splitBrainRisk }) => splitBrainRisk === 'data');
  const text = (everywhere: boolean) =>
    unsure === undefined
      ? `${orphanText(everywhere)}, started by something other than Holdfast${startedBy === undefined ? '' : ` (most likely ${startedBy})`}: it is being stopped`
      : `may run here without a lease: it is being stopped (${unsure})`;
  const detail = text(before.everywhere);
  const state = set(before, resource.key, { state: { is: 'broken' }, reason: text(false), isReported: true });
  return {
    state: { ...state, startedExternally: true, downSent: false },
    effects: resource.isReported
      ? []
      : [resourceEvent('resource.stopped-without-lease', risksData ? 'error' : 'warning', resource.id, detail)],
  };
}

export function forceOrphan(state: RunState, resource: RunResource, nowMs: number): RunOutcome {
  const forced = stop(state, resource, 'force', nowMs);
  const detail = 'still runs after its stop; it is being stopped by force';
  const event = resourceEvent('resource.stop-failed', 'error', resource.id, detail);
  return { ...forced, effects: [event, ...forced.effects] };
}

/** Handles a probe while the group is stopped here. An inconclusive probe counts only the second time in a row. */
export function onIdleProbed(state: RunState, resource: RunResource, probe: Probe): RunOutcome {
  const { is } = resource.state;
  // mutant: unleased/wanted
  if (state.want === 'up' || state.leased || (is !== 'stopped' && is !== 'orphan')) return { state, effects: [] };
  if (probe.state === 'stopped') {
    const stopped = { state: { is: 'stopped' }, failedProbes: 0, isReported: false, reason: undefined } as const;
    const over = is === 'orphan' && resource.isReported;
    return {
      state: set(state, resource.key, stopped),
      effects: over ? [resourceEvent('resource.recovered', 'info', resource.id, 'does not run here any more')] : [],
    };
  }
  const unsure = unsureOf(probe);
  if (is === 'orphan' && (resource.state.unsure === undefined || unsure !== undefined)) return { state, effects: [] };
  if (is === 'stopped' && unsure !== undefined && resource.failedProbes === 0)
    return { state: set(state, resource.key, { failedProbes: 1 }), effects: [] };
  if (state.tolerance !== undefined) return tolerate(state, resource, state.tolerance, unsure);
  return probe.state === 'failed'
    ? stopOrphan(state, resource, probe.reason)
    : stopOrphan(state, resource, undefined, probe.startedBy);
}

export function onTolerance(before: RunState, why: OrphanTolerance | undefined): RunOutcome {
  if (before.tolerance === why) return { state: before, effects: [] };
  return foldSteps({ ...before, tolerance: why }, before.resources, (state: RunState, resource) => {
    if (resource.state.is !== 'orphan') return { state, effects: [] };
    const { unsure } = resource.state;
    if (why !== undefined) return tolerate(state, resource, why, unsure);
    // an event reported the orphan as left alone, so another must report its stop
    return stopOrphan(state, { ...resource, isReported: false }, unsure);
  });
}
