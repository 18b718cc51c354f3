/**
 * Redis across restarts: an orderly stop of the database, a replaced node, and a rolling restart during a failover or drain.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { doesNotMatch, equal, notEqual } from 'node:assert/strict';
import { step } from '../steps.ts';
import { append, configure, lengthOn, pairOf, replicates, rowsIn, start, writerOf } from './redis.ts';
import { eventually, holdfast, hostsOf, primaryOn, replicatedTest, waitForOutput } from './replicated.ts';

replicatedTest('Redis starts again after an orderly stop of both groups', 'Redis', async (cluster, document, t) => {
  await start(cluster, document);

  async function stopAndStart(): Promise<void> {
    const length = await append(cluster);
    for (const group of ['primary', 'redis']) await holdfast(cluster, 'group', 'stop', group);
    for (const group of ['redis', 'primary']) await holdfast(cluster, 'group', 'start', group);
    const [primary, replica] = await pairOf(cluster);
    await replicates(cluster, replica, primary);
    for (const host of [primary, replica]) equal(await lengthOn(host), length, `the rows on ${host.name}`);
  }

  await step(t, 'with an RDB file', stopAndStart);

  await step(t, 'with an append-only file', async () => {
    for (const host of hostsOf(cluster)) {
      await configure(host, 'appendonly yes\nsave ""\n');
      await host.mustExec(['redis-cli', 'config', 'set', 'appendonly', 'yes', 'save', '']);
      const isWritten = async () =>
        /aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/.test(await host.mustExec(['redis-cli', 'info']));
      await eventually('the first append-only file', isWritten);
    }
    await stopAndStart();
  });
});

replicatedTest(
  'a replaced node that refuses Redis does not delay a promotion',
  'Redis',
  async (cluster, document, t) => {
    const { product } = cluster;
    const [primary, replica] = await start(cluster, document);
    const carol = cluster.host('carol');
    await waitForOutput(cluster, ['status', 'redis'], /carol running unpromoted/);
    const writer = await writerOf(cluster);

    product.agent(carol).kill('SIGSTOP');
    await carol.mustExec(['sh', '-c', 'rm -rf /var/lib/holdfast/*']);
    await carol.powerCut();
    await waitForOutput(cluster, ['status'], /carol is lost/);
    await holdfast(cluster, 'confirm-dead', 'carol', '--accept-risk=not-really-off');
    await holdfast(cluster, 'node', 'remove', 'carol');
    await carol.boot();
    await product.agent(carol).stop();
    await product.enrol(carol, { allow: ['vip=192.0.2.0/24'] });
    await product.startAgent(carol);
    await waitForOutput(cluster, ['status'], /carol refuses redis/);
    await cluster.healthy('primary', 30_000, 2);

    await writer.through(t, async () => {
      await primary.powerCut();
      await primaryOn(cluster, replica.name);
    });
    equal(Number((await rowsIn(cluster)()).split('\n')[0]), writer.rows[0]);
  },
  {
    edit: (document) =>
      document
        .replace('[alice, bob]', '[alice, bob, carol]')
        .replace('  primary:\n', '  primary:\n    on: [alice, bob]\n'),
  },
);

replicatedTest(
  'a restart that is ordered during a failover follows the promotion',
  'Redis',
  async (cluster, document) => {
    const [primary, replica] = await start(cluster, document);
    const length = await append(cluster);
    await eventually('the rows on the replica', async () => (await lengthOn(replica)) === length);
    const runId = async () => /run_id:\w+/.exec(await replica.mustExec(['redis-cli', 'info', 'server']))?.[0];
    const before = await runId();

    await primary.powerCut();
    await holdfast(cluster, 'group', 'restart', 'redis');
    await primaryOn(cluster, replica.name);
    notEqual(await runId(), before);
    equal(await append(cluster), 2 * length);
  },
);

replicatedTest('a restart during the drain of the primary loses no row', 'Redis', async (cluster, document) => {
  const [primary, replica] = await start(cluster, document);
  const length = await append(cluster);
  await Promise.all([holdfast(cluster, 'node', 'drain', primary.name), holdfast(cluster, 'group', 'restart', 'redis')]);
  await primaryOn(cluster, replica.name);
  equal(await append(cluster), 2 * length);
  doesNotMatch(await holdfast(cluster, 'events'), /group\.failed/);
});
