import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { hasNoTakeover, successor } from '../../../messages/takeover.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { coordinatorPlace, withPlace } from './coordinator-place.ts';

const wanted = config({ db: ['alice', 'bob'] });
const [address = ''] = (wanted.groups.db?.resources ?? []).flatMap((one) =>
  one.type === 'vip' ? [one.address.replace(/\/.*/, '')] : [],
);

test('a coordinator runs on a node only if a member reports the same machine id', () => {
  const cluster = new TestCluster(wanted);
  cluster.report('alice', { machine: 'one', coordinatorAddress: '127.0.0.1' });
  cluster.report('bob', { machine: 'two', coordinatorAddress: '192.0.2.1' });
  deepEqual(coordinatorPlace(cluster.state, 'one'), { node: 'alice' });
  equal(coordinatorPlace(cluster.state, 'three'), undefined);
  equal(coordinatorPlace(cluster.state, undefined), undefined, 'on Cloudflare');
});

test('a coordinator depends on the cluster if nodes reach it at a group’s address', () => {
  const cluster = new TestCluster(wanted);
  cluster.report('bob', { machine: 'two', coordinatorAddress: address });
  deepEqual(coordinatorPlace(cluster.state, 'three'), { address: { address, group: 'db' } });
  equal(coordinatorPlace(cluster.state, 'three', config({})), undefined, 'a document without it');
});

test('groups on the coordinator’s machine have no takeover', () => {
  const cluster = TestCluster.running('alice', wanted);
  const shown = (place: Parameters<typeof withPlace>[1]) =>
    withPlace(statusOf(cluster.state, cluster.state.volatile.lastEventAt), place).groups.db;
  const [safe, exposed] = [shown({ node: 'bob' }), shown({ node: 'alice' })];
  if (safe === undefined || exposed === undefined) throw new Error('the group is shown');
  equal(hasNoTakeover(exposed), true);
  equal(successor(exposed), undefined);
  equal(hasNoTakeover(safe), hasNoTakeover(shown(undefined) ?? safe));
  equal(hasNoTakeover(shown({ address: { address, group: 'db' } }) ?? safe), true);
});
