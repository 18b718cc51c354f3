/**
 * Redis keeps its newest data: a replica that lacks it is not promoted, and a primary that has lost it does not wipe
 * the replica.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { equal, notEqual } from 'node:assert/strict';
import { type Host, signalAll } from '../../index.ts';
import { lasting, pidsOf, statusCheck, step } from '../steps.ts';
import { append, install, lengthOn, pairOf, replicates, rowsIn, start, writerOf } from './redis.ts';
import { assertMoveFails, eventually, holdfast, move, replicatedTest, waitForOutput } from './replicated.ts';

replicatedTest('a Redis replica that has never replicated is no successor', 'Redis', async (cluster, document, t) => {
  const [primary, replica] = await install(cluster, document, 'masterauth wrong\n');
  const writer = await writerOf(cluster);

  await step(t, 'its group is degraded, and a move to it fails', async () => {
    await waitForOutput(cluster, ['status'], new RegExp(`redis runs degraded: .*${replica.name} does not replicate`));
    notEqual((await statusCheck(cluster)).code, 0);
    await assertMoveFails(cluster, writer, replica, /not seen to replicate/);
  });

  await step(t, 'the replica can take over once it replicates', async () => {
    for (const host of [primary, replica]) await host.mustExec(['redis-cli', 'config', 'set', 'masterauth', '']);
    await replicates(cluster, replica, primary);
    await move(cluster, replica);
    await writer.assertNoneLost(rowsIn(cluster));
  });
});

replicatedTest(
  'with `failover: manual` a failed Redis primary does not wipe its replica',
  'Redis',
  async (cluster, document, t) => {
    await start(cluster, document);
    const faults = {
      'the primary’s server crashes': async (host: Host) => signalAll(pidsOf(host, 'redis-server'), 'SIGKILL'),
      'the primary loses power and boots': (host: Host) => host.powerCut().then(() => host.boot()),
    };
    for (const [name, fail] of Object.entries(faults))
      await step(t, name, async () => {
        const [primary, replica] = await pairOf(cluster);
        const length = await append(cluster);
        await eventually('the replica to have every row', async () => (await lengthOn(replica)) === length);
        await fail(primary);
        await eventually('the old primary to start again', async () => (await lengthOn(primary)) < length);
        await lasting(15_000, 'a wrong promotion to show');
        equal(await lengthOn(replica), length);
        await move(cluster, replica);
        await holdfast(cluster, 'group', 'cleanup', 'primary');
        await replicates(cluster, primary, replica);
        equal(await lengthOn(primary), length);
      });
  },
  { edit: (document) => document.replace('  primary:\n', '  primary:\n    failover: manual\n') },
);
