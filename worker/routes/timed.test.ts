/** Trials and scheduled operations on workerd: what is stored of them. test/lab/scenarios/operator/timed.test.ts restarts the coordinator meanwhile. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

async function clusterOf(name: string) {
  const first = documentOf(name, ['alice', 'bob']);
  await coordinator.createCluster(name, first);
  const ask = (method: string, path: string, body?: unknown) =>
    coordinator.admin(
      method,
      `/v1/clusters/${name}/${path}`,
      body,
      method === 'PUT' ? { 'if-match': '*', 'content-type': 'application/yaml' } : {},
    );
  return { first, second: `${first}# second\n`, ask };
}

test('a rollback brings the stored document back, text and all', async () => {
  const { first, second, ask } = await clusterOf('late');
  const { body } = await ask('PUT', 'config?confirmMs=60000', second);
  assert.deepEqual([body.newRevision, body.unconfirmed.backTo], [2, 1]);
  assert.equal((await ask('PUT', 'config', second)).body.unconfirmed.revision, 2, 'the same text confirms nothing');
  await coordinator.withClock(120_000, async () => {
    // the timer uses real time, but every event reads the shifted clock
    await ask('POST', 'groups/web/cleanup', {});
    const { revision, document } = (await ask('GET', 'config')).body;
    assert.deepEqual([revision, document], [3, first]);
    assert.match((await ask('POST', 'config/confirm', {})).body.detail, /nobody confirmed revision 2/);
  });
});

test('a confirmation may be repeated; a wrong time applies nothing', async () => {
  const { second, ask } = await clusterOf('kept');
  assert.equal((await ask('PUT', 'config?confirmMs=5m', second)).body.code, 'invalid-value');
  assert.equal((await ask('POST', 'config/confirm', {})).body.code, 'not-possible');
  await ask('PUT', 'config?confirmMs=60000', second);
  for (const body of [{ revision: 2 }, {}])
    assert.equal((await ask('POST', 'config/confirm', body)).body.progress, 'revision 2 is confirmed');
  assert.equal((await ask('GET', 'status')).body.unconfirmed, undefined);
});

test('a scheduled operation takes a time with a zone, and stays in the list behind newer ones', async () => {
  const { ask } = await clusterOf('later');
  const day = new Date(Date.now() + 2 * 86_400_000).toISOString().slice(0, 10);
  assert.match((await ask('POST', 'groups/web/move', { at: `${day}T04:00:00` })).body.detail, /with its zone/);
  const { status, body } = await ask('POST', 'groups/web/move', { at: `${day}T04:00:00+01:00` });
  assert.deepEqual([status, body.scheduled], [202, { at: `${day}T03:00:00.000Z`, waits: true }]);
  for (let n = 0; n < 51; n++) await ask('POST', 'groups/web/stop', {});
  assert.equal((await ask('GET', 'operations')).body.operations.at(-1).id, body.id);
});

test('a token that is limited to a group cancels the operations of that group alone', async () => {
  const { ask } = await clusterOf('limited');
  await coordinator.join('limited', 'alice');
  const { secret } = (await ask('POST', 'tokens', { name: 'web', role: 'operator', groups: ['web'] })).body;
  const at = new Date(Date.now() + 3_600_000).toISOString();
  const cancel = async (path: string) => {
    const { id } = (await ask('POST', path, { at })).body;
    const headers = { authorization: `Bearer ${secret}` };
    return (await coordinator.admin('POST', `/v1/clusters/limited/operations/${id}/cancel`, {}, headers)).status;
  };
  assert.deepEqual([await cancel('groups/web/move'), await cancel('nodes/alice/standby')], [200, 403]);
});
