import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { statusSchema } from '../../schemas/api/api.ts';
import { PAUSE_DEFAULT_MS, PAUSE_MAX_MS } from '../../schemas/limits.ts';
import { documentOf, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

/** A cluster in which alice has joined and may run `web`. */
async function clusterOf(name: string) {
  await coordinator.createCluster(name, documentOf(name, ['alice', 'bob']));
  const alice = await coordinator.join(name, 'alice');
  alice.revision = 1;
  const post = (path: string, body: unknown = {}) => coordinator.admin('POST', `/v1/clusters/${name}/${path}`, body);
  const status = async () => statusSchema.parse((await coordinator.admin('GET', `/v1/clusters/${name}/status`)).body);
  const refusal = async () =>
    (await coordinator.admin('GET', `/v1/clusters/${name}/groups/web/why`)).body.refusals[0].reasons[0];
  return { alice, post, status, refusal };
}

const ALWAYS = { claims: [{ group: 'web', renewal: null, seenForMs: 0 }] };

test('a paused group is not granted, its owner receives the pause, and resume ends both', async () => {
  const { alice, post, status, refusal } = await clusterOf('paused');
  assert.equal((await post('groups/web/pause', { reason: 'disk swap' })).status, 200);
  const { paused } = (await status()).groups.web ?? {};
  assert.equal(paused?.reason, 'disk swap');
  assert.equal(Date.parse(paused?.until ?? '') - Date.parse(paused?.since ?? ''), PAUSE_DEFAULT_MS);
  const refused = await alice.signedPost('report', alice.report(ALWAYS));
  assert.match(refused.body.refused[0].reason, /disk swap/);
  assert.partialDeepStrictEqual(await refusal(), { rule: 'group-paused', until: paused?.until, detail: 'disk swap' });

  assert.deepEqual((await post('groups/web/resume')).body, { done: true });
  const granted = await alice.signedPost('report', alice.report(ALWAYS));
  const [{ epoch }] = granted.body.grants;
  await post('groups/web/pause', { reason: 'again', forMs: 60_000 });
  const renewed = await alice.signedPost('report', alice.report({ leases: [{ group: 'web', epoch, voters: 1 }] }));
  assert.deepEqual(renewed.body.leases, [{ verdict: 'renewed', group: 'web', epoch, order: 'pause', cleanups: 0 }]);
  for (const action of ['move', 'stop', 'start']) {
    const { body } = await post(`groups/web/${action}`);
    assert.deepEqual([body.code, /`holdfast group resume web` first/.test(body.detail)], ['not-possible', true]);
  }
});

test('a node in maintenance says so until it is ready again', async () => {
  const { alice, post, status, refusal } = await clusterOf('resting');
  assert.deepEqual((await post('nodes/alice/maintenance', { reason: 'new kernel' })).body, { done: true });
  assert.equal((await status()).nodes.alice?.maintenance?.reason, 'new kernel');
  const refused = await alice.signedPost('report', alice.report(ALWAYS));
  assert.match(refused.body.refused[0].reason, /new kernel/);
  assert.partialDeepStrictEqual(await refusal(), { rule: 'maintenance', detail: 'new kernel' });
  assert.equal((await post('nodes/alice/ready')).status, 200);
  assert.equal((await status()).nodes.alice?.maintenance, undefined);
});

test('a pause is refused without a reason, beyond the limit, and for an unknown target', async () => {
  const { post } = await clusterOf('strict');
  for (const [path, body, code, detail] of [
    ['groups/web/pause', {}, 'invalid-value', /reason/],
    ['pause', { reason: '   ' }, 'invalid-value', /a reason is required/],
    ['pause', { reason: 'x', forMs: PAUSE_MAX_MS + 1 }, 'invalid-value', /forMs/],
    ['nodes/alice/maintenance', { reason: 'x', for: '1h' }, 'invalid-value', /for/],
    ['groups/db/pause', { reason: 'x' }, 'group-unknown', /there are: web/],
    ['groups/db/resume', {}, 'group-unknown', /there are: web/],
    ['nodes/dave/maintenance', { reason: 'x' }, 'node-unknown', /dave/],
    ['resume', { group: 'web' }, 'invalid-value', /group/],
  ] as const) {
    const answer = await post(path, body);
    assert.equal(answer.body.code, code, path);
    assert.match(answer.body.detail, detail, path);
  }
});

test('a pause survives a coordinator restart, and expires while the coordinator is down', async () => {
  const { post, status } = await clusterOf('lasting');
  await post('pause', { reason: 'network work' });
  await coordinator.evict('lasting', 'close');
  assert.equal((await status()).groups.web?.paused?.reason, 'network work');
  await coordinator.withClock(PAUSE_DEFAULT_MS, async () => {
    await coordinator.evict('lasting', 'close');
    assert.equal((await status()).groups.web?.paused, undefined);
    const { body } = await coordinator.admin('GET', '/v1/clusters/lasting/events');
    const resumed = body.events.find(({ kind }: { kind: string }) => kind === 'group.resumed');
    assert.deepEqual([resumed?.code, resumed?.params], ['group.resumed/expired', { reason: 'network work' }]);
  });
});
