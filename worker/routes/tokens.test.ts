/** Tokens with roles, and the audit. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { after, before, describe, test } from 'node:test';
import { type Role, roleReaches, roles } from '../../schemas/api/roles.ts';
import { ROUTES } from '../../schemas/api/routes.ts';
import { type Answer, documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
for (const name of ['shop', 'other']) {
  await coordinator.createCluster(name, documentOf(name, ['alice']));
}

const tokensOf = (cluster: string) => `/v1/clusters/${cluster}/tokens`;

async function tokenOf(name: string, role: Role, more: Record<string, unknown> = {}): Promise<string> {
  const { status, body } = await coordinator.admin('POST', tokensOf('shop'), { name, role, ...more });
  equal(status, 201, JSON.stringify(body));
  return body.secret;
}

async function as(token: string, method: string, path: string, body?: unknown): Promise<Answer> {
  return await coordinator.admin(method, path, body, { authorization: `Bearer ${token}` });
}

const audit = async () => (await coordinator.admin('GET', '/v1/clusters/shop/audit')).body.entries;

/** A path on which no action can succeed. An authorised caller gets a status other than 401 and 403. */
const pathOf = (pattern: string) => pattern.replace(':cluster', 'shop').replace(/:\w+/, 'nothing');

describe('every route is closed to a role below its own, and open from it on:', () => {
  const tokens = new Map<Role, string>();
  before(async () => {
    for (const role of roles) tokens.set(role, await tokenOf(`every-${role}`, role));
  });
  for (const { method, path, access: who } of Object.values(ROUTES)) {
    const key = `${method} ${path}`;
    if (who === 'node' || who === 'public') continue;
    test(key, async () => {
      for (const role of roles) {
        const { status, body } = await as(tokens.get(role) ?? '', method, pathOf(path));
        if (!path.includes('/:cluster/')) equal(status, 401, `${role}: ${JSON.stringify(body)}`);
        else if (roleReaches(role, who)) ok(status !== 401 && status !== 403, `${role}: ${JSON.stringify(body)}`);
        else deepEqual([status, body.code], [403, 'forbidden'], role);
      }
    });
  }
});

test('a token that is limited to groups acts on these, reads everything, and changes nothing else', async () => {
  const token = await tokenOf('narrow', 'operator', { groups: ['web'] });
  const group = (name: string) => `/v1/clusters/shop/groups/${name}/pause`;
  equal((await as(token, 'POST', group('web'), { reason: 'disk swap' })).status, 200);
  const refused = await as(token, 'POST', group('db'), { reason: 'x' });
  equal(refused.body.code, 'forbidden');
  match(refused.body.detail, /narrow .* web /);
  equal((await as(token, 'POST', '/v1/clusters/shop/pause', { reason: 'x' })).status, 403);
  equal((await as(token, 'POST', '/v1/clusters/shop/nodes/alice/standby')).status, 403);
  equal((await as(token, 'POST', '/v1/clusters/shop/nodes/alice/fence')).status, 403);
  equal((await as(token, 'GET', '/v1/clusters/shop/status')).status, 200);
});

test('a token that is limited to a group follows its rename', async () => {
  const named = (group: string) => documentOf('renamed', ['alice']).replace('  web:', `  ${group}:`);
  await coordinator.createCluster('renamed', named('web'));
  const wanted = { name: 'narrow', role: 'operator', groups: ['web'] };
  const { body } = await coordinator.admin('POST', tokensOf('renamed'), wanted);
  await coordinator.apply('renamed', named('site'));
  const pause = (group: string) =>
    as(body.secret, 'POST', `/v1/clusters/renamed/groups/${group}/pause`, { reason: 'disk swap' });
  equal((await pause('site')).status, 200);
  const { code, detail } = (await pause('web')).body;
  equal(code, 'forbidden');
  match(detail, /narrow .* site /);
});

