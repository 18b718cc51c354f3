import { deepEqual, equal } from 'node:assert/strict';
import { after, test } from 'node:test';
import { FENCES_POWER } from '../../schemas/wire/capabilities.ts';
import { documentOf, PATIENT_MS, startCoordinator } from '../../test/coordinator/harness.ts';
import { until } from '../../test/lab/tools/until.ts';

const coordinator = await startCoordinator();
after(() => coordinator.close());

test('fencing needs a known node with a device, and starts an operation that can be cancelled', async () => {
  const post = (path: string, body = {}) => coordinator.admin('POST', `/v1/clusters/power/${path}`, body);
  await coordinator.createCluster('power', documentOf('power', ['alice', 'bob']));
  const alice = await coordinator.join('power', 'alice');
  const bob = await coordinator.join('power', 'bob');
  equal((await post('nodes/nobody/fence')).body.code, 'node-unknown');
  equal((await post('nodes/alice/fence')).body.code, 'not-possible');

  const devices = [{ node: 'alice', entry: 'e1', agents: ['fence_ipmilan'], state: 'on' as const }];
  const { id, node, fence } = await until(
    async () => {
      for (const agent of [alice, bob])
        await agent.signedPost('report', agent.report({ abilities: [FENCES_POWER], devices, leaseMs: PATIENT_MS }));
      equal((await post('nodes/alice/fence', { via: 'alice' })).body.code, 'not-possible');
      const { status, body } = await post('nodes/alice/fence', { via: 'bob' });
      return status === 202 && body;
    },
    { deadlineMs: 60_000, everyMs: 500, what: 'the order' },
  );
  deepEqual([node, fence], ['alice', { via: 'bob' }]);
  const audited = (await coordinator.admin('GET', '/v1/clusters/power/audit')).body.entries.at(-1);
  deepEqual([audited.what, audited.after], ['POST /v1/clusters/power/nodes/alice/fence', id]);
  equal((await post(`operations/${id}/cancel`)).body.state, 'cancelled');
});
