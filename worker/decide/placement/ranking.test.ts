import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { reasonText } from '../../../messages/reasons.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { releaseOrder } from '../reconcile/release.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { bestNode, chosen, eligibleNodes, rank } from './ranking.ts';

const { leaseMs } = LEASE_PROFILES.default;

/** Also asserts that the lazy ranking agrees with the full one. */
function ranked(cluster: TestCluster, options = {}) {
  const args = [cluster.state, cluster.group(), cluster.now, options] as const;
  const candidates = rank(...args);
  deepEqual(
    [...eligibleNodes(...args)],
    candidates.flatMap(({ node, eligible }) => (eligible ? node : [])),
  );
  equal(bestNode(...args), chosen(candidates));
  return candidates;
}

const order = (cluster: TestCluster, options = {}) => ranked(cluster, options).map(({ node }) => node);
const best = (cluster: TestCluster, options = {}) => chosen(ranked(cluster, options));
const against = (cluster: TestCluster, node: string) => ranked(cluster).find((candidate) => candidate.node === node);

describe('the order of nodes', () => {
  test('is that of the `on` list', () => {
    const cluster = new TestCluster(config({ db: ['carol', 'alice', 'bob'] }));
    deepEqual(order(cluster), ['carol', 'alice', 'bob']);
    equal(best(cluster), 'carol');
  });

  test('puts the present owner first: a group stays put', () => {
    const cluster = new TestCluster();
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
    cluster.runOn('bob');
    cluster.handle({ type: 'node-ready', node: 'alice' });
    deepEqual(order(cluster), ['bob', 'alice', 'carol']);
  });

  test('puts the target of a move before the owner', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'carol', operation: 'o' });
    deepEqual(order(cluster), ['carol', 'alice', 'bob']);
  });

  test('puts ineligible nodes after all eligible ones', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
    deepEqual(order(cluster), ['bob', 'carol', 'alice']);
  });

  test('excludes the live owner when ranking successors, unless it is ineligible anyway', () => {
    const cluster = TestCluster.running('alice');
    equal(best(cluster), 'alice');
    equal(best(cluster, { exceptOwner: true }), 'bob');
  });

  test('lets a new incarnation of the owner’s node take over like any other node', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(leaseMs + 1_000, ['bob', 'carol']);
    cluster.report('alice', { incarnation: 'alice-2' });
    equal(best(cluster, { exceptOwner: true }), 'alice');
  });

  test('chooses no node if all are ineligible', () => {
    const cluster = new TestCluster();
    cluster.wait(leaseMs + 1);
    equal(best(cluster), undefined);
  });
});

describe('violations of a node', () => {
  const cases: [Reason['rule'], (cluster: TestCluster) => void][] = [
    ['removed', (d) => d.handle({ type: 'node-remove', node: 'bob', force: true })],
    ['standby', (d) => d.handle({ type: 'node-standby', node: 'bob', operation: 'o' })],
    ['lost', (d) => d.wait(leaseMs + 1, ['alice', 'carol'])],
    ['refuses', (d) => d.report('bob', { refusals: [{ group: 'db', resource: 'ip', reason: 'no' }] })],
    ['quarantine', (d) => d.report('bob', { quarantineMs: 1_000 })],
    ['outdated-config', (d) => d.report('bob', { revision: 0 })],
    [
      'epochs-unreported',
      (d) => {
        d.restart();
        d.reportWithoutEpochs('bob');
      },
    ],
    [
      'declared-dead',
      (d) => {
        d.wait(leaseMs, ['alice', 'carol']);
        d.handle({ type: 'confirm-dead', node: 'bob' });
      },
    ],
    [
      'failed-here',
      (d) => {
        d.handle({ type: 'node-standby', node: 'alice', operation: 'o' });
        const epoch = d.runOn('bob');
        const failure = { resource: 'ip', severity: 'hard', reason: 'no' } as const;
        d.report('bob', { releases: [{ group: 'db', epoch, failure }] });
      },
    ],
    ['not-joined', (d) => d.handle({ type: 'apply', config: { ...config({ db: ['alice', 'bob'] }) } })],
  ];
  for (const [rule, before] of cases)
    test(`${rule}: is shown, and keeps it from being chosen`, () => {
      const cluster = new TestCluster(
        rule === 'not-joined' ? { ...config({ db: ['alice', 'bob'] }), nodes: ['alice'] } : undefined,
      );
      before(cluster);
      const bob = against(cluster, 'bob');
      equal(bob?.reasons[0]?.rule, rule);
      equal(bob?.eligible, false);
      equal(bob?.chosen, false);
      equal(reasonText(bob?.reasons[0] ?? { rule: 'owner' }).length > 0, true);
    });

  test('each ends when its cause does', () => {
    const cluster = new TestCluster();
    cluster.report('bob', { quarantineMs: 1_000, refusals: [{ group: 'db', resource: 'ip', reason: 'no' }] });
    cluster.wait(1_000, ['alice', 'carol']);
    cluster.report('bob', { refusals: [] });
    equal(against(cluster, 'bob')?.eligible, true);
  });

  test('a refusal of another group is not a violation', () => {
    const cluster = new TestCluster(config({ db: ['alice', 'bob'], web: ['bob'] }));
    cluster.report('bob', { refusals: [{ group: 'web', resource: 'ip', reason: 'no' }] });
    equal(against(cluster, 'bob')?.eligible, true);
  });

  test('the reasons in favour of the node are shown as well', () => {
    const cluster = TestCluster.running('alice');
    deepEqual(against(cluster, 'alice')?.reasons, [
      { rule: 'owner', weight: 1_000 },
      { rule: 'preference', position: 1, weight: 16 },
    ]);
    deepEqual(against(cluster, 'carol')?.reasons, [{ rule: 'preference', position: 3, weight: 14 }]);
  });
});

describe('the owner is ordered to release', () => {
  const causes: [string, CoordinatorEvent, RegExp][] = [
    ['when its group is stopped', { type: 'group-stop', group: 'db', operation: 'o' }, /stopped by an operator/],
    ['when its node goes to standby', { type: 'node-standby', node: 'alice', operation: 'o' }, /drained/],
    [
      'when its node leaves the `on` list',
      { type: 'apply', config: config({ db: ['bob'] }) },
      /no longer in the group/,
    ],
    [
      'when the group leaves the configuration',
      { type: 'apply', config: config({}) },
      /removed from the configuration/,
    ],
    ['when the group is moved', { type: 'move', group: 'db', to: 'bob', operation: 'o' }, /moved to bob/],
    ['when its node was removed', { type: 'node-remove', node: 'alice', force: true }, /node was removed/],
  ];
  for (const [when, event, why] of causes)
    test(when, () => {
      const cluster = TestCluster.running('alice');
      cluster.handle(event);
      equal(why.test(releaseOrder(cluster.state, cluster.group(), cluster.now) ?? ''), true);
      const [answer] = cluster.renew('alice', 1).leases;
      if (answer !== undefined) equal(answer.verdict === 'renewed' && answer.order, 'release');
    });

  test('not before the target of a move can take it', () => {
    const cluster = TestCluster.running('alice');
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'o' });
    cluster.report('bob', { quarantineMs: 500 });
    equal(releaseOrder(cluster.state, cluster.group(), cluster.now), undefined);
  });

  test('not because another node would rank higher, or because its own node failed to report', () => {
    const cluster = TestCluster.running('alice');
    cluster.wait(leaseMs + 1, ['bob']);
    equal(releaseOrder(cluster.state, cluster.group(), cluster.now), undefined);
  });
});
