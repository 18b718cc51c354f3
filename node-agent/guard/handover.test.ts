/**
 * A guard takes over from another one, of another build or of a release: the state carries over, nothing is
 * touched, and there is always one that guards.
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync } from 'node:fs';
import { createConnection } from 'node:net';
import { join } from 'node:path';
import { before, describe, it, type TestContext } from 'node:test';
import { RELEASES, releaseUnavailable } from '../../test/lab/product/released.ts';
import { bootMs } from '../system/index.ts';
import { compile, compileGuard } from '../system/testing/compile.ts';
import { isAlive, until } from '../system/testing/system.ts';
import { GuardClient } from './index.ts';
import { Agent, here, kill, missing, SHORT_LEASE_MS, startGuard, TIMED } from './testing/guard.ts';
import {
  add,
  addressOf,
  clear,
  firedAndClean,
  inLan,
  lanIp,
  lease,
  onLan,
  root,
  TOOLS,
  V4,
  writeInLan,
} from './testing/lan.ts';

const VOTERS = { version: 3, names: ['alice', 'bob'] };
const dieAt = join(root, 'die-at.so');
/** Programs of guards on the LAN. */
const otherBuild = { name: 'another build', program: join(root, 'other-in-lan'), skip: false };
const releases = RELEASES.map((release) => ({
  ...release,
  program: join(root, `${release.commit}-in-lan`),
  skip: releaseUnavailable(release) ?? false,
}));

/** Everything that a guard answers to a request of several lines. */
function ask(dir: string, request: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(join(dir, 'guard.sock'));
    let text = '';
    socket
      .setEncoding('latin1')
      .on('error', reject)
      .on('data', (chunk: string) => {
        text += chunk;
        if (!/^(?:end|error .*)\n/m.test(text)) return;
        socket.destroy();
        resolve(text);
      });
    socket.write(`${request}\n`);
  });
}

const pidOf = (dir: string) => Number(readFileSync(join(dir, 'guard.lock'), 'utf8'));

/** Ends with the test whatever guard has the directory by then. */
function endsWith(t: TestContext, dir: string): void {
  t.after(() => {
    kill(pidOf(dir));
    clear(V4);
  });
}

/** Runs the newest guard as a successor. */
function replace(dir: string, env: Record<string, string> = {}) {
  const done = spawnSync(inLan, ['--state-dir', dir, '--replace'], {
    encoding: 'utf8',
    timeout: 20_000,
    env: { ...process.env, ...env },
  });
  return { code: done.status, output: done.stderr };
}

/** A guard that knows something of everything, and an agent of it that has ended. */
async function guarding(t: TestContext, program: string, leaseMs = 60_000) {
  const dir = mkdtempSync(join(root, 'state-'));
  const { pid } = await startGuard(t, dir, program);
  endsWith(t, dir);
  const agent = await Agent.ready(t, dir);
  await agent.must('setIncarnation', 'alice-1');
  await agent.must('note', 'quarantine', '12 and more');
  await agent.must('promise', { group: 'web', epoch: 4, untilMs: lease('web', 4, 50_000).deadlineMs, owner: 'bob' });
  const given = lease('db', 7, leaseMs);
  await agent.must('arm', given, VOTERS);
  await agent.must('hold', 'db', V4);
  add(V4);
  await agent.must('pet', given);
  agent.process.kill('SIGKILL');
  await agent.exited;
  return { dir, pid, given };
}

