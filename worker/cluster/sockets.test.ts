import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { MAX_AGENT_MESSAGE_BYTES } from '../../schemas/limits.ts';
import { documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
// Short leases: an object with a timer pending is not evicted, and it has one until its silent nodes are lost.
await coordinator.createCluster('sockets', `lease: fast\n${documentOf('sockets', ['alice'])}`);
const alice = await coordinator.join('sockets', 'alice');
alice.revision = 1;
/** Keeps alice from being lost, however slow the machine is. */
const report = () => alice.report({ leaseMs: PATIENT_MS });

test('hibernation keeps the socket, its node, and all durable state', async () => {
  const socket = await alice.connect();
  // send no valid report: the object would stay awake until alice is lost, which closes her socket
  const wrong = { ...alice.report(), leases: 'many' };
  socket.send(wrong);
  const first = await socket.message((message) => message.id === wrong.id, 'a reply');
  const before = (await coordinator.admin('GET', '/v1/clusters/sockets/events?after=0')).body.events;
  await coordinator.evict('sockets', 'hibernate');
  const second = await socket.ask(report());
  assert.notEqual(second.instance, first.instance);
  assert.equal(second.history, first.history);
  const kept = (await coordinator.admin('GET', '/v1/clusters/sockets/events?after=0')).body.events;
  assert.deepEqual(kept.slice(0, before.length), before);
  assert.ok(kept.slice(before.length).some((event: { kind: string }) => event.kind === 'coordinator.started'));
  socket.close();
});

test('a newer socket of the same incarnation replaces the older', async () => {
  const older = await alice.connect();
  await older.ask(report());
  const newer = await alice.connect();
  const { code, reason } = await older.closed;
  assert.deepEqual({ code, reason }, { code: 4000, reason: 'replaced' });
  assert.equal((await newer.ask(report())).problem, undefined);
  newer.close();
});

test('messages that a node sent before it was lost are refused; a new socket works', async () => {
  await coordinator.createCluster('lost', `lease: fast\n${documentOf('lost', ['bob'])}`);
  const bob = await coordinator.join('lost', 'bob');
  bob.revision = 1;
  const socket = await bob.connect();
  const nonce = await bob.nonce();
  await socket.ask(bob.report());
  const { code } = await socket.closed;
  assert.equal(code, 4001);
  assert.equal((await bob.signedPost('report', bob.report(), nonce)).body.code, 'nonce-stale');
  const { body } = await coordinator.admin('GET', '/v1/clusters/lost/status');
  assert.equal(body.nodes.bob.state, 'lost');
  const next = await bob.connect();
  assert.equal((await next.ask(bob.report())).problem, undefined);
  next.close();
});

test('the socket of another incarnation is left open for the decisions to judge', async () => {
  const rightful = await alice.connect();
  await rightful.ask(report());
  const { incarnation } = alice;
  alice.incarnation = 'a-clone';
  const clone = await alice.connect();
  const refused = await clone.ask(report());
  assert.equal(refused.problem?.code, 'identity-conflict');
  alice.incarnation = incarnation;
  assert.equal((await rightful.ask(report())).problem, undefined);
  rightful.close();
  clone.close();
});

test('messages that an incarnation sent before its successor was accepted are refused', async () => {
  // long leases: the loss of the node would refuse them too
  await coordinator.createCluster('successor', `lease: wan\n${documentOf('successor', ['bob'])}`);
  const bob = await coordinator.join('successor', 'bob');
  bob.revision = 1;
  const post = async (fields, nonce?: string) => (await bob.signedPost('report', bob.report(fields), nonce)).body;
  const version = async () =>
    (await coordinator.admin('GET', '/v1/clusters/successor/status')).body.nodes.bob.agentVersion;
  const { incarnation: first } = bob;
  const socket = await bob.connectDeaf();
  const delayed = socket.seal(bob.report({ agentVersion: '1.0.0' }));
  const [delayedNonce, successorNonce] = [await bob.nonce(), await bob.nonce()];
  await post({ retiring: true });

  bob.incarnation = 'next-boot';
  assert.equal((await post({ agentVersion: '2.0.0' })).problem, undefined);
  assert.equal((await post({ agentVersion: '2.0.0', retiring: true }, successorNonce)).type, 'reply');

  bob.incarnation = first;
  socket.send(delayed);
  assert.equal((await post({ agentVersion: '1.0.0' }, delayedNonce)).code, 'nonce-stale');
  for (let reads = 0; reads < 5; reads++) assert.equal(await version(), '2.0.0');

  // an incarnation that is alive can sign again
  await post({ agentVersion: '3.0.0' });
  assert.equal(await version(), '3.0.0');
  socket.end();
});

test('a malformed report is answered if it has an id, else it ends the connection', async () => {
  const socket = await alice.connect();
  const wrong = { ...alice.report(), leases: 'many' };
  socket.send(wrong);
  const reply = await socket.message((message) => message.id === wrong.id, 'a reply');
  assert.equal(reply.problem.code, 'malformed');
  assert.match(reply.problem.detail, /^leases: /);
  assert.equal((await socket.ask(report())).problem, undefined);
  socket.send('{"type":');
  assert.equal((await socket.closed).code, 1007);
});

test('an agent of an unsupported version gets a version error, whatever the shape of its report', async () => {
  const socket = await alice.connect();
  socket.send({ type: 'report of tomorrow', version: [2, 7], id: 'r-1' });
  const reply = await socket.message((message) => message.id === 'r-1', 'a reply');
  assert.equal(reply.problem.code, 'version-unsupported');
  const { code, reason } = await socket.closed;
  assert.equal(code, 4426);
  assert.match(reason, /2\.7/);
  const overHttp = await alice.signedPost('report', { version: [2, 7] });
  assert.equal(overHttp.status, 426);
  assert.equal(overHttp.body.code, 'version-unsupported');
});

test('a message above the limit ends the connection', async () => {
  const socket = await alice.connect();
  socket.send('x'.repeat(MAX_AGENT_MESSAGE_BYTES + 1));
  assert.equal((await socket.closed).code, 1009);
  const overHttp = await alice.signedPost('report', 'x'.repeat(MAX_AGENT_MESSAGE_BYTES + 1));
  assert.equal(overHttp.status, 413);
});

test('binary messages are refused', async () => {
  const socket = await alice.connect();
  socket.send(new ArrayBuffer(8));
  assert.equal((await socket.closed).code, 1003);
});

test('a node is woken through its socket and its long poll', async () => {
  const socket = await alice.connect();
  await socket.ask(report());
  let answered = false;
  const waiting = alice.signedPost('wait', {}).finally(() => {
    answered = true;
  });
  // a wake-up before the poll is not queued
  for (let last = 11; !answered; last++) {
    await coordinator.apply('sockets', `lease: fast\n${documentOf('sockets', ['alice'], `192.0.2.${last}/24`)}`);
    alice.revision += 1;
  }
  assert.deepEqual((await waiting).body, { nudge: true });
  await socket.message((message) => message.type === 'nudge', 'a nudge');
  socket.close();
});
