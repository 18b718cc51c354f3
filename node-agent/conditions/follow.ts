/** Looks at a condition again and again. */
import type { Condition } from '../../schemas/resources/index.ts';
import type { Timer } from '../system/index.ts';
import type { Look, LookSurroundings } from './look.ts';
import { lookerAt } from './looker.ts';
import { followPing } from './ping.ts';

/** `sinceMs`: the first look of those that made it so, by `Clock.bootMs`. */
export type Told = Verdict;

/** The first looks of all that begin at one moment are spread over this time, and the later ones over their whole period. */
const FIRST_WITHIN_MS = 1_000;
/** What events tell of is looked at this often all the same. */
const EVENTS_MISSED_MS = 30_000;

/** Looks once; `fall`, `rise` and a grace are not asked. */
export function lookOnce(condition: Condition, around: LookSurroundings, signal: AbortSignal): Promise<Look> {
  return lookerAt(condition, around)(signal);
}

/**
 * Tells the first verdict and each change of it.
 * @param looked called for the first look, and for each that ends otherwise than the one before: also what does not count yet.
 * @returns what ends it; nothing is told afterwards.
 */
export function follow(
  condition: Condition,
  around: LookSurroundings,
  tell: (verdict: Told) => void,
  looked?: (look: Look) => void,
): () => void {
  const { clock } = around;
  const graceMs = 'graceMs' in condition ? condition.graceMs : 0;
  const pace: Pace = { fall: condition.fall, rise: condition.rise, graceUntilMs: clock.bootMs() + graceMs };
  const events = eventsOf(condition, around);
  let tally = NO_LOOKS;
  let last: boolean | undefined;
  let countedMs = 0;
  const isSettled = () => tally.verdict !== undefined && tally.against === 0;
  const heard = (look: Look) => {
    const before = tally.verdict;
    // nearly every look: not worth reading the clock for
    if (look.ok && last === true && before?.is === 'well' && isSettled()) return;
    const nowMs = clock.bootMs();
    // a restart has several events, and is no row of failures
    if (events !== undefined && tally.against > 0 && look.ok === last && nowMs - countedMs < condition.everyMs / 2)
      return;
    countedMs = nowMs;
    tally = judge(tally, look, pace, nowMs);
    if (events !== undefined) tally = withReason(tally, look);
    if (last !== look.ok) {
      last = look.ok;
      looked?.(look);
    }
    if (tally.verdict !== undefined && tally.verdict !== before) tell(tally.verdict);
  };
  if (condition.kind === 'ping' && around.looker === undefined) return followPing(condition, around, heard);
  return repeat(condition, around, heard, events === undefined ? undefined : { ...events, isSettled });
}

/** A unit that was stopping is down by now: what events tell of is said as it is. */
function withReason(tally: Tally, look: Look): Tally {
  const { verdict } = tally;
  if (look.ok || verdict?.is !== 'bad' || tally.cause === look.reason) return tally;
  return { ...tally, cause: look.reason, verdict: { ...verdict, reason: look.reason } };
}

interface Events {
  /** Calls back when it may have changed. */
  readonly watch: (changed: () => void) => () => void;
}

/** Undefined: nothing tells of its changes. */
function eventsOf(condition: Condition, { units, addresses }: LookSurroundings): Events | undefined {
  if (condition.kind === 'service') return { watch: (changed) => units.watch(condition.unit, changed) };
  if (condition.kind === 'interface') return { watch: (changed) => addresses.watchHost(changed) };
  return undefined;
}

function repeat(
  condition: Condition,
  around: LookSurroundings,
  heard: (look: Look) => void,
  events: (Events & { readonly isSettled: () => boolean }) | undefined,
): () => void {
  const { clock } = around;
  const { everyMs } = condition;
  const look = lookerAt(condition, around);
  const end = new AbortController();
  let timer: Timer | undefined;
  let isLooking = false;
  /** Something has changed since this look began. */
  let again = false;
  let isFirst = true;
  const after = (ms: number) => {
    clock.clear(timer);
    timer = clock.setTimeout(begin, ms).unref();
  };
  const begin = () => {
    isLooking = true;
    again = false;
    const beganMs = clock.now();
    void look(end.signal).then((found) => {
      isLooking = false;
      if (end.signal.aborted) return;
      heard(found);
      if (end.signal.aborted) return;
      const spent = clock.now() - beganMs;
      // looks that began together part here
      const periodMs = isFirst ? everyMs * (0.5 + clock.random()) : everyMs;
      isFirst = false;
      if (again) after(0);
      else after(events?.isSettled() === true ? EVENTS_MISSED_MS : Math.max(0, periodMs - spent));
    });
  };
  const unwatch = events?.watch(() => {
    if (isLooking) again = true;
    else after(0);
  });
  after(events === undefined ? clock.random() * Math.min(everyMs, FIRST_WITHIN_MS) : 0);
  return () => {
    end.abort();
    clock.clear(timer);
    unwatch?.();
  };
}

// What a row of looks says about a condition. Pure.

interface Pace {
  /** So many looks in a row change the verdict. */
  readonly fall: number;
  readonly rise: number;
  /** Until then no failure counts, unless it has been well before. */
  readonly graceUntilMs: number;
}

type Verdict =
  | { readonly is: 'well'; readonly sinceMs: number }
  | { readonly is: 'bad'; readonly reason: string; readonly sinceMs: number };

interface Tally {
  /** Undefined: there is none yet. */
  readonly verdict: Verdict | undefined;
  /** The looks in a row that speak against it, and when the first of them was. */
  readonly against: number;
  readonly againstSinceMs: number;
  /** The reason of the probe that a bad verdict quotes. */
  readonly cause?: string;
}

const NO_LOOKS: Tally = { verdict: undefined, against: 0, againstSinceMs: 0 };

/** The very first success makes it well: `rise` is about what has been bad. */
function judge(before: Tally, look: Look, { fall, rise, graceUntilMs }: Pace, nowMs: number): Tally {
  const { verdict } = before;
  const agrees = verdict !== undefined && look.ok === (verdict.is === 'well');
  if (agrees) return before.against === 0 ? before : { ...before, against: 0 };
  if (verdict === undefined && !look.ok && nowMs < graceUntilMs) return before;
  const against = before.against + 1;
  const sinceMs = before.against === 0 ? nowMs : before.againstSinceMs;
  if (against < (look.ok ? (verdict === undefined ? 1 : rise) : fall))
    return { ...before, against, againstSinceMs: sinceMs };
  if (look.ok) return { ...NO_LOOKS, verdict: { is: 'well', sinceMs } };
  const reason = against === 1 ? look.reason : `${look.reason}, ${against} times in a row`;
  return { ...NO_LOOKS, cause: look.reason, verdict: { is: 'bad', reason, sinceMs } };
}
