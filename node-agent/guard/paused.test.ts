/**
 * The guard leaves the resources of a paused group alone (protocol.md O6).
 * Covers: node-agent/guard
 */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { bootMs } from '../system/index.ts';
import { compileGuard } from '../system/testing/compile.ts';
import { until } from '../system/testing/system.ts';
import { Agent, fired, missing, SHORT_LEASE_MS, startGuard } from './testing/guard.ts';

const root = mkdtempSync(join(tmpdir(), 'hfgr-'));
const binary = join(root, 'holdfast-guard');
const over = { group: 'db', epoch: 1, deadlineMs: 0, fireAtMs: 0 };

const lease = (ms: number, epoch = 1) => {
  const deadlineMs = Math.ceil(bootMs()) + ms;
  return { group: 'db', epoch, deadlineMs, fireAtMs: deadlineMs - 50 };
};

/** A group that is armed, and paused for this time. */
async function paused(t: TestContext, forMs: number) {
  const dir = mkdtempSync(join(root, 'state-'));
  const { reader } = await startGuard(t, dir, binary);
  const agent = await Agent.ready(t, dir);
  const renewed = lease(SHORT_LEASE_MS);
  const rest = lease(forMs);
  await agent.must('arm', renewed);
  await agent.must('rest', rest);
  const group = async () => (await reader.state()).groups.get('db');
  const leaseIsOver = () => until('the lease is over', () => bootMs() > renewed.deadlineMs + 100);
  return { agent, reader, renewed, rest, group, leaseIsOver };
}

describe('the guard and a paused group', { skip: missing(['cc'], false), timeout: 60_000 }, () => {
  before(() => compileGuard(binary));
  after(() => rmSync(root, { recursive: true, force: true }));

  it('does not fire at the lease’s deadline, and reports both deadlines', async (t) => {
    const { agent, renewed, rest, group, leaseIsOver } = await paused(t, 3_600_000 * 24 * 30);
    await leaseIsOver();
    const found = await group();
    assert.deepEqual(
      [found?.state, found?.deadlineMs, found?.renewedMs],
      ['armed', rest.deadlineMs, renewed.deadlineMs],
      'longer than any lease may last',
    );
    await agent.must('pet', lease(SHORT_LEASE_MS));
  });

  it('fires when the pause ends, if the lease is not renewed by then', async (t) => {
    const { reader, rest } = await paused(t, SHORT_LEASE_MS + 400);
    const { firedAtMs } = await fired(reader);
    assert.ok(firedAtMs >= rest.fireAtMs);
  });

  it('ends the pause only for a renewed lease, whose deadline then applies', async (t) => {
    const { agent, reader, group, leaseIsOver } = await paused(t, 60_000);
    await leaseIsOver();
    assert.equal(await agent.code('rest', over), 'late');
    const next = lease(SHORT_LEASE_MS);
    await agent.must('pet', next);
    await agent.must('rest', over);
    const found = await group();
    assert.deepEqual([found?.deadlineMs, found?.renewedMs], [next.deadlineMs, undefined]);
    assert.ok((await fired(reader)).firedAtMs < next.deadlineMs + 10_000);
  });

  it('drops the pause when the epoch changes', async (t) => {
    const { agent, group } = await paused(t, 60_000);
    const next = lease(5_000, 2);
    await agent.must('arm', next);
    assert.equal((await group())?.deadlineMs, next.deadlineMs);
    assert.equal(await agent.code('rest', lease(60_000)), 'epoch');
  });

  it('abandons a group only while it is paused', async (t) => {
    const { agent, group } = await paused(t, 60_000);
    await agent.must('pet', lease(60_000));
    await agent.must('rest', over);
    assert.equal(await agent.code('abandon', 'db', 1), 'held');
    await agent.must('rest', lease(60_000));
    assert.equal(await agent.code('abandon', 'db', 2), 'epoch');
    await agent.must('abandon', 'db', 1);
    assert.equal(await group(), undefined);
  });

  it('refuses a pause that ends in more than a month', async (t) => {
    const { agent } = await paused(t, 60_000);
    assert.equal(await agent.code('rest', lease(3_600_000 * 24 * 32)), 'range');
  });
});
