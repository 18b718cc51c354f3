import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { exceedsText, isExceededToday, usageRemarks } from '../../../messages/usage.ts';
import type { Usage } from '../../../schemas/api/usage.ts';
import { DAY_MS, monthlyUsd, NOTHING } from '../../../schemas/cloudflare.ts';
import { usageOf } from './forecast.ts';
import { accountOf, type Entry, entered } from './ledger.ts';

const MIDNIGHT = Date.UTC(2026, 11, 1);
const STEP_MS = 5 * 60_000;
const HOUR_MS = 3_600_000;
/** Rows a day of one cluster. */
const [WAN, DEFAULT, FAST] = [32_000, 90_000, 250_000];

class Account {
  now: number;
  readonly #entries = new Map<number, Entry>();

  constructor(hour = 0) {
    this.now = MIDNIGHT + hour * HOUR_MS;
  }

  enter(cluster: number, rowsWritten: number): void {
    this.#entries.set(cluster, entered(this.#entries.get(cluster), { ...NOTHING, rowsWritten }, STEP_MS, this.now));
  }

  /** Clusters write so many rows a day, for so many hours. @returns what was shown every five minutes. */
  run(hours: number, rowsADay: readonly number[]): Usage[] {
    return Array.from({ length: (hours * HOUR_MS) / STEP_MS }, () => {
      this.now += STEP_MS;
      for (const [cluster, rows] of rowsADay.entries()) this.enter(cluster, (rows * STEP_MS) / DAY_MS);
      return this.usage();
    });
  }

  usage(plan = 'free'): Usage {
    return usageOf(accountOf([...this.#entries.values()], this.now), NOTHING, plan, this.now);
  }
}

test('one cluster with the default lease is never warned, although it is set up and fails over', () => {
  const account = new Account();
  account.enter(0, 250);
  const morning = account.run(12, [DEFAULT]);
  account.enter(0, 250);
  ok([...morning, ...account.run(24, [DEFAULT])].every(({ exceeds }) => exceeds === undefined));
});

test('two such clusters are warned within the hour, with the time at which the limit is reached', () => {
  const account = new Account();
  account.run(1, [DEFAULT, DEFAULT]);
  equal(account.usage().exceeds?.measure, 'rowsWritten');
  account.run(11, [DEFAULT, DEFAULT]);
  const usage = account.usage();
  deepEqual(usage.measures.rowsWritten, { used: 90_000, forecast: 180_000, perDay: 180_000, limit: 100_000 });
  match(
    exceedsText(usage) ?? '',
    /runs out today at about 13:(19|20) UTC: it allows 100,000 rows written a day, and 90,000/,
  );
});

test('a steady pace above the limit is warned of within the hour and through the night, however many clusters share it', () => {
  for (const rowsADay of [[105_000], [WAN, WAN, WAN, WAN], Array<number>(8).fill(14_000)]) {
    const account = new Account();
    account.run(
      2,
      rowsADay.map((rows) => 0.7 * rows),
    );
    account.run(1, rowsADay);
    ok([account.usage(), ...account.run(26, rowsADay)].every(({ exceeds }) => exceeds !== undefined));
  }
});

test('a burst counts once, and a forecast above the limit always has its warning', () => {
  for (const burst of [300, 9_000, 60_000]) {
    const account = new Account();
    account.run(2, [DEFAULT]);
    const shown = [1, 2].flatMap(() => {
      account.enter(0, burst / 2);
      return account.run(1 / 12, [DEFAULT]);
    });
    for (const { measures, exceeds } of [...shown, ...account.run(2, [DEFAULT])])
      equal(exceeds !== undefined, (measures.rowsWritten.forecast ?? 0) > 100_000);
    equal(account.usage().measures.rowsWritten.forecast, DEFAULT + burst);
    equal(shown.at(-1)?.measures.rowsWritten.perDay, DEFAULT);
  }
});

test('a cluster that is made in the evening is warned of tomorrow, until its lease is changed', () => {
  const account = new Account(20);
  account.run(1, [FAST]);
  ok(!isExceededToday(account.usage()));
  match(exceedsText(account.usage()) ?? '', /tomorrow at about (09|10):/);
  account.run(1, [WAN]);
  equal(account.usage().exceeds, undefined);
});

test('a cluster that has gone idle keeps what it used, and adds nothing to the forecast', () => {
  const account = new Account();
  account.run(6, [WAN, DEFAULT]);
  account.run(1, [WAN]);
  const { measures, clusters } = account.usage();
  deepEqual([measures.rowsWritten.forecast, clusters], [WAN + DEFAULT / 4, 2]);
});

test('a report that spans midnight counts for the new day only in part', () => {
  const account = new Account(24 + 1 / 60);
  account.enter(0, 500);
  equal(account.usage().measures.rowsWritten.used, 100);
});

test('the paid plan has a price instead of a warning; a plan that does not exist counts as free', () => {
  const account = new Account();
  account.run(12, [FAST]);
  const paid = account.usage('Paid\n');
  deepEqual([paid.exceeds, paid.measures.rowsWritten.limit], [undefined, null]);
  deepEqual(usageRemarks(paid), ['a month at this pace costs $5.00']);
  ok(isExceededToday(account.usage('payed')));
  match(usageRemarks(account.usage('payed')).join(), /CLOUDFLARE_PLAN is “payed”/);
  equal(monthlyUsd({ ...NOTHING, rowsWritten: 2e6, durationGbS: 20_000 }), 5 + 10 + 2.5);
});
