/** Owners that give their group back for a node that meets its needs: what follows when that does not last, or fails. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ruled, SOON_MS } from '../testing/cluster-with-agents.ts';
import { Conditions, needs } from '../testing/conditions.ts';

const MINUTE_MS = 60_000;

describe('a group that has left its owner for its needs', () => {
  test('when the node that was to take it cannot start it, the last owner takes it back, and the other tries again less and less often', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    cluster.failingStarts.add('db/bob');
    conditions.set({ alice: false, carol: false });
    cluster.runFor(SOON_MS);
    equal(cluster.log.join(), '+db alice,-db alice,+db alice');
    cluster.runFor(10 * MINUTE_MS);
    equal(cluster.log.filter((line) => line === '-db alice').length <= 5, true, cluster.log.join());
    equal(cluster.place('db'), 'alice');
  });

  test('a node that served it before it failed there is no reason to start it where the needs are not met', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ alice: false, carol: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    cluster.fail('db');
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), '');
  });

  test('`failback` waits longer for a node that keeps losing them', () => {
    const conditions = Conditions.steady({ db: { failbackMs: 1_000 } });
    const { cluster } = conditions;
    for (let minute = 0; minute < 10; minute++)
      for (const alice of [false, true]) {
        conditions.set({ alice });
        cluster.runFor(MINUTE_MS / 2);
      }
    equal(cluster.log.filter((line) => line === '+db alice').length <= 5, true, cluster.log.join());
  });

  test('a new name of the group changes nothing about them', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ alice: false, carol: false });
    cluster.runFor(MINUTE_MS);
    const { db } = ruled({ db: { needs } }).groups;
    cluster.handle({ type: 'apply', config: ruled({ data: { needs, resources: db?.resources ?? [] } }) });
    deepEqual(
      cluster.events.filter(({ kind }) => kind.startsWith('node.')),
      [],
    );
    deepEqual(cluster.state.durable.nodes.carol?.unmet, ['data']);
    deepEqual(Object.keys(cluster.state.volatile.givesWay), ['data']);
  });
});
