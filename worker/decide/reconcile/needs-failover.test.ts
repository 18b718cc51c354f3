/** Moves over unmet needs, when the successor fails or does not keep meeting them. */
import { deepEqual, equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { ruled, SOON_MS } from '../testing/cluster-with-agents.ts';
import { Conditions, needs } from '../testing/conditions.ts';

const MINUTE_MS = 60_000;

describe('a group that has moved over unmet needs', () => {
  test('returns to the last owner if the successor cannot start it, and the successor backs off', () => {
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

  test('does not return to a node with unmet needs if the successor served it before failing', () => {
    const conditions = Conditions.steady();
    const { cluster } = conditions;
    conditions.set({ alice: false, carol: false });
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), 'bob');
    cluster.fail('db');
    cluster.runFor(SOON_MS);
    equal(cluster.place('db'), '');
  });

  test('`failback` waits longer for a node whose needs flap', () => {
    const conditions = Conditions.steady({ db: { failbackMs: 1_000 } });
    const { cluster } = conditions;
    for (let minute = 0; minute < 10; minute++)
      for (const alice of [false, true]) {
        conditions.set({ alice });
        cluster.runFor(MINUTE_MS / 2);
      }
    equal(cluster.log.filter((line) => line === '+db alice').length <= 5, true, cluster.log.join());
  });

  test('is unaffected by a rename', () => {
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
    deepEqual(Object.keys(cluster.state.volatile.yields), ['data']);
  });
});
