/** What users type or paste is shown as they wrote it, on the dashboard and on /status. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { after, before, describe, test } from 'node:test';
import type { Page } from 'playwright-core';
import { ADMIN_TOKEN, type Coordinator, documentOf, PATIENT_MS, startCoordinator } from '../coordinator/harness.ts';
import { browserUnavailable, Chromium } from './browser.ts';

const TEXT = "BEGIN **all** of `true` <i>it's</i> &amp; $HOME at 2027-13-01T25:00Z or 2026-03-04T05:06:07.000Z";

describe('users’ text', { skip: browserUnavailable() ?? false }, () => {
  let coordinator: Coordinator;
  let chromium: Chromium;

  before(async () => {
    [coordinator, chromium] = await Promise.all([startCoordinator(), Chromium.start()]);
    await coordinator.createCluster('shop', documentOf('shop', ['alice', 'bob']));
    await coordinator.joinOwner('shop', 'alice', PATIENT_MS);
    await coordinator.join('shop', 'bob');
    for (const action of ['groups/web/pause', 'nodes/bob/maintenance'])
      equal((await coordinator.admin('POST', `/v1/clusters/shop/${action}`, { reason: TEXT })).status, 200);
  });
  after(async () => {
    await chromium?.close();
    await coordinator?.close();
  });

  async function logIn(path: string, token = ADMIN_TOKEN): Promise<Page> {
    const { page } = await chromium.open(coordinator.origin + path);
    await page.getByLabel('Cluster').fill(' shop ');
    await page.getByLabel('Token').fill(token);
    await page.getByRole('button', { name: 'Log in' }).click();
    return page;
  }

  for (const path of ['/#/shop', '/#/shop/groups/web', '/status'])
    test(`a reason is shown as written: ${path}`, async () => {
      const page = await logIn(path);
      await page.getByText('BEGIN').first().waitFor();
      const shown = await page.locator('main').textContent();
      ok(shown?.replaceAll(TEXT, '').includes('BEGIN') === false, String(shown));
      ok(!shown.replaceAll(TEXT, '').includes('`'), shown);
      if (path.includes('groups')) await page.locator('code', { hasText: 'holdfast node ready bob' }).waitFor();
      await page.close();
    });

  for (const path of ['/', '/status'])
    test(`a token may be pasted with quotes and invisible characters, but not masked: ${path}`, async () => {
      const page = await logIn(path, 'hfa1_••••');
      await page.getByRole('alert').getByText('copy it again').waitFor();
      await page.getByLabel('Token').fill(`\u00a0“${ADMIN_TOKEN}\u200b” `);
      await page.getByRole('button', { name: 'Log in' }).click();
      await page.getByText('BEGIN').first().waitFor();
      await page.close();
    });

  test('a cluster name that cannot exist is refused in the form', async () => {
    const { page } = await chromium.open(`${coordinator.origin}/status`);
    await page.getByLabel('Cluster').fill('shop.');
    await page.getByLabel('Token').fill(ADMIN_TOKEN);
    await page.getByRole('button', { name: 'Log in' }).click();
    await page.getByRole('alert').getByText('Enter only the cluster’s name').waitFor();
    await page.close();
  });

  test('a login redirect of a proxy is reported as an expired session', async () => {
    const page = await logIn('/#/shop');
    await page.getByText('BEGIN').first().waitFor();
    const location = 'http://login.invalid/cdn-cgi/access/login';
    await page.route('**/v1/**', (route) => route.fulfill({ status: 302, headers: { location } }));
    await page.reload();
    await page.getByText('has expired. Reload the page.').first().waitFor();
    await page.close();
  });

  test('a shell reads a field as one word of the command that is shown', async () => {
    const page = await logIn('/#/shop/alerts');
    const dialog = page.getByRole('dialog');
    for (const [tab, name, field] of [
      ['Access', /token …/, 'Name'],
      ['Alerts', /receiver …/, 'URL'],
    ] as const) {
      await page.getByRole('link', { name: tab }).click();
      await page.getByRole('button', { name }).click();
      await dialog.getByLabel(field, { exact: true }).fill(TEXT);
      const command = await dialog.locator('code', { hasText: 'BEGIN' }).textContent();
      const words = execFileSync('sh', ['-c', `printf '%s\\n' ${command}`], { encoding: 'utf8' }).split('\n');
      deepEqual(words.slice(2, 4), ['create', TEXT]);
      await dialog.getByRole('button', { name: 'Dismiss' }).click();
    }
    await page.close();
  });
});
