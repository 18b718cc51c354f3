/**
 * Galera by Debian's unchanged heartbeat:galera: every instance is promoted, and an address is on one of them.
 * Covers: docs/recipes.md node-agent/resources/ocf worker/decide/instances worker/decide/leases/role worker/decide/reconcile/handover worker/decide/reconcile/role-view
 */
import { deepEqual, equal } from 'node:assert/strict';
import { monotonicMs } from '../../index.ts';
import { lasting, pidsOf, step } from '../steps.ts';
import { rowsIn, servedBy, start, writerOf } from './galera.ts';
import { DEADLINE_MS, hostsOf, paste, replicatedTest, waitForOutput } from './replicated.ts';

const BOOTSTRAP = /bootstrap the cluster by hand: `(holdfast move galera [^`]*)`/;

replicatedTest(
  'heartbeat:galera forms one cluster, and loses no acknowledged row',
  'Galera',
  async (cluster, document, t) => {
    const hosts = hostsOf(cluster);
    await start(cluster, document);
    const writer = await writerOf(cluster);
    const rows = rowsIn(cluster);

    await step(t, 'the switch fails for 25 s: the servers merge again without a restart', async (t) => {
      await writer.writes();
      const servers = () => hosts.map((host) => pidsOf(host, 'mariadbd'));
      const before = servers();
      await Promise.all(hosts.map((host) => host.cut('lan')));
      await lasting(25_000, 'the switch to reboot');
      await Promise.all(hosts.map((host) => host.mend('lan')));
      const since = monotonicMs();
      await writer.writes();
      t.diagnostic(`writes ${Math.round(monotonicMs() - since)} ms after the switch was back`);
      await servedBy(cluster, 3);
      deepEqual(servers(), before);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'the node with the address loses power, and joins again', async (t) => {
      const owner = await servedBy(cluster, 3);
      await writer.through(t, () => owner.powerCut());
      await owner.boot();
      await servedBy(cluster, 3);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'all nodes lose power: the one with the newest data bootstraps the cluster', async () => {
      await Promise.all(hosts.map((host) => host.powerCut()));
      for (const host of hosts) await host.boot();
      await writer.writes(3 * DEADLINE_MS);
      await servedBy(cluster, 3);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'all nodes and the coordinator lose power, and the nodes are back first', async () => {
      await Promise.all([cluster.product.stopCoordinator(), ...hosts.map((host) => host.powerCut())]);
      await Promise.all(hosts.map((host) => host.boot()));
      await lasting(30_000, 'the coordinator to boot');
      await cluster.product.startCoordinator();
      await writer.writes(3 * DEADLINE_MS);
      await servedBy(cluster, 3);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'the same, but the coordinator is back first, and one node is late', async () => {
      await Promise.all([cluster.product.stopCoordinator(), ...hosts.map((host) => host.powerCut())]);
      await cluster.product.startCoordinator();
      await Promise.all(hosts.slice(0, 2).map((host) => host.boot()));
      await lasting(8_000, 'carol to boot');
      await cluster.host('carol').boot();
      await writer.writes(3 * DEADLINE_MS);
      await servedBy(cluster, 3);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'all nodes lose power, and one stays dead: the command in `status` bootstraps', async (t) => {
      await Promise.all(hosts.map((host) => host.powerCut()));
      for (const host of hosts.slice(0, 2)) await host.boot();
      const [command] = await waitForOutput(cluster, ['status'], BOOTSTRAP);
      equal((await cluster.status()).groups.galera?.state, 'failed');
      const since = monotonicMs();
      await paste(cluster, command);
      await writer.writes();
      t.diagnostic(`writes ${Math.round(monotonicMs() - since)} ms after ${command}`);
      await servedBy(cluster, 2);
      await writer.assertNoneLost(rows);
    });

    await step(t, 'one of the last two nodes dies: the command in `status` gives the other a quorum', async () => {
      await cluster.host('bob').powerCut();
      const [command] = await waitForOutput(cluster, ['status'], BOOTSTRAP);
      await paste(cluster, command);
      await writer.writes();
      await writer.assertNoneLost(rows);
    });
  },
);
