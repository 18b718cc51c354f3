import assert from 'node:assert/strict';
import { chmod, mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { joinCluster } from '../../node-agent/link/index.ts';
import { testCluster } from '../../node-agent/link/testing/cluster.ts';
import { joinRequest } from '../../node-agent/link/testing/join.ts';
import { healthy } from '../../schemas/testing/status.ts';
import { SIGNATURE_HEADERS } from '../../schemas/wire/session.ts';
import { until } from '../../test/lab/tools/until.ts';
import { type Asked, problem, ran, type StubAnswer, stubCoordinator } from '../testing/terminal.ts';
import { connectionFrom } from './context.ts';

const SIGNED = '/v1/clusters/shop/agent/';

/** Signs as the cluster that the node has joined. */
function authentic(
  asked: Asked,
  body: unknown,
  { status = 200, code }: { status?: number; code?: string } = {},
): StubAnswer {
  const text = JSON.stringify(body);
  const signed = testCluster.signed({ url: asked.path, headers: asked.headers }, text, code);
  return { status, text, headers: { ...signed, [SIGNATURE_HEADERS.nextNonce]: 'n2' } };
}

/** Sets up node alice of cluster shop. @param read responds to its read requests. */
async function node(t: TestContext, read: (question: Record<string, unknown>, asked: Asked) => StubAnswer | undefined) {
  const stateDir = await mkdtemp(join(tmpdir(), 'holdfast-member-'));
  t.after(() => rm(stateDir, { recursive: true }));
  const stub = await stubCoordinator((question, asked) => {
    if (question === `POST ${SIGNED}nonce`) return authentic(asked, { nonce: 'n1' });
    if (question === `POST ${SIGNED}read`) return read(JSON.parse(asked.body), asked);
    return asked.headers.authorization === undefined ? undefined : { body: healthy };
  });
  t.after(() => stub.close());
  await joinCluster(joinRequest(stateDir, { url: `${stub.url}/` }));
  return { stateDir, stub, here: ['--state-dir', stateDir] };
}

test('read-only commands need no token on a node', async (t) => {
  const questions: unknown[] = [];
  const { here, stub } = await node(t, (question, asked) => {
    questions.push(question);
    return authentic(asked, healthy);
  });
  for (const env of [{}, { HOLDFAST_URL: stub.url }]) {
    const { exit, out, err } = await ran(['status', ...here], { env });
    assert.deepEqual([exit, err], [0, '']);
    assert.match(out, /^shop .*\n[\s\S]*db +running/);
  }
  assert.equal((await ran(['status', '--check', ...here])).exit, 0);
  assert.deepEqual(questions, [{ path: 'status' }, { path: 'status' }, { path: 'status' }]);
});

test('watch polls with the node’s key until it is interrupted', async (t) => {
  const stop = new AbortController();
  const { here } = await node(t, ({ path, wait }, asked) => {
    if (wait !== undefined) stop.abort();
    return authentic(asked, path === 'events' ? { schema: 'holdfast/events/v1', events: [], next: 7 } : healthy);
  });
  const { exit, out } = await ran(['watch', ...here], { interrupted: stop.signal });
  assert.equal(exit, 0);
  assert.match(out, /group db: running on alice/);
});

test('an explicit token takes precedence', async (t) => {
  const { here, stub } = await node(t, () => assert.fail('the node’s key was used'));
  const { exit } = await ran(['status', ...here], { env: stub.env });
  assert.equal(exit, 0);
  assert.equal(stub.asked.at(-1)?.headers.authorization, 'Bearer secret');
});

test('a response that the cluster has not signed is not shown', async (t) => {
  const { here } = await node(t, () => ({ body: healthy }));
  const { exit, out, err } = await ran(['status', ...here]);
  assert.deepEqual([exit, out], [69, '']);
  assert.match(err, /does not have the key of this cluster/);
});

test('reports an older coordinator, and an agent that does not respond', async (t) => {
  const { here } = await node(t, () => undefined);
  const { exit, err } = await ran(['status', ...here]);
  assert.equal(exit, 77);
  assert.match(err, /^The agent on this machine does not answer either: .*\nError: .* is an older version .*\nNext: /);
});

test('a removed node reports its removal and falls back to the local status', async (t) => {
  const { here, stateDir } = await node(t, (_, asked) => {
    const refusal = problem('unauthorized', 401, 'node alice is not a member of this cluster');
    return authentic(asked, refusal, { status: 401, code: 'unauthorized' });
  });
  const known = { cluster: 'shop', node: 'alice', removed: true, groups: [] };
  const agent = createServer((socket) => socket.on('data', () => socket.end(`${JSON.stringify(known)}\n`)));
  await new Promise<void>((resolve) => agent.listen(join(stateDir, 'agent.sock'), resolve));
  t.after(() => agent.close());
  const { exit, out, err } = await ran(['status', ...here]);
  assert.equal(exit, 77);
  assert.match(err, /node alice is not a member of this cluster/);
  assert.match(out, /this machine was removed from cluster shop/);
});

test('a moved coordinator or a recreated cluster is not mistaken for the old one', async (t) => {
  const moved = await node(t, () => ({ status: 301, headers: { location: 'https://new.example.org/' } }));
  const { exit, err } = await ran(['events', ...moved.here]);
  assert.deepEqual([exit, /redirects to https:\/\/new\.example\.org/.test(err)], [69, true], err);
  const rejoined = await node(t, () => ({ status: 401, body: problem('unauthorized', 401, 'alice is not a member') }));
  assert.match((await ran(['status', ...rejoined.here])).err, /does not have the key of this cluster/);
});

test('a token alone is enough on a node, which knows its coordinator and cluster', async (t) => {
  const { here, stub } = await node(t, () => assert.fail('the node’s key was used'));
  assert.equal((await ran(['status', ...here], { env: { HOLDFAST_TOKEN: 'secret' } })).exit, 0);
  assert.equal(stub.asked.at(-1)?.headers.authorization, 'Bearer secret');
});

test('a user who cannot read the node’s key is advised to run as root', {
  skip: process.getuid?.() !== 0,
}, async (t) => {
  const { stateDir, here } = await node(t, () => assert.fail('the node’s key was used'));
  await chmod(stateDir, 0o700);
  process.seteuid?.(65_534);
  t.after(() => process.seteuid?.(0));
  const { exit, err } = await ran(['why', 'db', ...here]);
  process.seteuid?.(0);
  assert.equal(exit, 78);
  assert.match(err, /only root can read this node’s key\.\nNext: run it as root/);
});

test('a change needs a token on a node too, and the advice has the node’s URL and cluster', async (t) => {
  const { stateDir, stub } = await node(t, () => assert.fail('the node’s key was used'));
  const io = { env: { XDG_CONFIG_HOME: '/nonexistent' }, note() {}, async *stdinBytes() {} };
  await assert.rejects(connectionFrom({ stateDir }, io), {
    exit: 78,
    next: `holdfast context set --url ${stub.url}/ --cluster shop --token-file FILE`,
  });
});

test('names are completed by the node’s key', async (t) => {
  const { here } = await node(t, (_, asked) => authentic(asked, healthy));
  // a completion offers nothing if the answer is slow
  const offersGroup = async () => /^words\ndb\t/.test((await ran(['complete', '--', 'why', ...here, ''])).out);
  await until(offersGroup, { deadlineMs: 20_000, what: 'the group to be offered' });
});
