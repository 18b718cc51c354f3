import { deepEqual, equal, match, notEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { type Failures, failuresSchema } from '../../../schemas/api/api.ts';
import { runToCompletion } from '../../../schemas/document/incremental.ts';
import { config } from '../testing/cluster.ts';
import { settledEverywhere } from '../testing/cluster-with-agents.ts';
import { promised, running, simulate } from '../testing/forecast.ts';
import { basisOfFailures, failures } from './failures.ts';

const of = (cluster: Parameters<typeof simulate>[0], place?: string): Failures =>
  failuresSchema.parse(runToCompletion(failures(cluster.state, cluster.now, place)));
const groupsOf = (found: Failures, node: string | null) => found.failures.find((one) => one.node === node)?.groups;

test('the failure of each live node and of the coordinator lists the interrupted groups, downtimes and new owners', () => {
  const cluster = running();
  const found = of(cluster);
  deepEqual(
    found.failures.map(({ node }) => node),
    ['alice', 'bob', 'carol', null],
  );
  const { how, interruptedMs, interruption } = simulate(cluster, { down: ['alice'] }).groups.db ?? {};
  deepEqual(groupsOf(found, 'alice'), { db: { how, to: 'bob', interruptedMs, interruption } });
  deepEqual(groupsOf(found, 'bob'), {});
  const lost = running();
  lost.wait(60_000);
  lost.report('alice');
  equal(of(lost).failures.length, 2, 'bob and carol are lost already');
});

test('a group that no node could take over has a reason', () => {
  const found = of(running(config({ db: ['alice'] })));
  const { how, to, reason } = groupsOf(found, 'alice')?.db ?? {};
  deepEqual([how, to, reason], ['down', null, 'no other node is in its `on` list']);
  const drained = running(config({ db: ['alice', 'bob'] }));
  drained.handle({ type: 'node-standby', node: 'bob', operation: 'op_1' });
  match(groupsOf(of(drained), 'alice')?.db?.reason ?? '', /bob is drained/);
});

test('without the coordinator a group goes on if its voters have promised', () => {
  deepEqual(groupsOf(of(promised(true)), null), {});
  deepEqual(groupsOf(of(promised(false)), null)?.db?.to, null);
});

test('the coordinator fails with the node on which it runs, and then nobody takes over', () => {
  equal(groupsOf(of(promised(true)), 'alice')?.db?.to, 'bob');
  equal(groupsOf(of(promised(true), 'alice'), 'alice')?.db?.to, null);
});

test('dependents of the failed node’s groups are simulated too', () => {
  const cluster = settledEverywhere({ web: {}, shop: { with: ['web'] }, mail: { after: ['shop'] }, other: {} });
  const whole = (node: string) =>
    Object.entries(simulate(cluster, { down: [node] }).groups).flatMap(([name, { how, after }]) =>
      how === 'stays' ? [] : [[name, how, after?.owner]],
    );
  const found = new Set<string>();
  for (const node of ['alice', 'bob', 'carol']) {
    const groups = Object.entries(groupsOf(of(cluster), node) ?? {});
    const outcomes = groups.map(([name, { how, to }]) => [name, how, to]);
    deepEqual(outcomes, whole(node), node);
    for (const [name] of groups) found.add(name);
  }
  deepEqual([...found].toSorted(), ['mail', 'other', 'shop', 'web']);
});

test('the cache key survives renewals, and changes with anything else', () => {
  const cluster = promised(true);
  const basis = () => basisOfFailures(cluster.state, cluster.now, undefined);
  const before = basis();
  cluster.wait(1_000);
  cluster.report('bob');
  equal(basis(), before);
  cluster.handle({ type: 'node-standby', node: 'bob', operation: 'op_1' });
  notEqual(basis(), before);
});
