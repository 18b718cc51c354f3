/** The overview of all clusters, and how the page marks omitted, predicted and old data. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import { type Playground, startPlayground } from '../../playground/index.ts';
import { documentOf } from '../coordinator/harness.ts';
import { browserUnavailable, Chromium, DESK, PHONE } from './browser.ts';

describe('the dashboard of several clusters', { skip: browserUnavailable() ?? false }, () => {
  let shop: Playground;
  let chromium: Chromium;
  const admin = async (method: string, path: string, body?: object | string) => {
    const headers = { authorization: `Bearer ${shop.token}`, 'if-match': '*' };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    return await (await fetch(`${shop.url}/v1/${path}`, { method, headers, body: text })).json();
  };

  before(async () => {
    [shop, chromium] = await Promise.all([startPlayground(), Chromium.start()]);
    for (const name of ['blog', 'wiki']) await admin('POST', 'clusters', { name });
    await admin('PUT', 'clusters/wiki/config', documentOf('wiki', ['dave']));
    await shop.runs({ web: 'alice', db: 'bob', reports: 'carol' });
  });
  after(async () => {
    await chromium?.close();
    await shop?.close();
  });

  async function logIn(t: TestContext, path: string, token = shop.token) {
    const window = await chromium.open(`${shop.url}/${path}`);
    const { page } = window;
    t.after(() => page.close());
    const press = (name: string) => page.getByRole('button', { name }).click();
    const follow = (name: string) => page.getByRole('link', { name, exact: true }).click();
    const heading = (name: string | RegExp) => page.getByRole('heading', { name }).first().waitFor();
    await page.getByLabel('Token').fill(token);
    await press('Log in');
    return { window, page, press, follow, heading };
  }

  test('lists every cluster, worst first, and opens each with the administrator’s login', async (t) => {
    const { window, page, follow, heading } = await logIn(t, '');
    await heading('3 clusters: 1 DOWN (wiki), 2 OK');
    deepEqual(await page.getByRole('main').getByRole('link').allInnerTexts(), ['wiki', 'blog', 'shop']);
    for (const { viewport } of [PHONE, DESK]) {
      await page.setViewportSize(viewport);
      await window.isAccessible();
    }
    await follow('shop');
    await heading('Everything is served');
    await follow('All clusters');
    await heading(/^3 clusters/);
    deepEqual(window.complaints, []);
    await page.route('**/v1/status', (route) => route.abort());
    await heading('The state of the clusters is unknown');
    equal(await page.getByRole('row').count(), 0);
  });

  test('shows no other cluster to a cluster’s token', async (t) => {
    const { secret } = await admin('POST', 'clusters/shop/tokens', { name: 'ann', role: 'admin' });
    const { page, press, heading } = await logIn(t, '', secret);
    await page.getByText(/not valid for all clusters/).waitFor();
    await page.getByLabel('Cluster').fill('shop');
    await press('Log in');
    await heading('Everything is served');
    doesNotMatch(await page.locator('body').textContent(), /wiki|All clusters/);
  });

  test('an overview token opens no cluster, and its revocation ends the session', async (t) => {
    const { secret } = await admin('POST', 'tokens', { name: 'wall' });
    const { page, follow, heading } = await logIn(t, '', secret);
    await follow('shop');
    await heading('Log in');
    await admin('DELETE', 'tokens/wall');
    await page.goBack();
    await page.getByText(/^You were logged out/).waitFor();
  });

  test('has tokens, audit log and log-out under Access', async (t) => {
    const { page, press, follow, heading } = await logIn(t, '#/shop/alerts');
    await heading('Nobody is notified of failures');
    doesNotMatch(await page.getByRole('main').textContent(), /Tokens|Audit|Log out/);
    await follow('Access');
    await heading('Tokens');
    await heading('Audit log');
    await page.setViewportSize(PHONE.viewport);
    const lines = await page
      .getByRole('navigation')
      .getByRole('link')
      .evaluateAll((tabs) =>
        tabs.map((tab) => {
          const range = document.createRange();
          range.selectNodeContents(tab);
          return range.getClientRects().length;
        }),
      );
    deepEqual(lines, [1, 1, 1, 1, 1, 1]);
    await press('Log out');
    await heading('Log in');
    equal(await page.evaluate(() => sessionStorage.length), 0);
  });

  test('marks the lines that a diff omits', async (t) => {
    const { page, press, heading } = await logIn(t, '#/shop/config');
    await heading('Revision 1 is in force');
    const field = page.getByLabel('The document');
    await field.fill(
      (await field.inputValue()).replace('best first', 'in order').replace('service: reports', 'service: cron'),
    );
    await press('See what it would do');
    match(
      await page.getByRole('region', { name: 'Lines that change' }).textContent(),
      /nginx… 6 unchanged lines +on: \[carol/,
    );
  });

  test('stops claiming to be live while its requests hang', async (t) => {
    const { page } = await logIn(t, '#/shop');
    await page.getByText(/^live,/).waitFor();
    const reconnected = Promise.withResolvers<void>();
    await page.route('**/status', (route) => reconnected.promise.then(() => route.continue()));
    await page.getByText(/^as of/).waitFor();
    await page.getByText(/^silent for/).waitFor();
    reconnected.resolve();
    await page.getByText(/^live,/).waitFor();
  });

  test('words an assumed failure as a prediction, and a real one as a fact', async (t) => {
    shop.machines.bob?.powerOff();
    await shop.runs({ db: 'carol', reports: 'carol' });
    for (const path of ['#/shop', '#/shop/what-if?down=carol']) {
      const { page } = await logIn(t, path);
      await page
        .getByText(/^In that case: .*carol would be lost/)
        .first()
        .waitFor();
      const text = await page.getByRole('main').textContent();
      doesNotMatch(text, /carol is lost/);
      match(text, /bob is lost, last seen/);
    }
  });
});
