/** The fencing that a group requires, and the fencing that nodes report. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonText } from '../../messages/reasons.ts';
import { statusOf } from './cluster-status.ts';
import { rank } from './placement/ranking.ts';
import { TestCluster } from './testing/cluster.ts';
import { ruled } from './testing/cluster-with-agents.ts';

const watchdog = { kind: 'watchdog', timeoutMs: 1_000 } as const;

/** db demands a watchdog. */
const fenced = () => new TestCluster(ruled({ db: { fence: 'watchdog' } }));

const against = (cluster: TestCluster, node: string) =>
  rank(cluster.state, cluster.group(), cluster.now)
    .find((candidate) => candidate.node === node)
    ?.reasons.filter(({ rule }) => rule === 'no-watchdog' || rule === 'fuse-unfit');

describe('a group that demands a watchdog', () => {
  test('is granted to no node without one, and `why` names it', () => {
    const cluster = fenced();
    cluster.report('alice', { fuse: { kind: 'guard' } });
    cluster.report('bob', { fuse: { kind: 'sysrq' } });
    deepEqual(against(cluster, 'alice'), [{ rule: 'no-watchdog', has: 'guard' }]);
    deepEqual(against(cluster, 'bob'), [{ rule: 'no-watchdog', has: 'sysrq' }]);
    deepEqual(
      against(cluster, 'carol'),
      [{ rule: 'no-watchdog', has: null }],
      'an agent of an older version tells nothing',
    );
    deepEqual(cluster.claim('alice', {}, { fuse: { kind: 'guard' } }).grants, []);
    match(reasonText({ rule: 'no-watchdog', has: 'guard' }, { group: 'db' }), /has no watchdog, and db starts only/);
  });

  test('is granted to a node that has one', () => {
    const cluster = fenced();
    cluster.report('bob', { fuse: watchdog });
    deepEqual(against(cluster, 'bob'), []);
    equal(cluster.claim('bob').grants[0]?.group, 'db');
    const { groups, nodes } = statusOf(cluster.state, cluster.now);
    equal(groups.db?.fence, 'watchdog');
    deepEqual(nodes.bob?.fuse, watchdog);
    equal(nodes.alice?.fuse, undefined);
  });

  test('is sent to its nodes', () => {
    const cluster = fenced();
    equal(cluster.report('bob', { revision: 0 }).config?.groups[0]?.fence, 'watchdog');
  });
});

describe('a group with `fence: always`', () => {
  /** db demands a watchdog that resets always. */
  const always = () => new TestCluster(ruled({ db: { fence: 'watchdog', resetAlways: true } }));
  const refusal = (cluster: TestCluster, node: string) =>
    rank(cluster.state, cluster.group(), cluster.now)
      .find((candidate) => candidate.node === node)
      ?.reasons.flatMap((reason) => (reason.rule === 'refuses' ? [`${reason.code}: ${reason.detail}`] : []))
      .join();

  test('is granted only to nodes that list the capability in each report', () => {
    const cluster = always();
    cluster.report('alice', { fuse: watchdog });
    match(refusal(cluster, 'alice') ?? '', /^reset-unsupported: its agent /);
    cluster.report('alice', { fuse: watchdog, abilities: ['what the future brings'] });
    match(refusal(cluster, 'alice') ?? '', /^reset-unsupported: its guard /);
    cluster.report('alice', { abilities: ['resets-always', 'what the future brings'] });
    equal(refusal(cluster, 'alice'), '');
    equal(cluster.claim('alice', {}, { abilities: ['resets-always'] }).grants[0]?.group, 'db');
    cluster.report('alice');
    match(refusal(cluster, 'alice') ?? '', /^reset-unsupported: its agent /, 'an agent of an older version is back');
  });

  test('appears as `watchdog` to older agents and command lines', () => {
    const cluster = always();
    const [sentGroup] = cluster.report('bob', { revision: 0 }).config?.groups ?? [];
    deepEqual([sentGroup?.fence, sentGroup?.resetAlways], ['watchdog', true]);
    const { db } = statusOf(cluster.state, cluster.now).groups;
    deepEqual([db?.fence, db?.resetAlways], ['watchdog', true]);
  });
});

describe('the fencing of a node', () => {
  test('is kept until the node reports another, even if reports in between omit it', () => {
    const cluster = fenced();
    cluster.report('bob', { fuse: watchdog });
    cluster.report('bob');
    deepEqual(against(cluster, 'bob'), []);
    cluster.report('bob', { fuse: { kind: 'guard' } });
    deepEqual(against(cluster, 'bob'), [{ rule: 'no-watchdog', has: 'guard' }]);
  });

  test('is not known any more when another incarnation or another program reports without it', () => {
    for (const changes of [{ incarnation: 'bob-2' }, { agentVersion: '0.0.9' }]) {
      const cluster = fenced();
      cluster.report('bob', { fuse: watchdog });
      cluster.wait(10_000, ['alice', 'carol']);
      cluster.report('bob', changes);
      deepEqual(against(cluster, 'bob'), [{ rule: 'no-watchdog', has: null }], JSON.stringify(changes));
    }
  });

  test('that cannot be used keeps every group away, whatever it demands', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { fuse: { ...watchdog, problem: 'too slow' } });
    deepEqual(against(cluster, 'bob'), [{ rule: 'fuse-unfit', detail: 'too slow' }]);
    cluster.report('bob', { fuse: watchdog });
    deepEqual(against(cluster, 'bob'), []);
  });
});
