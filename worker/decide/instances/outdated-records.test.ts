/** An outdated record of a replica must not let Holdfast stop or overwrite the last copy of data in memory. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { roleChangeBlocker } from '../documents/role-changes.ts';
import { ClusterWithDatabase, type DatabaseOptions, databaseDocument } from '../testing/database.ts';
import { mayRestart } from './rolling.ts';

const RESTART = { type: 'group-restart', group: 'pg', operation: 'op' } as const;

const inMemory = (options: DatabaseOptions = {}) => new ClusterWithDatabase({ persistence: 'none', ...options });

function refusesToDrainBob(cluster: ClusterWithDatabase): void {
  const { position } = cluster.server('bob').data;
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
  match(cluster.finish('drain'), /^failed: .*only in the memory of bob/);
  equal(cluster.server('bob').data.position, position);
}

/** Bob is recorded as empty, and has replicated since his probe began to fail. Carol is empty. */
function replicatedUnprobed(): ClusterWithDatabase {
  const cluster = inMemory({ links: { bob: 'down', carol: 'down' } });
  cluster.server('bob').error = 'timeout';
  cluster.runSeconds(1);
  Object.assign(cluster.server('bob'), { link: 'up', detachesUnprobed: true });
  cluster.runSeconds(10);
  return cluster;
}

test('an empty former primary is not promoted over a standby that was empty before its probe failed', () => {
  const cluster = replicatedUnprobed();
  cluster.crashAndReboot('alice');
  cluster.runSeconds(90);
  deepEqual(cluster.history, ['alice', 0]);
  match(cluster.summary(), /^failed: .*bob/);
});

test('an empty former primary is not promoted over a standby that detaches before its probe failure is reported', () => {
  const cluster = inMemory({ links: { bob: 'down', carol: 'down' } });
  Object.assign(cluster.server('bob'), { error: 'timeout', hidesError: true, link: 'up', detachesUnprobed: true });
  cluster.round(200);
  cluster.crashServer('alice');
  cluster.fail('db');
  const hasDetached = () => cluster.group('pg').roles?.members.bob?.detached !== undefined;
  for (let round = 0; round < 100 && !hasDetached(); round++) cluster.round(200);
  equal(hasDetached(), true);
  cluster.server('bob').hidesError = false;
  cluster.runSeconds(90);
  deepEqual(cluster.history, ['alice', 0]);
});

test('a drain does not count on a silent primary', () => {
  const cluster = inMemory({ db: { failover: 'manual' }, links: { carol: 'down' } });
  cluster.crash('alice');
  cluster.runSeconds(3);
  refusesToDrainBob(cluster);
});

test('a drain waits for a primary that is silent for a moment, and cancels no move', () => {
  const cluster = inMemory();
  cluster.move('carol');
  cluster.cutOff('alice');
  cluster.runSeconds(3);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
  cluster.round();
  cluster.round();
  equal(cluster.server('bob').role, 'unpromoted');
  cluster.cutOff('alice', false);
  match(cluster.finish('drain'), /^succeeded/);
  match(cluster.finish(), /^succeeded/);
});

test('a restart of an older agent’s standby waits for a primary that is silent for a moment', () => {
  const cluster = inMemory({ released: ['bob'] });
  cluster.handle(RESTART);
  cluster.until(() => cluster.group('pg').everywhere?.turn?.node === 'bob');
  cluster.cutOff('alice');
  cluster.runSeconds(3);
  cluster.cutOff('alice', false);
  match(cluster.finish(), /^succeeded/);
});

test('the standby of an older agent can be drained at any point of a move', () => {
  for (let rounds = 0; rounds < 14; rounds++) {
    const cluster = inMemory({ released: ['bob'] });
    cluster.move('carol');
    for (let round = 0; round < rounds; round++) cluster.round();
    cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
    match(cluster.finish('drain'), /^succeeded/);
    match(cluster.finish(), /^succeeded/);
  }
});

test('a document can drop a node that was drained and switched off', () => {
  const cluster = inMemory({ db: { failover: 'manual' } });
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
  cluster.finish('drain');
  cluster.runSeconds(5);
  cluster.crash('bob');
  cluster.runSeconds(20);
  cluster.crash('alice');
  cluster.runSeconds(20);
  const on = ['alice', 'carol'];
  equal(roleChangeBlocker(cluster.state, databaseDocument({ on }, { on }), cluster.now), undefined);
});

function applyVersion(cluster: ClusterWithDatabase, version: string): void {
  const on = ['alice', 'bob'];
  const server = declare({ type: 'ocf', agent: 'heartbeat:pgsql', params: { version }, promotable: true });
  cluster.handle({ type: 'apply', config: databaseDocument({ on }, { on, resources: [server] }) });
}

