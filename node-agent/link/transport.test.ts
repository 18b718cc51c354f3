/** Authentication in the transport: the real client and WebSocket against a scriptable coordinator. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { generateKeyPairSync, type KeyObject, randomUUID } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { PROTOCOL_MAJOR, PROTOCOL_MINOR } from '../../schemas/limits.ts';
import type { Reply } from '../../schemas/wire/reply.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { type Member, rawPublicKey } from '../../schemas/wire/session.ts';
import { until } from '../../test/lab/tools/until.ts';
import { identityAt } from '../agent/testing/loop.ts';
import { WAIT_MS } from '../system/testing/system.ts';
import { TestCluster, testCluster } from './testing/cluster.ts';
import { SocketCoordinator } from './testing/socket.ts';
import { Transport } from './transport.ts';

const DEADLINE = { deadlineMs: WAIT_MS, everyMs: 5 };

function report(): Report {
  return {
    type: 'report',
    version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
    id: randomUUID(),
    node: 'alice',
    incarnation: 'a1',
    agentVersion: '0',
    history: 'h1',
    revision: 0,
    quarantineMs: 0,
    leaseMs: LEASE_PROFILES.default.leaseMs,
    leases: [],
    claims: [],
    releases: [],
  };
}

function replyTo({ id }: Report, changes: Partial<Reply> = {}): Reply {
  return {
    type: 'reply',
    version: [PROTOCOL_MAJOR, PROTOCOL_MINOR],
    id,
    history: 'h1',
    instance: 'i1',
    generation: 1,
    renewInMs: 1_000,
    leases: [],
    grants: [],
    refused: [],
    observed: [],
    ...changes,
  };
}

interface Bench {
  readonly coordinator: SocketCoordinator;
  readonly transport: Transport;
  readonly replies: Reply[];
  readonly refusals: string[];
  readonly logged: string[];
  readonly clusterKeys: string[];
  /** The stored proofs of membership. */
  readonly members: Member[];
  /** The node's keys. */
  readonly publicKey: string;
  /** Whether a cluster key can be saved. */
  writable: boolean;
  /** Sends a report, as often as it takes. @returns its reply. */
  ask(): Promise<Reply>;
}

async function bench(t: TestContext, keys: () => readonly KeyObject[] = () => []): Promise<Bench> {
  const coordinator = await SocketCoordinator.listen();
  const [replies, refusals, logged, clusterKeys]: [Reply[], string[], string[], string[]] = [[], [], [], []];
  const members: Member[] = [];
  const identity = identityAt(coordinator.url);
  const transport = new Transport({
    identity,
    incarnation: 'a1',
    log: { info: () => undefined, warn: (message) => logged.push(message) },
    onReply: (reply) => replies.push(reply),
    onRefused: ({ code }) => refusals.push(code),
    backoff: { onRejected: () => undefined, reset: () => undefined, remainingMs: 0 },
    onWake: () => undefined,
    onTransportChange: () => undefined,
    onLost: () => undefined,
    onRenewals: () => undefined,
    onClusterKey: async (publicKey) => {
      if (!made.writable) throw new Error('no space left on device');
      clusterKeys.push(publicKey);
    },
    onMember: async (member) => {
      members.push(member);
    },
    keys: async () => keys(),
  });
  t.after(() => {
    transport.close();
    coordinator.end();
  });
  const ask = async () => {
    const asked = report();
    await until(
      () => {
        transport.send(asked, 0, 1_000);
        return replies.some(({ id }) => id === asked.id);
      },
      { ...DEADLINE, everyMs: 50, what: 'a reply' },
    );
    return replies.find(({ id }) => id === asked.id) as Reply;
  };
  const publicKey = rawPublicKey(identity.key);
  const recorded = { replies, refusals, logged, clusterKeys, members };
  const made: Bench = { coordinator, transport, ...recorded, publicKey, writable: true, ask };
  return made;
}

const opened = ({ transport }: Bench) =>
  until(() => transport.way === 'websocket', { ...DEADLINE, what: 'the WebSocket to open' });

test('reports and replies go over a session that the cluster’s key has signed', async (t) => {
  const at = await bench(t);
  at.coordinator.onReport = (asked, send) => send(JSON.stringify(replyTo(asked)));
  at.transport.start();
  await opened(at);
  equal((await at.ask()).history, 'h1');
  deepEqual(at.logged, []);
});

test('a server without the cluster’s key is ignored on a WebSocket, over HTTP, and when it refuses', async (t) => {
  const at = await bench(t);
  at.coordinator.cluster = new TestCluster();
  at.coordinator.onHttp = (asked) => ({ status: 200, body: JSON.stringify(replyTo(asked as Report)) });
  at.coordinator.onReport = (asked, send) => send(JSON.stringify(replyTo(asked)));
  at.transport.start();
  at.transport.send(report(), 1, 1_000);
  await until(() => at.logged.some((line) => line.includes('does not have the key of this cluster')), {
    ...DEADLINE,
    what: 'the warning',
  });
  at.coordinator.onNonce = () => ({ status: 401, body: JSON.stringify({ code: 'unauthorized', detail: 'go away' }) });
  at.transport.send(report(), 1, 1_000);
  await until(() => at.logged.some((line) => line.includes('go away')), {
    ...DEADLINE,
    what: 'the refusal to be logged',
  });
  deepEqual([at.replies, at.refusals, at.transport.way], [[], [], 'http']);
});

