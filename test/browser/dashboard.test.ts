/** The dashboard as an on-call operator uses it: in a real browser, with a real coordinator, while machines fail. */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import { type Playground, startPlayground } from '../../playground/index.ts';
import { NOTHING } from '../../schemas/cloudflare.ts';
import { usageOf } from '../../worker/cluster/usage/forecast.ts';
import { browserUnavailable, Chromium, DESK, PHONE, type Window } from './browser.ts';

const PAGES = ['', '/groups/web', '/incidents', '/what-if?down=bob', '/config', '/alerts', '/access'];

describe('the dashboard', { skip: browserUnavailable() ?? false }, () => {
  let shop: Playground;
  let chromium: Chromium;
  let phone: Window;
  let page: Page;

  before(async () => {
    [shop, chromium] = await Promise.all([startPlayground(), Chromium.start()]);
    await shop.runs({ web: 'alice', db: 'bob', reports: 'carol' });
    phone = await chromium.open(`${shop.url}/#/shop`, PHONE);
    page = phone.page;
  });
  after(async () => {
    await chromium?.close();
    await shop?.close();
  });

  const heading = (title: string | RegExp, of = page) => of.getByRole('heading', { level: 1, name: title }).waitFor();
  const press = (name: string | RegExp, of = page) => of.getByRole('button', { name }).click();
  const logIn = async (token: string, of = page) => {
    await of.getByLabel('Token').fill(token);
    await press('Log in', of);
  };

  test('asks for a token, and says what is wrong with one', async () => {
    equal(await page.getByLabel('Cluster').inputValue(), 'shop');
    await logIn('hfa1_none');
    await page.getByText(/not valid for cluster shop/).waitFor();
    await logIn(shop.token);
    await heading('Everything is served');
    await page.getByText(/^If any one node fails, or the coordinator, everything/).waitFor();
    await page.getByRole('row', { name: /^alice web would go to bob, out for/ }).waitFor();
  });

  test('shows a failover while it happens, and why it happened', async () => {
    shop.machines.alice?.powerOff();
    await heading(/alice has not answered|web is|but alice is silent/);
    await shop.runs({ web: 'bob' });
    await heading('Everything is served, but alice is silent');
    await page.getByRole('link', { name: 'What happened' }).click();
    await heading('alice fell silent, bob took over web');
    await page.getByRole('listitem').filter({ hasText: 'bob takes web' }).waitFor();
    await page.getByRole('heading', { name: 'Why bob?' }).waitFor();
    await page.getByRole('link', { name: 'Now' }).click();
    shop.machines.alice?.powerOn();
    await heading('Everything is served');
    // a node takes no group in the first seconds after its start
    const web = page.getByRole('row').filter({ hasText: 'web' });
    await web.getByRole('cell').first().getByText('is next').waitFor();
  });

  test('drains a node after showing the interruptions', async () => {
    await press('bob');
    await press('Drain it …');
    const dialog = page.getByRole('dialog', { name: 'Drain bob?' });
    await dialog.getByText(/^web would go to alice, out for/).waitFor();
    await dialog.getByText('holdfast node drain bob').waitFor();
    await press('Drain bob');
    await shop.runs({ web: 'alice', db: 'carol' });
    await page.getByText('drained').first().waitFor();
    await press('bob');
    await press('It is ready …');
    await press('It is ready');
    await shop.until(({ nodes }) => nodes.bob?.state === 'ready', 'bob to be ready');
  });

  test('applies a document after showing its plan, and rolls it back', async () => {
    await page.getByRole('link', { name: 'Config' }).click();
    await heading('Revision 1 is in force');
    const field = page.getByLabel('The document');
    const document = await field.inputValue();
    await field.fill(document.replace('- service: mariadb', '- servce: mariadb'));
    await press('See what it would do');
    await heading('This cannot be applied');
    // the button is at the end of the document, the answer above it
    equal(await page.evaluate(() => (document.querySelector('h1')?.getBoundingClientRect().top ?? -1) >= 0), true);
    await page.getByRole('heading', { name: 'Line 13' }).waitFor();
    await field.fill(`${document}  cache:\n    on: [alice]\n    resources:\n      - service: redis\n`);
    await press('See what it would do');
    await heading('This would interrupt nothing');
    await press('Apply');
    await heading('Revision 2 is in force');
    await shop.runs({ cache: 'alice' });
    await press('Plan a rollback');
    await heading('This would remove cache');
    await press('Apply, and remove cache');
    await heading('Revision 3 is in force');
    equal(await field.inputValue(), document);
    await shop.until(({ groups }) => groups.cache === undefined, 'cache to be gone');
  });

  test('warns if another revision was applied during an edit', async () => {
    const field = page.getByLabel('The document');
    const document = await field.inputValue();
    await field.fill(`${document}# mine\n`);
    await press('See what it would do');
    await heading('This would interrupt nothing');
    await shop.call('PUT', 'config', `${document}# theirs\n`, { 'if-match': '*' });
    await heading('Somebody applied revision 4 meanwhile');
    equal(await page.getByRole('button', { name: 'Apply' }).count(), 0);
    await press('See what it would do');
    await page.getByText(/you began with revision 3/).waitFor();
    await page.getByText('-# theirs').waitFor();
    await press('Discard');
    await heading('Revision 4 is in force');
    equal(await field.inputValue(), `${document}# theirs\n`);
  });

  test('begins each page at its top, and goes back to where one was', async () => {
    const top = () => page.evaluate(() => scrollY);
    await page.getByRole('link', { name: 'Now' }).click();
    await heading('Everything is served');
    // the page scrolls to its top in a timer, which has to run first
    await page.evaluate(() => new Promise((resolve) => setTimeout(resolve)));
    await page.evaluate(() => scrollTo(0, 200));
    const left = await top();
    await page.getByRole('link', { name: 'What if' }).click();
    await heading('What if something fails?');
    await page.waitForFunction(() => scrollY === 0);
    await page.goBack();
    await heading('Everything is served');
    await page.waitForFunction((wanted) => scrollY === wanted, left);
  });

  test('reports the result of a move on the page that requested it', async () => {
    await page.goto(`${shop.url}/#/shop/groups/reports`);
    await press(/^Move/);
    await press('Move it');
    await page.getByText('The move of reports is done.').waitFor();
  });

  test('adds a receiver of alerts, tests it, and removes it', async () => {
    const received: string[] = [];
    const receiver = createServer((request, response) => {
      received.push(request.url ?? '');
      request.resume().on('end', () => response.end());
    }).listen(0, '127.0.0.1');
    await once(receiver, 'listening');
    const { port } = receiver.address() as AddressInfo;
    await page.getByRole('link', { name: 'Alerts' }).click();
    await heading('Nobody is notified of failures');
    await press(/^Add a receiver/);
    await page.getByLabel('URL').fill(`http://127.0.0.1:${port}/alerts`);
    await press('Add it');
    await page.getByText(/use https, or --allow-private/).waitFor();
    await page.getByLabel('It is in a private network (--allow-private)').check();
    await press('Add it');
    await press('Close');
    await page.getByText('No alert was sent yet.').waitFor();
    await page.getByRole('button', { name: /^Test/ }).dblclick();
    await page.getByText('Test: answered 200').waitFor();
    deepEqual(received, ['/alerts']);
    await press(/^Remove …/);
    await press('Remove it');
    await heading('Nobody is notified of failures');
    receiver.close();
  });

  test('can be used with a keyboard, a screen reader and weak eyes, by day and by night, on a phone and a desk', async () => {
    for (const path of PAGES) {
      await page.goto(`${shop.url}/#/shop${path}`);
      // it has all its answers
      await heading(/[^…]$/);
      for (const { viewport } of [PHONE, DESK])
        for (const colorScheme of ['light', 'dark'] as const) {
          await page.setViewportSize(viewport);
          await page.emulateMedia({ colorScheme });
          await phone.isAccessible();
          const [wide = 0, room = 0] = await page.evaluate(() => [document.body.scrollWidth, innerWidth]);
          equal(wide <= room, true, `${path} is ${wide} wide in a window of ${room}`);
        }
    }
  });

  test('shows no action buttons to a viewer', async () => {
    const made = await shop.call('POST', 'tokens', { name: 'tom', role: 'viewer' });
    const { secret } = await made.json();
    const other = await chromium.open(`${shop.url}/#/shop/groups/web`);
    await logIn(secret, other.page);
    await heading(/^web runs on/, other.page);
    const buttons = await other.page.getByRole('main').getByRole('button').allInnerTexts();
    doesNotMatch(buttons.join('\n'), /Move|Stop|Restart|Pause/);
    await other.page.getByRole('link', { name: 'Now' }).click();
    await press('bob', other.page);
    doesNotMatch((await other.page.getByRole('dialog').textContent()) ?? '', /reboot/);
    deepEqual(other.complaints, []);
  });

  test('shows what is used of Cloudflare, and that its limit cannot wait', async () => {
    const at = Date.UTC(2026, 11, 1, 12);
    const perDay = { ...NOTHING, rowsWritten: 180_000 };
    const account = { at, clusters: 2, used: { ...NOTHING, rowsWritten: 90_000 }, perDay };
    const status = { ...(await shop.status()), usage: usageOf(account, NOTHING, 'free', at) };
    const other = await chromium.open(`${shop.url}/#/shop`, PHONE);
    await other.page.route('**/status', (route) => route.fulfill({ json: status }));
    await logIn(shop.token, other.page);
    await other.page
      .getByRole('heading', { name: 'Cloudflare’s free plan runs out today at about 13:20 UTC' })
      .waitFor();
    await other.page.getByText('When Cloudflare’s limit is reached, nothing fails over.').waitFor();
    const card = other.page.getByRole('region', { name: 'Cloudflare, free plan, 2 clusters' });
    await card.getByText('today; 180,000 by 00:00 UTC').waitFor();
    await other.isAccessible();
    await other.page.close();
  });

  test('shows the role, score and replication state of each instance of a database', async () => {
    const status = await shop.status();
    const standby = { served: true, state: 'running', resources: [], role: 'unpromoted' };
    const nodes = {
      alice: {
        ...standby,
        score: '100',
        replication: { state: 'replicating', synchronous: true, position: 50, lag: 0 },
      },
      bob: { ...standby, replication: { state: 'suspect', condition: 'crashed', error: 'no server' } },
      carol: standby,
    };
    const groups = { ...status.groups, db: { ...status.groups.db, owner: null, everywhere: { nodes } } };
    const other = await chromium.open(`${shop.url}/#/shop/groups/db`, PHONE);
    await other.page.route('**/status', (route) => route.fulfill({ json: { ...status, groups } }));
    await logIn(shop.token, other.page);
    const card = other.page.getByRole('region', { name: 'Instances' });
    await card.waitFor();
    deepEqual(await card.getByRole('listitem').allInnerTexts(), [
      'alice unpromoted, score 100\nreplicating, synchronous, position 50, lag 0',
      'bob unpromoted\nsuspect, crashed\nReplication probe failed: no server',
      'carol unpromoted',
    ]);
    await other.isAccessible();
    await press('Pause …', other.page);
    await other.page.getByText(/^This covers the whole database/).waitFor();
    await other.page.close();
  });

  test('marks its data as stale when the coordinator does not respond', async () => {
    // the browser's own words about a token and a document that were refused
    deepEqual(
      phone.complaints.map((text) => /status of (\d+)/.exec(text)?.[1] ?? text),
      ['401', '422', '422'],
    );
    await shop.coordinator.powerOff();
    await page.getByText(/^silent for/).waitFor();
  });
});
