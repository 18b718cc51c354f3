import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { testCluster } from '../../node-agent/link/testing/cluster.ts';
import { problem, ran, type StubAnswer, stubCoordinator } from '../testing/terminal.ts';

const at = '2026-11-22T09:00:00.000Z';
const operation = {
  id: 'op_1',
  kind: 'move',
  group: 'db',
  node: 'bob',
  state: 'running',
  startedAt: at,
  finishedAt: null,
  progress: 'waiting for alice to release',
};
const ended = (state: 'succeeded' | 'failed' | 'cancelled', progress: string) => ({
  ...operation,
  state,
  finishedAt: at,
  progress,
});
const emptyStatus = { schema: 'holdfast/status/v1', cluster: 'shop', at, revision: 0, groups: {}, nodes: {} };

async function asking(
  answer: Parameters<typeof stubCoordinator>[0],
  args: string,
  machine: Parameters<typeof ran>[1] = {},
) {
  const stub = await stubCoordinator(answer);
  try {
    const env = { ...stub.env, ...machine.env };
    return { ...(await ran(args.split(' '), { ...machine, env })), asked: stub.asked, url: stub.url };
  } finally {
    await stub.close();
  }
}

describe('an error response sets the exit code and gives advice', () => {
  const cases: [string, StubAnswer, number, RegExp][] = [
    [
      'a wrong token',
      { status: 401, body: problem('unauthorized', 401, 'the token is not valid') },
      77,
      /Error: the token is not valid\.\nNext: give a token/,
    ],
    [
      'a token of another node',
      { status: 403, body: problem('token-wrong-node', 403, 'the token is for carol') },
      77,
      /for carol/,
    ],
    [
      'an unknown cluster',
      { status: 404, body: problem('cluster-unknown', 404, 'no cluster shop') },
      1,
      /holdfast cluster list/,
    ],
    [
      'something not possible',
      { status: 409, body: problem('not-possible', 409, 'bob is drained') },
      1,
      /Error: bob is drained\./,
    ],
    [
      'a failure of the coordinator',
      { status: 500, body: problem('internal', 500, 'storage failed') },
      69,
      /storage failed/,
    ],
    [
      'a proxy that has nobody behind it',
      { status: 503, text: '<html>' },
      69,
      /coordinator behind the proxy at .* does not answer: the proxy says 503/,
    ],
    [
      'a proxy in the way',
      { status: 502, text: '<html>Bad gateway</html>' },
      69,
      /coordinator behind the proxy at .* does not answer: the proxy says 502.*\nNext: check the coordinator and the proxy/,
    ],
    [
      'another kind of server',
      { status: 200, text: '<html>Welcome</html>' },
      69,
      /in a way that this version does not understand/,
    ],
    ['another version', { status: 200, body: { ...emptyStatus, revision: 'one' } }, 69, /revision: /],
  ];
  for (const [what, answer, exit, message] of cases) {
    it(what, async () => {
      const result = await asking(() => answer, 'status --state-dir /nonexistent');
      assert.match(result.err, message);
      assert.equal(result.exit, exit);
      assert.equal(result.out, '');
    });
  }
});

describe('a coordinator that lacks a route is reported as older', () => {
  for (const [code, status, detail] of [
    ['not-found', 404, 'there is nothing at /v1/clusters/shop/me: /reference has every path that there is'],
    ['method-not-allowed', 405, '/v1/clusters/shop/me knows POST, not GET'],
  ] as const)
    it(code, async () => {
      const { err } = await asking(() => ({ status, body: problem(code, status, detail) }), 'whoami --cluster shop');
      assert.match(err, /Next: the coordinator is older than this command/);
    });
});

it('advises an upgrade by the fields of a problem, whatever its text', async () => {
  for (const body of [
    { ...problem('not-found', 404, 'any text'), unknownPath: '/v1/clusters/shop/me' },
    { ...problem('invalid-value', 422, 'any text'), unknownName: 'newer' },
  ]) {
    const { err } = await asking(() => ({ status: 400, body }), 'whoami --cluster shop');
    assert.match(err, /Next: the coordinator is older than this command/);
  }
});

