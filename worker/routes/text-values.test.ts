/** Paths, parameters and bodies as shells, forms and libraries send them. */
import { deepEqual, equal, match } from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
await coordinator.createCluster('shop', documentOf('shop', ['alice']));

const shop = '/v1/clusters/shop';
const json = { 'content-type': 'application/json' };
const coded = { ...json, 'content-encoding': 'utf-8' };
const form = { 'content-type': 'application/x-www-form-urlencoded' };

describe('is accepted:', () => {
  const cases: readonly (readonly [
    what: string,
    method: string,
    path: string,
    body?: unknown,
    headers?: typeof json,
  ])[] = [
    ['a path with a slash at its end', 'GET', `${shop}/status/`],
    ['a path behind a base URL with a slash', 'GET', `/${shop}/status`],
    ['a number as text', 'POST', `${shop}/groups/web/pause`, { reason: 'a look', forMs: '60000' }],
    ['a switch as a word', 'POST', `${shop}/simulate`, { coordinatorDown: 'yes' }],
    ['a switch as a number', 'POST', `${shop}/simulate`, { coordinatorDown: 1 }],
    ['a parameter that stands there twice: the first counts', 'GET', `${shop}/events?limit=5&limit=many`],
    ['a character set where a compression is expected', 'POST', `${shop}/groups/web/resume`, '{}', coded],
    ['JSON that curl calls a form', 'POST', `${shop}/groups/web/resume`, '{}', form],
    ['a body of blanks', 'POST', `${shop}/groups/web/resume`, '\n', json],
  ];
  for (const [what, method, path, body, headers] of cases)
    test(what, async () => {
      const answer = await coordinator.admin(method, path, body, headers);
      equal(answer.status, 200, answer.text);
    });

  for (const flag of ['1', 'true', 'True', 'yes', 'on', ''])
    test(`dryRun=${flag}`, async () => {
      const next = documentOf('shop', ['alice', 'bob']);
      const answer = await coordinator.admin('PUT', `${shop}/config?dryRun=${flag}`, next, {
        'content-type': 'application/yaml',
      });
      deepEqual([answer.status, answer.body.schema], [200, 'holdfast/plan/v1'], answer.text);
      equal((await coordinator.admin('GET', `${shop}/config`)).body.revision, 1);
    });
});

describe('is refused by its name:', () => {
  const cases: readonly (readonly [what: string, asked: string, detail: RegExp, body?: unknown])[] = [
    ['a parameter nobody knows', 'GET /events?limt=5', /unknown query parameter limt; did you mean limit\?/],
    ['a key nobody knows', 'POST /groups/web/pause', /unknown key raeson; did you mean reason\?/, { raeson: 'x' }],
    [
      'a key that is missing',
      'POST /tokens',
      /^role: is missing; it is one of viewer, operator, admin$/,
      { name: 'ci' },
    ],
    [
      'a word that is none of its kind',
      'POST /tokens',
      /^role: must be one of viewer, /,
      { name: 'ci', role: 'viewr' },
    ],
    ['a number that is none', 'GET /events?limit=many', /limit must be a whole number from 1 .*“many”/],
    ['a switch that is none', 'DELETE /nodes/bob?force=maybe', /force must be 1 or 0, not “maybe”/],
    ['a name that is empty', 'POST /groups//stop', /a name in it is empty/],
  ];
  for (const [what, asked, detail, body] of cases)
    test(what, async () => {
      const [method = '', path = ''] = asked.split(' ');
      match((await coordinator.admin(method, shop + path, body)).body.detail, detail);
    });

  test('an unknown path', async () =>
    match((await coordinator.admin('GET', '/clusters/shop/status')).body.detail, /\/reference lists all paths/));
});

test('a body that is compressed is refused as such', async () => {
  const headers = { 'content-type': 'application/yaml', 'content-encoding': 'gzip' };
  const { status, body } = await coordinator.admin('POST', `${shop}/config/plan`, 'x', headers);
  deepEqual([status, body.detail], [415, 'send the body as it is, without content-encoding: gzip']);
});

test('proxies are asked to leave the tag of the configuration as it is', async () => {
  const { headers } = await coordinator.admin('GET', `${shop}/config`);
  equal(headers.get('cache-control'), 'no-store, no-transform');
});