test('a silent WebSocket is kept while HTTP is silent too, and reopened once HTTP replies', async (t) => {
  const at = await bench(t);
  at.transport.start();
  await opened(at);
  const sent = (what: string, is: () => boolean) =>
    until(
      () => {
        at.transport.send(report(), 0, 50);
        return is();
      },
      { ...DEADLINE, everyMs: 50, what },
    );
  await sent('HTTP to be tried as well, in vain', () => at.logged.some((line) => line.includes('cannot be reached')));
  deepEqual(
    at.logged.filter((line) => line.includes('reconnecting')),
    [],
  );
  at.coordinator.onHttp = (asked) => ({ status: 200, body: JSON.stringify(replyTo(asked as Report)) });
  await sent('another WebSocket', () => at.logged.some((line) => line.includes('reconnecting')));
});

test('a node that has no proof of its membership asks for it, and sends it from then on', async (t) => {
  const at = await bench(t);
  const asked: boolean[] = [];
  at.coordinator.onReport = (recorded, send) => {
    asked.push(recorded.unproven === true);
    send(
      JSON.stringify(replyTo(recorded, recorded.unproven === true ? { member: testCluster.member(at.publicKey) } : {})),
    );
  };
  at.transport.start();
  await opened(at);
  await at.ask();
  await until(() => at.members.length > 0, { ...DEADLINE, what: 'the proof to be saved' });
  await at.ask();
  deepEqual([asked[0], asked.at(-1)], [true, false]);
});

test('a WebSocket session signed by another key is not used; HTTP continues', async (t) => {
  const at = await bench(t);
  at.coordinator.sessions = new TestCluster();
  at.coordinator.onReport = (asked, send) => send(JSON.stringify(replyTo(asked, { instance: 'another' })));
  at.coordinator.onHttp = (asked) => ({ status: 200, body: JSON.stringify(replyTo(asked as Report)) });
  at.transport.start();
  await until(() => at.logged.some((line) => line.includes('no WebSocket')), { ...DEADLINE, what: 'the warning' });
  equal((await at.ask()).instance, 'i1');
  equal(at.transport.way, 'http');
});

test('an HTTP reply counts only if it is signed for that report', async (t) => {
  const at = await bench(t);
  at.coordinator.upgrades = false;
  at.coordinator.onHttp = (asked) => ({ status: 200, body: JSON.stringify(replyTo(asked as Report)) });
  equal((await at.ask()).instance, 'i1');
  at.coordinator.tamper = (body) => body.replace('"i1"', '"i2"');
  at.transport.send(report(), 1, 1_000);
  await until(() => at.logged.some((line) => line.includes('does not have the key')), {
    ...DEADLINE,
    what: 'the warning',
  });
  // the first report may have been sent, and answered, more than once
  deepEqual([...new Set(at.replies.map(({ instance }) => instance))], ['i1']);
});

test('a refusal counts when the coordinator has signed it for this node', async (t) => {
  const at = await bench(t);
  at.coordinator.upgrades = false;
  const refusal = { status: 401, body: JSON.stringify({ code: 'unauthorized', detail: 'was removed' }) };
  at.coordinator.onNonce = () => refusal;
  at.transport.send(report(), 1, 1_000);
  await until(() => at.refusals.length > 0, { ...DEADLINE, what: 'the refusal' });
  deepEqual([...new Set(at.refusals)], ['node-removed']);
});

test('an HTTP refusal is logged once across reconnects, and is cleared by an accepted report', async (t) => {
  const at = await bench(t);
  at.coordinator.onHttp = () => ({ status: 426, body: JSON.stringify({ code: 'version-unsupported', detail: 'old' }) });
  at.transport.start();
  for (let round = 1; round <= 3; round++) {
    await opened(at);
    at.coordinator.upgrades = false;
    at.coordinator.hangUp(4426, 'old');
    await until(() => at.transport.way === 'http', { ...DEADLINE, what: 'the WebSocket to close' });
    at.transport.send(report(), 0, WAIT_MS);
    await until(() => at.refusals.length === round, { ...DEADLINE, what: 'the refusal' });
    at.coordinator.upgrades = true;
  }
  equal(at.logged.filter((line) => line.includes('status 426')).length, 1);
  at.coordinator.onReport = (asked, send) => send(JSON.stringify(replyTo(asked)));
  await opened(at);
  await at.ask();
  equal(at.transport.trouble, undefined);
});