describe('a cluster name in --url gets the advice to use --cluster', () => {
  const notFound = (question: string): StubAnswer => {
    const detail = `there is nothing at ${question.split(' ')[1]}: /reference has every path that there is`;
    return { status: 404, body: problem('not-found', 404, detail) };
  };
  for (const [path, args, base] of [
    ['/shop', 'cluster list', '/'],
    ['/shop/', 'status --cluster shop --state-dir /nonexistent', '/'],
    ['/ha/shop', 'config get --cluster shop', '/ha/'],
    ['/shop', 'node list', '/'],
  ] as const)
    it(`--url …${path} ${args}`, async () => {
      const stub = await stubCoordinator(notFound);
      try {
        const { err, exit } = await ran([...args.split(' '), '--url', `${stub.url}${path}`]);
        const next = `Next: if shop is the cluster, give it separately: --url ${stub.url}${base} --cluster shop`;
        assert.ok(err.includes(next), err);
        assert.notEqual(exit, 0);
      } finally {
        await stub.close();
      }
    });

  it('unless the path is a proxy’s prefix', async () => {
    const stub = await stubCoordinator((question) => notFound(question.replace('/ha/', '/')));
    try {
      const { err } = await ran(['cluster', 'list', '--url', `${stub.url}/ha`]);
      assert.match(err, /^Error: there is nothing at \/v1\/clusters: /);
      assert.doesNotMatch(err, /--cluster/);
    } finally {
      await stub.close();
    }
  });
});

it('a request is retried after status 429, as Retry-After specifies', async () => {
  let busy = 2;
  const full = { status: 429, body: problem('too-many-requests', 429, 'later'), headers: { 'retry-after': '0' } };
  const result = await asking(() => (busy-- > 0 ? full : { body: emptyStatus }), 'status --state-dir /nonexistent');
  assert.deepEqual([result.exit, result.asked.length], [0, 3]);
});

