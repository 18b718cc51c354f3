/**
 * Redis by Debian's unchanged heartbeat:redis. Its replication is asynchronous, so only a planned move has to keep every acknowledged write.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { equal, ok } from 'node:assert/strict';
import { signalAll } from '../../index.ts';
import { lasting, pidsOf, step } from '../steps.ts';
import { isLinked, replicates, rowsIn, start, writerOf } from './redis.ts';
import { assertMoveFails, DEADLINE_MS, holdfast, move, primaryOn, replicatedTest, whileFrozen } from './replicated.ts';

replicatedTest(
  'heartbeat:redis has one primary, which the other node follows',
  'Redis',
  async (cluster, document, t) => {
    const [first, second] = await start(cluster, document);
    const writer = await writerOf(cluster, 10);
    const rows = rowsIn(cluster);

    await step(t, 'a move to a frozen replica fails, and the primary keeps running', async () => {
      await whileFrozen(second, 'redis-server', () =>
        assertMoveFails(cluster, writer, second, /did not catch up|may lack writes/),
      );
      await replicates(cluster, second, first);
    });

    await step(t, 'a move loses no row, and the old primary follows the new one', async (t) => {
      await writer.through(t, () => move(cluster, second));
      await replicates(cluster, first, second);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'a restore leaves the link up, even if the replica reports first', async () => {
      await holdfast(cluster, 'cluster', 'backup', '/srv/lab.backup');
      await second.cut('uplink');
      await Promise.all([
        holdfast(cluster, 'cluster', 'restore', '/srv/lab.backup', '--confirm', 'lab'),
        lasting(6_000, 'the replica to report').then(() => second.mend('uplink')),
      ]);
      ok(await isLinked(first, second));
      await replicates(cluster, first, second);
      await writer.assertNoneLost(rowsIn(cluster));
    });

    await step(t, 'a primary that crashes is not promoted again with its old data', async (t) => {
      await writer.through(t, async () => {
        signalAll(pidsOf(second, 'redis-server'), 'SIGKILL');
        await primaryOn(cluster, first.name);
      });
      await holdfast(cluster, 'group', 'cleanup', 'primary');
      await replicates(cluster, second, first);
      equal(Number((await rows()).split('\n')[0]), writer.rows[0]);
    });

    await step(t, 'a replica that is promoted by hand is stopped, and follows again', async () => {
      await second.mustExec(['redis-cli', 'replicaof', 'no', 'one']);
      await cluster.event('resource.stopped-without-lease', { node: second.name }, DEADLINE_MS);
      await replicates(cluster, second, first);
    });

    await step(t, 'the primary loses power, and comes back as a replica', async (t) => {
      await writer.through(t, async () => {
        await first.powerCut();
        await primaryOn(cluster, second.name);
      });
      await first.boot();
      await replicates(cluster, first, second);
    });
  },
);
