/**
 * Each fault that can hit a fence order, against each kind of order, in a small cluster. A storm has too few orders to
 * reach them all. `HOLDFAST_RACE_SEEDS=20` runs more, with further faults.
 */
import { fail, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { Calm } from '../calm.ts';
import { Cluster } from '../cluster.ts';
import type { ClusterKind } from '../clusters.ts';
import type { Document } from '../document.ts';
import { Faults } from '../faults/faults.ts';
import { RACES, raceNextOrder } from '../faults/power.ts';
import { outsideOfMicrotasks } from '../microtasks.ts';
import { Violation } from '../referee.ts';
import { fencesPower } from './layout.ts';
import { GUEST } from './switch.ts';

const SEEDS = Number(process.env.HOLDFAST_RACE_SEEDS ?? 1);
const ORDERS = ['operator', 'miswired', 'lost'] as const;

const document = ({ hosts }: ClusterKind): Document => ({
  cluster: 'storm',
  nodes: [...hosts],
  groups: { db: { fence: 'power', resources: [{ vip: '192.0.2.10/24', id: 'ip' }] } },
});

function play(cluster: Cluster, races: readonly string[]): void {
  const { world, coordinator } = cluster;
  const { rack } = world;
  ok(rack);
  const hosts = cluster.hosts.filter(({ version }) => fencesPower(version));
  const faults = new Faults(cluster);
  const calm = new Calm(faults);
  const runUntil = (condition: string, isMet: () => boolean) => {
    for (const until = world.now + 180_000; !isMet(); world.run(world.now + 500))
      if (world.now > until) throw world.violated(`timed out waiting until ${condition}`);
  };
  const recover = () => {
    calm.heal();
    for (const via of hosts) for (const target of hosts) rack.wire(via.node, target);
    world.run(world.now + 15_000);
    runUntil('db runs', () => cluster.ownerOf('db')?.holdsAny('db') === true);
    calm.endFaults();
  };
  for (const host of hosts) Object.assign(rack.switchOf(host), { kind: GUEST, mayBeSaved: true, hibernates: false });
  for (const order of ORDERS) {
    recover();
    const owner = cluster.ownerOf('db');
    const other = hosts.findLast((host) => host !== owner);
    ok(owner && other);
    const [{ node }, { node: via }] = order === 'miswired' ? [other, owner] : [owner, other];
    if (order === 'miswired') rack.wire(via, other, 'spare-machine');
    world.run(world.now + 2_000);
    raceNextOrder(faults, rack, races);
    if (order === 'lost') owner.hang(() => true);
    const fence = () => coordinator.act({ type: 'node-fence', node, via, operation: cluster.operation() });
    runUntil('an order is issued', order === 'lost' ? () => rack.referee.onOrder === undefined : fence);
    world.run(world.now + 20_000);
  }
  recover();
}

for (const [index, race] of Object.keys(RACES).entries())
  test(`fencing is safe if ${race}`, async () => {
    for (let round = 0; round < SEEDS; round++)
      await outsideOfMicrotasks(() => {
        const seed = 1_000 * index + round;
        const cluster = new Cluster({ seed, plain: true, power: true, record: true, document });
        const { world } = cluster;
        const others = Array.from({ length: round % 3 }, () => world.random.pick(Object.keys(RACES)));
        try {
          play(cluster, [race, ...others]);
        } catch (error) {
          if (!(error instanceof Violation)) throw error;
          fail(`${world.timeline}\nseed ${seed}: ${error.message}`);
        }
        ok((world.counts.get(`power race: ${race}`) ?? 0) >= ORDERS.length);
      });
  });
