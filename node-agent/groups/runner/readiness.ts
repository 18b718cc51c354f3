/** Whether a group is fully started, for `holdfast owns`. Pure, as runner.ts. */
import { isNeeded } from '../../../schemas/resources/index.ts';
import { resourceStateOf } from './report.ts';
import type { RunResource, RunState } from './state.ts';

export type Readiness = 'running' | 'degraded' | 'probing' | 'not-started' | 'stopping';

/** Unlike the reported state, this treats a paused group like any other, and a resource under repair as not started. */
export function readinessOf({ want, leased, resources }: RunState): Readiness {
  if (want !== 'up' && leased) return 'stopping';
  const all = resources.map(resourceReadiness);
  if (all.includes('not-started')) return 'not-started'; // mutant: owns/started
  // an orphan is probed again when it is adopted
  if (want !== 'up' || all.includes('probing')) return 'probing';
  if (!all.includes('running')) return 'not-started';
  return all.includes('degraded') ? 'degraded' : 'running';
}

function resourceReadiness({ state, policy, isReported }: RunResource): Readiness {
  const shown = resourceStateOf(state);
  const isBeingRestored = state.is === 'repairing' && state.surplus === undefined;
  if (shown === 'running' && !isBeingRestored) return 'running';
  // otherwise a load balancer would turn the failure of an optional resource into an outage
  const isLeftDown =
    state.is === 'unhealthy' || state.is === 'checking' || (state.is === 'probing' && state.unstarted === true);
  if (!isNeeded(policy) && (isReported || isLeftDown || isBeingRestored)) return 'degraded';
  return shown === 'unknown' ? 'probing' : 'not-started';
}