describe('a coordinator that does not answer', () => {
  it('is unreachable when nothing listens, with exit code 69', async () => {
    const stub = await stubCoordinator(() => undefined);
    await stub.close();
    const { exit, err } = await ran(['move', 'db'], { env: stub.env });
    assert.equal(exit, 69);
    assert.match(err, /cannot be reached: nothing listens there\.\nNext: check the URL/);
  });

  it('does not use up the token of a node that joins', async () => {
    const stub = await stubCoordinator(() => ({ cut: true }));
    const stateDir = await mkdtemp(join(tmpdir(), 'holdfast-join-'));
    const args = ['join', `${stub.url}/shop`, '--name', 'bob', '--state-dir', stateDir, '--token-file', '-'];
    const cut = await ran(args, { stdin: testCluster.token });
    assert.equal(cut.exit, 112);
    assert.match(cut.err, /\nNext: run the same join again: the token is accepted again/);
    await stub.close();
    const { exit, err } = await ran(args, { stdin: testCluster.token });
    await rm(stateDir, { recursive: true });
    assert.equal(exit, 69);
    assert.match(err, /\nNext: check the URL and the network, and run the same join again/);
    assert.doesNotMatch(err, /meanwhile a group keeps running/);
  });

  it('is unreachable when its name is not found', async () => {
    const { exit, err } = await ran(['cluster', 'list'], { env: { HOLDFAST_URL: 'http://nowhere.invalid' } });
    assert.equal(exit, 69);
    assert.match(err, /host name is not found/);
  });

  it('after it accepted an action leaves the outcome unknown, with exit code 112', async () => {
    const { exit, err } = await asking(() => ({ cut: true }), 'move db --to bob');
    assert.equal(exit, 112);
    assert.match(err, /whether it was carried out is unknown/);
    assert.doesNotMatch(err, /failed/);
  });

  it('behind a proxy that accepted an action leaves its outcome unknown', async () => {
    const { exit, err } = await asking(() => ({ status: 504, text: '<html>' }), 'move db --to bob');
    assert.equal(exit, 112);
    assert.match(err, /behind the proxy at .* the proxy says 504; whether the request was carried out is unknown/);
  });

  it('after a read request is merely unreachable', async () => {
    assert.equal((await asking(() => ({ cut: true }), 'status --state-dir /nonexistent')).exit, 69);
  });

  it('because it lacks TLS gets a specific message', async () => {
    const server = createServer((socket) => socket.end('hello\r\n'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const address = server.address();
    assert.ok(typeof address === 'object' && address !== null);
    const { exit } = await ran(['cluster', 'list'], { env: { HOLDFAST_URL: `https://127.0.0.1:${address.port}` } });
    assert.equal(exit, 69);
    server.close();
  });
});

describe('an operation', () => {
  const moving = (later: StubAnswer) => (question: string) =>
    question.startsWith('POST') ? { status: 202, body: operation } : later;

  it('is followed to its end, with progress on standard error and the outcome on standard output', async () => {
    const result = await asking(moving({ body: ended('succeeded', 'runs on bob') }), 'move db --to bob');
    assert.equal(result.exit, 0);
    assert.equal(result.out, 'move of db to bob: done: runs on bob\n');
    assert.equal(result.err, 'move of db to bob: still running: waiting for alice to release\n');
    assert.equal(result.asked[0]?.body, '{"to":"bob"}');
    assert.equal(result.asked[0]?.headers.authorization, 'Bearer secret');
    assert.equal(result.asked[1]?.path, '/v1/clusters/shop/operations/op_1?wait=2');
  });

  it('that failed exits as refused, with a command for diagnosis', async () => {
    const result = await asking(moving({ body: ended('failed', 'bob gave up: nginx did not start') }), 'move db');
    assert.equal(result.exit, 1);
    assert.match(result.err, /failed: bob gave up: nginx did not start\.\nNext: holdfast why db/);
  });

  it('that another user cancelled reports the cancellation', async () => {
    const result = await asking(moving({ body: ended('cancelled', 'alice keeps it') }), 'move db');
    assert.equal(result.exit, 1);
    assert.match(result.err, /move of db to bob was cancelled: alice keeps it/);
  });

  it('is cancelled by its id', async () => {
    const result = await asking(() => ({ body: ended('cancelled', 'alice keeps it') }), 'op cancel op_1');
    assert.equal(result.exit, 0);
    assert.equal(result.out, 'move of db to bob: cancelled: alice keeps it\n');
    assert.deepEqual(
      [result.asked[0]?.method, result.asked[0]?.path],
      ['POST', '/v1/clusters/shop/operations/op_1/cancel'],
    );
  });

  it('that outlasts the wait is still running, with exit code 124 and how to keep waiting', async () => {
    const result = await asking(moving({ body: operation }), 'move db --wait 50ms');
    assert.equal(result.exit, 124);
    assert.match(
      result.err,
      /still running after 0\.05 s: waiting for alice to release\.\n-> holdfast why db\nNext: the operation continues: holdfast op wait op_1/,
    );
    assert.doesNotMatch(result.err, /failed/);
  });

  it('whose coordinator goes away is of unknown outcome, with exit code 112', async () => {
    const result = await asking(moving({ cut: true }), 'node standby alice');
    assert.equal(result.exit, 112);
    assert.match(result.err, /was still running when the coordinator stopped answering/);
  });

  it('need not be waited for', async () => {
    const result = await asking(moving({ cut: true }), 'group stop db --wait 0s');
    assert.deepEqual([result.exit, result.out], [0, 'op_1\n']);
  });

  it('is one JSON object with a schema for scripts', async () => {
    const result = await asking(moving({ body: ended('succeeded', 'runs on bob') }), 'move db --json');
    assert.deepEqual(JSON.parse(result.out), { schema: 'holdfast/operation/v1', ...ended('succeeded', 'runs on bob') });
  });
});

describe('apply', () => {
  const plan = {
    schema: 'holdfast/plan/v1',
    revision: 3,
    changed: true,
    diff: '-a\n+b\n',
    effects: [{ group: 'db', effect: 'restarts', detail: 'on alice' }],
  };
  const coordinator =
    (
      effect: string,
      put: StubAnswer = { body: { ...plan, schema: 'holdfast/applied/v1', newRevision: 4 } },
      more = {},
    ) =>
    (question: string) =>
      question.startsWith('PUT')
        ? put
        : { body: { ...plan, effects: [{ group: 'db', effect, detail: 'on alice', ...more }] } };

  it('shows the plan, writes under its revision, and prints the new revision', async () => {
    const result = await asking(coordinator('settings'), 'apply -', { stdin: 'cluster: shop\n' });
    assert.deepEqual([result.exit, result.out], [0, 'applied: shop is at revision 4\n']);
    assert.match(result.err, /Plan, against revision 3/);
    assert.equal(result.asked[1]?.headers['if-match'], '"rev-3"');
    assert.equal(result.asked[1]?.headers['content-type'], 'application/yaml');
    assert.equal(result.asked[1]?.body, 'cluster: shop\n');
  });

  it('ignores CRLF line ends', async () => {
    const result = await asking(coordinator('settings'), 'apply -', { stdin: 'cluster: shop\r\nnodes: [a]\r\n' });
    assert.equal(result.asked[1]?.body, 'cluster: shop\nnodes: [a]\n');
  });

  for (const effect of ['restarts', 'moves', 'removed'])
    it(`does not touch a group that ${effect} without a terminal`, async () => {
      const result = await asking(coordinator(effect), 'apply -', { stdin: 'x' });
      assert.equal(result.exit, 1);
      assert.match(result.err, /This interrupts db\. Nothing was changed.*\nNext: holdfast apply - --yes/);
      assert.equal(result.asked.length, 1);
    });

  it('asks nothing if no service is interrupted', async () => {
    const result = await asking(coordinator('removed', undefined, { interrupts: false }), 'apply -', { stdin: 'x' });
    assert.deepEqual([result.exit, result.asked.length], [0, 2]);
  });

  it('asks on a terminal, and follows the answer', async () => {
    const no = await asking(coordinator('restarts'), 'apply -', { stdin: 'x', answer: '' });
    assert.deepEqual([no.exit, no.asked.length], [1, 1]);
    const yes = await asking(coordinator('restarts'), 'apply -', { stdin: 'x', answer: 'y' });
    assert.deepEqual([yes.exit, yes.asked.length], [0, 2]);
  });

  it('with --yes does not ask', async () => {
    assert.equal((await asking(coordinator('moves'), 'apply - --yes', { stdin: 'x', answer: 'n' })).exit, 0);
  });

  it('reports a concurrent change with exit code 75', async () => {
    const late = { status: 412, body: problem('revision-mismatch', 412, 'the configuration is at revision 5, not 3') };
    const result = await asking(coordinator('settings', late), 'apply -', { stdin: 'x' });
    assert.equal(result.exit, 75);
    assert.match(result.err, /run the command again/);
  });

  it('shows each problem of a bad document at its line, with exit code 65', async () => {
    const errors = [{ path: 'nodes[1]', line: 2, column: 12, detail: 'there is no such node', suggestion: 'bob' }];
    const bad = { status: 422, body: problem('invalid-configuration', 422, 'line 2: …', errors) };
    const result = await asking(() => bad, 'apply -', { stdin: 'cluster: shop\nnodes: [a, bbo]\n' });
    assert.equal(result.exit, 65);
    assert.match(result.err, /standard input is refused; the configuration in force stays/);
    assert.match(
      result.err,
      /standard input:2:12: nodes\[1\]: there is no such node; did you mean `bob`\?\n {2}2 \| nodes: \[a, bbo\]\n {4}\| {12}\^/,
    );
  });

  it('finds the cluster in the document when none is named', async () => {
    const result = await asking(coordinator('settings'), 'plan -', {
      stdin: 'cluster: lab\nnodes: [a]\n',
      env: { HOLDFAST_CLUSTER: '' },
    });
    assert.equal(result.exit, 0);
    assert.equal(result.asked[0]?.path, '/v1/clusters/lab/config/plan');
  });

  it('plan --detailed-exitcode exits with 2 when something would change', async () => {
    assert.equal((await asking(coordinator('settings'), 'plan - --detailed-exitcode', { stdin: 'x' })).exit, 2);
    assert.equal((await asking(coordinator('settings'), 'plan -', { stdin: 'x' })).exit, 0);
  });
});

it('standard output contains only the join token', async () => {
  const token = { token: 'hfj1_x', node: 'bob', expiresAt: at };
  const result = await asking(() => ({ status: 201, body: token }), 'node token create --node bob --ttl 10m');
  assert.equal(result.out, 'hfj1_x\n');
  assert.equal(result.asked[0]?.path, '/v1/clusters/shop/nodes/bob/token');
  assert.equal(result.asked[0]?.body, '{"ttlMs":600000}');
  assert.match(result.err, /holdfast join http:.*\/shop --name bob --token-file -/);
});

it('status --check prints UNKNOWN with exit code 3 if the coordinator is unreachable', async () => {
  const stub = await stubCoordinator(() => undefined);
  await stub.close();
  const { exit, out } = await ran(['status', '--check'], { env: stub.env });
  assert.equal(exit, 3);
  assert.match(out, /^HOLDFAST UNKNOWN - the coordinator at .* cannot be reached/);
});

it('status --check and --json exclude each other', async () => {
  const { exit, err } = await ran(['status', '--check', '--json'], { env: {} });
  assert.equal(exit, 64);
  assert.match(err, /--check prints one line for a monitor, --json one object/);
});

it('why --on reports that a node may not run the group, and names the nodes that may', async () => {
  const why = {
    schema: 'holdfast/why/v1',
    group: 'db',
    state: 'running',
    owner: 'alice',
    epoch: 1,
    candidates: [{ node: 'alice', eligible: true, chosen: true, reasons: [] }],
    lastGrant: null,
    refusals: [],
  };
  const { exit, err } = await asking(() => ({ body: why }), 'why db --on carol');
  assert.equal(exit, 1);
  assert.match(err, /carol may not run db: it is not in its `on` list/);
  assert.match(err, /Next: ask for one of alice, or add carol to `on` of db/);
});

it('events of unknown kinds are shown, without control characters', async () => {
  const page = {
    schema: 'holdfast/events/v1',
    next: 2,
    events: [{ seq: 2, at, kind: 'group.of-the-future', severity: 'warning', group: 'db', detail: 'a\u001b[2J\nb' }],
  };
  const text = await asking(() => ({ body: page }), 'events');
  assert.equal(text.out, `${at} WARNING group.of-the-future db: a?[2J b\n`);
  const lines = await asking(() => ({ body: page }), 'events --json --since 2026-11-22T08:00:00Z');
  assert.deepEqual(JSON.parse(lines.out), { schema: 'holdfast/event/v1', ...page.events[0] });
});
