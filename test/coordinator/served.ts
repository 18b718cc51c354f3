/** `holdfast serve` as a process, with the cluster `shop`, for tests of its sockets, files and output. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buildCoordinator } from '../../scripts/build-coordinator.ts';
import { repoRoot } from '../lab/tools/paths.ts';
import { until } from '../lab/tools/until.ts';
import { readAnswer } from './answer.ts';
import { documentOf } from './harness.ts';

const SCRIPT = `
  import { serve } from ${JSON.stringify(join(repoRoot, 'cli/machine/serve.ts'))};
  const { primary, ...options } = JSON.parse(process.argv[1]);
  process.exitCode = await serve({ ...options, standbyOf: primary && { url: new URL(primary) } });
`;

/** @param options with `primary` it is a standby of that URL, and has no cluster. */
export async function startServed(options: { tls?: { allowsHttp: true }; primary?: string } = {}) {
  const dir = await mkdtemp(join(tmpdir(), 'holdfast-served-'));
  const data = join(dir, 'data');
  const coordinatorDir = process.env.HOLDFAST_TEST_WORKER ?? join(dir, 'coordinator');
  if (process.env.HOLDFAST_TEST_WORKER === undefined) await buildCoordinator(coordinatorDir);
  const argument = JSON.stringify({ listen: '127.0.0.1:0', data, coordinatorDir, ...options });
  const env = { ...process.env, HOLDFAST_REQUESTS_PER_MINUTE: '0' };
  const child = spawn(
    'setpriv',
    ['--pdeathsig', 'KILL', process.execPath, '--input-type=module', '-e', SCRIPT, argument],
    { env },
  );
  const closed = once(child, 'close');
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  const port = Number(
    await until(() => /ready on \S+:(\d+) /.exec(output)?.[1], { deadlineMs: 120_000, what: 'serve' }),
  );
  const origin = `http://127.0.0.1:${port}`;
  const token = (await readFile(join(data, 'admin.token'), 'utf8')).trim();

  async function admin(method: string, path: string, body?: unknown) {
    const headers = { authorization: `Bearer ${token}`, 'if-match': '*' };
    const text = typeof body === 'string' ? body : JSON.stringify(body);
    return await readAnswer(await fetch(origin + path, { method, headers, body: text }));
  }
  if (options.primary === undefined) {
    await admin('POST', '/v1/clusters', { name: 'shop' });
    await admin('PUT', '/v1/clusters/shop/config', documentOf('shop', ['alice', 'bob']));
  }
  return {
    origin,
    port,
    token,
    admin,
    output: () => output,
    /** The contents of all databases. */
    async stored(): Promise<Buffer> {
      const entries = await readdir(join(data, 'objects'), { recursive: true, withFileTypes: true });
      const files = entries.filter((entry) => entry.isFile());
      return Buffer.concat(await Promise.all(files.map(({ parentPath, name }) => readFile(join(parentPath, name)))));
    },
    async close() {
      child.kill();
      await closed;
      await rm(dir, { recursive: true, force: true });
    },
  };
}

const NAMES: Readonly<Record<string, string>> = { cluster: 'shop', group: 'web', node: 'alice' };

/** Fills a route's path with `given`, or else with the names in that cluster. */
export const filledPath = (path: string, given: Readonly<Record<string, string>> = {}) =>
  path.replaceAll(/:(\w+)/g, (_, name: string) => given[name] ?? NAMES[name] ?? 'none');
