/**
 * How synchronous PostgreSQL by heartbeat:pgsql recovers, with the default lease and PostgreSQL's default time-outs.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, doesNotMatch, equal, match } from 'node:assert/strict';
import { goesOnWithout } from '../outage-steps.ts';
import { lasting, step } from '../steps.ts';
import { asPostgres, primariesOf, rowsIn, serverOf, start, startPgsql, stop, writerOf } from './postgres.ts';
import { holdfast, primaryOn, replicatedTest, waitForOutput, withDefaultLease } from './replicated.ts';

/** Enough log for a crash recovery that outlasts a monitor interval. */
const BULK = 'CREATE TABLE bulk AS SELECT generate_series(1, 1000000)';

replicatedTest(
  'heartbeat:pgsql accepts writes again without an operator',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const { product } = cluster;
    const [alice, bob] = await startPgsql(cluster, document);
    const primaries = await primariesOf(cluster);
    const writer = await writerOf(cluster);
    const epoch = async () => (await cluster.status()).groups.primary?.epoch;

    await step(t, 'the standby’s cable is pulled: writes do not wait for wal_sender_timeout', async (t) => {
      await writer.through(t, async () => {
        await bob.cut('lan');
        await waitForOutput(cluster, ['status'], /bob does not replicate from alice/);
      });
      doesNotMatch(await alice.mustExec(['sh', '-c', 'cat /srv/postgresql/tmp/rep_mode.conf']), /bob/);
      await bob.mend('lan');
      await primaryOn(cluster, 'alice', 2);
    });

    await step(t, 'one backend is killed: the server recovers by itself, and is not restarted', async (t) => {
      const server = await serverOf(alice);
      await asPostgres(alice, `psql -c '${BULK}'`);
      await writer.through(t, async () => {
        await asPostgres(alice, `psql -c "COPY (SELECT 1) TO PROGRAM 'kill -KILL \\$PPID'"; [ $? = 2 ]`);
      });
      await primaryOn(cluster, 'alice', 2);
      deepEqual([await serverOf(alice), await epoch()], [server, 1]);
    });

    await step(t, 'a pause of the instances covers the primary, which a person restarts', async () => {
      match(
        await holdfast(cluster, 'group', 'pause', 'postgres', '--reason', 'new settings'),
        /postgres and primary are paused/,
      );
      await stop(alice);
      await lasting(8_000, 'several monitors to find the server stopped');
      await start(alice);
      await writer.writes();
      await holdfast(cluster, 'group', 'resume', 'postgres');
      await primaryOn(cluster, 'alice', 2);
      equal(await epoch(), 1);
    });

    await step(t, 'the standby boots during an outage of the coordinator', async (t) => {
      await waitForOutput(cluster, ['status', 'postgres'], /bob running unpromoted .*100 /);
      await cluster.healthy('primary');
      await product.stopCoordinator();
      await goesOnWithout(alice, ['bob'], 'primary');
      await writer.through(t, () => bob.reboot());
      await product.startCoordinator();
      await primaryOn(cluster, 'alice', 2);
    });

    await step(t, 'the primary’s cable is pulled', async (t) => {
      await cluster.healthy('primary');
      await writer.through(t, async () => {
        await alice.cut('lan');
        await primaryOn(cluster, 'bob');
      });
    });

    await writer.assertNoneLost(rowsIn(cluster));
    deepEqual(primaries, ['alice', 'bob']);
  },
  { edit: withDefaultLease },
);
