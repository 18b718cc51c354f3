/**
 * pgsqlms does not start a primary that has crashed. Where no standby can take over, `status` says failed, and its commands work as printed.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { equal } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { step } from '../steps.ts';
import { createForPgsqlms, follow, replaceData, rowsIn, stop, writerOf } from './postgres.ts';
import { holdfast, paste, primaryOn, replicatedTest, waitForOutput } from './replicated.ts';

replicatedTest(
  'a crashed pgsqlms primary without a successor is repaired by the commands in `status`',
  'PostgreSQL with pgsqlms',
  async (cluster, document, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    await createForPgsqlms(cluster, alice);
    await stop(alice);
    await cluster.product.apply(document);
    await primaryOn(cluster, 'alice', 2);
    const writer = await writerOf(cluster);

    async function crashAndRepair(host: Host): Promise<void> {
      await writer.writes();
      await host.powerCut();
      await host.boot();
      const commands = new RegExp(`postgres has failed: .*run \`([^\`]*)\` by hand on ${host.name}, then \`([^\`]*)\``);
      const [repair = '', cleanup] = await waitForOutput(cluster, ['status'], commands);
      equal((await cluster.status()).groups.primary?.state, 'failed');
      await host.mustExec(['sh', '-c', repair]);
      await paste(cluster, cleanup);
    }

    await step(t, 'the standby is drained: the primary is promoted when the two replicas can be compared', async () => {
      await holdfast(cluster, 'node', 'drain', 'bob');
      await crashAndRepair(alice);
      await waitForOutput(cluster, ['status'], /may lack writes that the replica on bob has/);
      await holdfast(cluster, 'node', 'ready', 'bob');
      await primaryOn(cluster, 'alice', 2);
      await writer.assertNoneLost(rowsIn(cluster));
    });

    await step(t, 'the only replica crashes: the former primary is not rebuilt yet', async () => {
      await alice.powerCut();
      await primaryOn(cluster, 'bob');
      await alice.boot();
      await waitForOutput(
        cluster,
        ['status'],
        /on alice has probably crashed .*base backup of bob, create standby\.signal/,
      );
      await crashAndRepair(bob);
      await writer.writes();
      await replaceData(alice, bob);
      await follow(alice);
      await holdfast(cluster, 'group', 'cleanup', 'postgres');
      await primaryOn(cluster, 'bob', 2);
    });
  },
  { edit: (document) => document.replace('[alice, bob, carol]', '[alice, bob]') },
);
