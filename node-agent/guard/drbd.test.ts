/**
 * The guard and the role of DRBD resources. Where there is no DRBD (everywhere but on the virtual machines, test/vm) the module is a
 * stand-in whose resources are files (testing/drbd-module.c), and which refuses what the module of DRBD 8.4 or of DRBD 9 refuses; the real
 * way to the module is tried as far as it goes without one.
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { bootMs } from '../system/index.ts';
import { compileGuard } from '../system/testing/compile.ts';
import { until } from '../system/testing/system.ts';
import type { GuardClient } from './index.ts';
import {
  Agent,
  cgroupMount,
  FakeCgroup,
  fired,
  here,
  missing,
  SHORT_LEASE_MS,
  startGuard,
  TIMED,
} from './testing/guard.ts';
import type { Verb } from './testing/test-agent.ts';

const root = mkdtempSync(join(tmpdir(), 'hfgd-'));
const cgroup = join(cgroupMount ?? '/nowhere', `hfgd-${process.pid}`);
const holding = { kind: 'drbd', resource: 'r0' } as const;
const binaries = { real: join(root, 'holdfast-guard'), fake: join(root, 'holdfast-guard-fake') };

interface Fixture {
  readonly guardPid: number;
  readonly reader: GuardClient;
  readonly call: (method: Verb, ...args: unknown[]) => Promise<string | undefined>;
  /** A file of the stand-in for the module. */
  readonly write: (name: string, text: string | undefined) => void;
  readonly read: (name: string) => string;
}

/** A guard of this kind, and an agent that has sent hello. */
async function setUp(t: TestContext, kind: keyof typeof binaries = 'fake'): Promise<Fixture> {
  const dir = mkdtempSync(join(root, 'state-'));
  const module = mkdtempSync(join(root, 'drbd-'));
  const start = join(dir, 'start');
  const program = `FAKE_DRBD=${module} exec unshare --mount --propagation private ${binaries[kind]} "$@"`;
  writeFileSync(start, `#!/bin/sh\n${program}\n`, { mode: 0o755 });
  const { pid: guardPid, reader } = await startGuard(t, dir, start);
  const agent = await Agent.ready(t, dir);
  const call: Fixture['call'] = (method, ...args) => agent.code(method, ...args);
  const write = (name: string, text: string | undefined) =>
    text === undefined ? rmSync(join(module, name)) : writeFileSync(join(module, name), text);
  const read = (name: string) =>
    existsSync(join(module, name)) ? readFileSync(join(module, name), 'utf8').trim() : '';
  return { guardPid, reader, call, write, read };
}

const lease = (ms: number, fencingMs = 50) => {
  const deadlineMs = bootMs() + ms;
  return { group: 'db', epoch: 1, deadlineMs, fireAtMs: deadlineMs - fencingMs };
};

const clean = (at: Fixture) => until('it is clean', async () => (await fired(at.reader)).clean);

const whileFor = async (ms: number, what: string) => {
  const later = bootMs() + ms;
  await until(what, () => bootMs() > later);
};

