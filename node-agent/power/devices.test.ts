import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { Executor, entry } from './testing/executor.ts';

test('entries of other nodes are probed at the start, then in rotation, and often while off', async () => {
  const bob = new Executor();
  equal(bob.devices.reports(), undefined);
  bob.load(['alice', 'bob', 'carol'].map((node) => entry(node)));
  deepEqual(await bob.pass(1_000), ['status alice', 'status carol']);
  deepEqual(await bob.pass(60_000), ['status alice']);
  bob.off.add('carol');
  deepEqual(await bob.pass(90_000), ['status carol', 'status carol', 'status carol']);
  equal(bob.devices.reports()?.[1]?.probedMs, bob.clock.bootMs() - 1_000);
  bob.devices.close();
  deepEqual(await bob.pass(120_000), []);
});

test('a failed probe is retried, backs off, and is repeated at once for a new secret', async () => {
  const bob = await Executor.probed(entry('alice'));
  bob.failing.add('status alice');
  deepEqual([(await bob.pass(60_000)).length, bob.reported[1]], [1, 'on']);
  deepEqual([(await bob.pass(2_000)).length, bob.reported[1]], [1, 'failed']);
  equal((await bob.pass(600_000)).length, 5);
  bob.failing.clear();
  bob.load([{ ...entry('alice'), secretsVersion: 'new' }]);
  deepEqual([(await bob.pass(100)).length, bob.reported[1]], [1, 'on']);
});

test('an identity survives a failed read, but not another identity or a changed entry', async () => {
  const bob = await Executor.probed(entry('alice'));
  for (const [read, reported] of [
    ['x', 'x'],
    [undefined, 'x'],
    ['y', 'y'],
  ]) {
    bob.identity = read;
    await bob.pass(60_000);
    equal(bob.devices.reports()?.[0]?.identity, reported);
  }
  bob.load([{ ...entry('alice'), digest: 'other' }]);
  deepEqual(bob.devices.reports(), [{ node: 'alice', entry: 'other', agents: ['fence_apc'], state: 'unknown' }]);
});

test('a long detail keeps its beginning and its end', async () => {
  const bob = await Executor.probed({ ...entry('alice', []), problem: `place${'x'.repeat(400)}cause` });
  const detail = bob.devices.reports()?.[0]?.detail;
  deepEqual([detail?.length, detail?.replaceAll('x', '')], [300, 'place…cause']);
});
