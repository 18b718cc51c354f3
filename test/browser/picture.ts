/** Takes the picture in docs/get-started.md again, of a cluster that has just had a failover: `node test/browser/picture.ts`. */
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { startPlayground } from '../../playground/index.ts';
import { repoRoot } from '../lab/tools/paths.ts';
import { Chromium } from './browser.ts';

const SIZE = { width: 1100, height: 690 };

const shop = await startPlayground();
const chromium = await Chromium.start();
try {
  await shop.runs({ web: 'alice', db: 'bob', reports: 'carol' });
  shop.machines.alice?.powerOff();
  await shop.runs({ web: 'bob' });
  shop.machines.alice?.powerOn();
  const { page } = await chromium.open(`${shop.url}/#/shop`, { viewport: SIZE, deviceScaleFactor: 1.5 });
  await page.getByLabel('Token').fill(shop.token);
  await page.getByRole('button', { name: 'Log in' }).click();
  const web = page.getByRole('row').filter({ hasText: 'web' });
  await web.getByRole('cell').first().getByText('is next').waitFor();
  await page.getByText('would go to alice').first().waitFor();
  await mkdir(join(repoRoot, 'docs/images'), { recursive: true });
  await page.screenshot({ path: join(repoRoot, 'docs/images/dashboard.png'), fullPage: true });
} finally {
  await chromium.close();
  await shop.close();
}
