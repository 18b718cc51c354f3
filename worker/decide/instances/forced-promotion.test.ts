/** A move that accepts data loss: what its consent covers, and how the move ends. */
import { equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import type { Report } from '../../../schemas/wire/report.ts';
import { withGroup } from '../model/records.ts';
import { ClusterWithDatabase } from '../testing/database.ts';
import { assertNeedsOperator, STANDBYS } from '../testing/failover.ts';

/** While `isSlow`, the promoting group does not finish its start, so that a move stays open. */
class SlowStart extends ClusterWithDatabase {
  isSlow = false;

  override report(node: string, fields: Partial<Report> = {}) {
    if (!this.isSlow || fields.groups === undefined) return super.report(node, fields);
    const groups = fields.groups.map((one) =>
      one.group === 'db' && one.state === 'running' ? ({ ...one, state: 'starting' } as const) : one,
    );
    return super.report(node, { ...fields, groups });
  }
}

test('a consent to data loss covers one promotion, although its move has not ended', () => {
  const cluster = new SlowStart({ persistence: 'none' });
  cluster.standbys({ link: 'down' });
  cluster.runSeconds(8);
  cluster.crash('alice');
  assertNeedsOperator(cluster, 'bob');
  cluster.isSlow = true;
  equal(cluster.move('bob', { acceptsLoss: true }), '');
  cluster.untilPromotions(2);
  cluster.standbys({ link: 'up' });
  cluster.runSeconds(8);
  equal(cluster.operation('op').state, 'running');
  // bob's server restarts empty under the same lease, after carol has detached
  cluster.standbys({ link: 'down' });
  cluster.crashServer('bob');
  cluster.server('bob').wasPromoted = false;
  cluster.untilPromotions(3);
  equal(cluster.history[0], 'alice bob carol');
  match(cluster.finish(), /^failed/);
});

for (const [agents, released, outcome] of [
  ['probing', [], /^succeeded: runs on bob/],
  ['older', ['alice', ...STANDBYS], /^failed: bob can no longer take it/],
] as const)
  test(`with ${agents} agents a forced move ends, although its primary has no score and releases the group`, () => {
    const cluster = new SlowStart({ persistence: 'crash', released });
    cluster.standbys({ link: 'down' });
    cluster.runSeconds(8);
    cluster.crash('alice');
    cluster.isSlow = true;
    cluster.writesScores = false;
    const { pg } = cluster.state.durable.groups;
    cluster.state = withGroup(cluster.state, { ...pg, roles: { ...pg.roles, attributes: [] } });
    cluster.runSeconds(15);
    equal(cluster.move('bob', { acceptsLoss: true }), '');
    cluster.untilPromotions(2);
    cluster.runSeconds(3);
    cluster.agent('bob').groups.delete('db');
    cluster.agent('bob').releases.push({ group: 'db', epoch: cluster.lease('db').epoch });
    cluster.server('bob').role = 'unpromoted';
    cluster.isSlow = false;
    match(cluster.finish(), outcome);
  });