describe('a guard that takes over', { skip: missing([...TOOLS, 'git', 'tar']), timeout: 120_000 }, () => {
  onLan();
  before(() => {
    const other = join(root, 'other');
    compileGuard(other, `'-DGUARD_BUILD="other"'`);
    writeInLan(otherBuild.program, other);
    compile(dieAt, `-shared -fPIC ${here}/testing/die-at.c -ldl`);
    for (const { commit, program, skip } of releases) {
      if (skip) continue;
      const sources = join(root, `${commit}-sources`);
      mkdirSync(sources);
      execFileSync('sh', ['-c', `git archive ${commit}:node-agent/guard | tar x -C ${sources}`], {
        cwd: join(here, '../..'),
      });
      // a guard is replaced only by another build, and both would have the default name
      compile(join(root, commit), `'-DGUARD_BUILD="${commit}"' ${sources}/*.c`);
      writeInLan(program, join(root, commit));
    }
  });

  for (const { name: what, program, skip } of [otherBuild, ...releases]) {
    it(`inherits the state of ${what}, and enforces it`, { skip }, async (t) => {
      const { dir, pid, given } = await guarding(t, program, 6_000);
      const state = await ask(dir, 'state');
      assert.deepEqual(replace(dir), { code: 0, output: '' });
      assert(!isAlive(pid));
      assert.notEqual(pidOf(dir), pid);
      assert.equal(await ask(dir, 'state'), state);
      assert(addressOf(V4) !== undefined);
      const agent = await Agent.ready(t, dir);
      assert.equal(await agent.code('setIncarnation', 'alice-2'), 'already');
      const longer = { ...given, deadlineMs: given.deadlineMs + 500, fireAtMs: given.fireAtMs + 500 };
      await agent.must('pet', longer);
      const reader = await GuardClient.connect(dir);
      t.after(() => reader.close());
      const group = await firedAndClean(reader, 'db');
      assert(group.firedAtMs >= longer.fireAtMs);
      assert.equal(addressOf(V4), undefined);
    });

    it(`refuses to replace ${what}, with a reason, if a group has fired or is about to`, {
      skip: skip || TIMED.skip,
    }, async (t) => {
      const { dir, pid } = await guarding(t, program);
      const agent = await Agent.ready(t, dir);
      await agent.must('arm', lease('mail', 1, 250));
      assert.notEqual(replace(dir).code, 0);
      const reader = await GuardClient.connect(dir);
      t.after(() => reader.close());
      await firedAndClean(reader, 'mail');
      assert.match(replace(dir).output, /is not replaced: the group mail has fired/);
      assert(isAlive(pid));
    });
  }

  it('inherits a pause past its lease’s deadline, and details that `state` omits', async (t) => {
    const { dir } = await guarding(t, otherBuild.program);
    const agent = await Agent.ready(t, dir);
    await agent.must('end', 'db', 7, 'reset');
    await agent.must('setReset', 4, 300);
    const short = lease('mail', 2, SHORT_LEASE_MS);
    await agent.must('arm', short, VOTERS);
    await agent.must('rest', lease('mail', 2, 7 * 86_400_000));
    await agent.must('hold', 'mail', { kind: 'drbd', resource: 'r0' });
    await until('the lease is over', () => bootMs() > short.deadlineMs);
    const before = [await ask(dir, 'state'), await ask(dir, 'handover')];
    assert.equal(before[1], 'reset 4 300\nend db 7 reset\nend\n');
    assert.deepEqual(replace(dir), { code: 0, output: '' });
    assert.deepEqual([await ask(dir, 'state'), await ask(dir, 'handover')], before);
    assert.equal(await agent.exited, 'SIGKILL', 'an agent that was connected restarts, and does not see a lost guard');
  });

  it('inherits the host’s routes from before a virtual address became their source', async (t) => {
    const route = () => lanIp('route', 'show', 'default').trim();
    lanIp('route', 'add', 'default', 'via', '192.0.2.2');
    t.after(() => lanIp('route', 'delete', 'default'));
    const own = route();
    const { dir } = await guarding(t, otherBuild.program);
    lanIp('route', 'change', 'default', 'via', '192.0.2.2', 'src', '192.0.2.10');
    await until('the guard knows', async () => (await ask(dir, 'handover')).includes('\nroute 0 '));
    assert.deepEqual(replace(dir), { code: 0, output: '' });
    clear(V4);
    await until('the host has its own', () => route() === own);
  });

  it('does nothing if the same build is running, and starts if no guard is', async (t) => {
    const dir = mkdtempSync(join(root, 'state-'));
    assert.deepEqual(replace(dir), { code: 0, output: '' });
    endsWith(t, dir);
    const pid = pidOf(dir);
    const agent = await Agent.ready(t, dir);
    assert.deepEqual(replace(dir), { code: 0, output: '' });
    assert.equal(pidOf(dir), pid);
    await agent.must('note', 'still', 'the agent');
  });

  it('may be killed at any step: the old guard continues, or has exited and the next one starts empty', async (t) => {
    let at = await guarding(t, otherBuild.program);
    const ends: string[] = [];
    for (let step = 1; ends.at(-1) !== 'took over'; step++) {
      const state = await ask(at.dir, 'state');
      const { code } = replace(at.dir, { LD_PRELOAD: dieAt, DIE_AT: `${step}` });
      // A killed guard closes its socket before its process is gone.
      const answer = isAlive(at.pid) ? await ask(at.dir, 'state').catch(() => undefined) : undefined;
      if (answer !== undefined) {
        assert.equal(answer, state);
        ends.push('goes on');
        continue;
      }
      await until('the old guard to exit', () => !isAlive(at.pid));
      ends.push(code === 0 ? 'took over' : 'lost');
      kill(pidOf(at.dir));
      await until('the lock holder to exit', () => !isAlive(pidOf(at.dir)));
      assert.deepEqual(replace(at.dir), { code: 0, output: '' });
      assert.equal(await ask(at.dir, 'state'), 'incarnation -\nend\n');
      clear(V4);
      at = await guarding(t, otherBuild.program);
    }
    t.diagnostic(ends.join(', '));
    assert.deepEqual([...new Set(ends)], ['goes on', 'lost', 'took over']);
  });
});
