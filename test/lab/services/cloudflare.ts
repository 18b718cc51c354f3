/** A stand-in for wrangler and Cloudflare, so that the manual's steps can be typed. test/deploy.test.ts runs the real wrangler. */
import { join } from 'node:path';
import type { Host } from '../hosts/host.ts';
import type { Lab } from '../hosts/lab.ts';
import { repoRoot } from '../tools/paths.ts';
import { until } from '../tools/until.ts';
import { authorityFile, tlsProxy } from './tls-proxy.ts';

const SECRET = '/run/worker/ADMIN_TOKEN_SHA256';

const NPX = `#!/bin/sh
case "$*" in
  'wrangler login') ;;
  'wrangler deploy') mkdir /run/worker ;;
  'wrangler secret put ADMIN_TOKEN_SHA256') cat >${SECRET} ;;
  *) echo "unknown: npx $*"; exit 1 ;;
esac
`;

export interface Deployment {
  readonly url: string;
  /** The bodies of the webhook requests so far. */
  readonly notices: readonly string[];
}

export async function offerWrangler(host: Host): Promise<void> {
  await host.writeFile('/usr/local/bin/npx', NPX, 0o755);
}

/** Runs the Worker with the secret that was set on `admin`, behind a certificate that every host trusts. */
export async function startDeployment(lab: Lab, admin: Host): Promise<Deployment> {
  const { url } = await tlsProxy(lab);
  for (const host of lab.hosts.values())
    await host.mustExec(['cp', authorityFile, '/etc/ssl/certs/ca-certificates.crt']);
  const secret = (await admin.readFile(SECRET)).trim();
  const lines: string[] = [];
  await lab.arbiter.spawn([process.execPath, join(import.meta.dirname, 'cloudflare-worker.ts'), '8443', secret], {
    env: { HOLDFAST_TEST_WORKER: join(repoRoot, 'dist/coordinator') },
    onLine: (line) => lines.push(line),
  });
  await until(() => lines.shift() === 'ready', { deadlineMs: 60_000, what: 'the Worker to start' });
  return { url, notices: lines };
}