test('every token can read its own name and permissions', async () => {
  const me = '/v1/clusters/shop/me';
  const own = { schema: 'holdfast/me/v1', cluster: 'shop', name: 'administrator', role: 'admin' };
  deepEqual((await coordinator.admin('GET', me)).body, { ...own, groups: null, expiresAt: null });
  const wanted = { name: 'dora', role: 'operator', groups: ['web'] };
  const { secret, token } = (await coordinator.admin('POST', tokensOf('shop'), wanted)).body;
  const { body } = await as(secret, 'GET', me);
  deepEqual(body, { schema: 'holdfast/me/v1', cluster: 'shop', ...wanted, expiresAt: token.expiresAt });
  equal((await coordinator.admin('GET', '/v1/clusters/absent/me')).body.code, 'cluster-unknown');
});

test('a token of one cluster is invalid in another', async () => {
  const token = await tokenOf('stranger', 'admin');
  for (const path of ['/v1/clusters/other/status', '/v1/clusters', '/v1/clusters/absent/status'])
    equal((await as(token, 'GET', path)).status, 401, path);
});

test('a revoked, expired or mistyped token is refused at once', async () => {
  const token = await tokenOf('brief', 'viewer');
  const status = '/v1/clusters/shop/status';
  equal((await as(token, 'GET', status)).status, 200);
  const mistyped = `${token.slice(0, -8)}${token.at(-8) === '0' ? '1' : '0'}${token.slice(-7)}`;
  equal((await as(mistyped, 'GET', status)).status, 401);
  equal((await coordinator.admin('DELETE', `${tokensOf('shop')}/brief`)).status, 200);
  equal((await as(token, 'GET', status)).status, 401);
  const ending = await tokenOf('ending', 'viewer', { ttlMs: 60_000 });
  await coordinator.withClock(61_000, async () => {
    equal((await as(ending, 'GET', status)).status, 401);
  });
});

test('the token itself is not stored', async () => {
  const token = await tokenOf('secret', 'viewer');
  const stored = JSON.stringify(await coordinator.sql('shop', 'SELECT * FROM access_token'));
  ok(!stored.includes(token.slice(18, 82)));
  ok(!JSON.stringify((await coordinator.admin('GET', tokensOf('shop'))).body).includes(token.slice(18, 82)));
  equal(
    (await coordinator.admin('POST', tokensOf('shop'), { name: 'secret', role: 'viewer' })).body.code,
    'token-exists',
  );
});

test('the audit log records caller, request, result, reason and revisions of a change', async () => {
  const token = await tokenOf('carla', 'operator');
  await as(token, 'POST', '/v1/clusters/shop/groups/web/pause', { reason: 'new disk' });
  await as(token, 'PUT', '/v1/clusters/shop/config', documentOf('shop', ['alice', 'bob']));
  await coordinator.apply('shop', documentOf('shop', ['alice', 'bob']));
  await as(token, 'GET', '/v1/clusters/shop/status');
  const entries = await audit();
  const [paused, refused] = entries.filter(({ who }: { who: string }) => who === 'carla');
  deepEqual([paused.status, paused.reason, paused.role], [200, 'new disk', 'operator']);
  match(paused.what, /^POST \/v1\/clusters\/shop\/groups\/web\/pause$/);
  equal(refused.status, 403);
  match(refused.problem, /this needs admin/);
  equal(entries.filter(({ who }: { who: string }) => who === 'carla').length, 2, 'looking leaves no line');
  const applied = entries.at(-1);
  deepEqual([applied.who, applied.before, applied.after], ['administrator', 'rev-1', 'rev-2']);
  ok(!JSON.stringify(entries).includes(token.slice(18, 82)), 'no line has a token');
});

