/**
 * A cluster's daily Cloudflare usage, and how many clusters fit each plan (docs/coordinator.md#plans).
 *
 *   npm run bench:cloudflare -- --only day      days and hours on a simulated clock; --quick: five minutes each
 *   npm run bench:cloudflare -- --only real     ten real minutes on miniflare beside the simulated ones; --quick: one
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { amountText } from '../messages/usage.ts';
import { startPlayground } from '../playground/index.ts';
import { type Amounts, amountsOf, DAY_MS, FREE_A_DAY, MEASURES, monthlyUsd } from '../schemas/cloudflare.ts';
import { LEASE_PROFILES, type LeaseProfile } from '../schemas/lease-timing.ts';
import { Day, type DayOptions } from '../test/sim/day.ts';
import { HEARTBEAT_MS } from '../worker/cluster/publisher.ts';
import { benchOptions, wanted } from './lib/options.ts';

const MINUTE_MS = 60_000;
const NEAR = [20, 25, 30];
const FAR = [20, 90, 200];
const { fast, wan, default: usual } = LEASE_PROFILES;

type Kind = Omit<DayOptions, 'seed'>;

/** Simulated from midnight to midnight, including setup and one failover. */
const DAYS: Readonly<Record<string, Kind>> = {
  'wan, 3 nodes': { timing: wan, tripsMs: NEAR },
  'default, 3 nodes': { timing: usual, tripsMs: NEAR },
};
/** Simulated for one idle hour. */
const HOURS: Readonly<Record<string, Kind>> = {
  'wan, 3 nodes far apart': { timing: wan, tripsMs: FAR },
  'default, 3 nodes far apart': { timing: usual, tripsMs: FAR },
  'default, 8 nodes': { timing: usual, tripsMs: [...NEAR, ...NEAR, 20, 30] },
  'fast, 3 nodes': { timing: fast, tripsMs: NEAR },
  'default, 3 nodes, never asleep': { timing: usual, tripsMs: NEAR, sleeps: false },
};

const options = benchOptions({ runs: 1, quickRuns: 1 });
const line = (cells: readonly (string | number)[]) => console.log(`| ${cells.join(' | ')} |`);
const figures = ({ rowsWritten, requests, durationGbS }: Amounts) =>
  [rowsWritten, requests, durationGbS].map(amountText);

function head(cells: readonly string[]): void {
  line(cells);
  line(cells.map(() => '---'));
}

async function wholeDay(kind: Kind): Promise<Amounts> {
  const day = new Day({ seed: 1, ...kind });
  await day.pass(DAY_MS / 2);
  const { owner } = day;
  owner?.powerOff();
  day.world.after(5 * MINUTE_MS, () => owner?.powerOn());
  await day.pass(DAY_MS / 2);
  return day.used;
}

/** @returns the usage, extrapolated to a day. */
async function quietTime(kind: Kind, ms: number): Promise<Amounts> {
  const day = new Day({ seed: 1, ...kind });
  await day.pass(10 * MINUTE_MS);
  return await day.pass(ms);
}

function planLine(name: string, used: Amounts): void {
  // the simulation has no registry
  const heartbeats = DAY_MS / HEARTBEAT_MS;
  const total = { ...used, rowsWritten: used.rowsWritten + heartbeats, requests: used.requests + heartbeats };
  const free = Math.floor(Math.min(...MEASURES.map((measure) => FREE_A_DAY[measure] / total[measure])));
  const prices = [1, 10, 100].map((n) => `$${monthlyUsd(amountsOf((measure) => n * total[measure])).toFixed(2)}`);
  line([name, ...figures(used), free, ...prices]);
}

async function days(): Promise<void> {
  const quiet = (kind: Kind) => quietTime(kind, (options.quick ? 5 : 60) * MINUTE_MS);
  head(['a day of', 'rows written', 'requests', 'GB-s', 'clusters that are free', 'paid: 1', '10', '100']);
  for (const [name, kind] of Object.entries(DAYS)) planLine(name, await (options.quick ? quiet : wholeDay)(kind));
  for (const [name, kind] of Object.entries(HOURS)) planLine(name, await quiet(kind));
}

/** The coordinator's own usage count on workerd, with rows as the runtime reports them, extrapolated to a day. */
async function onMiniflare(lease: LeaseProfile, ms: number): Promise<Amounts> {
  const document = `cluster: shop\nlease: ${lease}\nnodes: [a, b, c]\ngroups:\n  web:\n    resources:\n      - vip: 192.0.2.10/24\n`;
  const shop = await startPlayground({ document, plan: 'free' });
  try {
    await shop.runs({ web: 'a' });
    await sleep(3 * LEASE_PROFILES[lease].leaseMs);
    const before = await shop.status();
    await sleep(ms);
    const after = await shop.status();
    const [first, last] = [before.usage, after.usage];
    if (first === undefined || last?.resetsAt !== first.resetsAt)
      throw new Error('the count was reset at 00:00 UTC: run it again');
    const tookMs = Date.parse(after.at) - Date.parse(before.at);
    return amountsOf((measure) => ((last.measures[measure].used - first.measures[measure].used) * DAY_MS) / tookMs);
  } finally {
    await shop.close();
  }
}

async function compare(): Promise<void> {
  const ms = (options.quick ? 1 : 10) * MINUTE_MS;
  const leases = ['default', 'wan'] as const;
  const real = await Promise.all(leases.map((lease) => onMiniflare(lease, ms)));
  head([`${ms / MINUTE_MS} min, as for a day`, 'rows written', 'requests', 'GB-s']);
  for (const [index, lease] of leases.entries()) {
    const day = new Day({ seed: 1, timing: LEASE_PROFILES[lease], tripsMs: [2, 2, 2] });
    await day.pass(MINUTE_MS);
    line([`${lease}, simulated`, ...figures(await day.pass(ms))]);
    for (const measured of real.slice(index, index + 1)) line([`${lease}, miniflare`, ...figures(measured)]);
  }
}

if (wanted(options, 'day')) await days();
if (wanted(options, 'real')) await compare();
