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

function documentWith(resources: readonly ResourceDeclaration[]) {
  const plain = config({ db: ['alice', 'bob'] });
  ok(plain.groups.db !== undefined);
  return { ...plain, groups: { db: { ...plain.groups.db, resources } } };
}

const CASES = [
  { change: 'a container is added', resources: [ip, web], running: ['ip'], shown: 'waiting' },
  { change: 'a container replaces every resource', resources: [web], running: [], shown: 'waiting' },
  { change: 'an address gets routes', resources: [routed], running: ['ip'], shown: 'degraded' },
];

for (const { change, resources, running, shown } of CASES)
  test(`if ${change}, an older owner keeps the group with a reason until another node can take it`, () => {
    const cluster = TestCluster.running('alice', documentWith([ip]));
    const next = documentWith(resources);
    const planned = () => planChange(cluster.state, 'a', 'b', next).effects[0];
    const upgradeBob = () => cluster.report('bob', { abilities: [ROUTES, RUNS_WORKLOADS] });
    match(planned()?.detail ?? '', /; but alice refuses \w+: its agent knows no .*; upgrade it/);
    upgradeBob();
    deepEqual([planned()?.effect, planned()?.detail.endsWith('stops on alice, starts on bob')], ['moves', true]);
    cluster.report('bob');

    cluster.handle({ type: 'apply', config: next });
    cluster.report('bob');
    const reported = running.map((id) => ({ id, state: 'running' as const }));
    cluster.renew('alice', 1, { groups: [{ group: 'db', epoch: 1, state: 'running', forMs: 0, resources: reported }] });
    const { state, reasonCode, reason = '' } = statusOf(cluster.state, cluster.now).groups.db ?? {};
    deepEqual([state, reasonCode], [shown, 'owner-too-old']);
    match(reason, /^alice refuses \w+: its agent knows no .*; upgrade it/);
    equal(isUpAnyway(cluster.state, 'db', cluster.now), shown === 'degraded');
    equal(releaseOrder(cluster.state, cluster.group(), cluster.now), undefined);

    upgradeBob();
    match(releaseOrder(cluster.state, cluster.group(), cluster.now) ?? '', /alice is too old for it; bob can take it/);
  });
