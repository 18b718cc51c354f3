/** C7: a restored coordinator whose data lacks a member, which proves that it is one. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { isNewerProof } from './recall.ts';

const ALL = ['alice', 'bob', 'carol'];

describe('C7: a member that restored data does not know', () => {
  /** The data as it was before dave joined, and took db over in epoch 3. */
  function restored(): TestCluster {
    const cluster = TestCluster.running('alice');
    cluster.restart('i2');
    return cluster;
  }
  const dave = { node: 'dave', publicKey: 'key of dave' } as const;

  test('is readmitted and keeps its groups, and nothing is granted until all nodes have reported', () => {
    const cluster = restored();
    cluster.handle({ type: 'recall', ...dave, since: cluster.now });
    deepEqual(cluster.eventKinds, ['node.rejoined', 'coordinator.restored']);
    const holds = { leases: [{ group: 'db', epoch: 3, voters: 1 }], epochs: { db: 3 } };
    equal(cluster.report('dave', holds).leases[0]?.verdict, 'renewed');
    equal(cluster.lease().owner, 'dave');
    cluster.tickAfter(TAKEOVER_MS, ALL);
    cluster.askForEpochs();
    deepEqual(cluster.state.durable.restored?.reported.toSorted(), ALL, 'dave has not reported');
    cluster.report('dave', holds);
    cluster.handle({ type: 'tick' });
    equal(cluster.state.durable.restored, null);
  });

  test('is waited for when others know it and it does not report: it may have a group', () => {
    const cluster = restored();
    const peers = cluster.report('bob', { members: ['alice', 'carol', 'dave'], peers: 'theirs' }).peers;
    equal(peers, undefined, 'bob keeps the list that has dave');
    for (let second = 0; second < 10; second++) {
      cluster.tickAfter(TAKEOVER_MS);
      cluster.askForEpochs();
    }
    equal(cluster.claim('carol').grants.length, 0);
    deepEqual(cluster.state.durable.restored?.unknown, ['dave']);
    cluster.handle({ type: 'recall', ...dave, since: cluster.now });
    cluster.tickAfter(TAKEOVER_MS);
    cluster.askForEpochs([...ALL, 'dave']);
    equal(cluster.state.durable.restored, null);
  });

  test('is not readmitted if it was removed or rekeyed after the date of its proof', () => {
    const cluster = new TestCluster();
    const joinedAt = cluster.state.durable.nodes.carol?.joinedAt ?? 0;
    const proof = (publicKey: string, since: number) =>
      isNewerProof(cluster.state.durable.nodes.carol, { publicKey, since });
    cluster.handle({ type: 'rekey', node: 'carol', publicKey: 'second' });
    equal(proof('key of carol', joinedAt), false, 'its first key may have been stolen');
    cluster.now += 1_000;
    cluster.handle({ type: 'node-remove', node: 'carol', force: true });
    equal(proof('second', cluster.now - 1_000), false);
    cluster.handle({ type: 'recall', node: 'carol', publicKey: 'second', since: cluster.now - 1_000 });
    equal(cluster.state.durable.nodes.carol?.removed, true);
    equal(proof('third', cluster.now + 1), true, 'it joined again after this data was saved');
  });
});
