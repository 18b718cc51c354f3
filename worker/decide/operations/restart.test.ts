import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Operation } from '../../../schemas/api/api.ts';
import { RESTARTS } from '../../../schemas/wire/capabilities.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { restart } from '../decide.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { TestCluster } from '../testing/cluster.ts';

const asked = (more: { operation?: string; resource?: string } = {}): CoordinatorEvent => ({
  type: 'group-restart',
  group: 'db',
  operation: 'op',
  ...more,
});
const groupsOf = (state: GroupReport['state'], restarts?: number, epoch = 1): GroupReport[] => [
  { group: 'db', epoch, state, forMs: 0, resources: [], ...(restarts === undefined ? {} : { restarts }) },
];

const renew = (cluster: TestCluster, groups?: GroupReport[], capabilities = [RESTARTS]) =>
  cluster.renew('alice', 1, { abilities: capabilities, ...(groups === undefined ? {} : { groups }) });

function running(capabilities?: string[]): TestCluster {
  const cluster = TestCluster.running('alice');
  renew(cluster, groupsOf('running'), capabilities);
  return cluster;
}

const orderOf = (cluster: TestCluster, groups?: GroupReport[]): Restart | undefined => {
  const [answer] = renew(cluster, groups).leases;
  return answer?.verdict === 'renewed' ? answer.restart : undefined;
};
/** The number of the last order. */
const last = (cluster: TestCluster): number => cluster.group().restart?.count ?? 0;
const ended = (cluster: TestCluster): Operation | undefined =>
  cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : [])).at(-1);

describe('a restart', () => {
  test('is sent to the owner until it is done, and ends when the group runs again', () => {
    const cluster = running();
    equal(cluster.handle(asked()).refused, undefined);
    ok(cluster.effects.some((effect) => effect.kind === 'nudge' && effect.node === 'alice'));
    deepEqual(orderOf(cluster), { count: last(cluster) });
    equal(cluster.state.durable.operations.op?.state, 'running', 'it still runs as before');
    deepEqual(orderOf(cluster, groupsOf('starting')), { count: last(cluster) });
    match(cluster.state.durable.operations.op?.progress ?? '', /alice is restarting it/);
    equal(statusOf(cluster.state, cluster.now).groups.db?.reasonCode, 'restarting');
    renew(cluster, groupsOf('running', last(cluster)));
    deepEqual([ended(cluster)?.state, ended(cluster)?.progress], ['succeeded', 'runs on alice']);
    equal(orderOf(cluster), undefined);
  });

  test('of one resource names it; the next one has another count', () => {
    const cluster = running();
    cluster.handle(asked({ resource: 'ip' }));
    deepEqual(orderOf(cluster), { count: last(cluster), resource: 'ip' });
    const first = last(cluster);
    renew(cluster, groupsOf('running', first));
    cluster.handle(asked({ operation: 'op2' }));
    deepEqual(orderOf(cluster), { count: first + 1 });
    deepEqual(orderOf(cluster, groupsOf('running', first)), { count: first + 1 }, 'the first one does not end it');
  });

  test('C7: is carried out although restored data does not know the one before', () => {
    const cluster = running();
    const old = cluster.state.durable;
    cluster.handle(asked());
    const done = groupsOf('running', last(cluster));
    cluster.now += 1_000;
    cluster.state = restart(old, 'i2', cluster.now).state;
    renew(cluster, done);
    cluster.handle(asked({ operation: 'op2' }));
    deepEqual(orderOf(cluster, done), { count: last(cluster) });
  });

  test('ends when another node starts the group', () => {
    const cluster = running();
    cluster.handle(asked());
    const failure = { resource: 'ip', severity: 'hard', reason: 'taken' } as const;
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1, failure }] });
    equal(cluster.state.durable.operations.op?.state, 'running');
    const { grants } = cluster.claim('bob');
    equal(grants[0]?.epoch, 2);
    const [answer] = cluster.renew('bob', 2, { groups: groupsOf('running', undefined, 2) }).leases;
    equal(answer?.verdict === 'renewed' && answer.restart, undefined);
    deepEqual([ended(cluster)?.state, ended(cluster)?.progress], ['succeeded', 'runs on bob']);
  });

  test('waits while the group is paused, and says so', () => {
    const cluster = running();
    cluster.handle(asked());
    cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'disk swap' });
    equal(orderOf(cluster), undefined);
    match(cluster.state.durable.operations.op?.progress ?? '', /waiting: .*disk swap/);
    cluster.handle({ type: 'resume', group: 'db' });
    deepEqual(orderOf(cluster), { count: last(cluster) });
  });

  test('has failed when the group is stopped meanwhile', () => {
    const cluster = running();
    cluster.handle(asked());
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
    const of = cluster.effects.flatMap((effect) => (effect.kind === 'operation' ? [effect.operation] : []));
    deepEqual([of[0]?.id, of[0]?.state], ['op', 'failed']);
  });
});

describe('a restart is refused with the reason', () => {
  const cases: [what: string, why: RegExp, before: (cluster: TestCluster) => void, more?: { resource: string }][] = [
    ['of a stopped group', /is stopped; `holdfast group start db`/, stop],
    ['of a paused group', /paused until .*`holdfast group resume db` first/, pause],
    ['of a group that nobody has', /no node has db/, (cluster) => release(cluster)],
    ['of a group that moves', /leaving alice/, (cluster) => move(cluster)],
    ['of a group that is being restarted', /already being restarted \(operation op\)/, (one) => one.handle(asked())],
    ['of a resource that there is not', /db has no resource ipp.*ip/, () => undefined, { resource: 'ipp' }],
  ];
  function stop(cluster: TestCluster) {
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'o' });
  }
  function pause(cluster: TestCluster) {
    cluster.handle({ type: 'pause', group: 'db', forMs: 60_000, reason: 'disk swap' });
  }
  function release(cluster: TestCluster) {
    cluster.report('alice', { releases: [{ group: 'db', epoch: 1 }] });
  }
  function move(cluster: TestCluster) {
    cluster.handle({ type: 'move', group: 'db', to: 'bob', operation: 'o' });
  }
  for (const [what, why, before, more] of cases)
    test(what, () => {
      const cluster = running();
      before(cluster);
      const { refused } = cluster.handle(asked({ operation: 'again', ...more }));
      equal(refused?.code, 'not-possible');
      match(refused?.detail ?? '', why);
    });

  test('whose owner has an agent that cannot do it', () => {
    const { refused } = running([]).handle(asked());
    match(refused?.detail ?? '', /agent of alice is too old .*holdfast group stop db && holdfast group start db/);
  });
});