test('an action repeated with its idempotency key runs once and gets the same response', async () => {
  const stop = '/v1/clusters/shop/groups/web/stop';
  const key = { 'idempotency-key': 'deploy-42' };
  const operations = async () =>
    (await coordinator.admin('GET', '/v1/clusters/shop/operations')).body.operations.length;
  await coordinator.admin('POST', '/v1/clusters/shop/groups/web/resume');
  const before_ = await operations();
  const first = await coordinator.admin('POST', stop, {}, key);
  equal(first.status, 202, JSON.stringify(first.body));
  const again = await coordinator.admin('POST', stop, {}, key);
  deepEqual([again.status, again.body.id], [202, first.body.id]);
  equal(again.headers.get('location'), first.headers.get('location'));
  equal(again.headers.get('idempotency-replayed'), 'true');
  equal(await operations(), before_ + 1);
  const other = await coordinator.admin('POST', '/v1/clusters/shop/groups/web/start', {}, key);
  match(other.body.detail, /was used for another request/);
  const mallory = await tokenOf('mallory', 'operator');
  const theirs = await coordinator.admin('POST', stop, {}, { ...key, authorization: `Bearer ${mallory}` });
  equal(theirs.headers.get('idempotency-replayed'), null, 'a key is its caller’s own');
});

test('a refused action’s key may be reused; an action with an unknown result is not repeated', async () => {
  const pause = '/v1/clusters/shop/groups/web/pause';
  const key = { 'idempotency-key': 'again' };
  equal((await coordinator.admin('POST', pause, {}, key)).status, 422);
  equal((await coordinator.admin('POST', pause, { reason: 'now with one' }, key)).status, 200);
  const changed = await coordinator.admin('POST', pause, { reason: 'another' }, key);
  match(changed.body.detail, /was used for another request/);
  await coordinator.sql(
    'shop',
    `INSERT INTO audit (at, who, who_id, role, what, key, body_sha256) VALUES (1, 'administrator', 'administrator', 'admin', 'POST ${pause}', 'lost', '${createHash('sha256').update('{"reason":"x"}').digest('hex')}')`,
  );
  const lost = await coordinator.admin('POST', pause, { reason: 'x' }, { 'idempotency-key': 'lost' });
  deepEqual([lost.status, lost.body.code], [409, 'not-possible']);
  const secret = await coordinator.admin(
    'POST',
    tokensOf('shop'),
    { name: 'k', role: 'viewer' },
    { 'idempotency-key': 'k' },
  );
  match(secret.body.detail, /takes none/);
});

test('no other token may have the name of the coordinator’s own', async () => {
  const { body } = await coordinator.admin('POST', tokensOf('shop'), { name: 'administrator', role: 'admin' });
  equal(body.code, 'invalid-value');
});

test('a token that is refused again and again leaves a line a minute, and no more', async () => {
  const token = await tokenOf('eager', 'viewer');
  for (let n = 0; n < 20; n++) equal((await as(token, 'POST', '/v1/clusters/shop/groups/web/stop')).status, 403);
  equal((await audit()).filter(({ who }: { who: string }) => who === 'eager').length, 1);
});

test('only the administrator may create a webhook to a private address', async () => {
  const token = await tokenOf('sly', 'admin');
  const body = { url: 'http://127.0.0.1:1/', allowPrivate: true };
  equal((await as(token, 'POST', '/v1/clusters/shop/webhooks', body)).body.code, 'forbidden');
});

test('with too many waiting requests for events, further ones are answered at once', async () => {
  const { events } = (await coordinator.admin('GET', '/v1/clusters/shop/events')).body;
  const path = `/v1/clusters/shop/events?after=${events.at(-1).seq}&wait=20`;
  const asked = Array.from({ length: 80 }, () => coordinator.admin('GET', path));
  const answered = await Promise.race(asked);
  deepEqual(answered.body.events, []);
  equal((await coordinator.admin('GET', '/v1/clusters/shop/status')).status, 200);
  equal((await coordinator.admin('POST', '/v1/clusters/shop/nodes/alice/token')).status, 201);
  for (const one of asked.slice(-10)) equal((await one).status, 200);
});

test('a change with an unknown result has a line without one', async () => {
  await coordinator.sql(
    'shop',
    "INSERT INTO audit (at, who, who_id, role, what) VALUES (1, 'x', 'x', 'admin', 'POST /x')",
  );
  equal((await audit()).at(-1).status, null);
});
