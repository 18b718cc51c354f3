/** The agent's own loop backs off when its node is removed. */
import { equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Cluster } from './cluster.ts';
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
