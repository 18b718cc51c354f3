/**
 * Decides which renewals share a commit (protocol.md, Cost). All nodes report at about the same moment. The first report waits for the
 * others, so that one written row serves all of them: for `batchWindowMs`, or as long as their measured round trips take (round-trips.ts).
 */
import { batchWindowMs, type LeaseTiming, RETRY_BATCH_MS } from '../../schemas/lease-timing.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { type ClusterState, type Outcome, timingOf } from '../decide/index.ts';
import { RoundTrips } from './round-trips.ts';

export class CommitBatching {
  #startedAt = Number.NEGATIVE_INFINITY;
  #reported = new Set<string>();
  readonly #trips = new RoundTrips();

  /** Records when a reply has scheduled the node's next report. */
  asked(node: string, at: number): void {
    this.#trips.asked(node, at);
  }

  /**
   * Call it with each report that was decided.
   * @returns how long its commit may wait for other reports, ms. 0: the report is urgent, or all others have come. The second report of a
   * node within one round (a retry, or a report after a wake-up) waits only RETRY_BATCH_MS.
   */
  maxWaitMs(report: Report, outcome: Outcome, now: number): number {
    const timing = timingOf(outcome.state);
    const measuredMs = this.#trips.arrived(report.node, timing, now);
    const leastMs = this.#minimumWaitMs(report.node, outcome.state, timing, now);
    return isUrgent(report, outcome) ? 0 : Math.max(leastMs, measuredMs);
  }

  /** The minimum wait, which does not depend on measured round trips. */
  #minimumWaitMs(node: string, state: ClusterState, timing: LeaseTiming, now: number): number {
    const { renewMs } = timing;
    const age = now - this.#startedAt;
    if (age < 0 || age >= renewMs / 2) {
      this.#startedAt = now;
      this.#reported = new Set();
    }
    const again = this.#reported.has(node);
    this.#reported.add(node);
    if (again) return RETRY_BATCH_MS;
    return this.#awaitsAnyone(state, now, renewMs) ? batchWindowMs(timing) : 0;
  }

  /** Whether a node that reported in the last round has not yet reported in this one. */
  #awaitsAnyone(state: ClusterState, now: number, renewMs: number): boolean {
    return Object.entries(state.volatile.nodes).some(
      ([name, live]) => live.ended === null && !this.#reported.has(name) && now - live.lastSeenAt < 1.5 * renewMs,
    );
  }
}

/** True if a node waits for the outcome: the sender for a grant, or others for a release. */
function isUrgent(report: Report, outcome: Outcome): boolean {
  return (
    report.releases.length > 0 ||
    report.retiring === true ||
    (outcome.verdicts?.grants.length ?? 0) > 0 ||
    outcome.verdicts?.leases.some((answer) => answer.verdict === 'renewed' && answer.order === 'release') === true ||
    outcome.effects.some((effect) => effect.kind === 'decision' || effect.kind === 'nudge')
  );
}
