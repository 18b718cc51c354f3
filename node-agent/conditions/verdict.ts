/** What a row of looks says about a condition. Pure. */
import type { Look } from './look.ts';

export interface Pace {
  /** So many looks in a row change the verdict. */
  readonly fall: number;
  readonly rise: number;
  /** Until then no failure counts, unless it has been well before. */
  readonly graceUntilMs: number;
}

export type Verdict =
  | { readonly is: 'well'; readonly sinceMs: number }
  | { readonly is: 'bad'; readonly reason: string; readonly sinceMs: number };

export interface Tally {
  /** Undefined: there is none yet. */
  readonly verdict: Verdict | undefined;
  /** The looks in a row that speak against it, and when the first of them was. */
  readonly against: number;
  readonly againstSinceMs: number;
  /** The reason of the probe that a bad verdict quotes. */
  readonly cause?: string;
}

export const NO_LOOKS: Tally = { verdict: undefined, against: 0, againstSinceMs: 0 };

/** The very first success makes it well: `rise` is about what has been bad. */
export function judge(before: Tally, look: Look, { fall, rise, graceUntilMs }: Pace, nowMs: number): Tally {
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
