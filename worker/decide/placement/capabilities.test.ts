/** A document gives a running group a feature that the agent of its owner does not support. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { declare, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { RUNS_WORKLOADS } from '../../../schemas/resources/workloads.ts';
import { ROUTES } from '../../../schemas/wire/capabilities.ts';
import { statusOf } from '../cluster-status.ts';
import { planChange } from '../documents/plan.ts';
import { releaseOrder } from '../reconcile/release.ts';
import { config, TestCluster } from '../testing/cluster.ts';
import { isUpAnyway } from './related.ts';

const address = { type: 'vip', id: 'ip', address: '192.0.2.10/24' } as const;
const ip = declare(address);
const routed = declare({ ...address, routes: [{ to: 'default', via: '192.0.2.1', table: 100 }] });
const web = declare({ type: 'container', id: 'web', name: 'web' });
const optional = { ...web, policy: { ...web.policy, critical: false } };

function documentWith(resources: readonly ResourceDeclaration[]) {
  const plain = config({ db: ['alice', 'bob'] });
  ok(plain.groups.db !== undefined);
  return { ...plain, groups: { db: { ...plain.groups.db, resources } } };
}

const CASES = [
  { change: 'a container is added', resources: [ip, web], shown: 'waiting', planned: 'no restart' },
  { change: 'an optional container is added', resources: [ip, optional], shown: 'degraded', planned: 'no restart' },
  { change: 'a container replaces the address', resources: [web], shown: 'waiting', planned: 'alice stops ip' },
  { change: 'the address gets routes', resources: [routed], shown: 'degraded', planned: 'no restart' },
];
const REFUSAL = 'alice refuses \\w+: its agent knows no .*; upgrade it';

for (const { change, resources, shown, planned } of CASES)
  test(`if ${change}, an older owner keeps the group, and plan and status name the cause`, () => {
    const cluster = TestCluster.running('alice', documentWith([ip]));
    const next = documentWith(resources);
    match(planChange(cluster.state, 'a', 'b', next).effects[0]?.detail ?? '', new RegExp(`^${planned}.*; ${REFUSAL}$`));

    cluster.handle({ type: 'apply', config: next });
    cluster.report('bob', { abilities: [ROUTES, RUNS_WORKLOADS] });
    const running = resources.flatMap(({ id }) => (id === 'ip' ? { id, state: 'running' as const } : []));
    const run = { group: 'db', epoch: 1, state: 'running', forMs: 0, resources: running, reason: 'slow' } as const;
    cluster.renew('alice', 1, { groups: [run] });
    const { state, reasonCode, reason = '' } = statusOf(cluster.state, cluster.now).groups.db ?? {};
    deepEqual([state, reasonCode], [shown, 'owner-too-old']);
    match(reason, new RegExp(`^${REFUSAL}, or move the group to a newer agent; slow$`));
    equal(isUpAnyway(cluster.state, 'db', cluster.now), shown === 'degraded');
    equal(releaseOrder(cluster.state, cluster.group(), cluster.now), undefined);

    cluster.handle({ type: 'group-start', group: 'db', operation: 'op-1' });
    equal(cluster.state.durable.operations['op-1'], undefined, 'a start does not wait for the upgrade');
  });
