/** Values as Pacemaker reads them. */
import type { Finding, Verdict } from '../../draft.ts';
import type { Pair, Pairs, Score } from '../model.ts';

/** Pacemaker counts every score from here on as INFINITY. */
const HIGHEST_SCORE = 1_000_000;

/** The pair that counts: the first that has no rule. `#default` is no value. */
export function pairIn(pairs: Pairs, name: string): Pair | undefined {
  return pairs.find((pair) => pair.name === name && pair.rule === undefined && pair.value !== '#default');
}

export const valueIn = (pairs: Pairs, name: string) => pairIn(pairs, name)?.value;

export function judged({ name, value, at }: Pair, verdict: Verdict, what: string): Finding {
  return { at, old: `${name}=${value}`, verdict, what };
}

export function scoreOf(text: string | undefined): Score {
  if (/^[+-]?inf(?:inity)?$/i.test(text ?? '')) return text?.startsWith('-') === true ? -Infinity : Infinity;
  return added(Number.parseInt(text ?? '', 10) || 0, 0);
}

/** -INFINITY wins over INFINITY. */
export function added(one: Score, other: Score): Score {
  if (one === -Infinity || other === -Infinity) return -Infinity;
  const sum = one + other;
  return Math.abs(sum) >= HIGHEST_SCORE ? Math.sign(sum) * Infinity : sum;
}

export const scoreText = (score: Score) => (Number.isFinite(score) ? `${score}` : `${score < 0 ? '-' : ''}INFINITY`);

const UNIT_MS: Readonly<Record<string, number>> = {
  '': 1_000,
  s: 1_000,
  sec: 1_000,
  ms: 1,
  msec: 1,
  us: 0.001,
  usec: 0.001,
  m: 60_000,
  min: 60_000,
  h: 3_600_000,
  hr: 3_600_000,
};

/** `30`, `30s`, `1min`, `PT30S`. @returns milliseconds; undefined: it is no time. */
export function durationOf(text: string | undefined): number | undefined {
  if (text === undefined || text.length > 40) return undefined;
  const [, amount, unit = ''] =
    /^(\d+(?:\.\d+)?) ?(msec|ms|usec|us|sec|s|min|m|hr|h|)(?:onds?|utes?|ours?|s)?$/.exec(text.trim().toLowerCase()) ??
    [];
  if (amount !== undefined) return Math.round(Number(amount) * (UNIT_MS[unit] ?? 1_000));
  const iso = /^P(?=.)(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/.exec(text.trim());
  if (iso === null) return undefined;
  return [604_800, 86_400, 3_600, 60, 1].reduce(
    (ms, seconds, index) => ms + Number(iso[index + 1] ?? 0) * seconds * 1_000,
    0,
  );
}
