/** Parses and formats durations. */
import { nearest } from './spelling.ts';
import { plainValue } from './text.ts';

const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 } as const;
type Unit = keyof typeof UNIT_MS;
/** The units of systemd.time(7), except months and years, whose length varies, and `us`, which is too short. */
const SPELLINGS: Readonly<Record<Unit, readonly string[]>> = {
  ms: ['ms', 'msec', 'msecs', 'millisecond', 'milliseconds'],
  s: ['s', 'sec', 'secs', 'second', 'seconds'],
  m: ['m', 'min', 'mins', 'minute', 'minutes'],
  h: ['h', 'hr', 'hrs', 'hour', 'hours'],
  d: ['d', 'day', 'days'],
  w: ['w', 'week', 'weeks'],
};
const MS_OF = new Map(
  (Object.keys(SPELLINGS) as Unit[]).flatMap((unit) => SPELLINGS[unit].map((word) => [word, UNIT_MS[unit]] as const)),
);
const TERM = `(\\d+(?:\\.\\d+)?) *(${[...MS_OF.keys()].toSorted((a, b) => b.length - a.length).join('|')})`;
/** Numbers with their units, which add up. */
export const durationPattern = new RegExp(`^(?:${TERM.replaceAll(/\((?!\?)/g, '(?:')} *)+$`);
export const DURATION_HINT = 'a duration is a number with its unit: 250ms, 5s, 2m, 1h30m or 1d';

/** @returns milliseconds, or undefined if the text is not a duration. */
export function parseDuration(text: string): number | undefined {
  const plain = plainValue(text);
  if (!durationPattern.test(plain)) return undefined;
  let ms = 0;
  for (const [, amount, unit = ''] of plain.matchAll(new RegExp(TERM, 'g')))
    ms += Number(amount) * (MS_OF.get(unit) ?? 0);
  return Math.round(ms);
}

/** Suggests a valid duration for a mistyped one. */
export function suggestDuration(text: string): string | undefined {
  const plain = plainValue(text)
    .toLowerCase()
    .replace(/^pt(?=\d)/, '')
    // three digits may also be thousands
    .replace(/^(\d+),(\d{1,2})(?!\d)/, '$1.$2');
  const [, amount, unit] = /^(\d+(?:\.\d+)?) *([a-z]*)$/.exec(plain) ?? [];
  const near = unit === undefined || unit.length < 3 ? unit : nearest(unit, MS_OF.keys());
  const ms = parseDuration(plain) ?? (amount === undefined ? undefined : parseDuration(`${amount}${near || 's'}`));
  return ms === undefined || ms === 0 ? undefined : formatDuration(ms);
}

/** The shortest exact way to write a duration: 90000 → `90s`, 120000 → `2m`. */
export function formatDuration(ms: number): string {
  if (ms !== 0 && ms % UNIT_MS.h === 0) return `${ms / UNIT_MS.h}h`;
  if (ms !== 0 && ms % UNIT_MS.m === 0) return `${ms / UNIT_MS.m}m`;
  if (ms % 100 === 0) return `${ms / UNIT_MS.s}s`;
  return `${ms}ms`;
}

/** Elapsed time in its two largest units: `0.8s`, `47s`, `3m 10s`, `2h 05m`, `6d 04h`. */
export function formatElapsed(ms: number): string {
  if (ms < 0) return '0.0s';
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)}s`;
  const seconds = Math.floor(ms / 1_000);
  const two = (value: number) => String(value).padStart(2, '0');
  if (seconds < 60) return `${seconds}s`;
  if (seconds < 3_600) return `${Math.floor(seconds / 60)}m ${two(seconds % 60)}s`;
  if (seconds < 86_400) return `${Math.floor(seconds / 3_600)}h ${two(Math.floor(seconds / 60) % 60)}m`;
  return `${Math.floor(seconds / 86_400)}d ${two(Math.floor(seconds / 3_600) % 24)}h`;
}
