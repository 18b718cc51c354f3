import type { Outcome, Probe, Severity } from '../resource.ts';

/** Interprets OCF exit codes as Pacemaker does in lib/pengine/unpack.c, where 1 is soft despite the manual. Pure. */

/** The exit code of an action, with its message. */
export interface ActionExit {
  readonly code: number;
  /** The agent's own reason, or the code's meaning. */
  readonly reason: string;
  /** As in `Outcome`. */
  readonly action?: string;
  readonly output?: string;
}

const MEANING: Readonly<Record<number, string>> = {
  1: 'error',
  2: 'invalid arguments',
  3: 'not implemented by the agent',
  4: 'insufficient privileges',
  5: 'not installed here',
  6: 'not configured',
  7: 'not running',
  8: 'running as promoted',
  9: 'failed while promoted',
  190: 'degraded',
  191: 'degraded while promoted',
};

export function meaningOf(code: number): string {
  return MEANING[code] ?? 'an exit code that OCF does not know';
}

/** The severity and reason of a failing exit code, for an outcome or a probe. */
function failureOf({ code, reason, output }: ActionExit) {
  const severity: Severity = code === 6 ? 'fatal' : code >= 2 && code <= 5 ? 'hard' : 'soft';
  return { severity, reason, ...(output === undefined ? {} : { output }) };
}

function failedOutcome(ended: ActionExit): Outcome {
  return { ok: false, ...failureOf(ended), ...(ended.action !== undefined && { action: ended.action }) };
}

export function startOutcome(ended: ActionExit): Outcome {
  return ended.code === 0 || ended.code === 190 ? { ok: true } : failedOutcome(ended);
}

/** Stopping a stopped resource succeeds, so 7 is no failure here. The following monitor decides. */
export function stopOutcome(ended: ActionExit): Outcome {
  return ended.code === 0 || ended.code === 7 ? { ok: true } : failedOutcome(ended);
}

/**
 * Interprets the monitor after a stop. `not installed` proves nothing if the resource may exist without processes: the
 * software that would detect it is missing, but what it set up may remain.
 */
export function monitorAfterStop(ended: ActionExit, mayBeOutside: boolean): Probe {
  if (ended.code !== 5 || !mayBeOutside) return monitorResult(ended, false);
  const reason = `${ended.reason}; without its software the stop cannot be verified`;
  return { state: 'failed', ...failureOf(ended), reason };
}

export function monitorResult(ended: ActionExit, recurring: boolean): Probe {
  const { code, reason } = ended;
  switch (code) {
    case 0:
      return { state: 'running' };
    case 7:
      return { state: 'stopped' };
    case 8:
      return { state: 'running', note: 'running as promoted' };
    case 190:
    case 191:
      return { state: 'running', note: reason };
    case 5:
      // Without its software the resource cannot be running. A failed start excludes the node; a probe does not.
      if (!recurring) return { state: 'stopped' };
      break;
    case 3:
      if (recurring) return { state: 'running', note: 'the agent has no monitor' };
      break;
  }
  return { state: 'failed', ...failureOf(ended) };
}
