/**
 * Planned operations on PostgreSQL with heartbeat:pgsql: none fails a resource or needs a repair.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, match } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { step } from '../steps.ts';
import {
  asPostgres,
  copy,
  create,
  DATA,
  prepare,
  primariesOf,
  rowsIn,
  serverOf,
  start,
  stop,
  writerOf,
} from './postgres.ts';
import { DEADLINE_MS, primaryOn, replicatedTest } from './replicated.ts';

const TMP = '/srv/postgresql/tmp';

/** The files and the servers that another cluster manager leaves running. */
async function runAsAgentLeftIt(primary: Host, standby: Host): Promise<void> {
  for (const host of [primary, standby]) {
    await asPostgres(host, `mkdir ${TMP}; touch ${host === primary ? `${TMP}/PGSQL.lock` : `${DATA}/standby.signal`}`);
    const files = {
      'recovery.conf': `primary_conninfo = 'host=${primary.address('lan')} application_name=${host.name}'`,
      'rep_mode.conf': `synchronous_standby_names = '${host === primary ? `\\"${standby.name}\\"` : ''}'`,
    };
    for (const [name, line] of Object.entries(files)) {
      await asPostgres(host, `echo "${line}" > ${TMP}/${name}`);
      await asPostgres(host, `echo "include '${TMP}/${name}' # added by pgsql RA" >> ${DATA}/postgresql.conf`);
    }
    await start(host);
  }
}

replicatedTest(
  'heartbeat:pgsql is adopted while running, and goes through planned changes',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const { product } = cluster;
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const command = (...words: string[]) => product.mustCli(words, { deadlineMs: DEADLINE_MS });
    for (const host of [alice, bob]) await prepare(host);
    await create(alice);
    await copy(bob, alice);
    await stop(alice);
    await runAsAgentLeftIt(alice, bob);
    const servers = () => Promise.all([alice, bob].map(serverOf));
    const before = await servers();
    const primaries = await primariesOf(cluster);
    await product.apply(document);
    await primaryOn(cluster, 'alice', 2);
    deepEqual(await servers(), before, 'no server was restarted');
    const writer = await writerOf(cluster);
    match(await command('simulate', '--down', 'alice'), /primary .*bob/);

    await step(t, 'the node of the primary is drained, and comes back', async (t) => {
      await writer.through(t, async () => {
        await command('node', 'drain', 'alice');
        await primaryOn(cluster, 'bob', 1);
      });
      await command('node', 'ready', 'alice');
      await primaryOn(cluster, 'bob', 2);
    });

    await step(t, 'the instances are restarted, the standby first', async (t) => {
      await writer.through(t, async () => {
        await command('group', 'restart', 'postgres');
        await primaryOn(cluster, 'alice', 2);
      });
    });

    await step(t, 'everything is stopped, and started', async () => {
      for (const group of ['primary', 'postgres']) await command('group', 'stop', group);
      await command('group', 'start', 'postgres');
      await command('group', 'start', 'primary');
      await primaryOn(cluster, await cluster.settled('running', { group: 'primary', deadlineMs: DEADLINE_MS }), 2);
      await writer.writes();
    });

    await writer.assertNoneLost(rowsIn(cluster));
    deepEqual(primaries.slice(0, 3), ['alice', 'bob', 'alice']);
    deepEqual(
      (await cluster.events()).filter(({ kind }) => kind === 'resource.failed'),
      [],
    );
  },
);
