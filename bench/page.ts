/**
 * `npm run bench:page`: the dashboard's latency for the largest cluster (200 groups on 16 nodes). The baseline is the
 * same browser fetching and parsing `status`. A real coordinator and real agents run meanwhile.
 */
import type { Page } from 'playwright-core';
import { startPlayground } from '../playground/index.ts';
import { Chromium } from '../test/browser/browser.ts';
import { benchOptions } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { ratio, spread, summarize, table } from './lib/summary.ts';

const SIZES = [
  { nodes: 3, groups: 3 },
  { nodes: 16, groups: 200 },
];

interface Times {
  /** From navigation until the page shows whether everything is served. */
  readonly openMs: number;
  /** From the coordinator's response to a stop request until the page shows the group as stopped. */
  readonly changeMs: number;
  /** The time to fetch and parse one `status`. */
  readonly fetchMs: number;
}

function documentOf({ nodes, groups }: (typeof SIZES)[number]): string {
  const names = Array.from({ length: nodes }, (_, index) => `node${index + 1}`);
  const each = Array.from({ length: groups }, (_, index) => {
    const on = [0, 1, 2].map((further) => names[(index + further) % nodes]);
    return `  g${index + 1}:\n    on: [${on.join(', ')}]\n    resources:\n      - service: s${index + 1}\n`;
  });
  return `cluster: shop\nnodes: [${names.join(', ')}]\ngroups:\n${each.join('')}`;
}

const timed = async (act: () => Promise<unknown>) => {
  const begun = performance.now();
  await act();
  return performance.now() - begun;
};

const shown = (page: Page) => page.getByRole('heading', { level: 1, name: 'Everything is served' }).waitFor();

async function measure(size: (typeof SIZES)[number], runs: number): Promise<Times[]> {
  const shop = await startPlayground({ document: documentOf(size) });
  const chromium = await Chromium.start();
  try {
    const isUp = ({ state }: { state: string }) => state === 'running';
    await shop.until(({ groups }) => Object.values(groups).every(isUp), 'all groups to run');
    const { page } = await chromium.open(`${shop.url}/#/shop`);
    await page.getByLabel('Token').fill(shop.token);
    await page.getByRole('button', { name: 'Log in' }).click();
    await shown(page);
    const found: Times[] = [];
    for (let run = 0; run < runs; run += 1) {
      const openMs = await timed(async () => {
        await page.reload({ waitUntil: 'commit' });
        await shown(page);
      });
      const fetchMs = await page.evaluate(
        async ([url, token]) => {
          const begun = performance.now();
          const answer = await fetch(`${url}/v1/clusters/shop/status`, {
            headers: { authorization: `Bearer ${token}` },
          });
          await answer.json();
          return performance.now() - begun;
        },
        [shop.url, shop.token],
      );
      await shop.call('POST', 'groups/g1/stop');
      const changeMs = await timed(() => page.getByRole('heading', { level: 1, name: /g1/ }).waitFor());
      await shop.call('POST', 'groups/g1/start');
      await shown(page);
      found.push({ openMs, changeMs, fetchMs });
    }
    return found;
  } finally {
    await chromium.close();
    await shop.close();
  }
}

const { runs } = benchOptions({ runs: 10, quickRuns: 2 });
const about = await circumstances();
const rows: string[][] = [];
const figures: Record<string, readonly Times[]> = {};
for (const size of SIZES) {
  const name = `${size.groups} groups, ${size.nodes} nodes`;
  const times = await measure(size, runs);
  figures[name] = times;
  const of = (key: keyof Times) => summarize(times.map((one) => one[key]));
  const [open, change, fetched] = [of('openMs'), of('changeMs'), of('fetchMs')];
  rows.push([name, spread(open), ratio(open, fetched), spread(change), ratio(change, fetched), spread(fetched)]);
  progress(`${name}: done`);
}
const head = ['', 'opened, ms', 'to a fetch', 'a change shown, ms', 'to a fetch', '`status` fetched, ms'];
await record(about, [table(head, rows)], figures);
