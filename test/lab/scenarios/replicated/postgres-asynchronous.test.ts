/**
 * Asynchronous PostgreSQL, by both agents: a planned move loses nothing, and a standby that does not replicate is not promoted.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import type { TestContext } from 'node:test';
import { type Cluster, type Host, monotonicMs } from '../../index.ts';
import { step } from '../steps.ts';
import { asPostgres, createForPgsqlms, follow, rowsIn, startPgsql, stop, writerOf } from './postgres.ts';
import {
  assertMoveFails,
  move,
  primaryOn,
  replicatedTest,
  type Writer,
  waitForOutput,
  whileFrozen,
} from './replicated.ts';

/** Leaves the primary where it was. */
async function moves(t: TestContext, cluster: Cluster, writer: Writer, primary: Host, standby: Host): Promise<void> {
  await step(t, 'a move to a frozen standby fails, and the primary keeps running', async () => {
    await whileFrozen(standby, 'postgres', () =>
      assertMoveFails(cluster, writer, standby, /did not catch up|may lack writes/),
    );
    await primaryOn(cluster, primary.name, 2);
  });

  for (const host of [standby, primary])
    await step(t, `a move to ${host.name} loses no row`, async (t) => {
      await writer.through(t, () => move(cluster, host));
      const since = monotonicMs();
      await primaryOn(cluster, host.name, 2);
      t.diagnostic(`the old primary replicates ${Math.round(monotonicMs() - since)} ms later`);
      await writer.assertNoneLost(rowsIn(cluster));
    });
}

replicatedTest(
  'heartbeat:pgsql with `rep_mode: async`',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const [alice, bob] = await startPgsql(cluster, document);
    await moves(t, cluster, await writerOf(cluster, 10), alice, bob);
  },
  { edit: (document) => document.replace('rep_mode: sync', 'rep_mode: async') },
);

replicatedTest(
  'pgsqlms on two nodes, without a synchronous standby',
  'PostgreSQL with pgsqlms',
  async (cluster, document, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    await createForPgsqlms(cluster, alice);
    await stop(alice);
    await follow(bob, '192.0.2.99');
    await cluster.product.apply(document);
    await primaryOn(cluster, 'alice');
    const writer = await writerOf(cluster, 10);

    await step(t, 'a standby with a wrong primary_conninfo degrades its group, and is no successor', async () => {
      await waitForOutput(cluster, ['status'], /postgres runs degraded: .*bob does not replicate from alice/);
      await assertMoveFails(cluster, writer, bob, /may lack writes/);
      await follow(bob);
      await asPostgres(bob, "psql -h /tmp -c 'SELECT pg_reload_conf()'");
      await primaryOn(cluster, 'alice', 2);
    });

    await moves(t, cluster, writer, alice, bob);
  },
  { edit: (document) => document.replace('[alice, bob, carol]', '[alice, bob]') },
);
