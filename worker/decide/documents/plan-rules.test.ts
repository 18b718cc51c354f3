import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { type ClusterWithAgents, ruled, SOON_MS, settledEverywhere } from '../testing/cluster-with-agents.ts';
import { planChange } from './plan.ts';

type Groups = Parameters<typeof ruled>[0];
const batch = { apart: ['db'], givesWayTo: ['db'] };

function planned(cluster: ClusterWithAgents, groups: Groups): Record<string, string> {
  const { effects } = planChange(cluster.state, 'a', 'b', ruled(groups));
  return Object.fromEntries(effects.map(({ group, effect, detail }) => [group, `${effect}: ${detail}`]));
}

test('the plan of a new group names the groups that it waits for and yields to', () => {
  const looselyAfter = [
    { group: 'db', optional: true },
    { group: 'disk', only: 'start' },
    { group: 'log', only: 'stop' },
  ] as const;
  const plan = planned(settledEverywhere({ disk: {}, log: {} }), {
    disk: {},
    log: {},
    db: { on: ['alice'] },
    batch,
    app: { looselyAfter },
    proxy: { everywhere: true, after: ['db', 'disk'] },
  });
  match(plan.batch ?? '', /^created: starts on bob, .*, never beside db, giving way to db$/);
  match(plan.app ?? '', /that can, once disk is up, after db if starting too$/);
  equal(plan.proxy, 'created: starts on alice, bob and carol, once db and disk are up');
});

test('the plan names preempted groups, even if the preempting group must wait first', () => {
  const claimants: Groups[] = [
    { db: { on: ['alice'] } },
    { db: { on: ['alice'], after: ['disk'] }, disk: {} },
    { db: { with: ['disk'] }, disk: { on: ['alice'] } },
    { db: { on: ['alice'], with: ['disk'] }, disk: { everywhere: true } },
  ];
  for (const claimant of claimants) {
    const feed = { with: ['batch'] };
    const cluster = settledEverywhere({ batch: {}, feed });
    const groups = { batch, feed, ...claimant };
    const plan = planned(cluster, groups);
    match(plan.batch ?? '', /^moves: it gives way to db.*: stops on alice, starts on bob$/);
    match(plan.feed ?? '', /^moves: it runs with batch: it gives way to db/);
    cluster.handle({ type: 'apply', config: ruled(groups) });
    cluster.runFor(SOON_MS);
    deepEqual(
      ['db', 'batch', 'feed'].map((name) => cluster.place(name)),
      ['alice', 'bob', 'bob'],
    );
  }
});

test('a group that is `after` a stopped group preempts none, and the plan names the cause', () => {
  const cluster = settledEverywhere({ batch: {}, disk: {} });
  cluster.handle({ type: 'group-stop', group: 'disk', operation: 'stop' });
  const plan = planned(cluster, { batch, disk: {}, db: { on: ['alice'], after: ['disk'] } });
  deepEqual(
    [plan.batch, plan.db],
    ['settings: no restart', 'created: cannot start yet; starts later, once disk is up'],
  );
});
