/**
 * The groups of a running PostgreSQL are renamed and removed.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view worker/decide/documents
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { until } from '../../index.ts';
import { pidsOf, step } from '../steps.ts';
import { primariesOf, rowsIn, serverOf, startPgsql, writerOf } from './postgres.ts';
import { DEADLINE_MS, primaryOn, replicatedTest, waitForOutput } from './replicated.ts';

replicatedTest(
  'the groups of heartbeat:pgsql are renamed and removed',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const { product } = cluster;
    const hosts = await startPgsql(cluster, document);
    const primaries = await primariesOf(cluster);
    const writer = await writerOf(cluster);
    const standby = () => serverOf(hosts[1]);
    const groupsAre = (names: string) =>
      until(async () => Object.keys((await cluster.status()).groups).join() === names, {
        deadlineMs: DEADLINE_MS,
        everyMs: 500,
        what: 'the removal to end',
      });
    const renamed = document.replace('  primary:', '  leader:').replaceAll(/\bpostgres\b/g, 'db');

    await step(
      t,
      'both groups are renamed: the primary stays where it is, and its standby keeps running',
      async (t) => {
        const before = await standby();
        await writer.through(t, async () => {
          await product.apply(renamed);
          await waitForOutput(cluster, ['status', 'leader'], /promote-db running/);
          await primaryOn(cluster, 'alice', 2, 'leader');
        });
        equal(await standby(), before);
      },
    );

    await step(
      t,
      'without the group that promotes both are standbys, and one is promoted when it is back',
      async () => {
        await product.apply(renamed.replace(/ {2}leader:.*/s, ''));
        await groupsAre('db');
        await waitForOutput(cluster, ['status', 'db'], /alice running unpromoted .* bob running unpromoted/);
        await product.apply(renamed);
        await primaryOn(
          cluster,
          await cluster.settled('running', { group: 'leader', deadlineMs: DEADLINE_MS }),
          2,
          'leader',
        );
        await writer.writes();
      },
    );

    await step(t, '`promote` moves to a new group, which has the primary under its own lease', async (t) => {
      // this address preserves the identity of the group `leader`
      const own = '{ vip: 192.0.2.21/24 }';
      await product.apply(`${renamed.trimEnd()}\n      - ${own}\n`);
      await waitForOutput(cluster, ['status', 'leader'], /21 running/);
      const split = renamed.replace('  leader:', `  leader:\n    resources: [${own}]\n  promoter:`);
      await writer.through(t, async () => {
        await product.apply(split);
        const owner = await cluster.settled('running', { group: 'promoter', deadlineMs: DEADLINE_MS });
        await primaryOn(cluster, owner, 2, 'promoter');
      });
    });

    await step(t, 'all groups are removed at once, and start again without a repair', async () => {
      const other = renamed.replace(/^groups:.*/ms, 'groups:\n  other:\n    resources: [{ vip: 192.0.2.20/24 }]\n');
      await product.apply(other);
      await groupsAre('other');
      await until(() => hosts.every((host) => pidsOf(host, 'postgres').length === 0), {
        deadlineMs: DEADLINE_MS,
        what: 'the servers to stop',
      });
      await product.apply(document);
      await primaryOn(cluster, await cluster.settled('running', { group: 'primary', deadlineMs: DEADLINE_MS }), 2);
      await writer.writes();
    });

    await writer.assertNoneLost(rowsIn(cluster));
    ok(primaries.length <= 3, `two primaries at once would alternate: ${primaries.join()}`);
    deepEqual(
      (await cluster.events()).filter(({ kind }) => kind === 'resource.failed'),
      [],
    );
  },
);
