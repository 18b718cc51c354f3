import { equal, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { atOption, momentText } from './moment.ts';

/** A Friday, 22:30 in Berlin. */
const clock = (TZ = 'Europe/Berlin', now = '2026-12-25T21:30:00Z') => ({ now: () => Date.parse(now), env: { TZ } });

const READ = {
  'Sun 04:00': '2026-12-27T03:00',
  ' SUNDAY,  4:00 ': '2026-12-27T03:00',
  'Sun\u00a004:00': '2026-12-27T03:00',
  'Fri 23:00': '2026-12-25T22:00',
  'Fri 22:00': '2027-01-01T21:00',
  'Sat 22:00': '2026-12-26T21:00',
  '04:00': '2026-12-26T03:00',
  '23:00': '2026-12-25T22:00',
  'tomorrow 23:00': '2026-12-26T22:00',
  'Sun 04:00 UTC': '2026-12-27T04:00',
  // it is Saturday there already
  'Sat 07:00 Asia/Tokyo': '2026-12-25T22:00',
  '2027-07-04 04:00': '2027-07-04T02:00',
  '2027-01-03T04:00:00+05:30': '2027-01-02T22:30',
  '2027-01-03T04:00:00.000Z': '2027-01-03T04:00',
  '2027-01-03T04:00-03': '2027-01-03T07:00',
  '2027-03-28 04:00': '2027-03-28T02:00',
  '+30m': '2026-12-25T22:00',
  'in 1h30m': '2026-12-25T23:00',
};

test('times are read in the zone of the machine, or in the one that they name', () => {
  for (const [text, meant] of Object.entries(READ)) {
    equal(atOption(text, clock()), `${meant}:00.000Z`, text);
    equal(atOption(momentText(Date.parse(`${meant}Z`), clock()), clock()), `${meant}:00.000Z`, 'as it is shown');
  }
  equal(atOption('07:00', clock(':/usr/share/zoneinfo/Asia/Tokyo')), '2026-12-25T22:00:00.000Z');
  equal(atOption(undefined, clock()), undefined);
});

test('a weekday after a change of the clocks has the offset of that day', () => {
  equal(atOption('Sun 04:00', clock('Europe/Berlin', '2027-03-26T12:00:00Z')), '2027-03-28T02:00:00.000Z');
});

const REFUSED = {
  Sun: /not a time/,
  '': /not a time/,
  '30m': /not a time/,
  'Sun 4:00pm': /without am and pm/,
  'Sun 02:00-04:00': /span of hours/,
  '24:00': /no such time/,
  'Son 04:00': /son is not a day/,
  'today 04:00': /in the past; it is Fri 2026-12-25 22:30:00 Europe\/Berlin now/,
  '2027-02-30 04:00': /no such day/,
  'Mon 2027-01-03 04:00': /is a Sunday/,
  'Sun 04:00 CST': /is ambiguous/,
  'Sun 04:00 Europe/Bonn': /is not a time zone/,
  '2027-03-28 02:30': /skips that time/,
  '2027-10-31 02:30': /has that time twice/,
  '+99999999999w': /too far ahead/,
};

test('an invalid or ambiguous time is refused with the reason', () => {
  for (const [text, why] of Object.entries(REFUSED)) throws(() => atOption(text, clock()), why, text);
  throws(() => atOption('04:00', clock('CET-1CEST')), /time zone is unknown/);
});
