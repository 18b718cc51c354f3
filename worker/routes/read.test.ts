import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());
await coordinator.createCluster('read', documentOf('read', ['alice', 'bob']));
const alice = await coordinator.joinOwner('read', 'alice', PATIENT_MS);

for (const path of ['status', 'events', 'incidents', 'groups/web/why'])
  test(`a node reads ${path} as a viewer does`, async () => {
    const mine = await alice.signedPost('read', { path });
    const theirs = await coordinator.admin('GET', `/v1/clusters/read/${path}`);
    assert.equal(mine.status, 200, JSON.stringify(mine.body));
    assert.equal(mine.body.schema, theirs.body.schema);
    assert.deepEqual(Object.keys(mine.body), Object.keys(theirs.body));
  });

test('reading events resumes after the last page', async () => {
  const { body } = await alice.signedPost('read', { path: 'events', limit: 1 });
  const next = await alice.signedPost('read', { path: 'events', after: body.next, wait: 0 });
  assert.deepEqual(next.body, { schema: 'holdfast/events/v1', events: [], next: body.next });
});

test('an unknown incident or group is refused as for a viewer', async () => {
  for (const path of ['incidents/last', 'groups/mail/why']) {
    const { status, body } = await alice.signedPost('read', { path });
    const theirs = await coordinator.admin('GET', `/v1/clusters/read/${path}`);
    assert.deepEqual([status, body], [theirs.status, theirs.body]);
  }
});

test('a node reads nothing else, and changes nothing', async () => {
  for (const path of ['config', 'tokens', 'groups/web/move', 'groups/web/why/x', '../read/status', ''])
    assert.equal((await alice.signedPost('read', { path })).body.code, 'forbidden', path);
  assert.equal((await alice.signedPost('read', { group: 'web' })).body.code, 'malformed-body');
});

test('reads on a node do not invalidate its agent’s nonce', async () => {
  // a node that never reported cannot become lost, which would invalidate its nonces
  const bob = await coordinator.join('read', 'bob');
  const nonce = await bob.nonce();
  for (let i = 0; i < 20; i++) await bob.signedPost('read', { path: 'status' });
  assert.equal((await bob.signedPost('report', bob.report(), nonce)).status, 200);
});

test('a replayed request is refused', async () => {
  const nonce = await alice.nonce();
  assert.equal((await alice.signedPost('read', { path: 'status' }, nonce)).status, 200);
  assert.equal((await alice.signedPost('read', { path: 'status' }, nonce)).body.code, 'nonce-stale');
});
