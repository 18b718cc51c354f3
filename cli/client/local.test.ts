import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, it } from 'node:test';
import { problem, ran, stubCoordinator } from '../testing/terminal.ts';
import { localText } from './local.ts';

const known = {
  schema: 'holdfast/local-status/v1',
  node: 'bob',
  cluster: 'shop',
  revision: 17,
  connected: false,
  coordinator: { lastAnswerMs: 75_000, way: 'socket' },
  quarantineMs: 0,
  groups: [
    {
      group: 'db',
      epoch: 4,
      state: 'running',
      forMs: 1,
      resources: [{ id: 'nginx', state: 'running' }],
      leaseRemainingMs: 3_100,
    },
    { group: 'web', epoch: 2, state: 'stopped', forMs: 1, resources: [], leaseRemainingMs: null },
  ],
};

let response: object = known;
let stateDir: string;
let agent: Server;
before(async () => {
  stateDir = await mkdtemp(join(tmpdir(), 'holdfast-local-'));
  agent = createServer((socket) => {
    socket.on('data', (question) => {
      assert.equal(String(question), '{"query":"status"}\n');
      socket.end(`${JSON.stringify(response)}\n`);
    });
  });
  await new Promise<void>((resolve) => agent.listen(join(stateDir, 'agent.sock'), resolve));
});
after(async () => {
  agent.close();
  await rm(stateDir, { recursive: true });
});

it('the local status is labelled as one node’s view', () => {
  assert.equal(
    localText(known),
    `shop  seen from bob alone  (revision 17)
the agent does not reach the coordinator, last answer 1m 15s ago
db stops when its lease expires, in 3.1s, unless the coordinator answers

GROUP  HERE     EPOCH  LEASE  NOTE
db     running  4      3.1s   nginx running
web    stopped  2      -`,
  );
});

it('a removed node reports its removal and how to rejoin', () => {
  const [, line] = localText({ ...known, connected: true, removed: true }).split('\n');
  assert.equal(
    line,
    'this machine was removed from cluster shop, and runs nothing for it any more; to join it again: holdfast node token create --node bob',
  );
});

it('shows groups that run on promises, their voters, and the last contact with each peer', () => {
  const [db, web] = known.groups;
  const text = localText({
    ...known,
    peersHeardMs: { alice: 420, carol: null },
    groups: [
      { ...db, group: 'db', state: 'running', voters: ['bob', 'alice', 'carol'], livesOnPromises: true },
      { ...web, group: 'web', state: 'running', voters: ['bob'], livesOnPromises: true },
      { ...web, group: 'mail', state: 'stopped', voters: [], livesOnPromises: false },
    ],
  });
  assert.equal(
    text,
    `shop  seen from bob alone  (revision 17)
the agent does not reach the coordinator, last answer 1m 15s ago
db keeps running on promises from alice, carol, for as long as each of them answers
web keeps running without the coordinator: no other node may take it over

GROUP  HERE     EPOCH  LEASE  VOTERS           NOTE
db     running  4      3.1s   bob alice carol  nginx running
web    running  2      -      bob
mail   stopped  2      -      -

PEER   HEARD
alice  0.4s ago
carol  not since the agent started`,
  );
});

for (const command of ['status', 'why db']) {
  it(`${command} asks the agent on this machine when the coordinator does not answer, reports that, and exits with 69`, async () => {
    const env = { HOLDFAST_URL: 'http://127.0.0.1:1', HOLDFAST_CLUSTER: 'shop' };
    const { exit, out, err } = await ran([...command.split(' '), '--state-dir', stateDir], { env });
    assert.equal(exit, 69);
    assert.match(
      err,
      /^The coordinator did not answer; this is only what the agent on this machine knows:\nError: .*cannot be reached/,
    );
    assert.match(out, /seen from bob alone/);
    assert.equal(out.includes('web '), command === 'status');
  });
}

it('status --check shows the groups of this node while the coordinator is away', async () => {
  const env = { HOLDFAST_URL: 'http://127.0.0.1:1', HOLDFAST_CLUSTER: 'shop' };
  const { exit, out } = await ran(['status', '--check', '--state-dir', stateDir], { env });
  assert.equal(exit, 3);
  assert.match(
    out,
    /^HOLDFAST UNKNOWN - .*nothing listens there; by the agent on bob: db stops when its lease expires, in 3\.1s/,
  );
});

