import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import {
  appliedSchema,
  configurationSchema,
  operationListSchema,
  planSchema,
  revisionListSchema,
} from '../../schemas/api/api.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

const path = (cluster: string) => `/v1/clusters/${cluster}/config`;

async function put(cluster: string, document: string, revision: number, type = 'application/yaml') {
  return await coordinator.admin('PUT', path(cluster), document, {
    'content-type': type,
    'if-match': `"rev-${revision}"`,
  });
}

test('the configuration starts at revision 0, which the first write names', async () => {
  await coordinator.createCluster('first');
  const empty = await coordinator.admin('GET', path('first'));
  assert.equal(empty.headers.get('etag'), '"rev-0"');
  assert.deepEqual(configurationSchema.parse(empty.body), { revision: 0, at: null, document: '' });
  const applied = await put('first', documentOf('first', ['alice']), 0);
  assert.equal(applied.status, 200, JSON.stringify(applied.body));
  assert.equal(applied.headers.get('etag'), '"rev-1"');
  const answer = appliedSchema.parse(applied.body);
  assert.deepEqual([answer.revision, answer.newRevision, answer.changed], [0, 1, true]);
  assert.deepEqual(
    answer.effects.map((effect) => [effect.group, effect.effect]),
    [['web', 'created']],
  );
});

test('the second of two writers with the same revision is refused', async () => {
  await coordinator.createCluster('race');
  const answers = await Promise.all(
    ['192.0.2.1/24', '192.0.2.2/24'].map((address) => put('race', documentOf('race', ['alice'], address), 0)),
  );
  assert.deepEqual(answers.map((answer) => answer.status).sort(), [200, 412]);
  assert.equal((await coordinator.admin('GET', path('race'))).body.revision, 1);
});

test('the same text again changes nothing and makes no revision', async () => {
  await coordinator.createCluster('same');
  const text = documentOf('same', ['alice']);
  await put('same', text, 0);
  const again = await put('same', text, 1);
  assert.equal(again.status, 200);
  assert.deepEqual([again.body.changed, again.body.newRevision], [false, 1]);
});

test('the history names whose token applied each revision, not who sent the same text again', async () => {
  await coordinator.createCluster('names');
  const text = documentOf('names', ['alice']);
  await put('names', text, 0);
  // its name is no revision
  const token = { name: 'rev-1', role: 'admin' };
  const { secret } = (await coordinator.admin('POST', '/v1/clusters/names/tokens', token)).body;
  const headers = { authorization: `Bearer ${secret}`, 'content-type': 'application/yaml', 'if-match': '*' };
  const next = documentOf('names', ['alice'], '192.0.2.11/24');
  for (const document of [text, next])
    assert.equal((await coordinator.admin('PUT', path('names'), document, headers)).status, 200);
  assert.equal((await put('names', next, 2)).body.changed, false);
  const { revisions } = revisionListSchema.parse((await coordinator.admin('GET', `${path('names')}/history`)).body);
  assert.deepEqual(
    revisions.map(({ revision, by }) => [revision, by]),
    [
      [2, 'rev-1'],
      [1, 'administrator'],
    ],
  );
});

test('a plan and a dry run show the effects and change nothing', async () => {
  await coordinator.createCluster('plan', documentOf('plan', ['alice']));
  const next = documentOf('plan', ['alice'], '192.0.2.99/24');
  const headers = { 'content-type': 'text/yaml' };
  const planned = await coordinator.admin('POST', `${path('plan')}/plan`, next, headers);
  const dryRun = await coordinator.admin('PUT', `${path('plan')}?dryRun=1`, next, headers);
  assert.deepEqual(dryRun.body, planned.body);
  const plan = planSchema.parse(planned.body);
  assert.equal(plan.changed, true);
  assert.match(plan.diff, /^\+.*192\.0\.2\.99/m);
  assert.equal((await coordinator.admin('GET', path('plan'))).body.revision, 1);
});

