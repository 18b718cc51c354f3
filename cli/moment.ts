/** `--at`: reads a moment as people write it, and shows it in their zone. It refuses whatever could mean two moments, or none. */
import { parseDuration } from '../schemas/duration.ts';
import { plainValue } from '../schemas/text.ts';
import { CliError, EXIT } from './exit.ts';
import type { Io } from './io.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;
const WEEKDAYS = ['sunday', 'monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday'];
const FORMS =
  'write it as "Sun 04:00", "04:00", "tomorrow 04:00", "2027-01-03 04:00" or "+30m"; a zone may follow: "Sun 04:00 UTC", "Sun 04:00 Europe/Berlin"';
const WRITTEN =
  /^(?:(?<word>[a-z]+)[.,]? )?(?:(?<date>\d{4}-\d\d-\d\d)[ t])?(?<hour>\d\d?):(?<minute>\d\d)(?::(?<second>\d\d(?:\.\d+)?))? ?(?<zone>\S+)?$/i;

export const AT_OPTION = [
  '--at <time>',
  'schedule it for: "Sun 04:00", "2027-01-03 04:00 UTC", "+30m"; in this machine’s time zone',
] as const;

type Clock = Pick<Io, 'now' | 'env'>;

/** @returns the moment for a request, RFC 3339; undefined without a text. @throws {CliError} `usage` */
export function atOption(text: string | undefined, clock: Clock): string | undefined {
  if (text === undefined) return undefined;
  const refused = (why: string, next = FORMS) => new CliError(EXIT.usage, `--at “${text}”: ${why}`, { next });
  const plain = plainValue(text).replaceAll(/\s+/g, ' ');
  const now = clock.now();
  const afterMs = parseDuration(/^(?:\+|in )(.+)$/i.exec(plain)?.[1]?.trim() ?? '');
  const at = new Date(afterMs === undefined ? momentOf(plain, clock, refused) : now + afterMs);
  if (Number.isNaN(at.getTime())) throw refused('that is too far ahead');
  if (at.getTime() <= now) throw refused(`that is in the past; it is ${momentText(now, clock)} now`);
  return at.toISOString();
}

type Refuse = (why: string, next?: string) => CliError;

function momentOf(text: string, clock: Clock, refused: Refuse): number {
  const { word, date, hour, minute, second = '0', zone: named } = WRITTEN.exec(text)?.groups ?? {};
  if (hour === undefined) throw refused('this is not a time');
  if (date === undefined && /\d[+-]\d[\d:]*$/.test(text))
    throw refused('this may be a span of hours or a zone', 'give only the start time, or put a space before the zone');
  if (/^[ap]\.?m\.?$/i.test(named ?? '')) throw refused('hours count from 0 to 23, without am and pm');
  if (Number(hour) > 23 || Number(minute) > 59 || Number(second) >= 60) throw refused('a day has no such time');
  const zone = named === undefined ? localZone(clock) : zoneOf(named);
  if (zone === undefined)
    throw refused(
      named === undefined ? 'this machine’s time zone is unknown' : `${named} is not a time zone, or is ambiguous`,
      'name the zone as in Europe/Berlin, UTC or +01:00',
    );
  const now = clock.now();
  const timeMs = Math.round(((Number(hour) * 60 + Number(minute)) * 60 + Number(second)) * 1_000);
  const wallNow = now + offsetMs(zone, now);
  const wall = dayOf(word?.toLowerCase(), date, timeMs, wallNow, refused) + timeMs;
  // the offsets of the day before and after cover a change of the clocks
  const offsets = new Set([offsetMs(zone, wall - DAY_MS), offsetMs(zone, wall + DAY_MS)]);
  const moments = [...offsets].map((offset) => wall - offset).filter((at) => at + offsetMs(zone, at) === wall);
  const [only, other] = moments;
  if (only === undefined)
    throw refused(`${zone} skips that time, because the clocks go forward`, 'choose another hour');
  if (other === undefined) return only;
  const both = moments.map((at) => `"${new Date(at).toISOString().slice(0, 16).replace('T', ' ')} UTC"`);
  throw refused(`${zone} has that time twice, because the clocks go back`, `say which: ${both.join(' or ')}`);
}

/** The beginning of the day that is meant. Like `wallNow`, it counts as if the zone were UTC. */
function dayOf(
  word: string | undefined,
  date: string | undefined,
  timeMs: number,
  wallNow: number,
  refused: Refuse,
): number {
  const today = Math.floor(wallNow / DAY_MS) * DAY_MS;
  const weekday = word === undefined || word.length < 3 ? -1 : WEEKDAYS.findIndex((name) => name.startsWith(word));
  if (date !== undefined) {
    const day = Date.parse(date);
    if (Number.isNaN(day) || !new Date(day).toISOString().startsWith(date))
      throw refused('the calendar has no such day');
    const actual = new Date(day).getUTCDay();
    if (word !== undefined && weekday !== actual)
      throw refused(`${date} is a ${WEEKDAYS[actual]?.replace(/^./, (first) => first.toUpperCase())}`);
    return day;
  }
  if (word === 'today') return today;
  if (word === 'tomorrow') return today + DAY_MS;
  if (word !== undefined && weekday < 0) throw refused(`${word} is not a day`);
  const first = today + timeMs > wallNow ? today : today + DAY_MS;
  return word === undefined ? first : first + ((weekday - new Date(first).getUTCDay() + 7) % 7) * DAY_MS;
}

/** Abbreviations such as CST and IST stand for several zones, and are refused. */
function zoneOf(name: string): string | undefined {
  if (/^(z|utc|gmt)$/i.test(name)) return 'UTC';
  return /^[+-]|\//.test(name) ? known(name) : undefined;
}

function localZone({ env }: Clock): string | undefined {
  const named = env.TZ?.replace(/^:?(.*\/zoneinfo\/(posix\/)?)?/, '');
  return known(named === '' || named === '/etc/localtime' ? undefined : named);
}

/** @param timeZone undefined for the system's zone. */
function known(timeZone: string | undefined): string | undefined {
  try {
    const found: string | undefined = new Intl.DateTimeFormat('en', { timeZone }).resolvedOptions().timeZone;
    return found === 'Etc/Unknown' ? undefined : found;
  } catch {
    return undefined;
  }
}

function offsetMs(timeZone: string, at: number): number {
  const text = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' }).format(at);
  const [, sign, hours = 0, minutes = 0] = /GMT([+-])(\d\d):(\d\d)/.exec(text) ?? [];
  return (sign === '-' ? -1 : 1) * (Number(hours) * 60 + Number(minutes)) * MINUTE_MS;
}

/** `Sun 2027-01-03 04:00:00 Europe/Berlin`, which `--at` reads again. */
export function momentText(at: number, clock: Clock): string {
  const zone = localZone(clock) ?? 'UTC';
  const wall = new Date(at + offsetMs(zone, at));
  return `${wall.toUTCString().slice(0, 3)} ${wall.toISOString().slice(0, 19).replace('T', ' ')} ${zone}`;
}
