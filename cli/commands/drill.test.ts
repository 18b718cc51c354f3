/** The output and exit code of a drill. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { drilledText } from '../../messages/drill.ts';
import type { DrilledGroup, Operation } from '../../schemas/api/api.ts';
import { problem, ran, type StubAnswer, stubCoordinator } from '../testing/terminal.ts';

const begun: Operation = {
  id: 'op',
  kind: 'start',
  group: null,
  node: null,
  state: 'running',
  progress: 'as if it were away',
  startedAt: '2026-11-22T09:00:00.000Z',
  finishedAt: null,
  drill: { forMs: 120_000, done: [], groups: {} },
};
const keepsRunning: DrilledGroup = { verdict: 'goes-on', node: 'alice' };
const stops: DrilledGroup = {
  verdict: 'stops',
  node: 'alice',
  afterMs: 12_400,
  reason: 'bob gave no promise',
};
const wanted: DrilledGroup = {
  verdict: 'stops',
  node: 'bob',
  afterMs: 2_500,
  wanted: true,
  reason: 'as configured',
};
const unknown: DrilledGroup = { verdict: 'unknown', node: 'bob', reason: 'the agent of bob is too old' };

async function coordinator(
  t: TestContext,
  groups: Record<string, DrilledGroup>,
  state: Operation['state'],
  first?: StubAnswer,
) {
  const drill = { forMs: 120_000, done: ['alice'], groups };
  const ended: Operation = {
    ...begun,
    state,
    finishedAt: '2026-11-22T09:02:01.000Z',
    progress: drilledText(drill),
    drill,
  };
  const answers: StubAnswer[] = [...(first === undefined ? [] : [first]), { body: ended }];
  const stub = await stubCoordinator((question) =>
    question === 'POST /v1/clusters/shop/drill' ? { status: 202, body: begun } : (answers.shift() ?? { body: ended }),
  );
  t.after(stub.close);
  return stub;
}

const command = ['drill', 'coordinator'];

test('groups that would have stopped come first', async (t) => {
  const { env, asked } = await coordinator(t, { db: keepsRunning, ntp: wanted, web: stops }, 'failed');
  const { exit, out } = await ran([...command, '--for', '2m'], { env });
  equal(
    out,
    `as if the coordinator had been away for 2m (nothing was touched)
STOPS: 1 of 3 groups would have stopped: web

GROUP  ON     WITHOUT THE COORDINATOR IT
web    alice  would have stopped after 12s: bob gave no promise
db     alice  keeps running
ntp    bob    stops after 2.5s: as configured
`,
  );
  equal(exit, 3);
  deepEqual(JSON.parse(asked[0]?.body ?? ''), { forMs: 120_000 });
});

const outcomes: Readonly<
  Record<string, readonly [Record<string, DrilledGroup>, Operation['state'], exit: number, RegExp]>
> = {
  'everything goes on, but for what is to stop': [
    { db: keepsRunning, ntp: wanted },
    'succeeded',
    0,
    /^OK: every group/m,
  ],
  'one verdict is unknown': [{ db: keepsRunning, web: unknown }, 'failed', 1, /^UNKNOWN: .* 1 of 2 groups: web/m],
  'it was broken off': [{ db: keepsRunning }, 'cancelled', 1, /^drill: /],
  'it was broken off when something would have stopped': [{ db: stops }, 'cancelled', 3, /^drill: db would have/],
};
for (const [what, [groups, state, code, text]] of Object.entries(outcomes))
  test(what, async (t) => {
    const { env } = await coordinator(t, groups, state);
    const { exit, out } = await ran(command, { env });
    equal(exit, code);
    match(out, text);
    const json = await ran([...command, '--json'], { env });
    equal(json.exit, code);
    deepEqual((JSON.parse(json.out) as Operation).drill?.groups, groups);
  });

test('a coordinator that is away for a moment does not end the command', async (t) => {
  const { env } = await coordinator(t, { db: keepsRunning }, 'succeeded', { cut: true });
  equal((await ran(command, { env })).exit, 0);
});

test('an older coordinator does not know drills', async (t) => {
  const stub = await stubCoordinator(() => ({
    status: 404,
    body: problem('not-found', 404, 'nothing is at /v1/clusters/shop/drill'),
  }));
  t.after(stub.close);
  const { exit, err } = await ran(command, { env: stub.env });
  equal(exit, 1);
  match(err, /older than this command/);
});

for (const [text, code] of [
  ['0s', 64],
  ['15d', 64],
  ['soon', 64],
] as const)
  test(`--for ${text} is refused`, async () => equal((await ran([...command, '--for', text])).exit, code));

test('the subcommand `group` is optional, also for help', async (t) => {
  const stub = await stubCoordinator(() => ({ status: 202, body: begun }));
  t.after(stub.close);
  for (const words of [['web'], ['group', 'web'], ['--to', 'bob', 'web']])
    equal((await ran(['drill', ...words, '--wait', '0s'], { env: stub.env })).out.trim(), 'op');
  match((await ran(['drill', 'web', '--help'])).out, /--stay/);
});

test('an older coordinator does not know --at', async (t) => {
  const stub = await stubCoordinator(() => ({
    status: 422,
    body: problem('invalid-value', 422, 'Unrecognized key: "at"'),
  }));
  t.after(stub.close);
  match((await ran(['move', 'web', '--at', '+1h'], { env: stub.env })).err, /older than this command/);
});

test('the second release does not know --reason, and puts the key before its message', async (t) => {
  const detail = 'reason: unknown key reason (known: to, acceptRisk, at)';
  const stub = await stubCoordinator(() => ({ status: 422, body: problem('invalid-value', 422, detail) }));
  t.after(stub.close);
  match((await ran(['move', 'web', '--reason', 'test'], { env: stub.env })).err, /older than this command/);
});
