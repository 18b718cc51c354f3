/**
 * Limits the reports in flight. Changes are reported at once unless two reports are unanswered; otherwise a slow
 * coordinator would get ever more, until its replies are too old to extend a lease. Timed retries are always sent.
 */
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import type { KeepState, Request } from './state.ts';

/** One report that is being answered, and one with the changes since. */
export const MAX_IN_FLIGHT = 2;

/** The timing to pace renewals by: the earlier one while a deadline still counts by that, and it is the shorter. */
export function shortestTiming({ leases, timing, earlierTiming }: KeepState): LeaseTiming {
  if (earlierTiming === undefined) return timing;
  return Object.values(leases).some(({ stopMs = timing.stopMs }) => stopMs < timing.stopMs) ? earlierTiming : timing;
}

/** Whether the next report has to wait for an answer or for the clock. */
export function awaitsAnswers({ lastRequest: sent, lastAnswered: answered }: KeepState): boolean {
  return sent - answered >= MAX_IN_FLIGHT;
}

/** Makes a report due now, or when the next answer comes. */
export function reportSoon(state: KeepState, nowMs: number): KeepState {
  if (awaitsAnswers(state)) return { ...state, reportWaits: true };
  return { ...state, nextReportMs: Math.min(state.nextReportMs, nowMs) };
}

/**
 * When to report after a reply. It does not postpone a report that is already due. Nor can a queue of late replies keep
 * postponing reports, with which the requests for promises would stop too.
 */
export function nextReportAfter(state: KeepState, request: Request, renewInMs: number, nowMs: number): number {
  if (state.nextReportMs <= nowMs) return state.nextReportMs;
  const pace = shortestTiming(state);
  if (request.number === state.lastRequest && pace === state.timing) return nowMs + renewInMs;
  const lastSentMs = Math.max(...[...state.requests.values()].map(({ sentMs }) => sentMs));
  return Math.min(nowMs + renewInMs, lastSentMs + pace.renewMs);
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
