import { deepEqual } from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { readIp } from './ip-read.ts';

/** Starts a read that answers after `release()`, and advances the mocked clock by `afterMs`. */
async function stalledRead(t, afterMs: number) {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-ip-'));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  const [started, released] = [join(directory, 'started'), join(directory, 'released')];
  t.mock.timers.enable({ apis: ['setTimeout'] });
  const script = 'touch "$0"; while [ -e "$0" ] && [ ! -e "$1" ]; do sleep 0.01; done; echo []';
  const read = readIp(['/bin/sh', '-c', script, started, released]);
  while (!existsSync(started)) await nextTurn(undefined, { signal: t.signal });
  t.mock.timers.tick(afterMs);
  t.mock.timers.reset();
  return { read, release: () => writeFileSync(released, '') };
}

test('a read may take as long as the monitor of a virtual IP', { timeout: 60_000 }, async (t) => {
  const { read, release } = await stalledRead(t, 19_999);
  release();
  deepEqual(await read, { ok: true, stdout: '[]\n' });
});

test('a read that hangs fails, and the reason names the time-out', { timeout: 60_000 }, async (t) => {
  const { read } = await stalledRead(t, 20_000);
  deepEqual(await read, { ok: false, reason: 'no answer from ip within 20000 ms' });
});
