import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { type RunOptions, run } from './process.ts';
import { isAlive, keeperProgram, noCgroups, testCgroups, until } from './testing/system.ts';

const directory = mkdtempSync(join(tmpdir(), 'holdfast-run-'));
after(() => rmSync(directory, { recursive: true, force: true }));

const plain: RunOptions = { env: { PATH: '/usr/bin:/bin' }, timeoutMs: 60_000 };
const sh = (script: string, options: Partial<RunOptions> = {}) =>
  run(['/bin/sh', '-c', script], { ...plain, ...options });
const pidIn = (name: string) => Number(readFileSync(join(directory, name), 'utf8'));

test('the result has the exit code and the output, including standard error', async () => {
  const result = await sh('echo out; echo err >&2; exit 7');
  assert.equal(result.code, 7);
  assert.match(result.output, /out/);
  assert.match(result.output, /err/);
  assert.equal(result.stdout, '');
  assert.equal((await sh('kill -TERM $$')).signal, 'SIGTERM');
});

test('the environment is exactly what was given', async () => {
  process.env.NODE_OPTIONS_FOR_TEST = 'leak';
  const result = await run(['/usr/bin/env'], { ...plain, env: { ONE: '1', EMPTY: '', 'odd value': 'a b' } });
  assert.deepEqual(result.output.trim().split('\n').sort(), ['EMPTY=', 'ONE=1', 'odd value=a b']);
});

test('the end of a long output is kept, whole characters only', async () => {
  const result = await sh('i=0; while [ $i -lt 5000 ]; do echo "line $i ä"; i=$((i+1)); done', { outputLimit: 100 });
  assert.ok(Buffer.byteLength(result.output) <= 100);
  assert.ok(result.output.endsWith('line 4999 ä\n'));
  assert.ok(!result.output.includes('\ufffd'));
});

test('all output written before the exit is kept, even a full pipe', async () => {
  for (let round = 0; round < 20; round += 1) {
    const result = await sh('head -c 300000 /dev/zero | tr "\\0" x; echo end', { stdoutLimit: 1_000_000 });
    assert.equal(result.stdout.length, 300_004);
    assert.ok(!result.truncated);
  }
  assert.ok((await sh('head -c 300000 /dev/zero', { stdoutLimit: 1_000 })).truncated);
});

test('a start that leaves a daemon holding its standard output does not hang', async () => {
  const result = await sh(`sleep 60 & echo $! > ${directory}/daemon; echo started`);
  assert.equal(result.code, 0);
  assert.equal(result.output, 'started\n');
  assert.ok(isAlive(pidIn('daemon')));
  process.kill(pidIn('daemon'), 'SIGKILL');
});

test('at the time-out the process and its children are killed', async () => {
  const result = await sh(`sleep 60 & echo $! > ${directory}/child; wait`, { timeoutMs: 3_000 });
  assert.ok(result.timedOut && !result.aborted && !result.unkillable);
  await until('the child is gone', () => !isAlive(pidIn('child')));
});

test('an abort kills the process, and an earlier abort prevents its start', async () => {
  const abort = new AbortController();
  const running = sh(`echo $$ > ${directory}/aborted; sleep 60`, { signal: abort.signal });
  await until('it runs', () => existsSync(join(directory, 'aborted')) && pidIn('aborted') > 0);
  abort.abort();
  assert.ok((await running).aborted);
  await until('it is gone', () => !isAlive(pidIn('aborted')));
  const never = await sh(`touch ${directory}/never`, { signal: abort.signal });
  assert.ok(never.aborted);
  assert.ok(!existsSync(join(directory, 'never')));
});

test('a failure to start is returned, not thrown', async () => {
  assert.match((await run(['ip'], plain)).notStarted ?? '', /not an absolute path/);
  assert.match((await run(['/no/such'], plain)).notStarted ?? '', /does not exist/);
  assert.match((await run(['/etc/passwd'], plain)).notStarted ?? '', /EACCES/);
});

