/** Who ordered a move, drain or stop: from the command line and the page, through a coordinator restart, to `why`. */
import { equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ran } from '../../cli/testing/terminal.ts';
import { startPlayground } from '../../playground/index.ts';
import { browserUnavailable, Chromium } from './browser.ts';

const REASON = '**new** `kernel` <i>at</i> 2026-03-04T05:06:07.000Z';
const document = `cluster: shop
lease: { ttl: 10s, renew: 2s }
nodes: [alice, bob, carol]
groups:
  web: { on: [alice, bob], resources: [{ vip: 192.0.2.10/24 }] }
`;

test('why names the token and the reason', { skip: browserUnavailable() ?? false }, async (t) => {
  const playground = await startPlayground({ document });
  t.after(() => playground.close());
  const env = { HOLDFAST_URL: playground.url, HOLDFAST_CLUSTER: 'shop', HOLDFAST_TOKEN: playground.token };
  const holdfast = async (...args: string[]) => {
    const { exit, out, err } = await ran(args, { env });
    equal(exit, 0, err);
    return out;
  };
  const isReady = ({ eligible }: { eligible: boolean }) => eligible;
  await playground.until(({ groups: { web } }) => web?.state === 'running' && web.candidates.every(isReady), 'web');
  env.HOLDFAST_TOKEN = (await holdfast('token', 'create', 'ana', '--role', 'operator')).trim();
  for (const reason of [' ', 'x'.repeat(501)])
    match((await ran(['move', 'web', '--reason', reason], { env })).err, /--reason/);

  await holdfast('move', 'web', '--reason', 'load test');
  match(await holdfast('why', 'web'), /^Last change: move of web, ordered by ana at \S+: load test$/m);
  const { owner } = JSON.parse(await holdfast('why', 'web', '--json'));
  await holdfast('node', 'drain', owner, '--reason', REASON);
  await playground.runs({ web: owner === 'bob' ? 'alice' : 'bob' });
  await holdfast('group', 'stop', 'web', '--reason', 'audit');
  await playground.coordinator.powerOff();
  await playground.coordinator.powerOn();
  const why = await holdfast('why', 'web');
  match(why, /^Orders in force:\n {2}stop of web, ordered by ana .*: audit\n {2}drain of \w+, ordered by ana /m);
  ok(/^Last change: drain .*/m.exec(why)?.[0].endsWith(REASON), why);
  match(await holdfast('events', '--group', 'web'), /group\.released .*drain of \w+, ordered by ana/);
  await holdfast('group', 'start', 'web');

  const chromium = await Chromium.start();
  t.after(() => chromium.close());
  const { page } = await chromium.open(`${playground.url}/#/shop/groups/web`);
  await page.getByLabel('Cluster').fill('shop');
  await page.getByLabel('Token').fill(env.HOLDFAST_TOKEN);
  await page.getByRole('button', { name: 'Log in' }).click();
  await page.getByText(/Last change: stop of web, ordered by ana .*: audit/).waitFor();
  await page.getByText(REASON).waitFor();
  await page.getByRole('button', { name: 'Stop …' }).click();
  await page.getByLabel('Reason').fill('retired');
  await page.getByRole('button', { name: 'Stop it' }).click();
  await page.getByText(/In force: stop of web, ordered by ana .*: retired/).waitFor();
  await holdfast('node', 'ready', owner);
  await page.getByText(REASON).waitFor({ state: 'detached' });
});
