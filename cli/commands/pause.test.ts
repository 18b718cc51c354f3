/** The commands and output for pauses, maintenance and holds. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Status, Why } from '../../schemas/api/api.ts';
import { db as clusterDb, clusterWith, type Group, HARMLESS, type Node } from '../../schemas/testing/status.ts';
import { problem, ran, stubCoordinator } from '../testing/terminal.ts';
import { verdictShown } from '../testing/verdict.ts';
import { checkText, groupText, nodeTable, statusText } from '../text/status.ts';
import { whyText } from '../text/why.ts';
import { changes } from './watch.ts';

const plain = { paint: (_: unknown, text: string) => text };
const at = '2026-11-22T09:00:00.000Z';
const hour = { since: at, until: '2026-11-22T10:00:00.000Z' };

const db: Group = {
  ...clusterDb,
  since: '2026-11-22T08:00:00.000Z',
  resources: [{ id: 'mysql', state: 'running' }],
};
const node = { lastSeenMs: 100 };
const status = (group: Partial<Group>, alice: Partial<Node> = {}): Status => ({
  ...clusterWith({ ...db, ...group }, { alice: { ...node, ...alice }, bob: node }),
  at,
  revision: 2,
});
const paused = status({ paused: { ...hour, reason: 'disk swap' } });
const resting = status({}, { maintenance: { ...hour, reason: 'new kernel' } });
const halted = { node: 'alice', resource: 'mysql', reason: 'tables damaged', since: at } as const;
const held = status({ state: 'failed', reason: 'mysql failed', halted: { kind: 'hold', ...halted } });

describe('status', () => {
  it('shows a pause beside the state, with its expiry, reason and resume command', () => {
    assert.equal(
      statusText(paused, plain),
      `shop  DEGRADED: 1 of 1 group paused (db), every group is served  (revision 2)

GROUP  STATE            NODE   FOR     EPOCH  TAKES OVER
db     running, paused  alice  1h 00m  4      nobody

NODE   STATE  SEEN      AGENT  RUNS
alice  ready  0.1s ago  0.1.0  db
bob    ready  0.1s ago  0.1.0  -

! db is paused until 2026-11-22T10:00:00.000Z, for another 1h 00m (disk swap); it does not fail over meanwhile -> holdfast group resume db`,
    );
  });

  it('shows maintenance beside the node', () => {
    assert.match(nodeTable(resting, plain), /alice {2}ready, maintenance/);
    assert.match(
      statusText(resting, plain),
      /! alice is in maintenance until .*, for another 1h 00m \(new kernel\); its groups do not fail over -> holdfast node ready alice/,
    );
    assert.match(statusText(resting, plain), /4 {6}nobody\n/);
  });

  it('shows a host that is shutting down', () => {
    assert.match(nodeTable(status({}, { note: 'shutting down' }), plain), /alice {2}ready \(shutting down\)/);
  });

  it('highlights a group on hold, with the fix', () => {
    const { level, text, notes } = verdictShown(held);
    assert.deepEqual([level, text], ['DOWN', '1 of 1 group on hold (db)']);
    assert.deepEqual(notes, [
      'db is ON HOLD: mysql failed on alice (tables damaged); the group is unmanaged until an operator decides -> holdfast group cleanup db',
    ]);
    assert.match(statusText(held, plain), /db {5}failed, ON HOLD {2}alice/);
  });

  it('reports that a group starts nowhere until an operator decides', () => {
    const { level, notes } = verdictShown(
      status({ state: 'failed', owner: null, halted: { kind: 'stop', ...halted } }),
    );
    assert.equal(level, 'DOWN');
    assert.deepEqual(notes, [
      'db has failed: mysql failed on alice (tables damaged) and it starts nowhere until an operator decides -> holdfast group cleanup db',
    ]);
  });

  it('of a paused group without an owner shows both facts', () => {
    const { level, notes } = verdictShown(status({ ...waiting, paused: { ...hour, reason: 'disk swap' } }));
    assert.equal(level, 'DOWN');
    assert.equal(notes.length, 2);
  });

  it('of one group shows pause and hold below its headline', () => {
    const both = { ...db, paused: { ...hour, reason: 'disk swap' }, halted: { kind: 'hold', ...halted } } as const;
    const text = groupText('db', both, at, plain);
    assert.match(text, /\n\npaused until .* \(disk swap\); `holdfast group resume db` ends it\n\n! db is ON HOLD/);
  });

  it('of one group shows when a node that failed tries again', () => {
    const reasons = [
      { rule: 'failed-here', resource: 'mysql', detail: 'exit 1', since: at, until: hour.until } as const,
    ];
    const text = groupText(
      'db',
      { ...db, candidates: [{ node: 'bob', eligible: false, chosen: false, reasons }] },
      at,
      plain,
    );
    assert.match(
      text,
      /bob {3}NO {8}failed to run mysql at .*: exit 1; it tries again at 2026-11-22T10:00:00.000Z, or at once after `holdfast group cleanup db`/,
    );
  });

  for (const [what, of, exit] of [
    ['a degraded group', status({ state: 'degraded', reason: 'log is down' }), 1],
    ['a paused group', paused, 1],
    ['a node in maintenance', resting, 1],
    ['a group on hold', held, 2],
    ['a failed group', status({ state: 'failed', owner: null }), 2],
  ] as const)
    it(`--check: ${what} is ${exit === 1 ? 'a warning' : 'critical'}`, () => {
      assert.equal(checkText(of).exit, exit);
    });

  it('--check counts a degraded group among those that run, and not a node in maintenance among the ready ones', () => {
    assert.match(checkText(status({ state: 'degraded' })).line, /groups_running=1 nodes=2 nodes_ready=2$/);
    assert.match(checkText(resting).line, /nodes_ready=1$/);
  });
});

const waiting = { state: 'waiting', owner: null, reason: 'the group is paused' } as const;

it('watch reports the start and end of a pause, a maintenance, and a changed expiry', () => {
  const longer = status({ paused: { ...hour, until: '2026-11-22T11:00:00.000Z', reason: 'disk swap' } });
  assert.deepEqual(changes(status({}), paused), [
    'group db: running on alice (epoch 4) -> running on alice (epoch 4), paused until 2026-11-22T10:00:00.000Z (disk swap)',
  ]);
  assert.equal(changes(paused, longer).length, 1);
  assert.deepEqual(changes(resting, status({})), [
    'node alice: ready, in maintenance until 2026-11-22T10:00:00.000Z (new kernel) -> ready',
  ]);
});

it('why shows a pause in its headline', () => {
  const { state, owner, epoch, candidates } = db;
  const why: Why = {
    schema: 'holdfast/why/v1',
    group: 'db',
    state,
    owner,
    epoch,
    candidates,
    paused: { ...hour, reason: 'disk swap' },
    lastGrant: null,
    refusals: [],
  };
  assert.match(
    whyText(why, undefined, plain),
    /^db is running on alice, epoch 4\n {2}paused until .*\(disk swap\).*`holdfast group resume db` ends it\n/,
  );
});

describe('requests to the coordinator', () => {
  const cases: [string[], string, unknown, RegExp][] = [
    [
      ['group', 'pause', 'db', '--reason', ' disk swap '],
      '/v1/clusters/shop/groups/db/pause',
      { forMs: 3_600_000, reason: 'disk swap' },
      /^db is paused for 1h: .*`holdfast group resume db` ends it\n$/,
    ],
    [
      ['group', 'pause', '--all', '--reason', 'network', '--for', '30m'],
      '/v1/clusters/shop/pause',
      { forMs: 1_800_000, reason: 'network' },
      /^every group is paused for 30m: .*`holdfast group resume --all` ends it\n$/,
    ],
    [['group', 'resume', 'db'], '/v1/clusters/shop/groups/db/resume', {}, /^db is no longer paused\n$/],
    [['group', 'resume', '--all'], '/v1/clusters/shop/resume', {}, /^no group is paused any more\n$/],
    [
      ['node', 'maintenance', 'alice', '--reason', 'new kernel', '--for', '2h'],
      '/v1/clusters/shop/nodes/alice/maintenance',
      { forMs: 7_200_000, reason: 'new kernel' },
      /^alice is in maintenance for 2h: .*`holdfast node ready alice` ends it\n$/,
    ],
  ];
  for (const [args, path, body, expected] of cases)
    it(args.join(' '), async () => {
      const stub = await stubCoordinator((question) => ({
        body: question.endsWith('/simulate') ? HARMLESS : question.startsWith('GET') ? status({}) : { done: true },
      }));
      try {
        const { exit, out, err } = await ran(args, { env: stub.env });
        assert.deepEqual([exit, err], [0, '']);
        assert.match(out, expected);
        const asked = stub.asked.findLast(({ method }) => method !== 'GET');
        assert.deepEqual([asked?.method, asked?.path, JSON.parse(asked?.body ?? '')], ['POST', path, body]);
        assert.equal(stub.asked.at(-1)?.path, '/v1/clusters/shop/status', 'the owners know');
        const json = await ran([...args, '--json'], { env: stub.env });
        assert.equal(JSON.parse(json.out).schema, 'holdfast/done/v1');
      } finally {
        await stub.close();
      }
    });

  it('pause and resume name both groups of a database, and check the owner of the other group', async () => {
    let pause: Partial<Group> = {};
    const stub = await stubCoordinator((question) => {
      if (question.startsWith('POST')) {
        pause = question.includes('/pause') ? { paused: { ...hour, reason: 'x' }, cutOff: 'stopped' } : {};
        return { body: { done: true } };
      }
      const groups = { postgres: { ...db, paused: pause.paused }, db: { ...db, ...pause }, web: paused.groups.db };
      return { body: { ...paused, groups } };
    });
    try {
      const { out, err } = await ran(['group', 'pause', 'postgres', '--reason', 'x'], { env: stub.env });
      assert.match(out, /^postgres and db are paused for 1h: /);
      assert.match(err, /^if alice loses the coordinator meanwhile, db is stopped there/);
      const resumed = await ran(['group', 'resume', 'db'], { env: stub.env });
      assert.equal(resumed.out, 'db and postgres are no longer paused\n');
    } finally {
      await stub.close();
    }
  });

  it('pause and resume wait for the owner’s acknowledgement', async () => {
    for (const [args, first, then] of [
      [['group', 'pause', 'db', '--reason', 'x'], 'unconfirmed', 'runs-on'],
      [['group', 'resume', 'db'], 'runs-on', undefined],
    ] as const) {
      let polls = 0;
      const stub = await stubCoordinator((question) => {
        if (!question.startsWith('GET')) return { body: { done: true } };
        polls += 1;
        const cutOff = polls <= 3 ? first : then;
        return { body: status(cutOff === undefined ? {} : { cutOff }) };
      });
      try {
        const { exit, err } = await ran(args, { env: stub.env });
        assert.deepEqual([exit, err, polls], [0, '', 4]);
      } finally {
        await stub.close();
      }
    }
  });

  it('names an owner that would stop the group when cut off; losing the coordinator undoes nothing', async () => {
    const older = await stubCoordinator((question) => ({
      body: question.startsWith('GET') ? status({ cutOff: 'stopped' }) : { done: true },
    }));
    const gone = await stubCoordinator((question) =>
      question.startsWith('GET') ? { cut: true } : { body: { done: true } },
    );
    try {
      const pause = ['group', 'pause', 'db', '--reason', 'x'];
      const first = await ran(pause, { env: older.env });
      assert.equal(first.exit, 0);
      assert.match(first.err, /^if alice loses the coordinator meanwhile, db is stopped there/);
      const second = await ran(pause, { env: gone.env });
      assert.equal(second.exit, 0);
      assert.match(second.err, /^whether the nodes have acknowledged it is not known: /);
    } finally {
      await older.close();
      await gone.close();
    }
  });

  it('warns that a group stays down during its pause, and of a lost owner', async () => {
    const down = { state: 'waiting', owner: null, paused: { ...hour, reason: 'x' } } as const;
    const cutOff = { cutOff: 'unconfirmed', paused: { ...hour, reason: 'x' } } as const;
    for (const [response, note] of [
      [status(down), /^db is waiting, and stays down until the pause ends\n$/],
      [
        status(cutOff, { state: 'lost' }),
        /^alice is lost and has not received the change: if it runs db, it stops it at the previous expiry/,
      ],
    ] as const) {
      const stub = await stubCoordinator((question) => ({
        body: question.startsWith('GET') ? response : { done: true },
      }));
      try {
        const { exit, err } = await ran(['group', 'pause', 'db', '--reason', 'x'], { env: stub.env });
        assert.equal(exit, 0);
        assert.match(err, note);
      } finally {
        await stub.close();
      }
    }
  });

  it('a refusal during a pause names the command to give first', async () => {
    const detail = 'db is paused until 2026-11-22T10:00:00.000Z (disk swap); `holdfast group resume db` first';
    const stub = await stubCoordinator(() => ({ status: 409, body: problem('not-possible', 409, detail) }));
    try {
      const { exit, err } = await ran(['move', 'db'], { env: stub.env });
      assert.deepEqual([exit, err], [1, `Error: ${detail}.\n`]);
    } finally {
      await stub.close();
    }
  });
});
