/** How long the actions of a resource may take, and what follows when it fails: what can be meant, and what it comes to. */
import { formatDuration } from '../duration.ts';
import { MAX_OPERATION_MS, MIN_INTERVAL_MS } from '../limits.ts';
import { DEFAULT_POLICY, type DeclaredTimes, type FailurePolicy } from '../resources/index.ts';
import type { Report, WrittenResource } from './parts.ts';
import type { Path } from './source.ts';

const MIN_WINDOW_MS = 1_000;
const ACTIONS = ['start', 'stop', 'monitor', 'promote', 'demote'] as const;

function timeoutOf({ timeouts = {} }: WrittenResource, action: (typeof ACTIONS)[number]): number | undefined {
  const given: { readonly [Action in typeof action]?: number | undefined } = timeouts;
  return given[action];
}

/** Reports a time outside of its range. */
export function checkRange(at: Path, ms: number | undefined, least: number, report: Report): void {
  if (ms === undefined || (ms >= least && ms <= MAX_OPERATION_MS)) return;
  const range = `from ${formatDuration(least)} to ${formatDuration(MAX_OPERATION_MS)}`;
  report.atValue(at, `must be ${range}, not ${formatDuration(ms)}`);
}

export function checkTimes(resource: WrittenResource, path: Path, report: Report): void {
  for (const action of ACTIONS) checkRange([...path, 'timeouts', action], timeoutOf(resource, action), 1, report);
  checkRange([...path, 'interval'], resource.interval, MIN_INTERVAL_MS, report);
  checkRange([...path, 'failures', 'window'], resource.failures?.window, MIN_WINDOW_MS, report);
}

/** Words that contradict each other, or that would be read and then ignored. */
export function checkPolicy(
  { onFail = DEFAULT_POLICY.onFail, failures, critical }: WrittenResource,
  path: Path,
  report: Report,
): void {
  const failuresPath = [...path, 'failures'];
  if (critical === false && onFail !== 'restart' && onFail !== 'ignore') {
    const at = [...path, 'onFail'];
    report.atValue(
      at,
      `\`critical: false\` lets the group run on without it, \`onFail: ${onFail}\` does not; with \`critical: false\` it can be restart or ignore`,
      'restart',
    );
  }
  if (failures === undefined) return;
  if (onFail !== 'restart')
    report.atKey(
      failuresPath,
      `\`failures\` says how many restarts are enough; with \`onFail: ${onFail}\` nothing is restarted: leave it out`,
    );
  else if (critical === false)
    report.atKey(
      failuresPath,
      '`failures` says when the group moves; with `critical: false` it never does, and the resource is tried again for ever: leave it out',
    );
}

export function timesOf(resource: WrittenResource): DeclaredTimes {
  const times: DeclaredTimes = {};
  for (const action of ACTIONS) {
    const ms = timeoutOf(resource, action);
    if (ms !== undefined) times[`${action}Ms`] = ms;
  }
  if (resource.interval !== undefined) times.monitorIntervalMs = resource.interval;
  return times;
}

/** The failure policy with every default filled in. */
export function policyOf({ onFail, failures, fall, rise, critical }: WrittenResource): FailurePolicy {
  return {
    onFail: onFail ?? DEFAULT_POLICY.onFail,
    failureCount: failures?.count ?? DEFAULT_POLICY.failureCount,
    failureWindowMs: failures?.window ?? DEFAULT_POLICY.failureWindowMs,
    fall: fall ?? DEFAULT_POLICY.fall,
    rise: rise ?? DEFAULT_POLICY.rise,
    critical: critical ?? DEFAULT_POLICY.critical,
  };
}
