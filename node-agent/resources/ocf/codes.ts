import type { Outcome, Probe, Severity } from '../resource.ts';

/**
 * What the exit codes of an agent mean, the way Pacemaker really treats them (lib/pengine/unpack.c, which differs from its
 * manual's table in calling 1 soft). Pure: the process that ended with the code is somebody else's business.
 */

/** What an operation ended with, and the words for it. */
export interface Ended {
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

/** What an unwelcome exit code says, in an outcome or a probe. */
function unwelcome({ code, reason, output }: Ended) {
  const severity: Severity = code === 6 ? 'fatal' : code >= 2 && code <= 5 ? 'hard' : 'soft';
  return { severity, reason, ...(output === undefined ? {} : { output }) };
}

function failedOutcome(ended: Ended): Outcome {
  return { ok: false, ...unwelcome(ended), ...(ended.action !== undefined && { action: ended.action }) };
}

export function startOutcome(ended: Ended): Outcome {
  return ended.code === 0 || ended.code === 190 ? { ok: true } : failedOutcome(ended);
}

/** Stopping what is stopped succeeds, so that 7 is no failure here; the monitor that follows is what is believed. */
export function stopOutcome(ended: Ended): Outcome {
  return ended.code === 0 || ended.code === 7 ? { ok: true } : failedOutcome(ended);
}

/**
 * What a monitor says right after a stop. `not installed` proves nothing where something ran outside of the agent's own processes: the software
 * that would find it is missing, not what it has set up.
 */
export function monitorAfterStop(ended: Ended, mayBeOutside: boolean): Probe {
  if (ended.code !== 5 || !mayBeOutside) return monitorResult(ended, false);
  const reason = `${ended.reason}; without its software nobody can tell whether it is gone`;
  return { state: 'failed', ...unwelcome(ended), reason };
}

export function monitorResult(ended: Ended, recurring: boolean): Probe {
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
      // Without the software nothing of it can run: the node is ruled out when a start is tried, not by looking.
      if (!recurring) return { state: 'stopped' };
      break;
    case 3:
      if (recurring) return { state: 'running', note: 'the agent has no monitor' };
      break;
  }
  return { state: 'failed', ...unwelcome(ended) };
}
