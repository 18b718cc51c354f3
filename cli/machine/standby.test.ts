import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { after, before, test } from 'node:test';
import { ADMIN_TOKEN, type Coordinator, documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { Receiver } from '../../test/coordinator/receiver.ts';
import { until } from '../../test/lab/tools/until.ts';
import { standBy } from './standby.ts';

const DEADLINE_MS = 60_000;

let primary: Coordinator;
let standby: Coordinator;
before(async () => {
  primary = await startCoordinator({ PRIVATE_RECEIVERS: '1' });
  standby = await startCoordinator({ STANDBY_OF: primary.origin });
});
after(async () => {
  await Promise.all([primary.close(), standby.close()]);
});

/** Replicates while `act` runs. @param from replaces the primary. @returns the logged lines. */
async function following(
  act: (logged: readonly string[]) => Promise<void>,
  from = primary.origin,
  token = ADMIN_TOKEN,
): Promise<void> {
  const logged: string[] = [];
  const stop = new AbortController();
  const access = (origin: string) => ({ url: new URL(`${origin}/`), token: ADMIN_TOKEN });
  const running = standBy({
    from: { ...access(from), token },
    to: access(standby.origin),
    host: 'spare.example',
    log: (message) => logged.push(message),
    signal: stop.signal,
  });
  try {
    await act(logged);
  } finally {
    stop.abort();
    await running;
  }
}

/** The data that a new coordinator needs most, one query for each object. */
const CONTENT = {
  CLUSTER: {
    cluster: 'history',
    cluster_key: 'pkcs8',
    access_token: 'secret_sha256',
    join_token: 'secret_sha256',
    audit: 'hash',
    event: 'detail',
    decision: 'record',
    operation: 'record',
    revision: 'config',
    node: 'record',
    service_group: 'record',
    highest_epoch: 'epoch',
    incident: 'opening',
  },
  WEBHOOKS: { source: 'taken', webhook: 'secret', message: 'state', attempt: 'delivery' },
} as const;

async function contentOf(coordinator: Coordinator, cluster: string): Promise<string> {
  const contents = (['CLUSTER', 'WEBHOOKS'] as const).map(async (object) => {
    const columns = Object.entries(CONTENT[object]).map(
      ([table, column]) => `(SELECT json_group_array(${column}) FROM ${table}) AS ${table}`,
    );
    // there is no table of webhooks before the first
    return await coordinator.sql(cluster, `SELECT ${columns.join(', ')}`, object).catch(() => 'none');
  });
  return JSON.stringify(await Promise.all(contents));
}

const copied = (cluster: string) =>
  until(async () => (await contentOf(standby, cluster)) === (await contentOf(primary, cluster)), {
    deadlineMs: DEADLINE_MS,
    what: `a copy of ${cluster}`,
  });

test('a standby replicates all data of its primary, changes nothing and serves no requests', async (t) => {
  const receiver = await Receiver.start();
  t.after(() => receiver.close());
  await primary.createCluster('shop', documentOf('shop', ['alice', 'bob']));
  await primary.joinOwner('shop', 'alice');
  await following(async () => {
    await copied('shop');
    const token = await primary.admin('POST', '/v1/clusters/shop/tokens', { name: 'grafana', role: 'viewer' });
    assert.equal(token.status, 201);
    const wanted = { url: receiver.url, allowPrivate: true, events: ['*'] };
    const webhook = await primary.admin('POST', '/v1/clusters/shop/webhooks', wanted);
    assert.equal(webhook.status, 201, JSON.stringify(webhook.body));
    await receiver.count(1);
    await copied('shop');
    await primary.createCluster('later');
    await copied('later');

    const isShown = async () => {
      const { standbys = [] } = (await primary.admin('GET', '/v1/clusters/shop/status')).body;
      return standbys.length === 1 && standbys[0].host === 'spare.example' && standbys[0].behindMs === 0;
    };
    await until(isShown, { deadlineMs: DEADLINE_MS, what: 'the standby in the status' });
  });
  const before = await contentOf(standby, 'shop');
  const refusals = [
    await standby.admin('GET', '/v1/clusters/shop/status'),
    await standby.admin('POST', '/v1/clusters/shop/groups/web/stop', {}),
    await standby.admin('PUT', '/v1/clusters/shop/config', documentOf('shop', ['bob']), { 'if-match': '*' }),
    await standby.admin('POST', '/v1/clusters/shop/nodes/bob/token'),
    await standby.admin('POST', '/v1/clusters', { name: 'shop' }),
    await standby.admin('POST', '/v1/clusters', { name: 'new' }),
    await standby.admin('POST', '/v1/clusters/shop/agent/nonce', { node: 'alice' }),
  ];
  for (const { status, body } of refusals) assert.deepEqual([status, body.code], [503, 'standby']);
  assert.equal(await contentOf(standby, 'shop'), before);
  const { body } = await standby.admin('GET', '/healthz');
  assert.deepEqual([body.status, body.standby.clusters], ['ok', 2]);
  assert.equal((await standby.admin('GET', '/v1/clusters')).body.clusters.length, 2);
});

test('an older state, another cluster of the same name and an empty coordinator leave the snapshot unchanged', async (t) => {
  const restored = await startCoordinator();
  t.after(() => restored.close());
  const before = await contentOf(standby, 'shop');
  const untilLogged = (logged: readonly string[], what: RegExp) =>
    until(() => logged.some((line) => what.test(line)), { deadlineMs: DEADLINE_MS, what: `${what} in ${logged}` });

  await following(async (logged) => {
    await untilLogged(logged, /has no cluster: nothing is copied yet/);
    await restored.createCluster('other');
    await untilLogged(logged, /has a copy of other/);
    await restored.createCluster('shop', documentOf('shop', ['mallory']));
    await untilLogged(logged, /shop is not copied: the coordinator has another cluster of this name/);
  }, restored.origin);
  assert.equal(await contentOf(standby, 'shop'), before);

  // as if its disk had been restored to a state before the document, and had changed since
  await primary.createCluster('restored', documentOf('restored', ['alice']));
  await following(async () => await copied('restored'));
  const copy = await contentOf(standby, 'restored');
  await primary.sql('restored', 'DELETE FROM event WHERE seq > 1');
  await primary.apply('restored', documentOf('restored', ['bob']));
  await primary.apply('restored', documentOf('restored', ['carol']));
  await following(async (logged) => {
    await untilLogged(logged, /restored is not copied: the coordinator’s data was rolled back to an older state/);
  });
  assert.equal(await contentOf(standby, 'restored'), copy);
});

test('a token that the primary rejects is logged', async () => {
  const reportsToken = (logged: readonly string[]) =>
    logged.some((line) => /^nothing is copied: .*the administrator’s/.test(line));
  await following(
    (logged) => until(() => reportsToken(logged), { deadlineMs: DEADLINE_MS, what: 'what is wrong' }),
    primary.origin,
    'x'.repeat(30),
  );
});

test('a write error is logged, and the snapshot is unchanged', async () => {
  await following(async (logged) => {
    const logs = (what: RegExp) =>
      until(() => logged.some((line) => what.test(line)), { deadlineMs: DEADLINE_MS, what: String(what) });
    await logs(/has a copy of later/);
    const before = await contentOf(standby, 'later');
    await standby.sql(
      'later',
      "CREATE TRIGGER full BEFORE INSERT ON event BEGIN SELECT RAISE(ABORT, 'disk on fire'); END",
    );
    await primary.apply('later', documentOf('later', ['alice']));
    await logs(/later is not copied: .* unchanged: disk on fire/);
    assert.equal(await contentOf(standby, 'later'), before);
  });
});

test('a node triggers the takeover: the snapshot becomes the cluster, and replication ends', async () => {
  await following(async () => await copied('shop'));
  const [{ history } = {}] = await standby.sql('shop', 'SELECT history FROM cluster');
  const adopt = (more: Record<string, unknown>) => {
    const version = '1.1.0123456789abcdef';
    const recoverySnapshot = {
      version,
      cluster: 'shop',
      history,
      revision: 1,
      document: documentOf('shop', ['alice']),
    };
    const rest = { nodes: [], groups: [], tokens: [], webhooks: false };
    const body = { spare: { ...recoverySnapshot, ...rest, ...more }, epochs: { web: 7 }, coordinator: null };
    return standby.admin('POST', '/v1/clusters/shop/adopt', body);
  };
  assert.equal((await adopt({ history: 'another' })).body.code, 'cluster-exists');
  assert.equal((await standby.admin('GET', '/v1/clusters/shop/status')).body.code, 'standby', 'nothing was changed');

  const adopted = await adopt({});
  assert.equal(adopted.status, 200, JSON.stringify(adopted.body));
  const { body } = await standby.admin('GET', '/v1/clusters/shop/status');
  assert.deepEqual(body.restored.waitingFor, ['alice']);
  assert.deepEqual(Object.keys(body.nodes), ['alice', 'bob'], 'the copy was newer than what the node had kept');
  assert.equal((await standby.admin('GET', '/v1/clusters/shop/tokens')).body.tokens[0].name, 'grafana');
  assert.equal((await standby.admin('GET', '/v1/clusters/shop/webhooks')).body.webhooks.length, 1);
  const keys = async (coordinator: Coordinator) =>
    (await coordinator.admin('GET', '/v1/clusters/shop/keys')).body.keys[0].fingerprint;
  assert.equal(await keys(standby), await keys(primary));

  await standby.evict('shop', 'close');
  await following(async (logged) => {
    const isOwn = () =>
      logged.some((line) => /this is the coordinator of shop now, and no longer replicates it/.test(line));
    await until(isOwn, { deadlineMs: DEADLINE_MS, what: 'an end of the copies' });
  });
  assert.notEqual((await standby.admin('GET', '/v1/clusters/shop/status')).body.restored, undefined);
});

test('a standby stops polling a deleted cluster, and resumes when the name is listed again', async (t) => {
  const requests: string[] = [];
  const record = ({ request }) => primary.origin.endsWith(request.getHeader('host')) && requests.push(request.path);
  subscribe('http.client.request.created', record);
  t.after(() => unsubscribe('http.client.request.created', record));
  const within = (what: string, isMet: () => boolean) => until(isMet, { deadlineMs: DEADLINE_MS, what });
  const twoLists = () => {
    requests.length = 0;
    return within('two lists', () => requests.filter((path) => path === '/v1/clusters').length >= 2);
  };
  const isPolled = () => requests.some((path) => path.includes('/copies/gone'));
  await primary.createCluster('gone');
  await following(async () => {
    await copied('gone');
    assert.equal((await primary.admin('DELETE', '/v1/clusters/gone?confirm=gone')).status, 200);
    await twoLists();
    await twoLists();
    assert.ok(!isPolled());
    await primary.createCluster('gone');
    await within('a poll', isPolled);
  });
});
