/** F4, F5: the nodes that must not be switched off, although a group waits for them. */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Host } from '../host.ts';
import { play, type VolumeCluster } from './volume-cluster.ts';

const RULES = { fence: 'power', onStopFailure: 'fence' } as const;
const HOUR_MS = 3_600_000;

/** Outlasts every delay of an order, and the claim timeout of the waiting successor. */
function expectBlocker(cluster: VolumeCluster, { node }: Host, blocker: string): void {
  const { orders } = cluster.rack.referee;
  cluster.run(120_000);
  deepEqual([cluster.status?.nodes[node]?.power?.awaited?.blocker, cluster.rack.referee.orders], [blocker, orders]);
  const failed = Object.keys(cluster.coordinator.state?.durable.groups.db?.failures ?? {});
  deepEqual(
    failed.filter((one) => one !== node),
    [],
    'no successor gets a claim timeout',
  );
}

function moveCoordinator(cluster: VolumeCluster, host: Host | undefined): void {
  cluster.coordinator.host = host;
  cluster.restartCoordinator();
  cluster.run(5_000);
}

describe('the host of the coordinator', () => {
  const FAULTS: Record<string, (cluster: VolumeCluster, host: Host) => void> = {
    'its stop fails': (cluster, host) => cluster.failStop(host),
    'its agent is lost': (cluster, host) => cluster.isolate(host),
    'its agent is lost and the coordinator restarts': (cluster, host) => {
      cluster.isolate(host);
      cluster.restartCoordinator();
    },
    'its agent is lost after a reboot': (cluster, host) => {
      cluster.isolate(host);
      host.powerOff();
      host.powerOn();
      cluster.restartCoordinator();
    },
    'its agent is lost and a backup is restored': (cluster, host) => {
      const restore = cluster.backUp();
      cluster.isolate(host);
      cluster.run(5_000);
      restore();
    },
  };

  for (const [fault, inject] of Object.entries(FAULTS))
    it(`is not fenced if ${fault}, until the coordinator moves`, () =>
      play(RULES, (cluster) => {
        const owner = cluster.boot();
        moveCoordinator(cluster, owner);
        inject(cluster, owner);
        expectBlocker(cluster, owner, 'hosts-coordinator');
        ok(!cluster.coordinator.act({ type: 'node-fence', node: owner.node, via: null, operation: 'fence' }));
        moveCoordinator(
          cluster,
          cluster.hosts.find((host) => host !== owner),
        );
        cluster.nextOwner();
        equal(cluster.rack.referee.orders, 1);
      }));
});

describe('a hardware id that several nodes report', () => {
  it('verifies no device, also after a coordinator restart', () =>
    play(RULES, (cluster) => {
      const { hosts, rack } = cluster;
      for (const host of hosts) Object.assign(rack.switchOf(host), { uuid: 'cloned' });
      const owner = cluster.boot();
      for (const { node } of hosts) rack.wire(node, owner, 'another-node');
      cluster.run(10_000);
      owner.hang(() => true);
      expectBlocker(cluster, owner, 'unverified');
      cluster.restartCoordinator();
      expectBlocker(cluster, owner, 'unverified');
    }));

  it('ends a verification, also while the duplicate is lost', () =>
    play(RULES, (cluster) => {
      const { hosts, rack } = cluster;
      const owner = cluster.boot();
      const clone = hosts.find((host) => host !== owner);
      ok(clone);
      clone.powerOff();
      Object.assign(rack.switchOf(clone), { uuid: rack.switchOf(owner).uuid });
      cluster.boot();
      clone.powerOff();
      owner.hang(() => true);
      cluster.restartCoordinator();
      expectBlocker(cluster, owner, 'unverified');
    }));
});

it('fences a node for a failed stop once an hour, also after a coordinator restart and a restore', () =>
  play(RULES, (cluster) => {
    const { world, coordinator, rack } = cluster;
    const owner = cluster.boot();
    const restore = cluster.backUp();
    cluster.failStop(owner);
    cluster.until('the node is switched off', () => !owner.holdsAny('db'));
    const fencedAt = world.now;
    cluster.nextOwner();
    if (cluster.boot() !== owner) ok(coordinator.act({ type: 'move', group: 'db', to: owner.node, operation: 'back' }));
    cluster.until('db returns', () => cluster.ownerOf('db') === owner);
    cluster.run(15_000);
    cluster.failStop(owner);
    expectBlocker(cluster, owner, 'repeated');
    cluster.restartCoordinator();
    expectBlocker(cluster, owner, 'repeated');
    restore();
    world.run(fencedAt + HOUR_MS - 10_000);
    equal(rack.referee.orders, 1);
    cluster.nextOwner();
    equal(rack.referee.orders, 2);
  }));
