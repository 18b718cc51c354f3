import { equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ADMIN_TOKEN, documentOf, PATIENT_MS, startCoordinator } from '../coordinator/harness.ts';
import { browserUnavailable, Chromium } from './browser.ts';

test('the page drains the last node of a group only with explicit consent', {
  skip: browserUnavailable() ?? false,
}, async (t) => {
  const [coordinator, chromium] = await Promise.all([startCoordinator(), Chromium.start()]);
  t.after(() => Promise.all([chromium.close(), coordinator.close()]));
  await coordinator.createCluster('shop', documentOf('shop', ['alice', 'bob']));
  await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
  const { page } = await chromium.open(`${coordinator.origin}/#/shop`);
  const press = (name: string) => page.getByRole('button', { name, exact: true }).first().click();
  let drains = 0;
  page.on('request', (request) => {
    if (request.url().endsWith('/standby')) drains += 1;
  });
  await page.getByLabel('Token').fill(ADMIN_TOKEN);
  await press('Log in');
  await press('alice');
  await press('Drain it …');
  const consent = page.getByLabel('Continue although web would not be served');
  await consent.waitFor();
  await press('Drain alice');
  await consent.check();
  equal(drains, 0);
  await press('Drain alice');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  equal(drains, 1);
});
