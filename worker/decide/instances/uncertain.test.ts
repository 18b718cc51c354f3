/** Failovers of a replicated database when a copy is uncertain: its probe fails, it has changed between two probes, or its node was dropped. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { withGroup } from '../model/records.ts';
import { ClusterWithDatabase, databaseDocument, PROBING_CAPABILITIES } from '../testing/database.ts';
import { assertNeedsOperator, FAILOVER_SECONDS, STANDBYS } from '../testing/failover.ts';
import { compareReplicas, replicaFromSample } from './replicas.ts';

const replicationOf = (cluster: ClusterWithDatabase, node: string) =>
  cluster.status('pg').everywhere?.nodes[node]?.replication?.state;

/** A planned change after which no standby connects. */
function promoteBobAlone(cluster: ClusterWithDatabase): void {
  cluster.move('bob');
  for (let round = 0; round < 1_000 && cluster.primary !== ''; round++) cluster.round(10);
  for (const node of ['alice', 'carol']) cluster.server(node).link = 'down';
  cluster.untilPromotions(2);
}

for (const link of ['down', 'stalled'] as const)
  test(`a probe of the primary that fails degrades the instances, and a standby whose link is ${link} does not count`, () => {
    const cluster = new ClusterWithDatabase();
    cluster.server('alice').error = 'no password supplied';
    cluster.runSeconds(2);
    equal(cluster.summary('pg'), 'degraded: the replication probe fails on alice: no password supplied');
    cluster.standbys({ link });
    cluster.runSeconds(FAILOVER_SECONDS);
    equal(replicationOf(cluster, 'bob'), link === 'down' ? 'not-replicating' : 'connecting');
    cluster.crash('alice');
    assertNeedsOperator(cluster, 'bob');
  });

test('standbys count again when the probe of the primary has recovered', () => {
  const cluster = new ClusterWithDatabase();
  cluster.server('alice').error = 'too many clients';
  cluster.runSeconds(30);
  equal(replicationOf(cluster, 'bob'), 'connecting');
  cluster.server('alice').error = undefined;
  cluster.runSeconds(2);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a suspect that cannot be probed is not newer by the promotion that is on record for it', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  promoteBobAlone(cluster);
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.server('bob').error = 'NOAUTH';
  cluster.crashAndReboot('bob', 0.1);
  assertNeedsOperator(cluster, 'alice');
});

for (const isJournaled of [true, false])
  test(`a standby that has crashed may have replicated between two probes, ${isJournaled ? 'which an append-only file does not show' : 'unless its snapshot shows otherwise'}`, () => {
    const cluster = new ClusterWithDatabase();
    if (isJournaled) cluster.server('carol').isJournaled = true;
    promoteBobAlone(cluster);
    cluster.runSeconds(2);
    cluster.crashAndReboot('carol', 1);
    cluster.runSeconds(FAILOVER_SECONDS);
    cluster.crashAndReboot('bob', 1);
    if (!isJournaled) {
      cluster.untilPromotions(3);
      return deepEqual(cluster.history, ['alice bob bob', 0]);
    }
    assertNeedsOperator(cluster, 'bob');
    match(cluster.summary(), /may lack writes that the replica on carol has/);
  });

for (const [what, file, seconds, isNewest] of [
  ['an append-only file is the newest long after', { isJournaled: true }, FAILOVER_SECONDS, true],
  ['an append-only file may lack older writes just after', { isJournaled: true }, 1, false],
  ['a snapshot of Redis 6 may lack older writes long after', { isRedis6: true }, FAILOVER_SECONDS, false],
] as const)
  test(`a suspect with ${what} its promotion`, () => {
    const cluster = new ClusterWithDatabase();
    Object.assign(cluster.server('bob'), file);
    promoteBobAlone(cluster);
    cluster.runSeconds(seconds);
    cluster.crashAndReboot('bob', 1);
    if (!isNewest) return assertNeedsOperator(cluster, 'bob');
    cluster.untilPromotions(3);
    deepEqual(cluster.history, ['alice bob bob', 0]);
  });

test('the append-only file of a standby may predate its synchronisation, however old the promotion is', () => {
  const before = { is: 'known', promotion: 2, timeline: 'second' } as const;
  const sample = { link: 'down', timeline: 'new', position: 0, persistence: 'stop', isAppendOnly: true } as const;
  deepEqual(replicaFromSample(sample, before, { count: 2, timeline: 'second', isOnDisk: true }), {
    is: 'unknown',
    promotion: 2,
  });
});

test('a suspect that had its append-only file only by CONFIG SET starts from a snapshot', () => {
  const cluster = new ClusterWithDatabase();
  cluster.server('bob').isJournaled = true;
  promoteBobAlone(cluster);
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.crash('bob', 1);
  Object.assign(cluster.server('bob'), { isJournaled: undefined, isRedis6: true });
  cluster.reboot('bob');
  assertNeedsOperator(cluster, 'bob');
});

test('where promotions share a timeline, a copy that a crash may have truncated is newer only by its position', () => {
  const copy = (promotion, position) => ({ is: 'known', promotion, timeline: 'none', position }) as const;
  const verdicts = [5, 9, undefined].map((position) => compareReplicas(copy(2, 7), copy(1, position), true));
  deepEqual(verdicts, ['newest', 'unknown', 'unknown']);
  equal(compareReplicas(copy(2, 7), copy(1, 9)), 'newest');
});

