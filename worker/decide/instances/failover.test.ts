/** Which database replica is promoted after a failure, according to the probes, and the status if none is. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import type { RoleReport } from '../../../schemas/wire/roles.ts';
import { statusOf } from '../cluster-status.ts';
import { withDurable, withGroup, withNode } from '../model/records.ts';
import { reasonOf, ruled, stateOf } from '../testing/cluster-with-agents.ts';
import { ClusterWithDatabase, databaseDocument, PROBING_CAPABILITIES } from '../testing/database.ts';
import { assertNeedsOperator, FAILOVER_SECONDS, STANDBYS } from '../testing/failover.ts';
import { ClusterWithOperations } from '../testing/operations.ts';

function remove(cluster: ClusterWithDatabase, node: string): void {
  equal(cluster.handle({ type: 'node-remove', node, force: true }).refused, undefined);
}

test('a standby that never replicated is no successor, whatever its score', () => {
  const cluster = new ClusterWithDatabase({ links: { bob: 'down' } });
  match(cluster.move('bob'), /not seen to replicate/);
  cluster.until(() => cluster.status('pg').state === 'degraded');
  match(cluster.summary('pg'), /on bob does not replicate from alice: it has no link/);
  equal(cluster.status('pg').reasonCode, 'replication-unhealthy');
  const nodes = Object.values(cluster.status('pg').everywhere?.nodes ?? {});
  deepEqual(
    nodes.map(({ score, replication }) => `${score} ${replication?.state}`),
    ['1 primary', '1 not-replicating', '1 replicating'],
  );
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

for (const link of ['down', 'stalled'] as const)
  test(`standbys whose link was ${link} under a healthy primary are promoted only by an operator`, () => {
    const cluster = new ClusterWithDatabase();
    cluster.standbys({ link });
    cluster.runSeconds(8);
    cluster.crash('alice');
    assertNeedsOperator(cluster, 'bob');
    cluster.move('bob', { acceptsLoss: true });
    match(cluster.finish(), /^succeeded: runs on bob/);
  });

test('a standby counts again once it has caught up', () => {
  const cluster = new ClusterWithDatabase();
  cluster.standbys({ link: 'down' });
  cluster.until(() => cluster.status('pg').state === 'degraded');
  cluster.standbys({ link: 'up' });
  cluster.runSeconds(2);
  deepEqual([cluster.summary('pg'), cluster.move('bob')], ['running', '']);
});

test('the standby with the highest position takes over', () => {
  const cluster = new ClusterWithDatabase();
  cluster.server('bob').delayMs = 2_000;
  cluster.runSeconds(3);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('an asynchronous standby waits for the synchronous one', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.synchronous = ['carol'];
  cluster.server('bob').delayMs = 2_000;
  cluster.runSeconds(3);
  for (const node of ['alice', 'carol']) cluster.crash(node);
  assertNeedsOperator(cluster, 'bob');
  cluster.reboot('carol');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

for (const [agents, released] of [
  ['probing', []],
  ['released', ['alice']],
  ['mixed', STANDBYS],
] as const)
  test(`with ${agents} agents a rebooted primary is not promoted again under manual failover`, () => {
    const cluster = new ClusterWithDatabase({ db: { failover: 'manual' }, released });
    // a released agent starts at once, so its standbys have to be out of its reach
    if (agents === 'released') cluster.standbys({ link: 'down' });
    cluster.crashAndReboot('alice', 0.5);
    cluster.runSeconds(FAILOVER_SECONDS);
    match(cluster.summary(), /`holdfast move db --to bob` \(failover: manual\)/);
    cluster.move('bob');
    cluster.untilPromotions(2);
    deepEqual(cluster.history, ['alice bob', 0]);
  });

test('a primary that rebooted under a pause is not promoted again after it', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  cluster.handle({ type: 'pause', group: 'db', forMs: 600_000, reason: 'upgrade' });
  cluster.runSeconds(2);
  cluster.crashAndReboot('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.restart();
  cluster.handle({ type: 'resume', group: 'db' });
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a rebooted primary that is shown to have the newest data is promoted again', () => {
  const cluster = new ClusterWithDatabase({ db: { failover: 'manual' }, persistence: 'crash' });
  cluster.crashAndReboot('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice alice', 0]);
});

const ABSENCES: Readonly<Record<string, (cluster: ClusterWithDatabase, node: string) => void>> = {
  lost: (cluster, node) => cluster.cutOff(node),
  drained: (cluster, node) => cluster.standby(node),
  refusing: (cluster, node) => cluster.refuse(node, 'pg'),
};

for (const [absence, begin] of Object.entries(ABSENCES))
  test(`a suspect waits for the copy of a ${absence} node until a person accepts the risk`, () => {
    const cluster = new ClusterWithDatabase();
    for (const node of STANDBYS) begin(cluster, node);
    cluster.runSeconds(2);
    cluster.crashAndReboot('alice', 0.1);
    assertNeedsOperator(cluster, 'alice');
    doesNotMatch(cluster.summary(), /--to bob/);
    equal(cluster.move('alice', { acceptsLoss: true }), '');
    match(cluster.finish(), /^succeeded: runs on alice/);
  });

for (const isBack of [true, false])
  test(`status names the command that ends the drain of the only fit copy, when the primary is ${isBack ? 'back' : 'lost'}`, () => {
    const cluster = new ClusterWithDatabase(isBack ? {} : { persistence: 'crash' });
    cluster.server('carol').link = 'down';
    cluster.runSeconds(8);
    cluster.standby('bob');
    if (isBack) cluster.crashAndReboot('alice', 0.1);
    else cluster.crash('alice');
    assertNeedsOperator(cluster, 'carol');
    match(cluster.summary(), /try the replica on bob first: `holdfast node ready bob`/);
    cluster.handle({ type: 'node-ready', node: 'bob', operation: 'op' });
    cluster.untilPromotions(2);
    deepEqual(cluster.history, ['alice bob', 0]);
  });

test('a suspect does not start before a standby that was cut off has detached', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  deepEqual(
    [cluster.server('alice').role, cluster.server('alice').view?.replication?.followers],
    ['stopped', STANDBYS],
  );
  cluster.cutOff('bob', false);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a suspect does not start while a removed node may still follow it', () => {
  const cluster = new ClusterWithDatabase();
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice', 0.5);
  cluster.runSeconds(FAILOVER_SECONDS);
  const kept = structuredClone(cluster.server('bob').data);
  for (const node of STANDBYS) remove(cluster, node);
  cluster.runSeconds(FAILOVER_SECONDS);
  deepEqual([cluster.server('alice').role, cluster.server('bob').data], ['stopped', kept]);
});

test('data in the memory of a removed node is not given up, because its instance keeps running', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice');
  for (const node of STANDBYS) remove(cluster, node);
  assertNeedsOperator(cluster, 'alice');
});

test('a removed node whose instance was last reported as stopped may have started it, so its memory counts', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  for (const node of STANDBYS) cluster.handle({ type: 'node-standby', node, operation: node });
  cluster.until(() => STANDBYS.every((node) => cluster.server(node).role === 'stopped'));
  cluster.runSeconds(2);
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice');
  for (const node of STANDBYS) remove(cluster, node);
  assertNeedsOperator(cluster, 'alice');
});

const AFTER_REMOVAL: Readonly<Record<string, (cluster: ClusterWithDatabase) => unknown>> = {
  'is still in `on`': () => undefined,
  'was taken out of `on`': (cluster) =>
    cluster.handle({ type: 'apply', config: databaseDocument({ on: ['alice'] }, { on: ['alice'] }) }),
  'has no record, as after an adoption': (cluster) => {
    cluster.state = withDurable(cluster.state, { nodes: { alice: cluster.state.durable.nodes.alice } });
  },
};

for (const [what, change] of Object.entries(AFTER_REMOVAL))
  test(`after a restore, the copy on a removed node that ${what} still counts`, () => {
    const cluster = new ClusterWithDatabase();
    for (const node of STANDBYS) cluster.cutOff(node);
    cluster.crashAndReboot('alice', 0.5);
    for (const node of STANDBYS) remove(cluster, node);
    change(cluster);
    cluster.restore();
    cluster.runSeconds(2 * FAILOVER_SECONDS);
    deepEqual([cluster.state.durable.restored, cluster.server('alice').role], [null, 'stopped']);
    match(cluster.summary(), /to keep them, join bob again/);
  });

test('the advice of status leads from removed copies to a promotion that loses no write', () => {
  const cluster = new ClusterWithDatabase();
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice', 0.5);
  for (const node of STANDBYS) remove(cluster, node);
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  match(cluster.summary(), /to keep them, join bob again/);
  for (const node of STANDBYS) {
    cluster.handle({ type: 'enrol', node, publicKey: `new key of ${node}` });
    cluster.cutOff(node, false);
  }
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  match(cluster.summary(), /confirm-dead` of the owner, if it is off or has rebooted/);
  cluster.handle({ type: 'confirm-dead', node: 'alice' });
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('the copy on a removed node still counts after a second restore', () => {
  const cluster = new ClusterWithDatabase();
  for (const node of STANDBYS) cluster.cutOff(node);
  cluster.crashAndReboot('alice', 0.5);
  for (const node of STANDBYS) remove(cluster, node);
  AFTER_REMOVAL['was taken out of `on`']?.(cluster);
  for (let restores = 0; restores < 2; restores++) {
    cluster.restore();
    cluster.runSeconds(2 * FAILOVER_SECONDS);
  }
  deepEqual([cluster.state.durable.restored, cluster.server('alice').role], [null, 'stopped']);
});

test('status says to join a drained and removed synchronous standby again, also if the primary went on', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.synchronous = ['carol'];
  cluster.server('bob').delayMs = 2_000;
  cluster.runSeconds(3);
  remove(cluster, 'carol');
  // a removal keeps the mode
  cluster.state = withNode(cluster.state, { ...cluster.state.durable.nodes.carol, mode: 'standby' });
  cluster.runSeconds(20);
  cluster.crash('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  match(cluster.summary(), /to keep them, join carol again/);
});

test('after a restore, a node that was removed long ago counts until it is taken out of `on`', () => {
  const cluster = new ClusterWithDatabase();
  cluster.crash('carol');
  remove(cluster, 'carol');
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  cluster.crashAndReboot('alice', 0.5);
  cluster.restore();
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  match(cluster.summary(), /^failed: .*join carol, or take it out of `on` if it has no newer data/);
  const on = ['alice', 'bob'];
  cluster.handle({ type: 'apply', config: databaseDocument({ on }, { on }) });
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

for (const released of [[], ['alice', ...STANDBYS]]) {
  const probes = released.length === 0 ? 'with probes' : 'without probes';

  test(`${probes}, the removal of the nodes with the other copies does not give up their writes`, () => {
    const cluster = new ClusterWithDatabase({ released });
    for (const node of STANDBYS) cluster.crash(node);
    cluster.crashAndReboot('alice', 0.5);
    assertNeedsOperator(cluster, 'alice');
    for (const node of STANDBYS) remove(cluster, node);
    assertNeedsOperator(cluster, 'alice');
    match(cluster.summary(), /to keep them, join bob again/);
  });

  test(`${probes}, a suspect does not wait for nodes that were removed before its crash`, () => {
    const cluster = new ClusterWithDatabase({ released });
    for (const node of STANDBYS) cluster.crash(node);
    for (const node of STANDBYS) remove(cluster, node);
    cluster.runSeconds(2 * FAILOVER_SECONDS);
    cluster.crashAndReboot('alice', 0.5);
    cluster.untilPromotions(2);
    equal(cluster.primary, 'alice');
  });
}

test('a higher position of an earlier timeline does not beat the latest promotion', () => {
  const cluster = new ClusterWithDatabase({ db: { failover: 'manual' }, persistence: 'crash' });
  cluster.standbys({ delayMs: 4_000 });
  cluster.runSeconds(5);
  cluster.crash('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  remove(cluster, 'carol');
  cluster.move('bob');
  cluster.finish();
  cluster.crash('bob');
  cluster.reboot('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  equal(cluster.server('alice').data.position > cluster.server('bob').data.position, true);
  match(cluster.move('alice'), /cannot be promoted/);
  cluster.reboot('bob');
  cluster.untilPromotions(3);
  equal(cluster.primary, 'bob');
});

test('after a loss of power on all nodes the copy that has kept the most is promoted', () => {
  const cluster = new ClusterWithDatabase();
  for (const [node, keeps] of Object.entries({ alice: 0.5, bob: 0.2, carol: 1 })) cluster.crash(node, keeps);
  for (const node of ['alice', ...STANDBYS]) cluster.reboot(node);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('standbys follow their primary throughout a restore, and are evaluated again', () => {
  const cluster = new ClusterWithDatabase();
  cluster.restoreAfter(() => {
    cluster.server('bob').link = 'down';
    cluster.runSeconds(8);
  });
  cluster.cutOff('alice');
  for (let second = 0; second < FAILOVER_SECONDS; second += 1) {
    cluster.runSeconds(1);
    cluster.cutOff('alice', second < 2);
    equal(cluster.server('carol').follows, 'alice');
  }
  equal(cluster.state.durable.restored, null);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('standbys expose a snapshot from before they fell behind, and are not promoted by it', () => {
  const cluster = new ClusterWithDatabase();
  cluster.restoreAfter(() => {
    cluster.standbys({ link: 'down' });
    cluster.runSeconds(8);
    cluster.crash('alice');
  });
  cluster.runSeconds(FAILOVER_SECONDS);
  match(cluster.summary(), /^waiting: .*restored.*`holdfast cluster confirm-history`/);
  cluster.handle({ type: 'confirm-history' });
  assertNeedsOperator(cluster, 'bob');
});

const DEPARTURES: Readonly<Record<string, (cluster: ClusterWithDatabase) => void>> = {
  'was removed': (cluster) => {
    cluster.cutOff('carol');
    remove(cluster, 'carol');
  },
  'was replaced by one without the database': (cluster) => {
    remove(cluster, 'carol');
    cluster.crash('carol');
    cluster.handle({ type: 'enrol', node: 'carol', publicKey: 'another key' });
    cluster.refuse('carol', 'pg');
    cluster.reboot('carol');
  },
  'refuses the instances': (cluster) => cluster.refuse('carol', 'pg'),
};

for (const [departure, begin] of Object.entries(DEPARTURES))
  test(`no promotion waits for the notification of a node that ${departure}`, () => {
    const cluster = new ClusterWithDatabase();
    cluster.server('carol').isHung = true;
    begin(cluster);
    cluster.crash('alice');
    cluster.untilPromotions(2);
    deepEqual(cluster.history, ['alice bob', 0]);
  });

test('without probes the score decides, and released agents get no replication view', () => {
  const cluster = new ClusterWithDatabase({ released: ['alice', ...STANDBYS], links: { bob: 'down' } });
  cluster.runSeconds(20);
  deepEqual([cluster.summary('pg'), cluster.server('bob').view?.replication], ['running', undefined]);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  equal(cluster.primary, 'bob');
});

test('roles that a released coordinator has stored are adopted without a new promotion', () => {
  const cluster = new ClusterWithDatabase({ released: ['alice', ...STANDBYS], links: { bob: 'down' } });
  const pg = cluster.group('pg');
  cluster.state = withGroup(cluster.state, {
    ...pg,
    ...(pg.roles && { roles: { ...pg.roles, promotion: undefined } }),
  });
  cluster.restart();
  for (const agent of cluster.agents.values()) agent.reportFields = { abilities: PROBING_CAPABILITIES };
  cluster.runSeconds(5);
  cluster.crash('alice');
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice carol', 0]);
});

test('status says failed and gives the commands when the only copy needs a repair', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  for (const node of STANDBYS) cluster.crash(node);
  cluster.server('alice').crashed = { kind: 'crashed', repair: 'pg_ctl start' };
  cluster.crashAndReboot('alice');
  cluster.runSeconds(FAILOVER_SECONDS);
  equal(cluster.status().state, 'failed');
  match(cluster.summary('pg'), /^failed: .*run `pg_ctl start` by hand on alice, then `holdfast group cleanup pg`/);
});

test('Galera without a quorum is failed, and is bootstrapped on the newest copy when a person accepts the risk', () => {
  const server = declare({ type: 'ocf', agent: 'heartbeat:galera', params: {}, promotable: 'all' });
  const cluster = new ClusterWithOperations(ruled({ sql: { everywhere: true, resources: [server] } }));
  const reports = (node: string, role: RoleReport['role'], replication: Partial<RoleReport['replication']> = {}) => {
    const roles = [
      { group: 'sql', session: 's', role, prepared: 0, writes: [], replication: { agoMs: 0, ...replication } },
    ];
    cluster.agent(node).reportFields = { abilities: PROBING_CAPABILITIES, roles };
    cluster.runLong(2_000);
  };
  const bootstrap = (to: string) =>
    cluster.handle({ type: 'move', group: 'sql', to, operation: 'op', acceptsLoss: true }).refused?.detail ?? '';
  const view = () => cluster.report('bob', cluster.agent('bob').reportFields).roles?.[0];
  for (const node of ['alice', ...STANDBYS]) reports(node, 'promoted');
  match(bootstrap('bob'), /takes writes on alice/);
  reports('bob', 'promoted', { error: 'Access denied' });
  match(reasonOf(cluster, 'sql'), /the replication probe fails on bob: Access denied/);

  cluster.kill('carol');
  for (const [node, position] of Object.entries({ alice: 7, bob: 9 }))
    reports(node, 'promoted', {
      condition: { kind: 'partitioned' },
      sample: { link: 'down', timeline: 'uuid', position, persistence: 'crash' },
    });
  cluster.runLong(FAILOVER_SECONDS * 1_000);
  equal(stateOf(cluster, 'sql'), 'failed');
  equal(statusOf(cluster.state, cluster.now).groups.sql?.reasonCode, 'no-quorum');
  match(reasonOf(cluster, 'sql'), /carol may have newer writes.*`holdfast move sql --to bob --accept-risk=/);
  equal(view()?.replication?.restart, undefined);

  match(bootstrap('carol'), /is not waiting for a quorum/);
  equal(bootstrap('bob'), '');
  match(bootstrap('alice'), /already being bootstrapped on bob/);
  equal(view()?.replication?.restart, true);
  reports('bob', 'unpromoted');
  deepEqual(view()?.attributes, [], 'not while alice runs');
  reports('alice', 'unpromoted');
  deepEqual(
    view()?.attributes.map(({ node, name, value }) => `${node} ${name}=${value}`),
    ['bob galera-bootstrap=true', 'bob master-galera=100'],
  );
  reports('bob', 'promoted');
  equal(cluster.outcome(), 'succeeded: takes writes on bob');
});

test('a crashed primary waits for a lost standby that may follow it, although that was never seen to', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'none' });
  cluster.server('alice').link = 'down';
  cluster.move('bob');
  cluster.untilPromotions(2);
  cluster.runSeconds(1);
  for (const node of ['alice', 'carol']) cluster.kill(node);
  remove(cluster, 'carol');
  cluster.crashAndReboot('bob');
  cluster.runSeconds(FAILOVER_SECONDS);
  match(cluster.summary(), /^failed: .*does not start while alice and carol may still replicate from it/);
});

test('standbys are not synchronous while a server outside of the cluster may confirm the writes', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.synchronous = [...STANDBYS, 'archive'];
  cluster.runSeconds(2);
  cluster.standbys({ link: 'stalled' });
  cluster.runSeconds(FAILOVER_SECONDS);
  cluster.crash('alice');
  assertNeedsOperator(cluster, 'bob');
});

test('a synchronous standby that has restarted may have confirmed the last writes alone', () => {
  const cluster = new ClusterWithDatabase();
  cluster.synchronous = STANDBYS;
  cluster.runSeconds(2);
  cluster.server('bob').link = 'stalled';
  cluster.runSeconds(2);
  cluster.crash('alice');
  cluster.crashAndReboot('carol', 1);
  assertNeedsOperator(cluster, 'bob');
});
