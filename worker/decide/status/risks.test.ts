/** Warnings in `status` and `plan` about groups that could run twice. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { statusOf } from '../cluster-status.ts';
import { planChange } from '../documents/plan.ts';
import { TAKEOVER_MS, TestCluster } from '../testing/cluster.ts';
import { ruled } from '../testing/cluster-with-agents.ts';

const unit = declare({ type: 'service', unit: 'compose.service' });
const container = declare({ type: 'ocf', agent: 'heartbeat:docker', params: {} });

const shop = (change: Partial<GroupConfig>) => ruled({ db: change });

const riskIn = (cluster: TestCluster) => statusOf(cluster.state, cluster.now).groups.db?.risk;
const planned = (cluster: TestCluster, next: Config) => planChange(cluster.state, 'old\n', 'new\n', next).risks;

/** db runs on alice, which sends this report of its resource. */
function running(
  outside: boolean,
  change: Partial<GroupConfig> = {},
): { cluster: TestCluster; reports: (outside: boolean) => void } {
  const cluster = new TestCluster(shop({ resources: [unit], ...change }));
  const epoch = cluster.runOn('alice');
  const reports = (is: boolean) => {
    const resources = [{ id: 'compose', state: 'running' as const, ...(is ? { outside: true } : {}) }];
    cluster.renew('alice', epoch, { groups: [{ group: 'db', epoch, state: 'running', forMs: 0, resources }] });
  };
  reports(outside);
  return { cluster, reports };
}

describe('a group that could run twice', () => {
  test('is shown in the plan, and in the status while the risk lasts', () => {
    const cluster = new TestCluster(shop({}));
    equal(riskIn(cluster), undefined);
    const next = shop({ resources: [container] });
    const risk = {
      name: 'may-run-twice',
      resources: [{ id: 'docker', type: 'ocf', why: 'Docker runs the container', instead: 'container' }],
    };
    deepEqual(planned(cluster, next), { db: risk });
    cluster.handle({ type: 'apply', config: next });
    deepEqual(riskIn(cluster), risk);
    deepEqual(planned(cluster, next), { db: risk }, 'also with a plan that changes nothing');
    cluster.handle({ type: 'apply', config: shop({ resources: [container], mayRunTwice: ['docker'] }) });
    equal(riskIn(cluster), undefined);
  });

  test('according to its owner is shown until the owner reports otherwise', () => {
    const { cluster, reports } = running(true);
    equal(riskIn(cluster)?.resources[0]?.id, 'compose');
    reports(false);
    equal(riskIn(cluster), undefined);
  });

  test('according to its owner is shown in a plan only for the same resource', () => {
    const { cluster } = running(true);
    equal(planned(cluster, shop({ resources: [unit], failbackMs: 60_000 }))?.db?.resources[0]?.id, 'compose');
    const other = declare({ type: 'service', id: 'compose', unit: 'nginx.service' });
    equal(planned(cluster, shop({ resources: [other] })), undefined);
  });

  test('with manual failover is shown when its owner is silent', () => {
    const { cluster } = running(true, { failover: 'manual' });
    equal(riskIn(cluster), undefined);
    equal(planned(cluster, shop({ resources: [container], failover: 'manual' })), undefined);
    for (let passed = 0; passed < 3 * TAKEOVER_MS; passed += 1_000) cluster.wait(1_000, ['bob', 'carol']);
    equal(riskIn(cluster)?.manual, true);
  });

  test('runs nowhere when an operator has stopped it', () => {
    const cluster = new TestCluster(shop({ resources: [container] }));
    cluster.handle({ type: 'group-stop', group: 'db', operation: 'op1' });
    equal(cluster.group().desired, 'stopped');
    equal(riskIn(cluster), undefined);
  });
});
