import { deepEqual, equal } from 'node:assert/strict';
import { after, test } from 'node:test';
import { documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';
import { until } from '../../test/lab/tools/until.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

test('a node’s key acquires the slot only for its own reboot, and cannot end an operator’s work', async () => {
  const admin = (path: string, body = {}) => coordinator.admin('POST', `/v1/clusters/slots/${path}`, body);
  await coordinator.createCluster('slots', documentOf('slots', ['alice', 'bob']));
  await admin('groups/web/stop');
  const alice = await coordinator.join('slots', 'alice');
  // the node has to count as reporting, however slow this machine is
  const acquired = (send: () => ReturnType<typeof admin>) =>
    until(
      async () => {
        await alice.signedPost('report', alice.report({ machine: 'first-boot', leaseMs: PATIENT_MS }));
        return (await send()).body.slot;
      },
      { deadlineMs: 30_000, everyMs: 500, what: 'the slot' },
    );

  const request = { route: 'acquireSlot', node: 'bob', body: { id: 'own', task: 'manual' } };
  const { node, task, reboot, order } = await acquired(() => alice.signedPost('slot', request));
  deepEqual([node, task, reboot, order.by], ['alice', 'reboot', 'pending', { kind: 'node', name: 'alice' }]);
  equal((await admin('nodes/alice/slot', { id: 'other' })).body.code, 'slot-unavailable');

  await admin('nodes/alice/ready');
  await acquired(() => admin('nodes/alice/slot', { id: 'other' }));
  equal((await alice.signedPost('slot', { ...request, body: { id: 'again' } })).body.code, 'slot-unavailable');
  equal((await alice.signedPost('slot', { route: 'releaseSlot', body: { id: 'other' } })).body.code, 'forbidden');
  const attended = await coordinator.admin('GET', '/v1/clusters/slots/nodes/alice/slot?task=manual&attends=other');
  equal(attended.body.blockers[0].code, 'taken', 'not even the same task takes over an attended slot');
  const viewer = { authorization: `Bearer ${(await admin('tokens', { name: 'wall', role: 'viewer' })).body.secret}` };
  const poll = (query: string) =>
    coordinator.admin('GET', `/v1/clusters/slots/nodes/alice/slot${query}`, undefined, viewer);
  deepEqual([(await poll('')).status, (await poll('?attends=other')).status], [200, 403]);
  equal((await alice.signedPost('slot', { route: 'readyNode' })).body.code, 'malformed-body');
});