it('status --json labels the answer of the local agent', async () => {
  const env = { HOLDFAST_URL: 'http://127.0.0.1:1', HOLDFAST_CLUSTER: 'shop' };
  const { out } = await ran(['status', '--json', '--state-dir', stateDir], { env });
  const { error, ...result } = JSON.parse(out);
  assert.equal(error.code, 'unreachable');
  assert.deepEqual(result, { ...known, source: 'local-agent' });
});

it('names the real reason if the coordinator was never asked', async () => {
  const { exit, out, err } = await ran(['status', '--state-dir', stateDir]);
  assert.equal(exit, 78);
  assert.match(out, /seen from bob alone/);
  assert.match(err, /^The coordinator was not asked: no coordinator is named; this is only what the agent/);
  const env = { HOLDFAST_URL: 'http://127.0.0.1:1', HOLDFAST_CLUSTER: 'shop' };
  const unread = await ran(['status', '--state-dir', stateDir, '--token-file', '/nonexistent'], { env });
  assert.equal(unread.exit, 78);
  assert.match(unread.err, /^The coordinator was not asked: cannot read the token file \/nonexistent/);
});

it('without a token, prints the local agent’s status and exits with 77', async () => {
  const stub = await stubCoordinator(() => ({ status: 401, body: problem('unauthorized', 401, 'send the token') }));
  const env = { HOLDFAST_URL: stub.url, HOLDFAST_CLUSTER: 'shop' };
  const { exit, out, err } = await ran(['status', '--state-dir', stateDir], { env });
  await stub.close();
  assert.equal(exit, 77);
  assert.match(out, /seen from bob alone/);
  assert.match(err, /^The coordinator requires a token, and none was given; .*\nError: send the token/);
});

it('a refusal of the coordinator is not replaced by the local agent', async () => {
  const stub = await stubCoordinator(() => ({ status: 401, body: problem('unauthorized', 401, 'no token') }));
  const { exit, out } = await ran(['status', '--state-dir', stateDir], { env: stub.env });
  await stub.close();
  assert.deepEqual([exit, out], [77, '']);
});

it('names a remote owner that requests promises', () => {
  const resources = [{ id: 'nginx', state: 'stopped' }];
  const groups = [
    { group: 'db', state: 'stopped', promisedTo: 'alice', resources },
    { group: 'web', state: 'stopped', promisedTo: null, resources },
  ];
  const text = localText({ ...known, groups });
  assert.match(text, /^db on other nodes would stop without bob: DO NOT RESTART IT now$/m);
  assert.doesNotMatch(localText({ ...known, groups, connected: true }), /RESTART/);
  const rows = text.split('\n').slice(-2);
  assert.deepEqual(
    rows.map((row) => row.split(/ {2,}/).at(-1)),
    ['alice owns it', 'nginx stopped'],
  );
});

it('shows groups that run without their voters, and groups that wait for a lost owner, with the fix', () => {
  const [db, web] = known.groups;
  const text = localText({
    ...known,
    groups: [
      { ...db, state: 'running', voters: ['bob', 'alice'], abstaining: ['alice'], livesOnPromises: true },
      { ...web, abstainsFrom: 'alice' },
    ],
  });
  assert.match(text, /^db keeps running even without alice: it abstains$/m);
  assert.match(
    text,
    /^web waits for alice, which ran it without this node: bring the coordinator back, then boot alice; or, if it is off, `holdfast confirm-dead alice`$/m,
  );
  assert.match(text, /^web .* abstaining: alice was the last owner$/m);
  const ended = localText({ ...known, groups: [{ ...web, phase: null, promisedTo: null, abstainsFrom: null }] });
  assert.match(ended, /^web does not run here, .*: it stays down until the coordinator is back$/m);
});

it('status --json keeps the `error` of an agent that is starting', async (t) => {
  response = { error: 'the agent is starting' };
  const stub = await stubCoordinator(() => ({ cut: true }));
  t.after(async () => {
    response = known;
    await stub.close();
  });
  const { exit, out } = await ran(['status', '--json', '--state-dir', stateDir], stub);
  assert.deepEqual([exit, JSON.parse(out).error], [69, 'the agent is starting']);
});
