/**
 * PostgreSQL by Debian's unchanged pgsqlms on three nodes, which run already when the document is applied, as after another cluster manager.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, ok } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { pidsOf, step } from '../steps.ts';
import {
  createForPgsqlms,
  follow,
  primariesOf,
  replaceData,
  rowsIn,
  SYNCHRONOUS,
  serverOf,
  start,
  writerOf,
} from './postgres.ts';
import { DEADLINE_MS, primaryOn, replicatedTest, waitForOutput } from './replicated.ts';

replicatedTest(
  'pgsqlms is adopted while running, loses no acknowledged row, and never has two primaries',
  'PostgreSQL with pgsqlms',
  async (cluster, document, t) => {
    const { product } = cluster;
    const [alice, bob, carol] = [cluster.host('alice'), cluster.host('bob'), cluster.host('carol')];
    for (const host of await createForPgsqlms(cluster, bob, SYNCHRONOUS)) await start(host);
    const primaries = await primariesOf(cluster);
    const servers = () => Promise.all([alice, bob, carol].map(serverOf));
    const before = await servers();
    await product.apply(document);
    await primaryOn(cluster, 'bob', 3);
    deepEqual(await servers(), before, 'no server was restarted');
    const writer = await writerOf(cluster);

    /** Rebuilds a failed primary as docs/recipes.md describes. */
    async function rebuild(host: Host, primary: Host): Promise<void> {
      await waitForOutput(cluster, ['status'], /probably crashed/);
      await replaceData(host, primary);
      await follow(host);
      await product.mustCli(['group', 'cleanup', 'postgres']);
      await product.mustCli(['group', 'cleanup', 'primary']);
      await primaryOn(cluster, primary.name, 3);
      await writer.assertNoneLost(rowsIn(cluster));
    }

    let primary = bob;
    await step(t, 'the guard kills a primary that Holdfast has not started', async (t) => {
      const ran = pidsOf(bob, 'postgres');
      await writer.through(t, async () => {
        product.agent(bob).kill('SIGSTOP');
        await bob.cut();
        await waitForOutput(cluster, ['status'], /primary running (alice|carol)/);
      });
      // the next agent may be running `postgres -C`, by which pgsqlms reads a setting
      deepEqual(
        pidsOf(bob, 'postgres').filter((pid) => ran.includes(pid)),
        [],
      );
      primary = cluster.host(await cluster.settled('running', { group: 'primary' }));
      product.agent(bob).kill('SIGCONT');
      await bob.mend();
      await rebuild(bob, primary);
    });

    await step(t, 'after a move the old primary is a standby', async (t) => {
      await writer.through(t, () => product.mustCli(['move', 'primary', '--to', 'bob'], { deadlineMs: DEADLINE_MS }));
      await primaryOn(cluster, 'bob', 3);
      await writer.assertNoneLost(rowsIn(cluster));
    });

    await step(t, 'a standby that has lost power comes back by itself', async (t) => {
      await writer.through(t, async () => {
        await alice.powerCut();
        await primaryOn(cluster, 'bob', 2);
        await alice.boot();
        await primaryOn(cluster, 'bob', 3);
      });
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await bob.powerCut();
        await waitForOutput(cluster, ['status'], /primary running (alice|carol)/);
      });
      await writer.assertNoneLost(rowsIn(cluster));
    });

    deepEqual(primaries.slice(0, 3), ['bob', primary.name, 'bob']);
    ok(primaries.length === 4, `one primary at a time: ${primaries.join(', ')}`);
  },
);
