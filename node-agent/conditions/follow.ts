/** Probes a condition periodically. */
import type { Condition } from '../../schemas/resources/index.ts';
import type { Timer } from '../system/index.ts';
import { followPing } from './ping.ts';
import type { ProbeDeps, ProbeResult } from './probe.ts';
import { proberFor } from './probers.ts';

/** `sinceMs`: the time of the first probe that counted towards the verdict, by `Clock.bootMs`. */
export type Verdict =
  | { readonly is: 'well'; readonly sinceMs: number }
  | { readonly is: 'bad'; readonly reason: string; readonly sinceMs: number };

/** First probes are spread over this time, and later ones over their whole period. */
const FIRST_WITHIN_MS = 1_000;
/** An event-driven condition is still polled this often, in case an event was missed. */
const EVENTS_MISSED_MS = 30_000;

/** Probes once, ignoring `fall`, `rise` and the grace period. */
export function probeOnce(condition: Condition, deps: ProbeDeps, signal: AbortSignal): Promise<ProbeResult> {
  return proberFor(condition, deps)(signal);
}

/**
 * Emits the first verdict and every change of it.
 * @param onProbe called for the first probe and whenever the result flips, even if the verdict stays.
 * @returns a function that stops the probes; no callback runs afterwards.
 */
export function follow(
  condition: Condition,
  deps: ProbeDeps,
  onVerdict: (verdict: Verdict) => void,
  onProbe?: (probe: ProbeResult) => void,
): () => void {
  const { clock } = deps;
  const graceMs = 'graceMs' in condition ? condition.graceMs : 0;
  const pace: Pace = { fall: condition.fall, rise: condition.rise, graceUntilMs: clock.bootMs() + graceMs };
  const events = eventsOf(condition, deps);
  let tally = EMPTY_TALLY;
  let last: boolean | undefined;
  let countedMs = 0;
  const isSettled = () => tally.verdict !== undefined && tally.against === 0;
  const onResult = (probe: ProbeResult) => {
    const before = tally.verdict;
    // the common case: skip reading the clock
    if (probe.ok && last === true && before?.is === 'well' && isSettled()) return;
    const nowMs = clock.bootMs();
    // a restart emits several events, which must not count as consecutive failures
    if (events !== undefined && tally.against > 0 && probe.ok === last && nowMs - countedMs < condition.everyMs / 2)
      return;
    countedMs = nowMs;
    tally = judge(tally, probe, pace, nowMs);
    if (events !== undefined) tally = withReason(tally, probe);
    if (last !== probe.ok) {
      last = probe.ok;
      onProbe?.(probe);
    }
    if (tally.verdict !== undefined && tally.verdict !== before) onVerdict(tally.verdict);
  };
  if (condition.kind === 'ping' && deps.prober === undefined) return followPing(condition, deps, onResult);
  return repeat(condition, deps, onResult, events === undefined ? undefined : { ...events, isSettled });
}

/** Keeps the reason of an event-driven condition current: a unit that was stopping may be down by now. */
function withReason(tally: Tally, probe: ProbeResult): Tally {
  const { verdict } = tally;
  if (probe.ok || verdict?.is !== 'bad' || tally.cause === probe.reason) return tally;
  return { ...tally, cause: probe.reason, verdict: { ...verdict, reason: probe.reason } };
}

interface Events {
  /** Calls back when the condition may have changed. */
  readonly watch: (changed: () => void) => () => void;
}

/** Undefined if the condition can only be polled. */
function eventsOf(condition: Condition, { units, addresses }: ProbeDeps): Events | undefined {
  if (condition.kind === 'service') return { watch: (changed) => units.watch(condition.unit, changed) };
  if (condition.kind === 'interface') return { watch: (changed) => addresses.watchHost(changed) };
  return undefined;
}

function repeat(
  condition: Condition,
  deps: ProbeDeps,
  onResult: (probe: ProbeResult) => void,
  events: (Events & { readonly isSettled: () => boolean }) | undefined,
): () => void {
  const { clock } = deps;
  const { everyMs } = condition;
  const probe = proberFor(condition, deps);
  const end = new AbortController();
  let timer: Timer | undefined;
  let isProbing = false;
  /** An event arrived during the current probe. */
  let hasChanged = false;
  let isFirst = true;
  const after = (ms: number) => {
    clock.clear(timer);
    timer = clock.setTimeout(begin, ms).unref();
  };
  const begin = () => {
    isProbing = true;
    hasChanged = false;
    const beganMs = clock.now();
    void probe(end.signal).then((found) => {
      isProbing = false;
      if (end.signal.aborted) return;
      onResult(found);
      if (end.signal.aborted) return;
      const spent = clock.now() - beganMs;
      // jitter separates probes that began together
      const periodMs = isFirst ? everyMs * (0.5 + clock.random()) : everyMs;
      isFirst = false;
      if (hasChanged) after(0);
      else after(events?.isSettled() === true ? EVENTS_MISSED_MS : Math.max(0, periodMs - spent));
    });
  };
  const unwatch = events?.watch(() => {
    if (isProbing) hasChanged = true;
    else after(0);
  });
  after(events === undefined ? clock.random() * Math.min(everyMs, FIRST_WITHIN_MS) : 0);
  return () => {
    end.abort();
    clock.clear(timer);
    unwatch?.();
  };
}

// The verdict that follows from a series of probes. Pure.

interface Pace {
  /** The number of consecutive probes that changes the verdict. */
  readonly fall: number;
  readonly rise: number;
  /** Failures before this time do not count, unless a probe has already passed. */
  readonly graceUntilMs: number;
}

interface Tally {
  /** Undefined until the first verdict. */
  readonly verdict: Verdict | undefined;
  /** The number of consecutive probes that contradict the verdict, and the time of the first. */
  readonly against: number;
  readonly againstSinceMs: number;
  /** The reason of the probe that a bad verdict quotes. */
  readonly cause?: string;
}

const EMPTY_TALLY: Tally = { verdict: undefined, against: 0, againstSinceMs: 0 };

/** The first success counts at once: `rise` applies only to a recovery. */
function judge(before: Tally, probe: ProbeResult, { fall, rise, graceUntilMs }: Pace, nowMs: number): Tally {
  const { verdict } = before;
  const agrees = verdict !== undefined && probe.ok === (verdict.is === 'well');
  if (agrees) return before.against === 0 ? before : { ...before, against: 0 };
  if (verdict === undefined && !probe.ok && nowMs < graceUntilMs) return before;
  const against = before.against + 1;
  const sinceMs = before.against === 0 ? nowMs : before.againstSinceMs;
  if (against < (probe.ok ? (verdict === undefined ? 1 : rise) : fall))
    return { ...before, against, againstSinceMs: sinceMs };
  if (probe.ok) return { ...EMPTY_TALLY, verdict: { is: 'well', sinceMs } };
  const reason = against === 1 ? probe.reason : `${probe.reason}, ${against} times in a row`;
  return { ...EMPTY_TALLY, cause: probe.reason, verdict: { is: 'bad', reason, sinceMs } };
}