test('a document may be written as JSON, and an old revision can be read again', async () => {
  await coordinator.createCluster('json');
  const first = JSON.stringify({ cluster: 'json', nodes: ['alice'], groups: {} });
  assert.equal((await put('json', first, 0, 'application/json')).status, 200);
  assert.equal((await put('json', documentOf('json', ['alice', 'bob']), 1)).status, 200);
  assert.equal((await coordinator.admin('GET', `${path('json')}?revision=1`)).body.document, first);
  assert.equal((await coordinator.admin('GET', `${path('json')}?revision=7`)).status, 404);
});

test('a refused document leaves the old one in force', async () => {
  await coordinator.createCluster('stays', documentOf('stays', ['alice']));
  assert.equal((await put('stays', 'cluster: stays\nnodes: []\n', 1)).status, 422);
  assert.equal((await coordinator.admin('GET', path('stays'))).body.revision, 1);
});

/** Every way in which programs send the document of this name. */
const written: readonly (readonly [how: string, body: (document: string) => string, type: string])[] = [
  ['one JSON string, said to be YAML (hey-api)', JSON.stringify, 'application/yaml'],
  ['one JSON string, said to be JSON (openapi-fetch)', JSON.stringify, 'application/json'],
  ['one JSON string, said to be text (orval)', JSON.stringify, 'text/plain;charset=UTF-8'],
  ['the answer to GET', (document) => JSON.stringify({ revision: 7, at: null, document }), 'application/json'],
  [
    'what `config get --json` prints',
    (document) => JSON.stringify({ schema: 'x', revision: 7, document }),
    'text/yaml',
  ],
  ['a file by `curl --data-binary`', (document) => document, 'application/x-www-form-urlencoded'],
];
for (const [n, [how, body, type]] of written.entries()) {
  test(`a document is accepted as ${how}, and round-trips`, async () => {
    const name = `written-${n}`;
    const document = documentOf(name, ['alice']);
    await coordinator.createCluster(name);
    const planned = await coordinator.admin('POST', `${path(name)}/plan`, body(document), { 'content-type': type });
    assert.equal(planned.status, 200, planned.text);
    const applied = await put(name, body(document), 0, type);
    assert.equal(applied.status, 200, applied.text);
    assert.equal((await coordinator.admin('GET', path(name))).body.document, document);
  });
}

test('a document whose line breaks curl -d removed is refused with advice', async () => {
  await coordinator.createCluster('one-line');
  const text = documentOf('one-line', ['alice']).replaceAll('\n', '');
  const { status, body } = await put('one-line', text, 0, 'application/x-www-form-urlencoded');
  assert.equal(status, 400);
  assert.match(body.detail, /--data-binary/);
});

test('the document alone, as YAML, can be put back', async () => {
  await coordinator.createCluster('yaml');
  const document = documentOf('yaml', ['alice']);
  await put('yaml', document, 0);
  const headers = { authorization: 'Bearer an-administrator-of-tests' };
  const ask = (more: Record<string, string>) =>
    fetch(`${coordinator.origin}${path('yaml')}`, { headers: { ...headers, ...more } });
  const answer = await ask({ accept: 'application/yaml' });
  assert.equal(answer.headers.get('content-type'), 'application/yaml');
  const text = await answer.text();
  assert.equal(text, document);
  assert.equal((await put('yaml', text, 1)).body.changed, false);
  for (const accept of ['*/*', 'application/yaml, application/json', 'text/html']) {
    const { headers } = await ask({ accept });
    assert.match(headers.get('content-type') ?? '', /^application\/json/, accept);
  }
});

test('a client with the newest revision gets 304, also if a proxy changed the tag', async () => {
  await coordinator.createCluster('known', documentOf('known', ['alice']));
  const ask = async (tag: string) => {
    const headers = { authorization: 'Bearer an-administrator-of-tests', 'if-none-match': tag };
    const answer = await fetch(`${coordinator.origin}${path('known')}`, { headers });
    return [answer.status, (await answer.text()) === '', answer.headers.get('etag')];
  };
  for (const tag of ['"rev-1"', 'W/"rev-1"', '"rev-0", "rev-1"'])
    assert.deepEqual(await ask(tag), [304, true, '"rev-1"']);
  assert.deepEqual(await ask('"rev-0"'), [200, false, '"rev-1"']);
});

