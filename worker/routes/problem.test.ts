import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { PROBLEMS, type ProblemCode, problemSchema } from '../../schemas/api/api.ts';
import { MAX_BODY_BYTES } from '../../schemas/limits.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
await coordinator.createCluster('shop', documentOf('shop', ['alice', 'bob']));

const shop = '/v1/clusters/shop';
const json = { 'content-type': 'application/json' };
const yaml = { 'content-type': 'application/yaml' };
const stale = { ...yaml, 'if-match': '"rev-0"' };
const config = `${shop}/config`;
const plan = `${config}/plan`;

/** Requests, each with the expected problem code. */
const cases: readonly [what: string, code: ProblemCode, ...asked: Parameters<typeof coordinator.admin>][] = [
  ['an unknown path', 'not-found', 'GET', '/v2/clusters'],
  ['a path below a route', 'not-found', 'GET', `${shop}/status/more`],
  ['an unknown method', 'method-not-allowed', 'PATCH', config],
  ['a body that is not JSON', 'malformed-body', 'POST', '/v1/clusters', '{"name":', json],
  ['a body of another type', 'unsupported-media-type', 'POST', '/v1/clusters', 'name=x'],
  ['a body that is too large', 'body-too-large', 'POST', '/v1/clusters', 'x'.repeat(MAX_BODY_BYTES + 1), json],
  ['a field of the wrong type', 'invalid-value', 'POST', '/v1/clusters', { name: 7 }],
  ['an unknown field', 'invalid-value', 'POST', '/v1/clusters', { name: 'x', nmae: 'y' }],
  ['a name that cannot be', 'invalid-value', 'POST', '/v1/clusters', { name: 'No Good' }],
  ['a place that Cloudflare does not know', 'invalid-value', 'POST', '/v1/clusters', { name: 'x', location: 'moon' }],
  ['a cluster that exists', 'cluster-exists', 'POST', '/v1/clusters', { name: 'shop' }],
  ['an unknown cluster', 'cluster-unknown', 'GET', '/v1/clusters/nope/status'],
  ['a cluster that cannot be', 'cluster-unknown', 'GET', '/v1/clusters/No%20Good/status'],
  ['an unknown group', 'group-unknown', 'POST', `${shop}/groups/nope/move`],
  ['why of an unknown group', 'group-unknown', 'GET', `${shop}/groups/nope/why`],
  ['why of a word of the language', 'group-unknown', 'GET', `${shop}/groups/constructor/why`],
  ['a group that cannot be', 'group-unknown', 'POST', `${shop}/groups/constructor/stop`],
  ['an unknown node', 'node-unknown', 'POST', `${shop}/nodes/nope/standby`],
  ['an unknown operation', 'operation-unknown', 'GET', `${shop}/operations/op_nope`],
  ['an unknown query parameter', 'invalid-value', 'DELETE', `${shop}/nodes/nope?froce=1`],
  ['a number that is none', 'invalid-value', 'GET', `${shop}/events?after=soon`],
  ['a page that is too long', 'invalid-value', 'GET', `${shop}/events?limit=100000`],
  ['an unaccepted risk', 'invalid-value', 'POST', `${shop}/nodes/alice/confirm-dead`],
  ['what cannot be done', 'not-possible', 'POST', `${shop}/confirm-history`],
  ['a write without If-Match', 'if-match-required', 'PUT', config, 'x', yaml],
  ['a write over another revision', 'revision-mismatch', 'PUT', config, documentOf('shop', ['bob']), stale],
  ['a document that is not valid', 'invalid-configuration', 'POST', plan, 'cluster: shop\nnodez: [alice]\n', yaml],
  ['a document for another cluster', 'invalid-configuration', 'POST', plan, documentOf('another', ['alice']), yaml],
  [
    'a document of another type',
    'unsupported-media-type',
    'POST',
    plan,
    'cluster: shop',
    { 'content-type': 'text/html' },
  ],
];

for (const [what, code, ...asked] of cases) {
  test(`${what} is answered with the problem ${code}`, async () => {
    const { status, headers, body } = await coordinator.admin(...asked);
    const problem = problemSchema.parse(body);
    assert.equal(problem.code, code, problem.detail);
    assert.equal(status, PROBLEMS[code].status);
    assert.equal(problem.status, status);
    assert.equal(headers.get('content-type'), 'application/problem+json');
    assert.equal(headers.get('cache-control'), 'no-store');
    assert.notEqual(problem.detail, '');
  });
}

test('a client whose body is rejected during the upload always receives the reason', async () => {
  const body = 'x'.repeat(3 * MAX_BODY_BYTES);
  const stranger = { method: 'POST', body, headers: { 'content-type': 'application/json' } };
  for (let time = 0; time < 50; time++) {
    const [large, unknown] = await Promise.all([
      coordinator.admin('POST', '/v1/clusters', body, json),
      fetch(`${coordinator.origin}/v1/clusters`, stranger),
    ]);
    assert.deepEqual([large.status, unknown.status], [413, 401]);
    await unknown.arrayBuffer();
  }
});

test('a method that is not allowed is answered with those that are', async () => {
  const { headers } = await coordinator.admin('PATCH', config);
  assert.equal(headers.get('allow'), 'GET, PUT');
});

test('a mistyped query parameter is answered with the nearest one', async () => {
  const { body } = await coordinator.admin('DELETE', `${shop}/nodes/nope?froce=1`);
  assert.equal(body.errors[0].suggestion, 'force');
});

test('an unknown path, query parameter or body key is named in a field', async () => {
  assert.equal((await coordinator.admin('GET', `${shop}/newer`)).body.unknownPath, `${shop}/newer`);
  assert.equal((await coordinator.admin('GET', `${shop}/status?newer=1`)).body.unknownName, 'newer');
  assert.equal((await coordinator.admin('POST', `${shop}/resume`, { newer: 1 })).body.unknownName, 'newer');
});

test('errors of a document carry their line', async () => {
  const { body } = await coordinator.admin('POST', plan, 'cluster: shop\nnodez: [alice]\n', yaml);
  assert.ok(
    body.errors.some((error: { line?: number }) => error.line === 2),
    JSON.stringify(body.errors),
  );
  const other = await coordinator.admin('POST', plan, documentOf('another', ['alice']), yaml);
  assert.equal(other.body.errors[0].line, 1);
});
