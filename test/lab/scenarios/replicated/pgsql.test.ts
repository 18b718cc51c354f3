/**
 * Synchronous PostgreSQL by Debian's unchanged heartbeat:pgsql, with a client that writes through the address all the time.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { type Host, signalAll, until } from '../../index.ts';
import { lasting, pidsOf, restartAgent, step } from '../steps.ts';
import { asPostgres, primariesOf, replaceData, rowsIn, serverOf, startPgsql, writerOf } from './postgres.ts';
import { DEADLINE_MS, primaryOn, replicatedTest, waitForOutput } from './replicated.ts';

const LOCK = '/srv/postgresql/tmp/PGSQL.lock';

replicatedTest(
  'heartbeat:pgsql loses no acknowledged row, and never has two primaries',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const { product } = cluster;
    const [alice, bob] = await startPgsql(cluster, document);
    const primaries = await primariesOf(cluster);
    const writer = await writerOf(cluster);
    await waitForOutput(
      cluster,
      ['status', 'postgres'],
      /alice running promoted .*1000 .* bob running unpromoted .*100 /,
    );

    /** Rebuilds a failed primary as docs/recipes.md describes. */
    async function rebuild(host: Host, primary: Host): Promise<void> {
      await waitForOutput(cluster, ['status'], /You have to remove \S+PGSQL.lock/);
      await replaceData(host, primary);
      await host.mustExec(['rm', LOCK]);
      await product.mustCli(['group', 'cleanup', 'postgres']);
      await product.mustCli(['group', 'cleanup', 'primary']);
      await primaryOn(cluster, primary.name, 2);
      await writer.assertNoneLost(rowsIn(cluster));
    }

    await step(t, 'restarts of the agents disturb nothing', async (t) => {
      const servers = [await serverOf(alice), await serverOf(bob)];
      await writer.through(t, async () => {
        for (const host of [bob, alice]) await restartAgent(cluster, host);
        await primaryOn(cluster, 'alice', 2);
      });
      deepEqual([await serverOf(alice), await serverOf(bob)], servers);
      equal((await cluster.status()).groups.primary?.epoch, 1);
    });

    await step(t, 'after a move the old primary is the standby', async (t) => {
      await writer.through(t, () => product.mustCli(['move', 'primary', '--to', 'bob'], { deadlineMs: DEADLINE_MS }));
      await primaryOn(cluster, 'bob', 2);
      await writer.assertNoneLost(rowsIn(cluster));
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await bob.powerCut();
        await primaryOn(cluster, 'alice');
      });
      await bob.boot();
      await rebuild(bob, alice);
    });

    await step(t, 'the primary is cut off while its agent hangs: the guard kills the server', async (t) => {
      await writer.through(t, async () => {
        product.agent(alice).kill('SIGSTOP');
        await alice.cut();
        await primaryOn(cluster, 'bob');
      });
      deepEqual(pidsOf(alice, 'postgres'), []);
      product.agent(alice).kill('SIGCONT');
      await alice.mend();
      await rebuild(alice, bob);
    });

    await step(t, 'the server of the primary crashes', async (t) => {
      await writer.through(t, async () => {
        signalAll(pidsOf(bob, 'postgres'), 'SIGKILL');
        await primaryOn(cluster, 'alice');
      });
      await rebuild(bob, alice);
    });

    await step(t, 'without the coordinator the primary does not accept writes without its standby', async () => {
      const server = await serverOf(alice);
      await product.stopCoordinator();
      await writer.writes();
      // the agents still reach each other, so the lease continues
      signalAll(pidsOf(bob, 'postgres'), 'SIGSTOP');
      await lasting(3_000, 'the last answers of the standby to arrive');
      const { length } = writer.rows;
      await lasting(15_000, 'the primary to miss its standby');
      equal(writer.rows.length, length, 'nothing is acknowledged');
      notEqual((await asPostgres(alice, `cat /srv/postgresql/tmp/rep_mode.conf`)).indexOf('bob'), -1);
      await product.startCoordinator();
      await writer.writes();
      equal(await serverOf(alice), server);
      signalAll(pidsOf(bob, 'postgres'), 'SIGCONT');
      await primaryOn(cluster, 'alice', 2);
    });

    await step(t, 'a standby that fell behind while it was cut off is not promoted', async (t) => {
      await writer.through(t, async () => {
        await bob.cut();
        await waitForOutput(cluster, ['why', 'primary'], /bob .*may lack writes/);
      });
      await alice.powerCut();
      await bob.mend();
      await waitForOutput(cluster, ['why', 'primary'], /--to bob --accept-risk=lose-newer-writes/);
      await lasting(15_000, 'any attempt to promote the standby');
      notEqual((await cluster.status()).groups.primary?.owner, 'bob');
      await alice.boot();
      await waitForOutput(cluster, ['status'], /You have to remove \S+PGSQL.lock/);
      await alice.mustExec(['rm', LOCK]);
      await until(async () => (await product.cli(['group', 'cleanup', 'postgres'])).code === 0, {
        deadlineMs: DEADLINE_MS,
        what: 'a cleanup',
      });
      await primaryOn(cluster, 'alice', 2);
      await writer.writes();
    });

    await writer.assertNoneLost(rowsIn(cluster));
    deepEqual(primaries, ['alice', 'bob', 'alice', 'bob', 'alice']);
  },
);
