import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { CHECK_PACE } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { CHECKS } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { planChange } from '../documents/plan.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';

test('plan and status name an agent too old for checks, but only if its groups have checks', () => {
  const { db } = config({ db: ['alice', 'bob', 'carol'] }).groups;
  const nginx = declare({ type: 'service', unit: 'nginx.service' });
  const check = { kind: 'tcp', address: '127.0.0.1', port: 80, ...CHECK_PACE } as const;
  const documentWith = (resource: typeof nginx) => ruled({ db: { resources: [...(db?.resources ?? []), resource] } });
  const checked = documentWith({ ...nginx, check });
  const planned = new TestCluster(documentWith(nginx));
  planned.report('alice', { abilities: [CHECKS] });
  planned.report('bob');
  deepEqual(planChange(planned.state, 'a', 'b', checked).unchecked, ['bob', 'carol']);
  deepEqual(planChange(planned.state, 'a', 'b', documentWith(nginx)).unchecked, undefined);
  const inForce = new TestCluster(checked);
  inForce.report('alice', { abilities: [CHECKS] });
  inForce.report('bob');
  const { nodes } = statusOf(inForce.state, inForce.now);
  deepEqual([nodes.alice?.unchecked, nodes.bob?.unchecked], [undefined, true]);
});