/** Bob has applied a document. Alice holds the rollout slot, and is about to hand over to him. */
function rollingOutToPrimary(): ClusterWithDatabase {
  const on = ['alice', 'bob'];
  const cluster = inMemory({ db: { on }, pg: { on } });
  cluster.standbys({ delayMs: 1_500 });
  applyVersion(cluster, '1');
  cluster.until(() => cluster.group('pg').everywhere?.turn?.node === 'alice');
  return cluster;
}

test('a second document does not pass the rollout slot to the successor during a handover', () => {
  for (let rounds = 0; rounds < 10; rounds++) {
    const cluster = rollingOutToPrimary();
    for (let round = 0; round < rounds; round++) cluster.round(200);
    applyVersion(cluster, '2');
    const { takenDown } = cluster.agent('bob').instances;
    const restarts = takenDown.length;
    for (let round = 0; round < 200 && cluster.primary !== 'bob'; round++) cluster.round(200);
    deepEqual([cluster.history, takenDown.length], [['alice bob', 0], restarts]);
  }
});

test('a document that repairs the successor reaches it after the handover has timed out', () => {
  const cluster = rollingOutToPrimary();
  const bob = cluster.server('bob');
  const { run } = bob;
  bob.link = 'down';
  applyVersion(cluster, '2');
  cluster.until(() => bob.run > run);
  bob.link = 'up';
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a successor that gets the rollout slot is not restarted while the primary is being demoted', () => {
  const cluster = rollingOutToPrimary();
  cluster.standbys({ link: 'stalled' });
  cluster.until(() => cluster.group('pg').roles?.handover?.problem !== undefined);
  cluster.runSeconds(1);
  cluster.standbys({ link: 'up' });
  for (let round = 0; round < 7; round++) cluster.round(200);
  applyVersion(cluster, '2');
  for (let round = 0; round < 25; round++) cluster.round(200);
  cluster.untilPromotions(2);
  deepEqual(cluster.history, ['alice bob', 0]);
});

test('a standby may be restarted after the primary was lost during its demotion', () => {
  const cluster = new ClusterWithDatabase({ db: { on: ['alice', 'bob'] } });
  cluster.standbys({ delayMs: 1_500 });
  cluster.move('bob');
  const roles = () => cluster.group('pg').roles;
  for (let round = 0; round < 100 && roles()?.handover?.phase !== 'demoting'; round++) cluster.round();
  cluster.standbys({ link: 'down' });
  for (let round = 0; round < 100 && roles()?.promotion?.demotion === undefined; round++) cluster.round();
  const mayRestartCarol = () => mayRestart(cluster.state, cluster.group('pg'), 'carol', cluster.now);
  equal(mayRestartCarol(), false);
  cluster.crash('alice');
  cluster.crash('bob');
  cluster.runSeconds(20);
  deepEqual([roles()?.handover?.phase, mayRestartCarol()], ['demoting', true]);
});

test('a deferred drain is aborted with the data intact when the silent primary is lost', () => {
  const cluster = inMemory({ links: { carol: 'down' } });
  cluster.crash('alice');
  cluster.runSeconds(3);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
  for (let round = 0; round < 150; round++) cluster.round();
  match(cluster.outcome('drain'), /^failed: .*only in the memory of bob/);
  deepEqual([cluster.server('bob').run, cluster.primary], [1, 'bob']);
});

test('an aborted drain has not emptied the demoted primary', () => {
  const cluster = inMemory({ released: ['bob'], links: { carol: 'down' } });
  cluster.standbys({ delayMs: 600 });
  cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
  for (let round = 0; round < 30; round++) cluster.round(200);
  match(cluster.finish('drain'), /^failed: .*only in the memory of alice/);
  equal(cluster.server('alice').run, 1);
});

test('a restart and a drain spare a standby that was empty before its probe failed', () => {
  const cluster = replicatedUnprobed();
  cluster.crash('alice');
  cluster.runSeconds(20);
  cluster.handle(RESTART);
  match(cluster.finish(), /^failed: its probe fails \(timeout\).*`holdfast group stop pg` gives it up/);
  refusesToDrainBob(cluster);
});