test('a standby whose agent has restarted, and has not probed it yet, still counts', () => {
  const cluster = new ClusterWithDatabase();
  cluster.runSeconds(10);
  const { session = '', run, prepared = 0 } = cluster.group('pg').roles?.members.bob ?? {};
  const instance = { group: 'pg', session, run, prepared, writes: [], replication: { agoMs: 0 } };
  cluster.report('bob', { abilities: PROBING_CAPABILITIES, roles: [{ ...instance, role: 'unpromoted' }] });
  equal(replicationOf(cluster, 'bob'), 'replicating');
});

for (const isJustDropped of [true, false])
  test(`a suspect ${isJustDropped ? 'waits for a copy that was dropped from the document after' : 'does not wait for a copy that was dropped before'} its crash`, () => {
    const cluster = new ClusterWithDatabase({ db: { failover: 'manual' } });
    if (isJustDropped) cluster.crashAndReboot('alice', 0.1);
    const config = structuredClone(cluster.state.durable.config ?? undefined);
    for (const group of Object.values(config?.groups ?? {})) Object.assign(group, { on: ['alice'] });
    if (config !== undefined) cluster.handle({ type: 'apply', config });
    cluster.runSeconds(FAILOVER_SECONDS);
    if (!isJustDropped) cluster.crashAndReboot('alice', 0.1);
    cluster.runSeconds(FAILOVER_SECONDS);
    if (isJustDropped) match(cluster.move('alice'), /replica on bob has; to keep them, add bob to `on`/);
    else {
      cluster.move('alice');
      cluster.untilPromotions(2);
    }
  });

test('a stale copy that was dropped after the crash of the primary counts against it', () => {
  const cluster = new ClusterWithDatabase();
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.crashAndReboot('alice', 0);
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.handle({ type: 'apply', config: databaseDocument({ on: ['alice'] }, { on: ['alice'] }) });
  assertNeedsOperator(cluster, 'alice');
  match(cluster.summary(), /to keep them, add bob to `on`/);
});

test('where promotions share a timeline, a restarted copy gets to the last one only by replicating', () => {
  const before = { is: 'unknown', promotion: 2, was: { promotion: 1, timeline: 'none' } } as const;
  const copyWith = (link: 'up' | 'down') =>
    replicaFromSample({ link, timeline: 'none', position: 9, persistence: 'stop' }, before, {
      count: 2,
      timeline: 'none',
    });
  deepEqual([copyWith('down'), copyWith('up').is], [before, 'known']);
});

test('a copy of a timeline that is not on record may be of a primary that was never probed', () => {
  const sample = { link: 'up', timeline: 'new', position: 9, persistence: 'none' } as const;
  deepEqual(replicaFromSample(sample, { is: 'empty' }, { count: 4 }), { is: 'unknown', promotion: 4 });
});

test('a few failed probes of the primary do not end the automatic failover', () => {
  const cluster = new ClusterWithDatabase();
  cluster.server('alice').error = 'too many clients';
  cluster.runSeconds(5);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a standby that lags does not count by reaching the last position that the probe of the primary has read', () => {
  const cluster = new ClusterWithDatabase();
  cluster.standbys({ delayMs: 10_000 });
  cluster.runSeconds(30);
  cluster.server('alice').error = 'too many clients';
  cluster.runSeconds(8);
  cluster.crash('alice');
  assertNeedsOperator(cluster, 'bob');
});

for (const synchronous of [STANDBYS, ['bob']])
  test(`after a long failure of the primary's probe, ${synchronous.length} of 2 synchronous standbys ${synchronous === STANDBYS ? 'allow a' : 'allow no'} failover`, () => {
    const cluster = new ClusterWithDatabase({ persistence: 'crash' });
    cluster.synchronous = synchronous;
    cluster.runSeconds(2);
    cluster.server('alice').error = 'too many clients';
    cluster.runSeconds(30);
    cluster.crash('alice');
    if (synchronous !== STANDBYS) return assertNeedsOperator(cluster, 'bob');
    cluster.untilPromotions(2);
    deepEqual(cluster.history, ['alice bob', 0]);
  });

test('a suspect whose followers cannot be detached is promoted by the command of status', () => {
  const cluster = new ClusterWithDatabase();
  for (const node of STANDBYS) cluster.server(node).error = 'NOAUTH';
  cluster.runSeconds(30);
  cluster.crashAndReboot('alice', 1);
  assertNeedsOperator(cluster, 'alice');
  equal(cluster.move('alice', { acceptsLoss: true }), '');
  match(cluster.finish(), /^succeeded: runs on alice/);
});

test('an instance that first reports after the end of the primary is not promoted by its score', () => {
  const cluster = new ClusterWithDatabase({ links: { bob: 'down' } });
  cluster.crash('carol');
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.finish('stop');
  cluster.crash('alice', 1);
  const group = cluster.group('pg');
  const { carol: _carol, ...members } = group.roles.members;
  cluster.state = withGroup(cluster.state, { ...group, roles: { ...group.roles, members } });
  cluster.reboot('carol');
  cluster.runSeconds(30);
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  assertNeedsOperator(cluster, 'carol');
});

test('the scores still decide when a primary without a probe boots with a newer agent', () => {
  const cluster = new ClusterWithDatabase({ released: ['alice'], persistence: 'crash' });
  cluster.runSeconds(20);
  cluster.crashAndReboot('alice', 1);
  cluster.agent('alice').reportFields = { abilities: PROBING_CAPABILITIES };
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});
