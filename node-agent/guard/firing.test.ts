/**
 * The guard's actions at lease expiry, also if a resource's state is unknown. The group holds a cgroup, and the test
 * writes the cgroup files that the guard reads, in the guard's own mount namespace.
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { bootMs } from '../system/index.ts';
import { compileGuard } from '../system/testing/compile.ts';
import { isAlive, until } from '../system/testing/system.ts';
import type { GuardClient } from './index.ts';
import {
  Agent,
  cgroupMount,
  FakeCgroup,
  fired,
  missing,
  SHORT_LEASE_MS,
  startGuard,
  writeApart,
} from './testing/guard.ts';
import type { Verb } from './testing/test-agent.ts';

const root = mkdtempSync(join(tmpdir(), 'hfgf-'));
const binary = join(root, 'holdfast-guard');
const apart = join(root, 'guard-apart');
const cgroup = join(cgroupMount ?? '/nowhere', `hfgf-${process.pid}`);
const holding = { kind: 'cgroup', path: cgroup } as const;

interface Fixture {
  readonly guardPid: number;
  readonly agentPid: number;
  readonly reader: GuardClient;
  readonly call: (method: Verb, ...args: unknown[]) => Promise<string | undefined>;
  /** Registers the cgroup. From now on `setEvents` sets the state that the guard reads; initially it is empty. */
  readonly holds: () => Promise<void>;
  readonly setEvents: (events: string) => void;
}

/** A guard and an agent that has sent hello. */
async function setUp(t: TestContext): Promise<Fixture> {
  const dir = mkdtempSync(join(root, 'state-'));
  const { pid: guardPid, reader } = await startGuard(t, dir, apart);
  const agent = await Agent.ready(t, dir);
  const call: Fixture['call'] = (method, ...args) => agent.code(method, ...args);
  const fakeCgroup = new FakeCgroup(root);
  const setEvents = (events: string) => fakeCgroup.setEvents(events);
  const holds = async () => {
    assert.equal(await call('hold', 'db', holding), undefined);
    fakeCgroup.setEvents('populated 0\nfrozen 0\n');
    fakeCgroup.mountOver(cgroup, guardPid);
  };
  return { guardPid, agentPid: agent.pid, reader, call, holds, setEvents };
}

const lease = (ms: number, epoch = 1) => {
  const deadlineMs = bootMs() + ms;
  return { group: 'db', epoch, deadlineMs, fireAtMs: deadlineMs - 50 };
};

describe('a guard that fires', { skip: missing(['cc', 'unshare', 'nsenter']), timeout: 60_000 }, () => {
  before(() => {
    compileGuard(binary);
    writeApart(apart, binary);
    mkdirSync(cgroup);
  });
  after(() => {
    rmdirSync(cgroup);
    rmSync(root, { recursive: true, force: true });
  });

  it('kills the agent that has not renewed the lease, also a stopped one', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    process.kill(at.agentPid, 'SIGSTOP');
    await fired(at.reader);
    await until('the agent is dead', () => !isAlive(at.agentPid));
  });

  it('is clean only after a probe finds no holding', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    await at.holds();
    at.setEvents('populated 1\n');
    await fired(at.reader);
    const later = bootMs() + 100;
    await until('the guard has probed repeatedly', () => bootMs() > later);
    assert.equal((await fired(at.reader)).clean, false);
    at.setEvents('populated 0\n');
    await until('it is clean', async () => (await fired(at.reader)).clean);
  });

  it('keeps probing when clean, and removes a holding that reappears', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    await at.holds();
    await until('it is clean', async () => (await fired(at.reader)).clean);
    at.setEvents('populated 1\n');
    await until('it is not any more', async () => !(await fired(at.reader)).clean);
  });

  it('unregisters a holding or a group only when it is proven gone', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(60_000)), undefined);
    await at.holds();
    for (const events of ['populated 1\n', '', 'frozen 0\n']) {
      at.setEvents(events);
      assert.equal(await at.call('unhold', 'db', holding), 'held', JSON.stringify(events));
      assert.equal(await at.call('disarm', 'db', 1), 'held', JSON.stringify(events));
    }
    at.setEvents('populated 0\n');
    assert.equal(await at.call('unhold', 'db', holding), undefined);
    assert.equal(await at.call('disarm', 'db', 1), undefined);
  });

  it('cannot be postponed after its firing time, even if it was suspended then', async (t) => {
    const at = await setUp(t);
    assert.equal(await at.call('arm', lease(SHORT_LEASE_MS)), undefined);
    process.kill(at.guardPid, 'SIGSTOP');
    const later = bootMs() + SHORT_LEASE_MS + 50;
    await until('its instant passes', () => bootMs() > later);
    const petted = at.call('pet', lease(60_000));
    const armed = at.call('arm', lease(60_000, 2));
    const sent = bootMs() + 200;
    await until('they are on their way', () => bootMs() > sent);
    process.kill(at.guardPid, 'SIGCONT');
    await fired(at.reader);
    assert.ok(
      [await petted, await armed].every((code) => code !== undefined),
      'both are refused',
    );
  });
});
