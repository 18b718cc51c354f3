/** Which copy is promoted when the coordinator has no record of the roles. */
import { match } from 'node:assert/strict';
import { test } from 'node:test';
import { withGroup } from '../model/records.ts';
import { ClusterWithDatabase } from '../testing/database.ts';
import { assertNeedsOperator, FAILOVER_SECONDS, STANDBYS } from '../testing/failover.ts';

test('where no promotion is on record, copies of different timelines are left to an operator', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash' });
  cluster.handle({ type: 'group-stop', group: 'db', operation: 'op' });
  cluster.finish();
  cluster.server('bob').data = { timeline: 'other', position: 1 };
  const { roles: _roles, ...withoutRecord } = cluster.group('pg');
  cluster.state = withGroup(cluster.state, withoutRecord);
  cluster.runSeconds(2);
  cluster.handle({ type: 'group-start', group: 'db', operation: 'start' });
  assertNeedsOperator(cluster, 'alice');
});

test('data without roles stays in doubt if its restore ends before any instance has reported', () => {
  const cluster = new ClusterWithDatabase({ persistence: 'crash', links: { bob: 'down' } });
  cluster.runSeconds(5);
  for (const node of ['alice', ...STANDBYS]) cluster.crash(node);
  const { roles: _roles, ...withoutRecord } = cluster.group('pg');
  cluster.state = withGroup(cluster.state, withoutRecord);
  cluster.restore();
  cluster.handle({ type: 'confirm-history' });
  cluster.runSeconds(FAILOVER_SECONDS);
  for (const node of ['alice', 'carol']) cluster.handle({ type: 'confirm-dead', node });
  cluster.reboot('bob');
  assertNeedsOperator(cluster, 'bob');
});

test('a former primary of which there is no record starts when the standbys are detached', () => {
  const cluster = new ClusterWithDatabase();
  cluster.crash('alice');
  const { roles: _roles, ...withoutRecord } = cluster.group('pg');
  cluster.state = withGroup(cluster.state, withoutRecord);
  cluster.reboot('alice');
  cluster.untilPromotions(2);
  cluster.until(() => cluster.server('alice').role === 'unpromoted');
  match(cluster.primary, /bob|carol/);
});
