/** The agent's own loop backs off when the coordinator rejects its node. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { GRACE_MS } from '../../node-agent/link/backoff.ts';
import { MAX_RETRY_DELAY_MS } from '../../schemas/retry-delay.ts';
import { Cluster } from './cluster.ts';
import { unattendedProblem } from './liveness.ts';
import { outsideOfMicrotasks } from './microtasks.ts';

const MINUTE_MS = 60_000;

test('a removed owner backs off without exiting, and again after a restart', () =>
  outsideOfMicrotasks(() => {
    const cluster = new Cluster({ seed: 4_900_000, plain: true });
    const { hosts, world, coordinator } = cluster;
    for (const one of hosts) one.powerOn();
    world.run(MINUTE_MS);
    const host = cluster.ownerOf(cluster.groups[0]);
    let reports = 0;
    const send = cluster.send.bind(cluster);
    cluster.send = (from, ...rest) => {
      if (from === host) reports += 1;
      send(from, ...rest);
    };
    const reportsIn = (minutes: number) => {
      reports = 0;
      world.run(world.now + minutes * MINUTE_MS);
      return reports;
    };
    ok(coordinator.act({ type: 'node-remove', node: host.node, force: true }));
    for (const when of ['after the removal', 'after the restart']) {
      ok(reportsIn(1) < 100, when);
      const { agent } = host;
      const later = reportsIn(10);
      ok(later > 0 && later <= 10, `${later} reports ${when}`);
      equal(host.agent, agent);
      agent.restart();
    }
  }));

/** Replaces the coordinator with an empty one at the same URL, and restores a backup after the agents' grace period. */
function restoreLate(cluster: Cluster, meanwhile = () => undefined): void {
  const { world, coordinator: lost } = cluster;
  lost.wake();
  const pages = lost.disk.pages();
  lost.retire();
  cluster.coordinator = cluster.newCoordinator(lost.place);
  cluster.coordinator.awaitsRestore = true;
  meanwhile();
  world.run(world.now + GRACE_MS.unproven + 10 * MINUTE_MS);
  ok(cluster.coordinator.restoreBackup(pages));
}

function healthyCluster(options): Cluster {
  const cluster = new Cluster(options);
  for (const host of cluster.hosts) host.powerOn();
  cluster.world.run(3 * MINUTE_MS);
  return cluster;
}

function assertRecovered(cluster: Cluster, withinMs: number): void {
  cluster.world.run(cluster.world.now + withinMs);
  equal(cluster.coordinator.wake().durable.restored, null);
  equal(unattendedProblem(cluster), undefined);
}

const suspensions = ({ world }: Cluster) => world.counts.get('report suspended by the backoff') ?? 0;
const owners = (cluster: Cluster) => cluster.groups.map((group) => cluster.ownerOf(group)?.name);

for (const options of [{ seed: 4_900_001 }, { seed: 4_900_002 }, { seed: 4_900_003, database: true }]) {
  test(`seed ${options.seed}: an empty coordinator stops no group, and its restore waits for no backoff`, () =>
    outsideOfMicrotasks(() => {
      const cluster = healthyCluster(options);
      const before = owners(cluster);
      restoreLate(cluster);
      assertRecovered(cluster, MINUTE_MS);
      deepEqual(owners(cluster), before);
    }));

  test(`seed ${options.seed}: agents that boot beside an empty coordinator back off unless they run an instance, and recover`, () =>
    outsideOfMicrotasks(() => {
      const cluster = healthyCluster(options);
      restoreLate(cluster, () => {
        for (const host of cluster.hosts) host.powerOff();
        for (const host of cluster.hosts) host.powerOn();
      });
      // database instances start at boot
      equal(suspensions(cluster) > 0, options.database !== true);
      assertRecovered(cluster, MAX_RETRY_DELAY_MS + 2 * MINUTE_MS);
    }));
}
