import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { problem, ran, stubCoordinator } from '../testing/terminal.ts';

const at = '2026-11-22T09:00:00.000Z';
const range = (first: number, last: number) => Array.from({ length: last - first + 1 }, (_, index) => first + index);
/** Only the first 60 events and the 1,202nd are about `db`. */
const eventOf = (seq: number) => {
  const group = seq <= 60 || seq === 1_202 ? 'db' : 'web';
  return { seq, at, kind: 'group.running', severity: 'info', group, detail: '' };
};

/** Runs `events` against a coordinator with the query parameters of 0.1.0. Each long poll adds one event. */
async function events(...args: string[]) {
  const interrupt = new AbortController();
  let newest = 1_200;
  const stub = await stubCoordinator((_, { path }) => {
    const quiet = { state: 'running', owner: 'alice', epoch: 1, since: at, resources: [], candidates: [] };
    if (path.endsWith('/status'))
      return { body: { schema: 'holdfast/status/v1', cluster: 'shop', at, revision: 1, groups: { quiet }, nodes: {} } };
    const { after, limit = 500, wait, ...unknown } = Object.fromEntries(new URLSearchParams(path.split('?')[1]));
    if (Object.keys(unknown).length > 0) return { status: 400, body: problem('invalid-value', 400, 'unknown') };
    if (wait !== undefined && ++newest > 1_203) interrupt.abort();
    const next = Math.min(newest, Number(after) + Number(limit));
    return { body: { schema: 'holdfast/events/v1', events: range(Number(after) + 1, next).map(eventOf), next } };
  });
  const { exit, out, err } = await ran(['events', ...args], { env: stub.env, interrupted: interrupt.signal });
  await stub.close();
  return { exit, err, seqs: out.split('\n').flatMap((line) => (line === '' ? [] : JSON.parse(line).seq)) };
}

test('--group shows the newest 50 events of the group, however old they are', async () => {
  deepEqual((await events('--json', '--group', 'db')).seqs, range(11, 60));
});

test('--group with --since shows all its events, across pages', async () => {
  deepEqual((await events('--json', '--group', 'web', '--since', at)).seqs, range(61, 1_200));
});

test('--group with --follow skips new events of other groups', async () => {
  deepEqual((await events('--json', '--group', 'db', '--follow')).seqs, [...range(11, 60), 1_202]);
});

test('a mistyped group is an error, and a group without events is not', async () => {
  const { exit, err } = await events('--group', 'quite');
  equal(exit, 1);
  match(err, /--group.*quite.*quiet/);
  deepEqual(await events('--group', 'quiet'), { exit: 0, err: '', seqs: [] });
});
