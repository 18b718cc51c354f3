/** Text from others cannot control the terminal: titles, colours, overwritten lines, reversed text. */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { problem, ran, type Stub, stubCoordinator } from '../testing/terminal.ts';

const WILD = '\u001b]0;owned\u0007\u001b[31mred\u001b[0m\r\u009b2J\u202eback';
const TAME = '?]0;owned??[31mred?[0m ?2J?back';
const at = '2026-11-22T09:00:00.000Z';
const document = `cluster: shop # ${WILD}\nnodes: [alice]\n`;
const plan = {
  schema: 'holdfast/plan/v1',
  revision: 1,
  changed: true,
  diff: `--- 1\n+++ 2\n-cluster: shop\n+cluster: shop # ${WILD}\n`,
  effects: [{ group: WILD, effect: 'settings', detail: WILD }],
};

let stub: Stub;
before(async () => {
  const base = '/v1/clusters/shop';
  stub = await stubCoordinator((question) => {
    if (question === `POST ${base}/config/plan`) return { body: plan };
    if (question === `PUT ${base}/config`) return { body: { ...plan, schema: 'holdfast/applied/v1', newRevision: 2 } };
    if (question === `GET ${base}/config?revision=1`) return { body: { revision: 1, at, document: 'cluster: shop\n' } };
    if (question === `GET ${base}/config`) return { body: { revision: 2, at, document } };
    if (question.startsWith(`GET ${base}/events`)) {
      const event = { seq: 1, kind: WILD, severity: 'info', at, group: 'web', node: 'alice', epoch: 1, detail: WILD };
      return { body: { schema: 'holdfast/events/v1', events: [event], next: 1 } };
    }
    return { status: 409, body: problem('not-possible', 409, `no: ${WILD}\nNext: something else`) };
  });
});
after(() => stub.close());

// biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must not be there
const CONTROLS = /[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u202a-\u202e\u2066-\u2069]/;

for (const line of ['plan -', 'apply - --yes', 'config diff 1', 'config get', 'events', 'group stop web', 'why web'])
  test(`holdfast ${line}`, async () => {
    const { out, err } = await ran(line.split(' '), { env: stub.env, stdin: document, terminal: true });
    doesNotMatch(out + err, CONTROLS);
    match(out + err, /owned/);
  });

test('an error of the coordinator has one line', async () => {
  const { err } = await ran(['group', 'stop', 'web'], { env: stub.env });
  equal(err, `Error: no: ${TAME} Next: something else.\n`);
});

test('a document is written into a file as it is', async () => {
  equal((await ran(['config', 'get'], { env: stub.env })).out, document);
});

test('JSON has the same text, without control characters', async () => {
  const { out } = await ran(['config', 'get', '--json'], { env: stub.env, terminal: true });
  doesNotMatch(out, CONTROLS);
  deepEqual(JSON.parse(out).document, document);
});
