/** Start and stop durations are recorded with the grant, and kept as long as the group exists. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { Release } from '../../../schemas/wire/report.ts';
import { Ledger } from '../../cluster/testing/storage.ts';
import { statusOf } from '../cluster-status.ts';
import { TestCluster } from '../testing/cluster.ts';

const stops = [{ resource: 'ip', ms: 40 }];

/** alice is ordered to release `db`. */
function draining(): TestCluster {
  const cluster = TestCluster.running('alice');
  cluster.handle({ type: 'node-standby', node: 'alice', operation: 'drain' });
  return cluster;
}

/** alice releases `db`, and bob starts it. */
function moved(release: Partial<Release>): TestCluster {
  const cluster = draining();
  cluster.report('alice', { releases: [{ group: 'db', epoch: 1, stops, ...release }] });
  cluster.runOn('bob');
  return cluster;
}

const stopMs = ({ state, now }: TestCluster) =>
  statusOf(state, now).groups.db?.resources.map(({ id, stopMs: ms }) => [id, ms]);

function report(cluster: TestCluster, resource: { readonly startMs?: number; readonly stopMs?: number }): void {
  const { epoch, owner } = cluster.lease();
  const resources = [{ id: 'ip', state: 'running' as const, ...resource }];
  cluster.renew(owner, epoch, { groups: [{ group: 'db', epoch, state: 'running', forMs: 0, resources }] });
}

test('the stop duration of the previous owner is used until the new owner has measured its own', () => {
  const cluster = moved({});
  report(cluster, { startMs: 700 });
  deepEqual(stopMs(cluster), [['ip', 40]]);
  cluster.restart();
  deepEqual(stopMs(cluster), [['ip', 40]], 'also after a restart of the coordinator');
  report(cluster, { startMs: 700, stopMs: 60 });
  deepEqual(stopMs(cluster), [['ip', 60]]);
});

test('a forced stop or a stop after a failure is not recorded as a planned one', () => {
  const failure = { resource: 'ip', severity: 'soft', reason: 'died' } as const;
  for (const release of [{ forced: true }, { failure }, { stops: [{ resource: 'other', ms: 1 }] }]) {
    const cluster = moved(release);
    report(cluster, {});
    deepEqual(stopMs(cluster), [['ip', undefined]], JSON.stringify(release));
  }
});

test('the grant keeps the stops before it and the starts after it', () => {
  const cluster = draining();
  const ledger = new Ledger(cluster.state.durable, cluster.now);
  const follow = (act: () => void) => {
    const before = cluster.state.durable;
    act();
    ledger.follows(before, cluster.state.durable, cluster.effects, cluster.now);
  };
  const grant = () => ledger.records.decisions('db').lastGrant;
  follow(() => cluster.report('alice', { releases: [{ group: 'db', epoch: 1, stops }] }));
  follow(() => cluster.claim('bob'));
  deepEqual([grant()?.node, grant()?.stops, grant()?.starts], ['bob', stops, undefined]);
  follow(() => report(cluster, { startMs: 700 }));
  deepEqual([grant()?.stops, grant()?.starts], [stops, [{ resource: 'ip', ms: 700 }]]);
  follow(() => report(cluster, { startMs: 900 }));
  deepEqual(grant()?.starts, [{ resource: 'ip', ms: 700 }], 'a later restart is no part of it');
});
