/** What Cloudflare would be given: wrangler accepts the configuration and builds the Worker, without a network. */
import { equal, match } from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createTestHarness } from 'wrangler';
import { repoRoot } from './lab/tools/paths.ts';

// read when the harness starts: without them it asks the network for a location and for updates
Object.assign(process.env, {
  WRANGLER_SEND_METRICS: 'false',
  WRANGLER_HIDE_BANNER: 'true',
  CLOUDFLARE_CF_FETCH_ENABLED: 'false',
});

/**
 * In a tree as it is after `git clone` and `npm install`: nothing is built.
 * @param more added to wrangler.toml.
 * @returns what `npx wrangler deploy --dry-run` says, and the directory with the Worker that it made.
 */
async function dryRun(t: TestContext, more: string): Promise<{ text: string; out: string }> {
  const dir = mkdtempSync(join(tmpdir(), 'holdfast-deploy-'));
  t.after(() => rmSync(dir, { recursive: true }));
  for (const part of ['worker', 'schemas', 'messages', 'scripts', 'package.json'])
    cpSync(join(repoRoot, part), join(dir, part), {
      recursive: true,
      filter: (path) => path !== join(repoRoot, 'worker/openapi.json'),
    });
  symlinkSync(join(repoRoot, 'node_modules'), join(dir, 'node_modules'));
  writeFileSync(join(dir, 'wrangler.toml'), `${readFileSync(join(repoRoot, 'wrangler.toml'), 'utf8')}\n${more}`);
  const { code, text } = await new Promise<{ code: number; text: string }>((done) => {
    const env = { ...process.env, CI: 'true' };
    const args = ['wrangler', 'deploy', '--dry-run', '--outdir', 'out'];
    execFile('npx', args, { cwd: dir, env, timeout: 120_000 }, (error, stdout, stderr) =>
      done({ code: error === null ? 0 : 1, text: stdout + stderr }),
    );
  });
  equal(code, 0, text);
  return { text, out: join(dir, 'out') };
}

test('wrangler deploy --dry-run makes a Worker that runs, with the custom domain from docs/coordinator.md', async (t) => {
  const guide = readFileSync(join(repoRoot, 'docs/coordinator.md'), 'utf8');
  const domain = /^ *\[\[routes\]\]\n[^`]*/m.exec(guide)?.[0] ?? '';
  match(domain, /custom_domain = true/);
  const { text, out } = await dryRun(t, domain);
  for (const name of ['Cluster', 'Registry', 'Webhooks'])
    match(text, new RegExp(`${name.toUpperCase()} \\(${name}\\)`));
  match(text, /USAGE \(UsageLedger\)/);
  const server = createTestHarness({
    workers: [{ configPath: join(repoRoot, 'wrangler.toml'), prebuiltWorkerDir: out }],
  });
  t.after(() => server.close());
  const { url } = await server.listen();
  const described = await (await fetch(new URL('/openapi.json', url))).json();
  equal(described.openapi, '3.1.0');
});
