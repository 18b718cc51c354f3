/** Cloudflare's stand-in (test/cloudflare/) on the arbiter, so that the manual's `npm run deploy` can be typed. */
import { join } from 'node:path';
import { certificateIn, cloneCommand, HOST_NAMES, wranglerEnv } from '../../cloudflare/index.ts';
import type { Host } from '../hosts/host.ts';
import type { Lab } from '../hosts/lab.ts';
import { repoRoot } from '../tools/paths.ts';
import { until } from '../tools/until.ts';

const DIR = '/srv/cloudflare';

/**
 * Every host resolves and trusts the Worker's name, and `admin` gets a clone in /root.
 * @returns wrangler's environment, and the bodies of the webhook requests so far.
 */
export async function offerCloudflare(lab: Lab, admin: Host) {
  const address = lab.arbiter.address('uplink');
  const lines: string[] = [];
  await lab.arbiter.spawn([process.execPath, join(repoRoot, 'test/cloudflare/main.ts'), DIR, address], {
    onLine: (line) => lines.push(line),
  });
  await until(() => lines.shift() === 'ready', { deadlineMs: 60_000, what: 'the stand-in to start' });
  const certificate = await lab.arbiter.readFile(certificateIn(DIR));
  for (const host of lab.hosts.values()) {
    await host.writeFile('/etc/ssl/certs/ca-certificates.crt', certificate, 0o644);
    await host.writeFile(
      '/etc/hosts',
      `${await host.readFile('/etc/hosts')}${address} ${HOST_NAMES.join(' ')}\n`,
      0o644,
    );
  }
  await admin.mustExec(cloneCommand('/root'));
  return { env: wranglerEnv(address), notices: lines };
}
