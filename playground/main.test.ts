/** `npm run play` as a user runs it, without a browser. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';

const dir = mkdtempSync(join(tmpdir(), 'hf-play-'));
const { DISPLAY: _x, WAYLAND_DISPLAY: _wayland, ...env } = process.env;
const play = spawn(process.execPath, [join(import.meta.dirname, 'main.ts')], {
  env: { ...env, TMPDIR: dir },
  stdio: ['ignore', 'pipe', 'inherit'],
});
after(() => {
  play.kill('SIGKILL');
  rmSync(dir, { recursive: true, force: true });
});

test('one address shows the cluster, logged in and with switches, and Ctrl-C leaves nothing', async () => {
  let output = '';
  for await (const text of play.stdout.setEncoding('utf8')) {
    output += text;
    if (output.includes('Ctrl-C ends')) break;
  }
  const [address = ''] = /http:\S+/.exec(output) ?? [];
  const html = await (await fetch(address)).text();
  const [, cluster, token] = /data-cluster="(\w+)" data-token="([\w-]+)"/.exec(html) ?? [];
  const [, switches = ''] = /src="([^"]+switches[^"]+)"/.exec(html) ?? [];
  match(await (await fetch(new URL(switches, address))).text(), /logIn\(cluster, token\)/);
  const status = await fetch(new URL(`v1/clusters/${cluster}/status`, address), {
    headers: { authorization: `Bearer ${token}` },
  });
  deepEqual(Object.keys((await status.json()).nodes), ['alice', 'bob', 'carol']);
  const [command = ''] = /^holdfast\(\) .*$/m.exec(output) ?? [];
  match(execFileSync('sh', ['-c', `${command}\nholdfast config get`], { encoding: 'utf8' }), /^cluster: shop/);
  play.kill('SIGINT');
  equal((await once(play, 'exit'))[0], 0);
  deepEqual(readdirSync(dir), []);
});