test('a write may name a revision as a proxy changed it, several, or any', async () => {
  await coordinator.createCluster('conditions');
  const attempt = async (condition: string, last: number) => {
    const document = documentOf('conditions', ['alice'], `192.0.2.${last}/24`);
    const headers = { 'content-type': 'application/yaml', 'if-match': condition };
    const { status, body } = await coordinator.admin('PUT', path('conditions'), document, headers);
    return [status, body.newRevision ?? body.code];
  };
  assert.deepEqual(await attempt('W/"rev-0"', 1), [200, 1]);
  assert.deepEqual(await attempt('"rev-0", W/"rev-1"', 2), [200, 2]);
  assert.deepEqual(await attempt('"rev-0", "rev-1"', 3), [412, 'revision-mismatch']);
  assert.deepEqual(await attempt('*', 4), [200, 3]);
  assert.deepEqual(await attempt('"latest"', 5), [412, 'revision-mismatch']);
  const entries = (await coordinator.admin('GET', '/v1/clusters/conditions/audit')).body.entries;
  assert.equal(entries.find(({ after }: { after: string }) => after === 'rev-1').before, 'rev-0');
});

test('If-None-Match: * writes the first document, and no other', async () => {
  await coordinator.createCluster('create');
  const headers = { 'content-type': 'application/yaml', 'if-none-match': '*' };
  const document = documentOf('create', ['alice']);
  assert.equal((await coordinator.admin('PUT', path('create'), document, headers)).status, 200);
  assert.equal((await coordinator.admin('PUT', path('create'), document, headers)).status, 412);
});

test('events are paged, and a waiting reader receives the next one at once', async () => {
  await coordinator.createCluster('events');
  const events = '/v1/clusters/events/events';
  const first = await coordinator.admin('GET', `${events}?after=0&limit=1`);
  assert.equal(first.body.events.length, 1);
  const all = await coordinator.admin('GET', `${events}?after=0`);
  const waiting = coordinator.admin('GET', `${events}?after=${all.body.next}&wait=20`);
  await put('events', documentOf('events', ['alice']), 0);
  const { body } = await waiting;
  assert.equal(body.events[0].kind, 'config.applied');
  assert.equal(body.next, body.events.at(-1).seq);
  const none = await coordinator.admin('GET', `${events}?after=${body.next}`);
  assert.deepEqual([none.body.events, none.body.next], [[], body.next]);
});

test('an operation can be followed to its end', async () => {
  await coordinator.createCluster('follow', documentOf('follow', ['alice']));
  const stop = await coordinator.admin('POST', '/v1/clusters/follow/groups/web/stop');
  assert.equal(stop.status, 202);
  const followed = await coordinator.admin('GET', `${stop.headers.get('location')}?wait=20`);
  assert.equal(followed.body.state, 'succeeded');
  const waiting = await coordinator.admin('POST', '/v1/clusters/follow/groups/web/start');
  assert.equal(waiting.body.state, 'running');
  const following = coordinator.admin('GET', `${waiting.headers.get('location')}?wait=20`);
  await coordinator.admin('POST', '/v1/clusters/follow/groups/web/stop');
  assert.equal((await following).body.state, 'failed');
});

test('operations are listed, newest first, with how they ended', async () => {
  await coordinator.createCluster('listed', documentOf('listed', ['alice']));
  const path = '/v1/clusters/listed/operations';
  assert.deepEqual((await coordinator.admin('GET', path)).body, { schema: 'holdfast/operations/v1', operations: [] });
  const stop = await coordinator.admin('POST', '/v1/clusters/listed/groups/web/stop');
  const start = await coordinator.admin('POST', '/v1/clusters/listed/groups/web/start');
  const { operations } = operationListSchema.parse((await coordinator.admin('GET', path)).body);
  assert.deepEqual(
    operations.map(({ id, state }) => [id, state]),
    [
      [start.body.id, 'running'],
      [stop.body.id, 'succeeded'],
    ],
  );
});
