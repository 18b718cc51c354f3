/** `npm run play`: a cluster to play with, in the browser. It ends with Ctrl-C, and leaves nothing. */
import { spawn } from 'node:child_process';
import { join, resolve } from 'node:path';
import { startPlayground } from './index.ts';
import { servePage } from './page.ts';

// all components end with this process and delete their data
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit());

console.log('Starting a coordinator and three simulated machines …');
const shop = await startPlayground();
const { url } = await servePage(shop);
const root = resolve(import.meta.dirname, '..');
const settings = `HOLDFAST_URL=${shop.url} HOLDFAST_CLUSTER=${shop.cluster} HOLDFAST_TOKEN=${shop.token}`;
console.log(`
  ${url}

  1. Switch off alice's power, at the top of the page. Within seconds web runs on bob.
  2. Open Incidents to see what happened, and why bob took over.
  3. Switch alice on again. Then pull bob's cable, or switch off the coordinator.

The page names the command for whatever it does. To try them, paste this line into another terminal:

holdfast() { ${settings} "${process.execPath}" "${join(root, 'cli/main.ts')}" "$@"; }

Ctrl-C ends it.`);
openBrowser(url);

/** Does nothing without a desktop. */
function openBrowser(url: string): void {
  const { DISPLAY, WAYLAND_DISPLAY } = process.env;
  const isMac = process.platform === 'darwin';
  if (!isMac && !DISPLAY && !WAYLAND_DISPLAY) return;
  spawn(isMac ? 'open' : 'xdg-open', [url], { stdio: 'ignore', detached: true })
    // the user can still open the printed address
    .on('error', () => undefined)
    .unref();
}