test('an HTTP problem other than a refusal is cleared when a WebSocket opens', async (t) => {
  const at = await bench(t);
  at.coordinator.onHttp = () => ({ status: 200, body: '{}' });
  at.transport.send(report(), 0, WAIT_MS);
  await until(() => at.transport.trouble !== undefined, { ...DEADLINE, what: 'the problem' });
  at.transport.start();
  await opened(at);
  equal(at.transport.trouble, undefined);
});

test('a closed connection proves nothing, whatever its close reason', async (t) => {
  const at = await bench(t);
  at.transport.start();
  await opened(at);
  at.coordinator.hangUp(4401, 'the node was removed from the cluster');
  await until(() => at.logged.some((line) => line.includes('4401')), { ...DEADLINE, what: 'the close to be logged' });
  await opened(at);
  deepEqual(at.refusals, []);
});

const tamperings: Record<
  string,
  (send: (text: string) => void, sendRaw: (text: string) => void, text: string) => void
> = {
  'is not sealed': (_, sendRaw, text) => sendRaw(text),
  'was changed': (_, sendRaw, text) => sendRaw(`${'A'.repeat(43)}.${text}`),
};
for (const [what, wrong] of Object.entries(tamperings))
  test(`a message that ${what} is ignored and ends the session, and a new session begins`, async (t) => {
    const at = await bench(t);
    at.transport.start();
    await opened(at);
    let tampered = 0;
    at.coordinator.onReport = (asked, send, sendRaw) => {
      tampered += 1;
      wrong(send, sendRaw, JSON.stringify(replyTo(asked, { instance: 'wrong' })));
      at.coordinator.onReport = (again, sendAgain) => sendAgain(JSON.stringify(replyTo(again)));
    };
    at.transport.send(report(), 0, 1_000);
    await until(() => at.logged.some((line) => line.includes('not the next message')), {
      ...DEADLINE,
      what: 'the end',
    });
    await opened(at);
    equal((await at.ask()).instance, 'i1');
    equal(tampered, 1);
    ok(at.replies.every(({ instance }) => instance === 'i1'));
  });

test('a replayed message is delivered once, and ends the session', async (t) => {
  const at = await bench(t);
  at.transport.start();
  await opened(at);
  at.coordinator.onReport = (asked, send, sendRaw) => {
    const sealed = send(JSON.stringify(replyTo(asked)));
    sendRaw(sealed);
  };
  at.transport.send(report(), 0, 1_000);
  await until(() => at.logged.some((line) => line.includes('not the next message')), { ...DEADLINE, what: 'the end' });
  equal(at.replies.length, 1);
});

test('a successor key is stored and then trusted only if the trusted key has signed it', async (t) => {
  const at = await bench(t);
  const [next, forger] = [new TestCluster(), new TestCluster()];
  at.transport.start();
  await opened(at);
  at.coordinator.onReport = (asked, send) =>
    send(JSON.stringify(replyTo(asked, { successor: forger.successor(next) })));
  await at.ask();
  deepEqual(at.clusterKeys, []);
  at.coordinator.onReport = (asked, send) =>
    send(JSON.stringify(replyTo(asked, { successor: testCluster.successor(next) })));
  await at.ask();
  await until(() => at.clusterKeys.length > 0, { ...DEADLINE, what: 'the key to be written' });
  deepEqual(at.clusterKeys, [next.clusterKey]);
  at.coordinator.cluster = next;
  at.coordinator.onReport = (asked, send) => send(JSON.stringify(replyTo(asked, { instance: 'after' })));
  equal((await at.ask()).instance, 'after');
});

test('a cluster key is not trusted until it can be saved, and the failure is logged once', async (t) => {
  const at = await bench(t);
  const next = new TestCluster();
  at.writable = false;
  at.transport.start();
  await opened(at);
  at.coordinator.onReport = (asked, send) =>
    send(JSON.stringify(replyTo(asked, { successor: testCluster.successor(next) })));
  for (let i = 0; i < 3; i++) await at.ask();
  equal(at.transport.way, 'websocket', 'it keeps using the key that is on disk');
  equal(at.logged.filter((line) => line.includes('cannot be saved')).length, 1);
  at.writable = true;
  await at.ask();
  await until(() => at.clusterKeys.length === 1, { ...DEADLINE, what: 'the key to be written' });
});

test('a node whose key was rotated continues with the new key', async (t) => {
  const next = generateKeyPairSync('ed25519').privateKey;
  const at = await bench(t, () => [next]);
  at.coordinator.upgrades = false;
  at.coordinator.nodeKey = rawPublicKey(next);
  at.coordinator.onHttp = (asked) => ({ status: 200, body: JSON.stringify(replyTo(asked as Report)) });
  await at.ask();
  ok(
    at.logged.some((line) => line.includes('signed with another key')),
    'the old key is refused first',
  );
  deepEqual(at.refusals, []);
});
