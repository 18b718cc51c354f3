import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Device } from '../../schemas/api/power.ts';
import { clusterWith } from '../../schemas/testing/status.ts';
import { EXIT } from '../exit.ts';
import { ran, stubCoordinator } from '../testing/terminal.ts';

const verified: Device = { via: 'bob', agents: ['fence_ipmilan'], state: 'on', verification: 'fence' };
const devices: Device[] = [verified, { ...verified, via: 'carol', verification: 'none' }];
const status = clusterWith({ powerFenced: true }, { alice: { power: { devices } } });
status.nodes.dave = { ...status.nodes.bob, state: 'removed', joined: false };
const operation = {
  id: 'op_1',
  kind: 'stop',
  group: null,
  node: 'alice',
  fence: { via: 'bob' },
  state: 'running',
  startedAt: status.at,
  finishedAt: null,
  progress: 'ordered',
};

async function fence(args: string, answer?: string, end = { state: 'succeeded', progress: 'off' }) {
  const stub = await stubCoordinator((question) => {
    if (question.endsWith('/status')) return { body: status };
    if (question === 'POST /v1/clusters/shop/nodes/alice/fence') return { status: 202, body: operation };
    return question.includes('/operations/op_1') ? { body: { ...operation, ...end } } : undefined;
  });
  const result = await ran(['node', 'fence', ...args.split(' ')], { env: stub.env, answer }).finally(stub.close);
  return { ...result, orders: stub.asked.flatMap(({ method, body }) => (method === 'POST' ? JSON.parse(body) : [])) };
}

test('nothing is ordered without a yes', async () => {
  for (const answer of [undefined, '', 'n']) {
    const { exit, orders, err } = await fence('alice', answer);
    deepEqual([exit, orders], [EXIT.refused, []]);
    match(err, /It runs db\.\n.*replicated can be lost/);
  }
});

test('the question warns only if an unverified device may be used', async () => {
  doesNotMatch((await fence('alice', 'y')).err, /another machine|stay down/);
  const { exit, orders, err } = await fence('alice --via carol', 'y');
  deepEqual([exit, orders], [EXIT.ok, [{ via: 'carol' }]]);
  match(err, /another machine, and gives no proof.*\ndb .* may stay down/);
});

test('there is no question for a node without a device, or an unknown node', async () => {
  for (const args of ['bob', 'alice --via alice', 'constructor']) {
    const { exit, orders, err } = await fence(args, 'y');
    deepEqual([exit, orders], [EXIT.refused, []]);
    doesNotMatch(err, /y\/N/);
  }
  match((await fence('alcie')).err, /did you mean alice/);
  match((await fence('alice --via alice')).err, /node fence alice --via bob/);
});

test('a removed node is refused, with confirm-dead as the next step', async () => {
  const { exit, orders, err } = await fence('dave', 'y');
  deepEqual([exit, orders], [EXIT.refused, []]);
  match(err, /it was removed.*\n.*confirm-dead dave/);
});

test('with --yes it waits for the operation, and fails with the last line of the fence agent', async () => {
  const { exit, orders, out } = await fence('alice --yes');
  deepEqual([exit, orders], [EXIT.ok, [{}]]);
  match(out, /^fencing of alice.*: done/);
  const failed = await fence('alice --yes', undefined, { state: 'failed', progress: 'Connection timed out' });
  equal(failed.exit, EXIT.refused);
  match(failed.err, /Connection timed out/);
});
