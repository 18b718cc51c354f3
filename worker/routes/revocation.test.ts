/** A token that is no longer valid ends everything that it has open. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { after, test } from 'node:test';
import { EXIT } from '../../cli/exit.ts';
import { ran } from '../../cli/testing/terminal.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';
import { within } from '../../test/lab/tools/until.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

/** Opens a stream, both long polls, two commands and three uploads with a new token. */
async function openAll(cluster: string) {
  const base = `/v1/clusters/${cluster}`;
  const document = documentOf(cluster, ['alice', 'bob']);
  await coordinator.createCluster(cluster, document);
  const { secret } = (await coordinator.admin('POST', `${base}/tokens`, { name: 'ann', role: 'admin' })).body;
  const call = (path: string, init: RequestInit = {}, accept = '*/*') =>
    fetch(`${coordinator.origin}${base}/${path}`, {
      ...init,
      headers: { authorization: `Bearer ${secret}`, 'if-match': '*', accept },
    });
  const at = new Date(Date.now() + 3_600_000).toISOString();
  const scheduled = await call('groups/web/move', { method: 'POST', body: JSON.stringify({ to: 'bob', at }) });
  const { id } = (await scheduled.json()) as { id: string };
  equal(scheduled.status, 202);
  const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_CLUSTER: cluster, HOLDFAST_TOKEN: secret };
  const commands = Promise.all([ran(['events', '--follow'], { env }), ran(['watch'], { env })]);
  const rest = Promise.withResolvers<void>();
  async function* late(text: string) {
    yield Buffer.from('\n');
    await rest.promise;
    yield Buffer.from(text);
  }
  const upload = (method: string, path: string, text: string) =>
    call(path, { method, body: late(text), duplex: 'half' });
  const requests = [
    call('events?after=100000&wait=25'),
    call(`operations/${id}?wait=25`),
    upload('POST', 'tokens', '{"name":"late","role":"admin"}'),
    upload('PUT', 'config', `${document}# changed\n`),
    upload('POST', 'config/plan', document),
  ];
  const stream = await call('events', {}, 'text/event-stream');
  await coordinator.admin('GET', `${base}/status`);
  const ended = async () => {
    match(await within(stream.text(), { deadlineMs: 20_000, what: 'the end of the stream' }), /^: closed: /m);
    rest.resolve();
    for (const { exit, err } of await commands) {
      ok(exit === EXIT.notAllowed || exit === EXIT.refused, err);
      match(err, /revoked|no cluster/);
    }
    return [...new Set((await Promise.all(requests)).map(({ status }) => status))];
  };
  return { base, id, ended };
}

test('a revocation ends streams, long polls and uploads, and keeps scheduled operations', async () => {
  const { base, id, ended } = await openAll('revoked');
  await coordinator.admin('DELETE', `${base}/tokens/ann`);
  deepEqual(await ended(), [401]);
  deepEqual((await coordinator.admin('GET', `${base}/tokens`)).body.tokens, []);
  equal((await coordinator.admin('GET', `${base}/operations/${id}`)).body.state, 'running');
});

test('expiry ends them', async () => {
  const { base, ended } = await openAll('expired');
  await coordinator.sql('expired', `UPDATE access_token SET expires_at = ${Date.now() + 1_000}`);
  // any change of the tokens makes the polls read the new expiry
  await coordinator.admin('POST', `${base}/tokens`, { name: 'other', role: 'viewer' });
  deepEqual(await ended(), [401]);
});

test('the deletion of the cluster ends them, and a replication read, without an internal error', async () => {
  const { base, ended } = await openAll('deleted');
  const { next } = (await coordinator.admin('GET', '/v1/copies/deleted')).body;
  const read = coordinator.admin('GET', `/v1/copies/deleted?wait=25&after=${encodeURIComponent(next)}`);
  equal((await coordinator.admin('DELETE', `${base}?confirm=deleted&force`)).status, 200);
  for (const status of await ended()) ok([401, 404].includes(status), String(status));
  ok((await read).status < 500);
});
