/**
 * Limits the reports in flight. Changes are reported at once unless two reports are unanswered; otherwise a slow
 * coordinator would get ever more, until its replies are too old to extend a lease. Timed retries are always sent.
 */
import type { KeepState } from './state.ts';

/** One report that is being answered, and one with the changes since. */
export const MAX_IN_FLIGHT = 2;

/** Whether the next report has to wait for an answer or for the clock. */
export function awaitsAnswers({ lastRequest: sent, lastAnswered: answered }: KeepState): boolean {
  return sent - answered >= MAX_IN_FLIGHT;
}

/** Makes a report due now, or when the next answer comes. */
export function reportSoon(state: KeepState, nowMs: number): KeepState {
  if (awaitsAnswers(state)) return { ...state, reportWaits: true };
  return { ...state, nextReportMs: Math.min(state.nextReportMs, nowMs) };
}

/** Reports in flight on the old transport may never be answered. */
export function onTransportChanged(state: KeepState, nowMs: number): KeepState {
  return reportSoon({ ...state, lastAnswered: state.lastRequest }, nowMs);
}

/** Does not make a report due, which would retry in a tight loop while the coordinator refuses connections. */
export function onLostReport(state: KeepState, id: string): KeepState {
  const request = state.requests.get(id);
  return request === undefined ? state : { ...state, lastAnswered: Math.max(state.lastAnswered, request.number) };
}
