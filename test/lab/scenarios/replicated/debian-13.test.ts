/**
 * The four promotable agents as Debian 13 ships them, one short scenario each. The databases are those of this machine's Debian.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { debian13Agents } from '../../hosts/ocf-agents.ts';
import { step } from '../steps.ts';
import * as galera from './galera.ts';
import { createForPgsqlms, primariesOf, rowsIn, SYNCHRONOUS, startPgsql, stop, writerOf } from './postgres.ts';
import * as redis from './redis.ts';
import { move, primaryOn, replicatedTest, runningOwner } from './replicated.ts';

const agents = await debian13Agents();

replicatedTest(
  'heartbeat:pgsql of Debian 13 loses no acknowledged row',
  'PostgreSQL with pgsql',
  async (cluster, document, t) => {
    const library = await cluster.host('alice').readFile('/usr/lib/ocf/lib/heartbeat/ocf-shellfuncs');
    ok(/crm_attribute -p \S*OCF_RESOURCE_INSTANCE/.test(library), 'the host has resource-agents 4.13 or later');
    const [, bob] = await startPgsql(cluster, document);
    const primaries = await primariesOf(cluster);
    const writer = await writerOf(cluster);

    await step(t, 'after a move the old primary is the standby', async (t) => {
      await writer.through(t, () => move(cluster, bob));
      await primaryOn(cluster, 'bob', 2);
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await bob.powerCut();
        await primaryOn(cluster, 'alice');
      });
    });

    await writer.assertNoneLost(rowsIn(cluster));
    deepEqual(primaries, ['alice', 'bob', 'alice']);
  },
  { agents },
);

/** Before a promotion pgsqlms writes the names of all nodes into one attribute. */
const DOMAIN = 'postgres.production.frankfurt01.shop.example';
const LONG_NAMES = { alice: `alice.${DOMAIN}`, bob: `bob.${DOMAIN}`, carol: `carol.${DOMAIN}` };

replicatedTest(
  'pgsqlms of Debian 13 loses no acknowledged row, on hosts with long names',
  'PostgreSQL with pgsqlms',
  async (cluster, document, t) => {
    const [alice, bob] = [cluster.host(LONG_NAMES.alice), cluster.host(LONG_NAMES.bob)];
    await createForPgsqlms(cluster, alice, SYNCHRONOUS);
    await stop(alice);
    const primaries = await primariesOf(cluster);
    await cluster.product.apply(document);
    await primaryOn(cluster, alice.name, 3);
    const writer = await writerOf(cluster);

    await step(t, 'after a move the old primary is a standby', async (t) => {
      await writer.through(t, () => move(cluster, bob));
      await primaryOn(cluster, bob.name, 3);
    });

    await step(t, 'the primary loses power', (t) => writer.through(t, () => bob.powerCut()));

    await writer.assertNoneLost(rowsIn(cluster));
    const successor = (await runningOwner(cluster)).name;
    deepEqual(primaries, [alice.name, bob.name, successor]);
  },
  { agents, names: LONG_NAMES },
);

replicatedTest(
  'heartbeat:redis of Debian 13 keeps every write in a move, and fails over',
  'Redis',
  async (cluster, document, t) => {
    const [first, second] = await redis.start(cluster, document);
    const writer = await redis.writerOf(cluster);
    const rows = redis.rowsIn(cluster);

    await step(t, 'after a move the old primary is the replica', async (t) => {
      await writer.through(t, () => move(cluster, second));
      await redis.replicates(cluster, first, second);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'the primary loses power', async (t) => {
      await writer.through(t, async () => {
        await second.powerCut();
        await primaryOn(cluster, first.name);
      });
      // replication is asynchronous, so the last rows may be lost
      equal(Number((await rows()).split('\n')[0]), writer.rows[0]);
    });
  },
  { agents },
);

replicatedTest(
  'heartbeat:galera of Debian 13 loses no acknowledged row',
  'Galera',
  async (cluster, document, t) => {
    const owner = await galera.start(cluster, document);
    const writer = await galera.writerOf(cluster);

    await step(t, 'the node with the address loses power', async (t) => {
      await writer.through(t, () => owner.powerCut());
      await writer.assertNoneLost(galera.rowsIn(cluster));
    });

    await step(t, 'the node rejoins, and has every row', async () => {
      await owner.boot();
      await galera.servedBy(cluster, 3);
      await writer.assertNoneLost(galera.rowsIn(cluster, owner.address('lan')));
    });
  },
  { agents },
);
