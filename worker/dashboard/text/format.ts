/** Formats names, addresses, durations and times. Times are in the reader's time zone. */

import { quotedIn } from '../../../messages/reasons.ts';
import { type RichText, spansOf } from '../../../messages/spans.ts';
import { namesText, withTimestamps } from '../../../schemas/phrases.ts';
import type { Group, View } from '../view.ts';

/** A heading with more names does not fit on a phone. */
const NAMED = 3;

/** `db`, `db and web`, `db, web and 12 more`. */
export function names(all: readonly string[]): string {
  const more = all.length - NAMED;
  return namesText(more > 1 ? [...all.slice(0, NAMED), `${more} more`] : all);
}

/** `db is`, `db and web are`. */
export const are = (all: readonly string[]): string => `${names(all)} ${all.length === 1 ? 'is' : 'are'}`;

/** Capitalises the first word, unless it is the name of a node or group in `named`. */
export function sentence(text: string, named?: Pick<View['status'], 'nodes' | 'groups'>): string {
  const [first = ''] = text.split(/[^\w.-]/, 1);
  if (first.includes('_') || (named?.nodes[first] ?? named?.groups[first]) !== undefined) return text;
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** A group's service addresses: `192.0.2.10`, `192.0.2.10 and 2 more`. */
export function addressesOf({ parts = [] }: Pick<Group, 'parts'>): string {
  const [first = '', ...more] = parts.flatMap(({ addresses = [] }) => addresses);
  return more.length === 0 ? first : `${first} and ${more.length} more`;
}

const SECOND = 1_000;
const MINUTE = 60 * SECOND;
const HOUR = 60 * MINUTE;
const DAY = 24 * HOUR;

/** `0.8 s`, `47 s`, `3 min 10 s`, `2 h 5 min`, `6 days`. */
export function span(ms: number, units: 1 | 2 = 2): string {
  if (ms < 10 * SECOND) return `${(Math.max(0, ms) / SECOND).toFixed(1)} s`;
  if (ms < MINUTE) return `${Math.floor(ms / SECOND)} s`;
  const [unit, name, part, partName] = ms < HOUR ? [MINUTE, 'min', SECOND, 's'] : [HOUR, 'h', MINUTE, 'min'];
  if (ms >= 2 * DAY) return `${Math.floor(ms / DAY)} days`;
  const rest = Math.floor((ms % unit) / part);
  return `${Math.floor(ms / unit)} ${name}${units === 1 || rest === 0 || ms >= 10 * unit ? '' : ` ${rest} ${partName}`}`;
}

/** Like {@link span} with one unit, for narrow cells. */
export const shortSpan = (ms: number): string => span(ms, 1);

/** `12.9 s`: always with one decimal, so that steps can be compared. */
export const seconds = (ms: number): string => `${(ms / SECOND).toFixed(1)} s`;

/** Like {@link span}, with one decimal below a minute. */
export const preciseSpan = (ms: number): string => (ms < MINUTE ? seconds(ms) : span(ms));

/** `22:53:48`, with the day if it is not that of `now`. */
export function clock(at: string, now?: string): string {
  const time = new Date(at);
  const text = time.toLocaleTimeString('en-GB');
  const isOtherDay = now !== undefined && new Date(now).toDateString() !== time.toDateString();
  return isOtherDay ? `${text} on ${date(time)}` : text;
}

const date = (time: Date) => time.toLocaleDateString('en-GB', { day: 'numeric', month: 'short' });

/** `18 Dec, 22:53` */
export function day(at: string): string {
  const time = new Date(at);
  return `${date(time)}, ${time.toLocaleTimeString('en-GB', { hour: '2-digit', minute: '2-digit' })}`;
}

/** Converts Holdfast's timestamps in a text to the reader's time zone: see {@link withTimestamps}. */
export function localTimes(text: string, now?: string, quoted?: string): string {
  return withTimestamps(text, (at) => clock(at, now), quoted);
}

/** Like {@link localTimes}, for a text that may quote any reason or output in the status. */
export const localTimesIn = (status: View['status'], text: string): string =>
  withTimestamps(text, (at) => localTimes(at, status.at, Object.values(status.groups).map(quotedIn).join(' ')));

/** Like {@link localTimes}; code stays as it is. */
export const richLocalTimes = (text: RichText, now: string, quoted?: string): RichText =>
  spansOf(text).map((part) => (typeof part === 'string' ? localTimes(part, now, quoted) : part));
