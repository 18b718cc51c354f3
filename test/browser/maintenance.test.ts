/** The page during planned work on a node. */
import { doesNotMatch, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { startPlayground } from '../../playground/index.ts';
import { documentOf } from '../coordinator/harness.ts';
import { browserUnavailable, Chromium } from './browser.ts';

test('the page follows the maintenance slot', { skip: browserUnavailable() ?? false }, async (t) => {
  const document = documentOf('shop', ['alice', 'bob']);
  const [shop, chromium] = await Promise.all([startPlayground({ document }), Chromium.start()]);
  t.after(() => Promise.all([chromium.close(), shop.close()]));
  await shop.runs({ web: 'alice' });
  await shop.until(({ groups }) => groups.web?.outage?.survives === true, 'the vote of bob');
  const window = await chromium.open(`${shop.url}/#/shop`);
  const { page } = window;
  const press = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  const shows = (text: string | RegExp) => page.getByText(text).first().waitFor();
  const lacks = async (text: RegExp) => doesNotMatch(await page.getByRole('main').textContent(), text);
  await page.getByLabel('Token').fill(shop.token);
  await press('Log in');

  await t.test('an open drain dialog requires consent once the successor has left', async () => {
    await press('alice');
    await press('Drain it …');
    await page.getByRole('dialog').getByText('would go to bob').waitFor();
    await shop.call('POST', 'nodes/bob/slot', { id: 'one', reboot: true, reason: '**new** kernel' });
    await page.getByLabel('Continue although web would not be served').waitFor();
    await window.isAccessible();
    await press('Dismiss');
  });

  await t.test('it names the order, and does not invite a reboot during the work', async () => {
    await shop.until(({ slot }) => slot?.phase === 'held', 'the drain');
    await shows(/drain of bob, ordered by administrator at .*: \*\*new\*\* kernel/);
    await lacks(/may be rebooted/);
  });

  await t.test('a planned reboot needs no repair, and the slot of failed work can be freed', async () => {
    shop.machines.bob?.powerOff();
    await shows('A reboot is planned.');
    await shop.call('POST', 'nodes/bob/slot/release', { id: 'one', result: 'failed' });
    await shows('Check the machine');
    await press('Free the slot …');
    await press('It is ready');
    await page.getByRole('dialog').waitFor({ state: 'detached' });
    equal((await shop.status()).slot, undefined);
  });

  await t.test('the audit log does not show the end of a roll as the removal of a node', async () => {
    await shop.call('DELETE', 'nodes/bob/slot/last');
    await page.getByRole('link', { name: 'Access' }).click();
    await shows('cleared the maintenance result of bob');
    await lacks(/removed bob/);
  });
});
