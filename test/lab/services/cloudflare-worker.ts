/**
 * The Worker on miniflare with Cloudflare's bindings: node cloudflare-worker.ts PORT ADMIN_TOKEN_SHA256. Prints `ready`,
 * and then the body of each outbound request, which it answers itself.
 */
import { mkdtemp } from 'node:fs/promises';
import { Miniflare, Response } from 'miniflare';
import { workerOptions } from '../../coordinator/worker.ts';

const [port = '', ADMIN_TOKEN_SHA256 = ''] = process.argv.slice(2);
const options = await workerOptions({
  adminToken: '',
  vars: { ADMIN_TOKEN_SHA256, CLOUDFLARE_PLAN: 'free' },
  dir: await mkdtemp('/srv/worker-'),
  sleeps: true,
  outboundService: async (request) => {
    process.stdout.write(`${await request.text()}\n`);
    return new Response(null, { status: 204 });
  },
});
await new Miniflare({ ...options, port: Number(port) }).ready;
process.stdout.write('ready\n');
