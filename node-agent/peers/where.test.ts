import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { MAX_PEER_MESSAGE_BYTES } from '../../schemas/limits.ts';
import { MAX_COORDINATOR_URL } from '../../schemas/wire/peer.ts';
import { until } from '../system/testing/system.ts';
import { encode } from './message.ts';
import { pair, pairKeyOf, readBy, Wire } from './testing/hosts.ts';

const OLD = { url: 'http://198.51.100.1:8443/', clusterKey: 'k'.repeat(43), generation: 3 };
const NEW = { url: 'http://198.51.100.2:8443/', clusterKey: 'n'.repeat(43), generation: 2 ** 24 };

describe('a node that asks for a newer coordinator', () => {
  test('gets one answer per request from a peer that is in contact with one', async () => {
    const [alice, bob] = await pair();
    const wire = await Wire.between(alice, bob);
    alice.peers.where(OLD);
    await until('the question to pass', () => wire.passed.length > 0);
    await alice.reaches('bob');
    deepEqual(alice.told, [], 'bob has no contact with a coordinator');
    bob.knows = NEW;
    alice.peers.where(OLD);
    await until('alice to be notified', () => alice.told.length > 0);
    deepEqual(alice.told, [{ from: 'bob', ...NEW }]);
    const answer = wire.passed.findLast((datagram) => readBy(alice, bob, [datagram])[0]?.type === 'there');
    ok(answer);
    wire.say(answer, alice.peer);
    await alice.dropped('duplicate');
    alice.peers.where(OLD);
    await until('alice to be notified again', () => alice.told.length > 1);
    wire.say(answer, alice.peer);
    await alice.dropped('unasked');
    equal(alice.told.length, 2, 'a recorded answer leads nowhere');
  });

  test('sends and gets no more than one datagram', async () => {
    const [alice, bob] = await pair();
    const name = 'n'.repeat(63);
    const knows = { ...NEW, url: `https://${'u'.repeat(MAX_COORDINATOR_URL - 8)}`, generation: 2 ** 40 };
    for (const type of ['where', 'there'] as const) {
      const message = { type, id: 'i'.repeat(36), from: name, to: name, knows };
      ok(encode(message, pairKeyOf(alice, bob)).length <= MAX_PEER_MESSAGE_BYTES);
    }
  });
});
