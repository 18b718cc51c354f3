/** A voter is a name, and the owner's list of peers says which machine has it. */
import { deepEqual, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { statusOf } from '../cluster-status.ts';
import { peersOf } from '../model/peers.ts';
import { withDurable, withNode } from '../model/records.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { endpoint } from '../testing/forecast.ts';
import { eligibleVoters } from './voters.ts';

const ALL = ['alice', 'bob', 'carol'];

describe('C3: the voters of a lease', () => {
  test('gain none while the owner has an earlier list of peers, in which a name may be another machine', () => {
    const cluster = new TestCluster();
    for (const node of ['bob', 'carol']) {
      cluster.handle({ type: 'node-remove', node, force: false });
      cluster.handle({ type: 'enrol', node, publicKey: 'new key' });
      cluster.report(node);
    }
    cluster.claim('alice', {}, { peers: 'earlier' });
    const renew = (peers) => cluster.renew('alice', 1, { peers, leases: [{ group: 'db', epoch: 1, voters: 1 }] });
    renew('earlier');
    deepEqual([cluster.lease().voters.names, cluster.lease().pendingVoters], [['alice'], null]);
    match(
      JSON.stringify(statusOf(cluster.state, cluster.now).groups.db.outage),
      /alice has yet to store the current list of peers/,
    );
    renew(peersOf(cluster.state, 'alice').version);
    deepEqual(cluster.lease().pendingVoters, ALL);
  });

  test('include at a grant the nodes that have just joined, of which the owner learns with it', () => {
    const cluster = new TestCluster();
    const { grants, peers } = cluster.claim('alice', {}, { peers: 'earlier' });
    deepEqual([grants[0].voters.names, peers], [ALL, peersOf(cluster.state, 'alice')]);
  });

  test('are the owner alone if its list may be older than a replacement that a release has not recorded', () => {
    const cluster = new TestCluster();
    cluster.state = withNode(cluster.state, { ...cluster.state.durable.nodes.alice, joinedAt: 0 });
    deepEqual(cluster.claim('alice', {}, { peers: 'earlier' }).grants[0].voters.names, ['alice']);
  });

  test('are the owner alone if a restart withholds the list that it lacks', () => {
    const cluster = new TestCluster();
    cluster.restart();
    const coordinator = { generation: cluster.state.durable.generation, instance: cluster.state.volatile.instance };
    const acknowledged = { coordinator, newestOnly: true, peers: 'earlier' };
    for (const node of ALL) cluster.report(node, acknowledged);
    const { grants, peers } = cluster.claim('alice', {}, acknowledged);
    deepEqual([grants[0].voters.names, peers], [['alice'], undefined]);
  });

  test('are not held back by a restart, which loads the nodes in another order', () => {
    const cluster = new TestCluster();
    for (const node of ALL) cluster.report(node, { endpoint });
    const nodes = Object.fromEntries(Object.entries(cluster.state.durable.nodes).reverse());
    deepEqual(peersOf(withDurable(cluster.state, { nodes }), 'alice'), peersOf(cluster.state, 'alice'));
  });

  test('exclude a name under which an adopted spare has another machine', () => {
    const wanted = config({ db: ['alice', 'bob'] });
    const cluster = TestCluster.running('alice', wanted);
    const { cluster: name, history, generation, revision } = cluster.state.durable;
    cluster.now += 60_000;
    const snapshot = {
      version: `${generation + 1}.${cluster.now}.0123456789abcdef`,
      cluster: name,
      history,
      revision: revision + 1,
      nodes: ALL.map((node) => ({
        name: node,
        publicKey: node === 'bob' ? 'new key' : `key of ${node}`,
        mode: 'ready',
      })),
      groups: [{ name: 'db', desired: 'started' }],
    };
    const coordinator = { generation: generation + 1, instance: 'lost' };
    cluster.handle({ type: 'adopt', adoption: { spare: snapshot, epochs: {}, coordinator }, config: wanted });
    deepEqual(eligibleVoters(cluster.lease()), ['alice']);
  });

  test('lose none for an earlier list of peers', () => {
    const cluster = TestCluster.running('alice');
    cluster.renew('alice', 1, { peers: 'earlier' });
    cluster.handle({ type: 'tick' });
    deepEqual([cluster.lease().voters.names, cluster.lease().pendingVoters], [ALL, null]);
  });
});