describe('the guard and DRBD', { skip: missing(['cc', 'unshare', 'nsenter']), timeout: 60_000 }, () => {
  before(() => {
    compileGuard(binaries.real);
    const wrapped = '-Wl,--wrap=netlink_exchange -Wl,--wrap=access';
    compileGuard(binaries.fake, `${wrapped} ${here}/testing/drbd-module.c`);
    mkdirSync(cgroup);
  });
  after(() => {
    rmdirSync(cgroup);
    rmSync(root, { recursive: true, force: true });
  });

  it('demotes every volume when the lease of a stopped agent expires, and verifies the role', async (t) => {
    const at = await setUp(t);
    at.write('r0', 'Primary 0 7');
    at.write('other', 'Primary 1');
    assert.equal(await at.call('arm', lease(2 * SHORT_LEASE_MS, SHORT_LEASE_MS)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    assert.deepEqual((await fired(at.reader)).holdings, [holding]);
    await clean(at);
    assert.equal(at.read('log'), 'secondary r0 0\nsecondary r0 7', 'and no other resource');
    assert.match(at.read('other'), /^Primary/);
    at.write('r0', 'Primary 0');
    await until('a new promotion is undone', () => at.read('r0') === 'Secondary 0');
  });

  for (const [what, version, asked] of [
    ['demotes DRBD 8.4 when nobody uses the device any more, and not before', '1', 'secondary r0 0'],
    ['demotes DRBD 9 when nobody uses the device any more, and by force when the lease is over', '2', 'secondary r0'],
  ] as const)
    it(what, TIMED, async (t) => {
      const at = await setUp(t);
      at.write('version', version);
      at.write('r0', 'Primary 0');
      at.write('r0.busy', '');
      const fakeCgroup = new FakeCgroup(root);
      const { deadlineMs, ...rest } = lease(2_500, 1_500);
      assert.equal(await at.call('arm', { deadlineMs, ...rest }), undefined);
      assert.equal(await at.call('hold', 'db', { kind: 'cgroup', path: cgroup }), undefined);
      assert.equal(await at.call('hold', 'db', holding), undefined);
      fakeCgroup.setEvents('populated 1\n');
      fakeCgroup.mountOver(cgroup, at.guardPid);
      await fired(at.reader);
      await whileFor(300, 'its users live on');
      assert.equal(at.read('log'), '', 'not asked while somebody writes');
      fakeCgroup.setEvents('populated 0\n');
      await until('it is asked', () => at.read('log') !== '');
      assert.deepEqual([...new Set(at.read('log').split('\n'))], [asked]);
      await whileFor(200, 'it is asked again');
      assert.equal((await fired(at.reader)).clean, false, 'DRBD refuses, so it is still held');
      assert.ok(at.read('log').split('\n').length < 8, 'and not asked all the time');
      if (version === '2') await until('the lease is over', () => at.read('log').includes(`${asked} by force`));
      else {
        await until('the lease is over', () => bootMs() > deadlineMs + 300);
        assert.equal((await fired(at.reader)).clean, false, '8.4 knows no force');
        at.write('r0.busy', undefined);
      }
      await clean(at);
    });

  it('demotes all volumes of DRBD 9 by resource name', async (t) => {
    const at = await setUp(t);
    at.write('version', '2');
    at.write('r0', 'Primary 0 7');
    assert.equal(await at.call('arm', lease(2 * SHORT_LEASE_MS, SHORT_LEASE_MS)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    await clean(at);
    assert.deepEqual([at.read('log'), at.read('r0')], ['secondary r0', 'Secondary 0 7']);
  });

  it('keeps the holding and the group while the role is Primary or unknown', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined, 'again is fine');
    assert.deepEqual((await at.reader.state()).groups.get('db')?.holdings, [holding]);
    at.write('r0', 'Primary 0');
    assert.equal(await at.call('unhold', 'db', holding), 'held');
    at.write('r0', 'Silent 0');
    assert.equal(await at.call('disarm', 'db', 1), 'held', 'the module reports no role');
    at.write('r0', 'Secondary 0');
    at.write('deaf', '');
    assert.equal(await at.call('disarm', 'db', 1), 'held', 'the module does not answer');
    at.write('deaf', undefined);
    at.write('version', '0');
    assert.equal(await at.call('disarm', 'db', 1), 'held', 'the module is loaded, and its messages have another name');
    at.write('version', undefined);
    assert.equal(await at.call('unhold', 'db', holding), undefined);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
    assert.equal(at.read('log'), '', 'nothing was demoted: the lease is good');
  });

  it('does not wait for a module that hangs: another group fires in time', TIMED, async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    at.write('hangs', '');
    assert.equal(await at.call('arm', { ...lease(500), group: 'web' }), undefined);
    const probed = at.call('unhold', 'db', holding); // the agent is killed with the group that fires meanwhile
    const web = await until('it fires', async () => {
      const group = (await at.reader.state()).groups.get('web');
      return group?.state === 'fired' && group;
    });
    assert.ok(web.latenessUs < 150_000, `${web.latenessUs} µs late`);
    assert.match((await probed) ?? '', /^(held|gone)$/);
    at.write('hangs', undefined);
  });

  it('waits once for a module that hangs, not for each resource', TIMED, async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    const resources = Array.from({ length: 8 }, (_, index) => ({ kind: 'drbd', resource: `r${index}` }));
    for (const resource of resources) assert.equal(await at.call('hold', 'db', resource), undefined);
    at.write('hangs', '');
    const sinceMs = bootMs();
    for (const resource of resources) assert.equal(await at.call('unhold', 'db', resource), 'held');
    assert.ok(bootMs() - sinceMs < 2_500, `${bootMs() - sinceMs} ms for one probe that hangs`);
    at.write('hangs', undefined);
  });

  it('ignores a probe result from before it fired', async (t) => {
    const at = await setUp(t);
    at.write('r0', 'Secondary 0');
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    assert.equal(await at.call('unhold', 'db', holding), undefined, 'the guard has probed');
    assert.equal(await at.call('hold', 'db', holding), undefined);
    at.write('r0', 'Primary 0');
    at.write('hangs', '');
    await fired(at.reader);
    await whileFor(300, 'it waits for an answer');
    assert.equal((await fired(at.reader)).clean, false);
    at.write('hangs', undefined);
    await clean(at);
    assert.equal(at.read('r0'), 'Secondary 0');
  });

  it('finds no holding if the kernel reports that the module is not loaded', async (t) => {
    if (existsSync('/proc/drbd')) return t.skip('it is loaded here');
    const at = await setUp(t, 'real');
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    assert.equal(await at.call('unhold', 'db', holding), undefined);
    assert.equal(await at.call('hold', 'db', holding), undefined);
    await clean(at);
  });

  it('rejects an invalid resource name', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    for (const resource of ['', 'r 0', 'r0/1', 'x'.repeat(64)])
      assert.equal(await at.call('hold', 'db', { kind: 'drbd', resource }), 'syntax', resource);
  });
});
