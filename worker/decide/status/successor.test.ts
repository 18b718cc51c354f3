import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { ruledOut, successor } from '../../../messages/takeover.ts';
import { statusOf } from '../cluster-status.ts';
import { ruled, settled, TAKEOVERS_MS } from '../testing/cluster-with-agents.ts';
import { ClusterWithDatabase, databaseDocument } from '../testing/database.ts';

const after = (group: string) => ({ after: [group] });

for (const [dependency, groups, shown] of [
  ['that fails over', { db: {}, app: after('db') }, 'bob'],
  ['that follows another', { ip: {}, db: { with: ['ip'] }, app: after('db') }, 'bob'],
  ['on another node', { db: { on: ['carol'] }, app: after('db') }, 'bob'],
  ['without another node', { db: { on: ['alice'] }, app: after('db') }, 'not without db'],
  ['that is moved by hand', { db: { failover: 'manual' }, app: after('db') }, 'not without db'],
  ['that itself waits for one', { disk: { on: ['alice'] }, db: after('disk'), app: after('db') }, 'not without db'],
] as const)
  test(`status names what happens to a group that is \`after\` a group ${dependency}`, () => {
    const cluster = settled(groups);
    const { app } = statusOf(cluster.state, cluster.now).groups;
    deepEqual([app.owner, successor(app) ?? ruledOut(app)], ['alice', shown]);
    cluster.kill('alice');
    cluster.runFor(TAKEOVERS_MS);
    equal(cluster.places.app === 'bob', shown === 'bob');
  });

test('a group that is `after` the primary of a database has a successor', () => {
  const cluster = new ClusterWithDatabase();
  const config = databaseDocument({}, {});
  const { app } = ruled({ db: {}, app: after('db') }).groups;
  cluster.handle({ type: 'apply', config: { ...config, groups: { ...config.groups, app } } });
  cluster.runSeconds(20);
  const shown = statusOf(cluster.state, cluster.now).groups.app;
  deepEqual([shown.owner, successor(shown)], ['alice', 'bob']);
});
