/** A rolling change must not disqualify the standby that is about to replace the primary. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { ClusterWithDatabase, type DatabaseOptions, databaseDocument } from '../testing/database.ts';

const on = ['alice', 'bob'];
const WAITS = /^running: the change waits on bob until there is a healthy primary: `holdfast why db`$/;

/** Alice, the primary, loses power, and a restart of the instances is ordered `rounds` later. */
function restartAfterCrash(db: DatabaseOptions['db'] = {}, rounds = 0): ClusterWithDatabase {
  const cluster = new ClusterWithDatabase({ persistence: 'stop', db: { on, ...db }, pg: { on } });
  cluster.crash('alice');
  for (let round = 0; round < rounds; round++) cluster.round(200);
  cluster.handle({ type: 'group-restart', group: 'pg', operation: 'restart' });
  return cluster;
}

const restartsOfBob = (cluster: ClusterWithDatabase) => cluster.agent('bob').instances.takenDown.length;

test('the only standby is promoted before it is restarted, at any point of a failover', () => {
  for (let rounds = 0; rounds < 30; rounds++) {
    const cluster = restartAfterCrash({}, rounds);
    match(cluster.finish('restart'), /^succeeded/);
    cluster.until(() => cluster.summary() === 'running');
    deepEqual([cluster.primary, cluster.history[1], restartsOfBob(cluster)], ['bob', 0, 1]);
  }
});

test('with manual failover, the restart waits for the move', () => {
  const cluster = restartAfterCrash({ failover: 'manual' });
  cluster.runSeconds(20);
  match(cluster.outcome('restart'), WAITS);
  equal(restartsOfBob(cluster), 0);
  equal(cluster.move('bob'), '');
  match(cluster.finish('restart'), /^succeeded/);
  cluster.until(() => cluster.summary() === 'running');
  deepEqual([cluster.primary, cluster.history[1], restartsOfBob(cluster)], ['bob', 0, 1]);
});

test('the restart reports its wait while the standby refuses the promoting group', () => {
  const cluster = restartAfterCrash();
  cluster.refuse('bob', 'db');
  cluster.runSeconds(20);
  match(cluster.outcome('restart'), WAITS);
});

test('with manual failover, a restart during the drain of the primary needs no move', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'stop', db: { on, failover: 'manual' }, pg: { on } });
  cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
  cluster.handle({ type: 'group-restart', group: 'pg', operation: 'restart' });
  match(cluster.finish('restart'), /^succeeded/);
  cluster.until(() => cluster.summary() === 'running');
  deepEqual([cluster.primary, cluster.history[1]], ['bob', 0]);
});

test('the standby is restarted once the promoting group is stopped', () => {
  const cluster = restartAfterCrash({ failover: 'manual' });
  cluster.runSeconds(20);
  equal(restartsOfBob(cluster), 0);
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'stop' });
  cluster.until(() => restartsOfBob(cluster) === 1);
});

test('the standby is restarted after its promotion has failed', () => {
  const cluster = restartAfterCrash();
  cluster.until(() => cluster.group('db').lease?.owner === 'bob');
  equal(restartsOfBob(cluster), 0);
  cluster.fail('db');
  cluster.until(() => restartsOfBob(cluster) === 1);
  deepEqual(cluster.history, ['alice', 0]);
});

test('a corrected document reaches a standby whose group has failed', () => {
  const instances = (state: string) => ({
    on,
    resources: [
      declare({ type: 'ocf', agent: 'heartbeat:pgsql', params: {}, promotable: true }),
      declare({ type: 'ocf', agent: 'heartbeat:Dummy', params: { state } }),
    ],
  });
  const cluster = new ClusterWithDatabase({ persistence: 'stop', db: { on }, pg: instances('BAD') });
  cluster.agent('bob').instances.failing.set('pg', 'BAD');
  cluster.runSeconds(2);
  cluster.crash('alice');
  cluster.runSeconds(10);
  cluster.handle({ type: 'group-restart', group: 'pg', operation: 'restart' });
  match(cluster.finish('restart'), /^failed: it failed on bob/);
  cluster.handle({ type: 'apply', config: databaseDocument({ on }, instances('good')) });
  cluster.until(() => cluster.status('pg').everywhere?.nodes.bob?.state === 'running');
});
