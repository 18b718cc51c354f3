import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { IpBatch, outcomesOf } from './ip-batch.ts';
import type { RunResult } from './process.ts';
import { until } from './testing/system.ts';

const directory = mkdtempSync(join(tmpdir(), 'holdfast-ip-'));
after(() => rmSync(directory, { recursive: true, force: true }));

/** A fake `ip` that records its arguments and input, and waits while the file `hold` exists. */
function fakeIp(name: string): { batch: IpBatch; calls: () => string[]; hold: (yes: boolean) => void } {
  const [program, log, gate] = [name, `${name}.log`, `${name}.hold`].map((file) => join(directory, file));
  ok(program !== undefined && log !== undefined && gate !== undefined);
  const script = `#!/bin/sh\necho "$*" >> ${log}\n[ "$1" = -force ] && cat >> ${log}\nwhile [ -e ${gate} ]; do sleep 0.01; done\n`;
  writeFileSync(program, script);
  chmodSync(program, 0o755);
  writeFileSync(log, '');
  return {
    batch: new IpBatch(program),
    calls: () => readFileSync(log, 'utf8').trim().split('\n').filter(Boolean),
    hold: (yes) => (yes ? writeFileSync(gate, '') : rmSync(gate)),
  };
}

const add = (n: number) => ['address', 'add', `192.0.2.${n}/32`, 'dev', 'lan0'];
const line = (n: number) => add(n).join(' ');

test('commands queued while a process runs share the next one, in order', async () => {
  const { batch, calls, hold } = fakeIp('shared');
  hold(true);
  const first = batch.run(add(1));
  await until('the first process runs', () => calls().length === 1);
  const others = [2, 3, 4].map((n) => batch.run(add(n)));
  hold(false);
  deepEqual(await Promise.all([first, ...others]), Array(4).fill({ ok: true }));
  deepEqual(calls(), [line(1), '-force -batch -', line(2), line(3), line(4)]);
});

test('a command with an argument that ip would split is refused and not run', async () => {
  const { batch, calls } = fakeIp('words');
  const outcomes = await Promise.all(
    ['a\nnetns exec x sh', 'a b', '"', "'", '\\', '#', ''].map((word) => batch.run([...add(1), word])),
  );
  deepEqual(new Set(outcomes.map(({ ok }) => ok)), new Set([false]));
  deepEqual(calls(), []);
});

test('a command that is aborted before the process starts is skipped, and the others run', async () => {
  const { batch, calls } = fakeIp('called-off');
  const called = new AbortController();
  const both = [batch.run(add(1), { signal: called.signal }), batch.run(add(2))];
  called.abort();
  const [off, on] = await Promise.all(both);
  equal(off?.ok, false);
  deepEqual(on, { ok: true });
  deepEqual(calls(), [line(2)]);
});

test('the process is killed when all its commands are aborted', async () => {
  const { batch, calls, hold } = fakeIp('all-off');
  hold(true);
  const called = new AbortController();
  const all = [1, 2].map((n) => batch.run(add(n), { signal: called.signal }));
  await until('the process runs', () => calls().length === 3);
  called.abort();
  for (const outcome of await Promise.all(all)) match(outcome.ok ? '' : outcome.reason, /before ip had ended/);
  hold(false);
});

test('each command gets its own error', () => {
  const result = (output: string, code: number) => ({ output, code, signal: null }) as RunResult;
  const errorLines = [
    'Error: ipv4: Address already assigned.',
    'Command failed -:2',
    'Cannot find device "nope"',
    'Command failed -:3',
  ];
  deepEqual(outcomesOf(result(`${errorLines.join('\n')}\n`, 1), 4), [
    { ok: true },
    { ok: false, reason: 'Error: ipv4: Address already assigned.' },
    { ok: false, reason: 'Cannot find device "nope"' },
    { ok: true },
  ]);
  // an unknown keyword aborts the batch, so its progress is unknown
  const ended = outcomesOf(result('Command failed -:1\nError: argument "x" is wrong\n', 1), 3);
  deepEqual(ended.slice(1), Array(2).fill({ ok: false, reason: 'Error: argument "x" is wrong' }));
});