for (const isCutOff of [false, true])
  test(`a document cannot drop a standby that ${isCutOff ? 'was cut off' : 'had no probe'} during the last promotion`, () => {
    const cluster = inMemory();
    if (isCutOff) cluster.cutOff('bob');
    else cluster.server('bob').error = 'timeout';
    cluster.runSeconds(20);
    cluster.move('carol');
    cluster.finish();
    cluster.server('bob').follows = 'carol';
    cluster.runSeconds(5);
    cluster.server('alice').link = 'down';
    cluster.runSeconds(30);
    cluster.crash('carol');
    cluster.runSeconds(20);
    const on = ['alice', 'carol'];
    match(roleChangeBlocker(cluster.state, databaseDocument({ on }, { on }), cluster.now), /^keep bob in `on`/);
  });

test('a drain spares a standby whose probe has just begun to fail', () => {
  const cluster = inMemory({ db: { failover: 'manual' }, links: { bob: 'down', carol: 'down' } });
  Object.assign(cluster.server('bob'), { error: 'timeout', hidesError: true, link: 'up' });
  cluster.round(200);
  cluster.crashServer('alice');
  cluster.fail('db');
  cluster.runSeconds(2);
  refusesToDrainBob(cluster);
});

test('a refused drain names the probe that fails', () => {
  const cluster = replicatedUnprobed();
  cluster.crash('alice');
  cluster.runSeconds(20);
  refusesToDrainBob(cluster);
  match(cluster.outcome('drain'), /to compare the replicas, repair the probe on bob \(timeout\)/);
});

test('a restart and a drain spare the standby of an older agent if its peers keep their data only in memory', () => {
  const cluster = inMemory({ db: { failover: 'manual' }, released: ['bob'], links: { carol: 'down' } });
  cluster.crash('alice');
  cluster.runSeconds(20);
  cluster.handle(RESTART);
  match(cluster.finish(), /^failed: its data may be only in memory/);
  refusesToDrainBob(cluster);
  match(cluster.outcome('drain'), /to compare the replicas, upgrade Holdfast on bob;/);
  equal(cluster.server('bob').run, 1);
});

test('the primary of an older agent can be drained', () => {
  const cluster = inMemory({ released: ['alice', 'bob'] });
  cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
  match(cluster.finish('drain'), /^succeeded/);
  cluster.untilPromotions(2);
  equal(cluster.primary, 'bob');
});

test('a document cannot drop a lost node whose stopped instance may have started since', () => {
  const cluster = inMemory({ links: { carol: 'down' } });
  cluster.server('bob').crashed = { kind: 'crashed' };
  cluster.crashServer('bob');
  cluster.runSeconds(2);
  cluster.cutOff('bob');
  cluster.crash('alice');
  cluster.runSeconds(20);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'drain' });
  const on = ['alice', 'carol'];
  match(roleChangeBlocker(cluster.state, databaseDocument({ on }, { on }), cluster.now), /^keep bob in `on`/);
});

const DOUBTS = {
  'fails its probe': (cluster: ClusterWithDatabase) => Object.assign(cluster.server('carol'), { error: 'timeout' }),
  'has just begun to fail its probe': (cluster: ClusterWithDatabase) =>
    Object.assign(cluster.server('carol'), { error: 'timeout', hidesError: true }),
  'is silent': (cluster: ClusterWithDatabase) => cluster.crash('carol'),
  'has an older agent': () => undefined,
};
for (const [doubt, cause] of Object.entries(DOUBTS))
  test(`a drain does not count on a remaining standby that ${doubt}`, () => {
    const cluster = inMemory({ db: { failover: 'manual' }, released: doubt === 'has an older agent' ? ['carol'] : [] });
    cluster.crashServer('alice');
    cluster.fail('db');
    cluster.runSeconds(20);
    cause(cluster);
    cluster.runSeconds(3);
    refusesToDrainBob(cluster);
  });

test('a rollout slot that was activated before the primary failed does not restart the last copy', () => {
  const cluster = inMemory({ links: { carol: 'down' } });
  cluster.runSeconds(5);
  cluster.handle(RESTART);
  const isActive = () => {
    const { node, begun } = cluster.group('pg').everywhere?.turn ?? {};
    return node === 'bob' && begun !== undefined;
  };
  for (let round = 0; round < 200 && !isActive(); round++) cluster.round();
  deepEqual([isActive(), cluster.server('bob').run], [true, 1]);
  cluster.cutOff('bob');
  cluster.crash('alice');
  cluster.runSeconds(30);
  cluster.cutOff('bob', false);
  cluster.runSeconds(10);
  deepEqual([cluster.server('bob').run, cluster.server('bob').data.position > 0], [1, true]);
  // carol's replication is repaired only by her own restart
  cluster.until(() => cluster.server('carol').run === 2);
  cluster.server('carol').link = 'up';
  cluster.until(() => cluster.server('bob').run === 2 && cluster.primary === 'carol');
  deepEqual(cluster.history, ['alice bob carol', 0]);
});
