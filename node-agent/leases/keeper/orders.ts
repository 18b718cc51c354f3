/** The orders in the answer to a renewal: release, pause, run, cleanups and restarts. Pure, as keeper.ts. */

import type { LeaseVerdict } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import type { KeepEffect, OwnedLease, Request } from './state.ts';

type Renewed = Extract<LeaseVerdict, { verdict: 'renewed' }>;

export interface Obeyed {
  readonly lease: OwnedLease;
  readonly effects: readonly KeepEffect[];
}

/**
 * `release` is final. `run` and `pause` alternate, so a reply counts only if no later request has been answered.
 * Cleanups are counted; the first reply of an epoch gives the initial count.
 */
export function obey(lease: OwnedLease, answer: Renewed, request: Request): Obeyed {
  const { group, order, cleanups, restart } = answer;
  if (lease.phase !== 'active') return { lease, effects: [] };
  if (order === 'release') return drain(lease, group, 'the coordinator asks for the group’s release');
  if (request.number < (lease.orderedBy ?? 0)) return { lease, effects: [] };
  const effects: KeepEffect[] = [];
  if (lease.cleanups !== undefined && cleanups > lease.cleanups)
    effects.push({ kind: 'cleanup', group, askedMs: request.sentMs });
  const paused = order === 'pause';
  if (paused !== (lease.paused ?? false)) effects.push({ kind: 'pause', group, paused });
  // repeated in every reply until it is done; the runner ignores a restart that it has begun
  if (restart !== undefined) effects.push({ kind: 'restart', group, restart });
  return { lease: { ...lease, orderedBy: request.number, cleanups, paused }, effects };
}

/** Adds the cleanup count to a held group's report, to distinguish a new hold from one that predates the cleanup. */
export function withCleanups(report: GroupReport, lease: OwnedLease | undefined): GroupReport {
  const { cleanups } = lease ?? {};
  return report.state !== 'held' || cleanups === undefined ? report : { ...report, cleanups };
}

export function drain(lease: OwnedLease, group: string, why: string): Obeyed {
  return {
    lease: { ...lease, phase: 'draining', paused: false },
    effects: [{ kind: 'stop', group, how: 'graceful', why }],
  };
}
