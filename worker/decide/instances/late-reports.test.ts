/** A report that arrives after a later one changes no stored role, and gets no view. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import type { Report } from '../../../schemas/wire/report.ts';
import type { CoordinatorEvent } from '../model/events.ts';
import { rolesFor } from '../reconcile/role-view.ts';
import { ClusterWithDatabase, databaseDocument } from '../testing/database.ts';
import { FAILOVER_SECONDS } from '../testing/failover.ts';

const lastReports = new Map<string, Report>();

class Recorded extends ClusterWithDatabase {
  override handle(event: CoordinatorEvent) {
    if (event.type !== 'report' || event.report.sentMs !== undefined) return super.handle(event);
    const report = { ...event.report, sentMs: this.now };
    lastReports.set(report.node, report);
    return super.handle({ ...event, report });
  }
}

function lastReport(node: string): Report {
  const report = lastReports.get(node);
  ok(report);
  return report;
}

/** What alice, the primary, would report now with these synchronous standbys. */
function nextReport(cluster: Recorded, synchronous: readonly string[] | undefined): Report {
  const { position } = cluster.server('alice').data;
  const { roles: [role] = [], ...before } = lastReport('alice');
  const sample = { ...role.replication.sample, position, synchronous };
  const roles = [{ ...role, replication: { ...role.replication, sample } }];
  return { ...before, roles, epochs: undefined, sentMs: cluster.now + 1 };
}

/** alice crashes, the coordinator restarts and gets this report, and the time for a failover passes. */
function crashAndDeliver(cluster: Recorded, report: Report): void {
  cluster.crash('alice');
  cluster.restart();
  cluster.handle({ type: 'report', report });
  cluster.runSeconds(2 * FAILOVER_SECONDS);
}

test('after a restart of the coordinator, a late report names no standby that was synchronous only for a moment', () => {
  const cluster = new Recorded({ persistence: 'crash' });
  cluster.synchronous = [];
  cluster.runSeconds(3);
  const late = nextReport(cluster, ['bob']);
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(2);
  crashAndDeliver(cluster, late);
  deepEqual(cluster.history, ['alice', 0]);
});

test('after a restart of the coordinator, a late report does not bring a synchronous standby back', () => {
  const cluster = new Recorded({ persistence: 'crash' });
  cluster.synchronous = ['bob'];
  cluster.runSeconds(3);
  const late = lastReport('alice');
  cluster.standbys({ link: 'down' });
  cluster.synchronous = [];
  cluster.runSeconds(2);
  crashAndDeliver(cluster, late);
  deepEqual(cluster.history, ['alice', 0]);
});

test('after a restart of the coordinator, the first report counts although it is the last', () => {
  const cluster = new Recorded({ persistence: 'crash' });
  cluster.synchronous = ['bob'];
  cluster.runSeconds(3);
  cluster.standbys({ link: 'down' });
  cluster.cutOff('alice');
  cluster.runSeconds(1);
  const last = nextReport(cluster, []);
  crashAndDeliver(cluster, last);
  deepEqual(cluster.history, ['alice', 0]);
});

for (const synchronous of [undefined, ['outside']])
  test(`after a restart of the coordinator, a late report of the standbys ${synchronous} does not make replication asynchronous`, () => {
    const cluster = new Recorded({ persistence: 'crash' });
    cluster.synchronous = ['bob'];
    cluster.runSeconds(3);
    const late = nextReport(cluster, synchronous);
    cluster.server('carol').delayMs = 1_500;
    cluster.runSeconds(2);
    cluster.crash('bob');
    crashAndDeliver(cluster, late);
    deepEqual(cluster.history, ['alice', 0]);
  });

for (const [stored, reported] of [
  [['bob', 'carol'], ['bob']],
  [['bob'], ['bob', 'carol']],
  [['bob'], ['carol']],
])
  test(`after a restart of the coordinator, a last report that changes the synchronous standbys from ${stored} to ${reported} allows a failover`, () => {
    const cluster = new Recorded({ persistence: 'crash' });
    cluster.synchronous = stored;
    cluster.runSeconds(3);
    const last = nextReport(cluster, reported);
    crashAndDeliver(cluster, last);
    deepEqual(cluster.history, ['alice bob', 0]);
  });

test('after a restart of the coordinator, a late report of the primary makes no stale standby current', () => {
  const cluster = new Recorded({ persistence: 'crash' });
  cluster.runSeconds(8);
  const late = nextReport(cluster, undefined);
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(8);
  cluster.standbys({ link: 'stalled' });
  cluster.round(500);
  cluster.cutOff('alice');
  cluster.restart();
  cluster.handle({ type: 'report', report: late });
  cluster.round(200);
  cluster.crash('alice');
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  deepEqual(cluster.history, ['alice', 0]);
});

test('after a restart of the coordinator, a late report does not show that the primary has outlived a dropped copy', () => {
  const cluster = new Recorded();
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(FAILOVER_SECONDS);
  const late = nextReport(cluster, undefined);
  cluster.crash('alice');
  cluster.handle({ type: 'apply', config: databaseDocument({ on: ['alice'] }, { on: ['alice'] }) });
  cluster.runSeconds(2);
  cluster.restart();
  cluster.handle({ type: 'report', report: late });
  cluster.crashAndReboot('alice', 0);
  cluster.runSeconds(2 * FAILOVER_SECONDS);
  match(cluster.summary(), /to keep them, add bob to `on`/);
});

test('an overtaken report gets no view, which could name a primary that the node is not recorded to follow', () => {
  const cluster = new Recorded();
  const report = lastReport('carol');
  equal(rolesFor(cluster.state, report, cluster.now).roles?.length, 1);
  deepEqual(rolesFor(cluster.state, { ...report, sentMs: cluster.now - 60_000 }, cluster.now), {});
});
