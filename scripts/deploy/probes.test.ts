import { rejects } from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, test } from 'node:test';
import { EXIT } from '../../cli/exit.ts';
import { processIo } from '../../cli/io.ts';
import { Probes } from './probes.ts';

const SERVICE_TOKEN = { CF_ACCESS_CLIENT_ID: 'id.access', CF_ACCESS_CLIENT_SECRET: 'secret' };

const behindAccess = createServer(({ headers }, response) => {
  if (headers['cf-access-client-secret'] === 'secret') response.end('{"status":"ok","deployment":"current"}');
  else response.writeHead(302, { server: 'cloudflare', location: '/cdn-cgi/access/login' }).end();
});
await once(behindAccess.listen(0, '127.0.0.1'), 'listening');
after(() => behindAccess.close());

const url = `http://127.0.0.1:${(behindAccess.address() as AddressInfo).port}`;
const probes = (env: object) => new Probes(url, 0, { ...processIo(), env: { HOME: '/nonexistent', ...env } });

test('behind Cloudflare Access, the probe needs a service token', async () => {
  await rejects(probes({}).waitUntilReady('current'), { exit: EXIT.notAllowed, message: /Access/ });
  await probes(SERVICE_TOKEN).waitUntilReady('current');
});

test('the wait for a deployment has a deadline', () =>
  rejects(probes(SERVICE_TOKEN).waitUntilReady('next'), { exit: EXIT.timedOut }));
