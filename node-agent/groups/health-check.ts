/**
 * Runs the `check` of one resource while the resource is up. A failed check fails the next monitor and is then handled
 * like any other failure; the runner knows nothing of checks.
 */
import { UNRESPONSIVE_STOP_MS } from '../../schemas/limits.ts';
import type { Check } from '../../schemas/resources/index.ts';
import type { ResourceReport } from '../../schemas/wire/report.ts';
import type { ProbeResult, Verdict } from '../conditions/index.ts';
import type { Probe } from '../resources/index.ts';
import { MAX_REPORTED_REASON } from './runner/report.ts';
import type { ResourceState } from './runner/state.ts';

const UNTRIED = 'no restart, because this check has not passed since it was changed';

export interface PlannedCheck {
  readonly check: Check;
  /** As `follow` in conditions/. */
  follow(check: Check, onVerdict: (verdict: Verdict) => void, onProbe: (result: ProbeResult) => void): () => void;
}

export class HealthCheck {
  readonly #changed: (what: 'verdict' | 'report') => void;
  #planned: PlannedCheck | undefined;
  #isUp = false;
  #end: (() => void) | undefined;
  #verdict: Verdict | undefined;
  #lastResult: ProbeResult | undefined;
  /** The resource's instance id at the last monitor. */
  #instanceId: string | undefined;
  /** Set if the resource was already up when the check began: how long it still counts as serving. */
  #trusted: 'until a probe fails' | 'until it counts' | undefined;

  /** The check was failing when the resource last went down. */
  #endedBad = false;
  /** The check was added or changed on a healthy resource and has not passed since, so it is probably wrong. */
  #isUntried = false;

  /** @param changed `verdict`: the resource must be monitored now. */
  constructor(changed: (what: 'verdict' | 'report') => void) {
    this.#changed = changed;
  }

  /** A new or changed check starts its grace period now. It counts once it has passed or the resource restarts. */
  declare(planned: PlannedCheck | undefined): void {
    if (JSON.stringify(planned?.check) === JSON.stringify(this.#planned?.check)) return;
    const served = this.#planned === undefined || this.#verdict?.is === 'well' || this.#isTrusted;
    this.#isUntried = planned !== undefined && this.#isUp && (served || this.#isUntried);
    this.#planned = planned;
    this.#begin(served ? 'until it counts' : undefined);
  }

  /**
   * Starts the check with each start of the resource, including a start by a previous agent.
   * @param wasFound the resource was adopted while running.
   */
  follow(isUp: boolean, wasFound: boolean): void {
    if (isUp === this.#isUp) return;
    this.#isUp = isUp;
    this.#endedBad = !isUp && this.#verdict?.is === 'bad';
    this.#instanceId = undefined;
    this.#isUntried = false;
    this.#begin(wasFound ? 'until a probe fails' : undefined);
  }

  end(): void {
    this.#end?.();
    this.#end = undefined;
  }

  /** The stop timeout. An unlimited stop gets a limit if the check was failing. */
  stopMs(limitMs: number): number {
    return Number.isFinite(limitMs) || !this.#endedBad ? limitMs : UNRESPONSIVE_STOP_MS;
  }

  get #isTrusted(): boolean {
    if (this.#trusted === undefined || this.#verdict !== undefined) return false;
    return this.#trusted === 'until it counts' || this.#lastResult?.ok !== false;
  }

  #begin(trusted?: 'until a probe fails' | 'until it counts'): void {
    this.end();
    this.#trusted = trusted;
    const wasBad = this.#verdict?.is === 'bad';
    this.#verdict = undefined;
    this.#lastResult = undefined;
    if (this.#isUp && this.#planned !== undefined)
      this.#end = this.#planned.follow(
        this.#planned.check,
        (verdict) => this.#onVerdict(verdict),
        (result) => {
          this.#lastResult = result;
          if (result.ok) this.#isUntried = false;
          this.#changed('report');
        },
      );
    if (this.#isUp && wasBad) this.#changed('verdict');
  }

  #onVerdict(verdict: Verdict): void {
    const affectsMonitor = verdict.is === 'bad' || this.#verdict?.is === 'bad';
    this.#verdict = verdict;
    this.#changed(affectsMonitor ? 'verdict' : 'report');
  }

  /** @returns the monitor's result, or the failure of the check. */
  judge(probe: Probe): Probe {
    this.#detectRestart(probe);
    if (probe.state !== 'running' || this.#verdict?.is !== 'bad') return probe;
    // the check has applied its own `fall`, so that of the resource's policy does not apply on top
    const { reason } = this.#verdict;
    const failed = { state: 'failed', severity: 'soft', ended: true } as const;
    return this.#isUntried ? { ...failed, reason: `${reason}; ${UNTRIED}`, ignored: true } : { ...failed, reason };
  }

  /** Notes that the resource may have been restarted, perhaps before its first monitor. */
  suspectRestart(): void {
    this.#instanceId ??= 'unseen';
  }

  /** Restarts the check if the resource was restarted outside Holdfast. */
  #detectRestart(probe: Probe): void {
    const before = this.#instanceId;
    if (probe.state === 'running') this.#instanceId = probe.life ?? 'up';
    else if (probe.state === 'stopped' || probe.ended === true) this.#instanceId = 'down';
    if (probe.state !== 'running' || before === undefined || before === this.#instanceId) return;
    this.#isUntried = false;
    this.#begin(this.#verdict?.is === 'well' ? 'until a probe fails' : undefined);
  }

  get report(): Pick<ResourceReport, 'check' | 'reason' | 'wasUp'> {
    if (this.#end === undefined) return {};
    const last = this.#verdict?.is === 'bad' ? this.#verdict : this.#lastResult;
    const reason = last !== undefined && 'reason' in last ? { reason: last.reason.slice(0, MAX_REPORTED_REASON) } : {};
    if (this.#verdict === undefined)
      return { check: 'warming', ...reason, ...(this.#isTrusted ? { wasUp: true } : {}) };
    return { check: 'reason' in reason ? 'failing' : 'well', ...reason };
  }
}

/** True if the resource is up, or has failed and is left alone. */
export function isCheckable(state: ResourceState): boolean {
  if (state.is === 'running' || state.is === 'repairing') return true;
  if (state.is === 'checking') return state.was !== 'unstarted';
  return state.is === 'unhealthy' && state.why !== 'unstarted';
}
