import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { MAX_GROUPS, MAX_RELATED_GROUPS } from '../../schemas/limits.ts';
import { cpuMs } from '../../test/cost.ts';
import { config, TestCluster } from './testing/cluster.ts';

/** Without a shared state, each claim costs about as much as all together: 200 claims took 70 times as long. */
const AT_MOST_TIMES = 20;

test('a report with every claim that a document can have, each waiting for as many groups as it can, costs about as much as one with a single claim', (t) => {
  const names = Array.from({ length: MAX_GROUPS }, (_, index) => `g${index}`);
  const plain = config(Object.fromEntries(names.map((name) => [name, ['alice', 'bob', 'carol']])));
  const groups = Object.values(plain.groups).map((group, index) => ({
    ...group,
    after: names.slice(Math.max(0, index - MAX_RELATED_GROUPS), index),
  }));
  const ruled = { ...plain, groups: Object.fromEntries(groups.map((group) => [group.name, group])) };
  const claims = names.map((group) => ({ group, renewal: null, seenForMs: 0 }));
  const last = new TestCluster(ruled);
  const oneMs = cpuMs(() => last.report('alice', { claims: claims.slice(-1) }));
  const cluster = new TestCluster(ruled);
  let reply = cluster.report('alice');
  const allMs = cpuMs(() => {
    reply = cluster.report('alice', { claims });
  });
  equal(reply.grants.length, 1);
  equal(reply.refused.length, MAX_GROUPS - 1);
  t.diagnostic(`one claim ${oneMs.toFixed(1)} ms, all of them ${allMs.toFixed(1)} ms`);
  ok(allMs < AT_MOST_TIMES * oneMs, `${allMs} ms for all, ${oneMs} ms for one`);
  equal(cluster.effects.filter(({ kind }) => kind === 'decision').length, MAX_GROUPS);
  cluster.report('alice', { claims: claims.slice(1) });
  equal(cluster.effects.filter(({ kind }) => kind === 'decision').length, 0, 'each refusal is recorded once');
});

test('the same claim many times in one report is recorded once', () => {
  const cluster = TestCluster.running('alice');
  const claim = { group: 'db', renewal: null, seenForMs: 0 };
  cluster.report('bob', { claims: [claim, claim, claim] });
  equal(cluster.effects.filter(({ kind }) => kind === 'decision').length, 1);
});
