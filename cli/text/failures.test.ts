import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Failures } from '../../schemas/api/api.ts';
import { ran, stubCoordinator } from '../testing/terminal.ts';

type Groups = Failures['failures'][number]['groups'];

const takenOver = (to: string, interruptedMs: number | null): Groups[string] => ({
  how: 'fails-over',
  to,
  interruptedMs,
  interruption: 'at most 4.2 s until its lease has run out',
});
const lost: Groups[string] = {
  how: 'down',
  to: null,
  interruptedMs: null,
  interruption: 'until something is done',
  reason: 'bob is\ndrained',
};

async function simulating(...failures: readonly (readonly [node: string | null, groups: Groups])[]) {
  const body = {
    schema: 'holdfast/failures/v1',
    cluster: 'shop',
    at: '2026-11-22T09:00:00.000Z',
    revision: 3,
    failures: failures.map(([node, groups]) => ({ node, groups })),
    more: 'of a later version',
  };
  const stub = await stubCoordinator((question) =>
    question === 'GET /v1/clusters/shop/simulate' ? { body } : undefined,
  );
  try {
    const text = await ran(['simulate'], { env: stub.env });
    const json = await ran(['simulate', '--json'], { env: stub.env });
    assert.deepEqual([json.exit, JSON.parse(json.out)], [text.exit, body], 'as it was answered');
    return text;
  } finally {
    await stub.close();
  }
}

it('simulate without assumptions: one line for each failure, with the successors and the longest outage', async () => {
  const { exit, out } = await simulating(
    ['alice', { db: takenOver('bob', 4_860), mail: takenOver('carol', 4_200), web: takenOver('bob', 4_200) }],
    ['bob', { dns: takenOver('alice', null), ntp: takenOver('alice', 4_200) }],
    [null, {}],
  );
  assert.equal(exit, 0);
  const [head, verdict, , ...rows] = out.trimEnd().split('\n');
  assert.match(head ?? '', /^shop, after one more failure \(nothing is changed\)$/);
  assert.match(verdict ?? '', /^OK: /);
  assert.deepEqual(
    rows.map((row) => row.split(/ {2,}/)),
    [
      ['IF THIS FAILS', 'GOES TO', 'OUT FOR', 'NOT SERVED THEN'],
      ['alice', 'bob: db, web; carol: mail', '4.9s', '-'],
      ['bob', 'alice: dns, ntp', 'not known', '-'],
      ['the coordinator', '-', '-', '-'],
    ],
  );
});

it('unserved groups are named with the reason, and the exit code is 3', async () => {
  const { exit, out } = await simulating(
    ['alice', { db: lost, mail: lost, web: takenOver('bob', 4_200) }],
    ['bob', {}],
  );
  assert.equal(exit, 3);
  assert.match(out, /^DOWN: 1 of 2 failures would leave a group unserved$/m);
  assert.match(out, /^alice +bob: web +4\.2s +db, mail$/m);
  assert.match(out, /^! db, mail without alice: bob is drained$/m);
});
