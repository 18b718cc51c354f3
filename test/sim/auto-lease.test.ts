/** `lease: auto` with the real agents and engine, in simulated time. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { AGENT_RESTART_MS, AUTO_SHORTEN_AFTER_MS } from '../../schemas/lease-timing.ts';
import { Cluster } from './cluster.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { COORDINATOR } from './network.ts';

function running({ hasWatchdog = false, ...options } = {}) {
  const cluster = new Cluster({ seed: 2, plain: true, autoLease: true, sleeps: false, ...options });
  const { hosts, world } = cluster;
  for (const host of hosts) Object.assign(host, { hasWatchdog }).powerOn();
  world.run(20_000);
  ok(world.referee.groups.length > 0);
  const stopped = [];
  world.referee.onDown = (...resource) => stopped.push(resource);
  const leasesMs = () => [...new Set(hosts.map(({ agent }) => agent?.keep?.timing.leaseMs))];
  return { cluster, stopped, leasesMs, pass: (ms) => world.run(world.now + ms) };
}

for (const [latencyMs, expectedMs] of [
  [80, 2_300],
  [400, 8_000],
  [1_500, 15_000],
])
  test(`a sudden latency of ${latencyMs} ms each way lengthens the lease, and stops nothing`, () =>
    outsideOfMicrotasks(() => {
      const { cluster, stopped, leasesMs, pass } = running();
      deepEqual(leasesMs(), [1_400]);
      cluster.wan.impairments.latencyMs = latencyMs;
      pass(30_000);
      deepEqual(leasesMs(), [expectedMs]);
      deepEqual(stopped, []);
    }));

test('the lease returns step by step when the latency has ended, and stops nothing', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, leasesMs, pass } = running();
    cluster.wan.impairments.latencyMs = 400;
    pass(30_000);
    cluster.wan.clear();
    pass(60_000);
    for (const expectedMs of [8_000, 4_000, 2_300]) {
      deepEqual(leasesMs(), [expectedMs]);
      pass(AUTO_SHORTEN_AFTER_MS - (expectedMs === 2_300 ? 20_000 : 0));
    }
    deepEqual(leasesMs(), [1_400]);
    deepEqual(stopped, []);
  }));

test('the shortest lease survives a crash of each agent', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, leasesMs, pass } = running();
    for (const host of cluster.hosts) {
      host.killAgent('it crashes', false);
      cluster.world.after(AGENT_RESTART_MS + 2 * host.troubles.startMs, () => host.startAgent());
      pass(5_070);
    }
    deepEqual(leasesMs(), [1_400]);
    deepEqual(stopped, []);
  }));

test('a restart of the coordinator loses no node', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, leasesMs, pass } = running();
    cluster.coordinator.crash();
    pass(10_000);
    cluster.coordinator.begin();
    pass(10_000);
    equal(cluster.world.counts.get('event: node.lost'), undefined);
    deepEqual(leasesMs(), [1_400]);
    deepEqual(stopped, []);
  }));

test('on Cloudflare the lease is that of `default`', () =>
  outsideOfMicrotasks(() => deepEqual(running({ sleeps: true }).leasesMs(), [4_000])));

test('a watchdog gets a longer timeout only when the deadlines are long enough for it', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, leasesMs, pass } = running({ hasWatchdog: true });
    deepEqual(leasesMs(), [4_000]);
    cluster.wan.impairments.latencyMs = 1_000;
    for (let step = 0; step < 3_000; step++) {
      pass(10);
      for (const { guard, clock } of cluster.hosts)
        for (const { deadlineMs } of guard.groups.values())
          ok(clock.exactMs() + guard.watchdog.timeoutMs + guard.watchdog.latencyMs <= deadlineMs, 'it can be fed');
    }
    deepEqual(leasesMs(), [15_000]);
    deepEqual([...new Set(cluster.hosts.map(({ guard }) => guard.watchdog.timeoutMs))], [3_000]);
    deepEqual(stopped, []);
  }));

test('an agent that crashes just after a lengthening keeps its leases', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, pass } = running();
    const owner = cluster.ownerOf('db');
    cluster.wan.impairments.latencyMs = 700;
    cluster.lan.impairments.latencyMs = 60;
    for (let ms = 0; ms < 10_000 && owner.agent.keep.timing.leaseMs === 1_400; ms += 5) pass(5);
    equal(owner.agent.keep.timing.leaseMs, 4_000);
    pass(30);
    owner.killAgent('it crashes', false);
    cluster.world.after(AGENT_RESTART_MS, () => owner.startAgent());
    pass(10_000);
    deepEqual(stopped, []);
  }));

test('a disk that was slow is measured again', () =>
  outsideOfMicrotasks(() => {
    const { cluster, pass } = running();
    const [host] = cluster.hosts;
    const writeMs = () => cluster.coordinator.state.volatile.nodes[host.node].delays.writeMs;
    host.troubles.persistMs = 3_000;
    for (let start = 0; start < 20 && writeMs() <= 250; start++) {
      cluster.coordinator.crash();
      cluster.coordinator.begin();
      pass(8_000);
    }
    ok(writeMs() > 250);
    host.troubles.persistMs = 20;
    pass(70_000);
    ok(writeMs() <= 250);
  }));

test('data from before a lengthening grants nothing under the longer lease', () =>
  outsideOfMicrotasks(() => {
    const { cluster, leasesMs, pass } = running();
    const { world, coordinator, lan, wan, hosts } = cluster;
    const owner = cluster.ownerOf('db');
    wan.impairments.latencyMs = 1_500;
    // the coordinator has chosen the longer lease, but no node has reported it
    for (let ms = 0; ms < 30_000 && coordinator.state.volatile.autoLease.timing.leaseMs < 15_000; ms += 50) pass(50);
    const copiedAt = world.now + 2_000;
    pass(15_000);
    wan.clear();
    deepEqual(leasesMs(), [15_000]);
    for (const { name } of hosts) lan.cut(owner.name, name);
    pass(20_000);
    wan.cut(owner.name, COORDINATOR);
    coordinator.restore(world.now - copiedAt);
    // the referee throws if two hosts run a group
    pass(20_000);
    ok(coordinator.state.durable.restored !== null);
  }));

for (const grant of ['first', 'repeated'])
  test(`data from before a lengthening grants nothing if the longer lease begins with a ${grant} grant`, () =>
    outsideOfMicrotasks(() => {
      const db = (on) => ({ on, resources: [{ vip: '192.0.2.10/24' }] });
      const document = (kind) => ({ ...kind.document(), groups: { db: db(kind.hosts) } });
      const { cluster, pass } = running({ seed: 5, document });
      const { world, coordinator, lan, wan, hosts } = cluster;
      const copiedAt = world.now;
      // no other node learns of the successor's epoch
      for (const from of hosts) for (const to of hosts) lan.cut(from.name, to.name);
      cluster.ownerOf('db').powerOff();
      if (grant === 'first') ok(coordinator.act({ type: 'pause', group: 'db', forMs: 35_000, reason: 'test' }));
      wan.impairments.latencyMs = 1_500;
      for (let ms = 0; ms < 60_000 && cluster.ownerOf('db') === undefined; ms += 100) pass(100);
      const successor = cluster.ownerOf('db');
      equal(successor.agent.keep.timing.leaseMs, 15_000);
      wan.clear();
      pass(6_000);
      wan.cut(successor.name, COORDINATOR);
      coordinator.restore(world.now - copiedAt);
      // the referee throws if two hosts run a group
      pass(20_000);
      ok(coordinator.state.durable.restored !== null);
    }));

for (const first of ['timers', 'reports'])
  test(`a stall of the coordinator for 2 s loses no node, ${first} first`, () =>
    outsideOfMicrotasks(() => {
      const { cluster, stopped, leasesMs, pass } = running();
      cluster.coordinator.stall();
      pass(2_000);
      cluster.coordinator.resume(first);
      pass(10_000);
      equal(cluster.world.counts.get('event: node.lost'), undefined);
      deepEqual(leasesMs(), [4_000]);
      deepEqual(stopped, []);
    }));

test('measuring a slow disk again delays no promise', () =>
  outsideOfMicrotasks(() => {
    const { cluster, stopped, pass } = running();
    const owner = cluster.ownerOf('db');
    const voter = cluster.hosts.find((host) => host !== owner);
    const writeMs = () => cluster.coordinator.state.volatile.nodes[voter.node].delays.writeMs;
    const { disk } = voter.agent;
    const write = disk.write.bind(disk);
    disk.write = (...args) => new Promise((done) => cluster.world.after(1_400, done)).then(() => write(...args));
    for (let start = 0; start < 20 && writeMs() <= 250; start++) {
      cluster.coordinator.crash();
      cluster.coordinator.begin();
      pass(8_000);
    }
    ok(writeMs() > 250);
    pass(20_000);
    disk.write = (...args) => new Promise((done) => cluster.world.after(5_000, done)).then(() => write(...args));
    cluster.wan.cut(owner.name, COORDINATOR);
    stopped.length = 0;
    pass(70_000);
    deepEqual(stopped, []);
  }));