for (const kept of [false, true])
  test(kept ? 'in a cgroup, with keepers' : 'in a cgroup', { skip: noCgroups() }, async (t) => {
    const group = testCgroups().group('run');
    const keeper = kept ? keeperProgram() : undefined;

    await t.test('the program is in it from its first instruction, and values are no shell', async () => {
      const cgroup = group.operation();
      const result = await run(['/bin/sh', '-c', 'cat /proc/self/cgroup; echo "$1"', 'sh', '$(id) "; exit 3'], {
        ...plain,
        cgroup: cgroup.path,
        keeper,
      });
      assert.equal(result.code, 0, result.output);
      assert.ok(cgroup.path.endsWith(/^0::(.*)$/m.exec(result.output)?.[1] ?? 'nowhere'), result.output);
      assert.ok(result.output.endsWith('$(id) "; exit 3\n'));
      assert.ok(cgroup.remove());
    });

    await t.test('a program has no protection from the out-of-memory killer, whatever this process has', async () => {
      const own = '/proc/self/oom_score_adj';
      const before = readFileSync(own, 'utf8');
      writeFileSync(own, '300');
      try {
        const cgroup = group.operation();
        const result = await sh(`cat ${own}`, { cgroup: cgroup.path, keeper });
        assert.equal(result.output, '0\n');
        assert.ok(cgroup.remove());
      } finally {
        writeFileSync(own, before);
      }
    });

    await t.test('a cgroup that is gone runs nothing (a guard that removed it has the last word)', async () => {
      const cgroup = group.operation();
      cgroup.remove();
      const result = await sh(`touch ${directory}/late`, { cgroup: cgroup.path, keeper });
      assert.match(result.notStarted ?? '', /cannot enter the cgroup/);
      assert.ok(!existsSync(join(directory, 'late')));
    });

    await t.test('at the time-out even what made a session of its own is killed', async () => {
      const cgroup = group.operation();
      const script = `setsid sh -c 'echo $$ > ${directory}/runaway; exec sleep 60' & wait; sleep 60`;
      const result = await sh(script, { cgroup: cgroup.path, keeper, timeoutMs: 3_000 });
      assert.ok(result.timedOut);
      assert.ok(!isAlive(pidIn('runaway')));
      assert.ok(!cgroup.populated());
      assert.ok(cgroup.remove());
    });
  });

test('with keepers', { skip: noCgroups() }, async (t) => {
  const group = testCgroups().group('kept');
  const keeper = keeperProgram();
  const kept = (script: string, cgroup: string, options: Partial<RunOptions> = {}) =>
    sh(script, { cgroup, keeper, ...options });

  await t.test('the end of the program comes back, and nothing stays when it has left nothing', async () => {
    const cgroup = group.operation();
    assert.equal((await kept('exit 7', cgroup.path)).code, 7);
    assert.equal((await kept('kill -TERM $$', cgroup.path)).signal, 'SIGTERM');
    assert.ok(cgroup.remove(), 'at once');
  });

  await t.test('a daemon goes on behind its start; what is in its cgroup is named, without the keepers', async () => {
    const cgroup = group.resource('daemon');
    cgroup.create();
    const result = await kept(`setsid sleep 60 & echo $! > ${directory}/kept; echo started`, cgroup.path);
    assert.deepEqual([result.code, result.output], [0, 'started\n']);
    await until('it is what it will be', () => cgroup.processNames().join() === `sleep (${pidIn('kept')})`);
    process.kill(pidIn('kept'), 'SIGKILL');
    assert.ok(await cgroup.waitEmpty(60_000));
    assert.ok(cgroup.remove());
  });

  await t.test('at the time-out what has left the cgroup is killed too, and is named until then', async () => {
    const [cgroup, session] = [group.operation(), group.resource('session')];
    session.create();
    const script = `echo 0 > ${session.path}/cgroup.procs; echo $$ > ${directory}/left; exec setsid sleep 60`;
    const running = kept(`(sh -c '${script}') & wait`, cgroup.path, { timeoutMs: 3_000 });
    const known = () => existsSync(join(directory, 'left'));
    await until('it has left', () => known() && cgroup.processNames().includes(`sleep (${pidIn('left')})`));
    assert.ok((await running).timedOut);
    assert.ok(!isAlive(pidIn('left')));
    assert.ok(!cgroup.populated());
    assert.ok(cgroup.remove() && session.remove());
  });

  await t.test('a program of a version without keepers is reported with a fix', async () => {
    const old = join(directory, 'old');
    writeFileSync(old, `#!/bin/sh\necho "holdfast-guard: unrecognized option '--keep'" >&2; exit 2\n`, { mode: 0o755 });
    const result = await sh('exit 0', { cgroup: group.operation().path, keeper: old });
    assert.match(result.notStarted ?? '', /older than this agent; install both/);
  });
});
