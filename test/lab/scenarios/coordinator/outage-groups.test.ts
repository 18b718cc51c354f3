/**
 * Two nodes own many groups each during a coordinator outage. Each abstains from the other's groups, and a lost node's
 * groups wait for that node alone. A group that requires the uplink stops, and restarts automatically.
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/abstentions schemas/wire/peer
 */
import { deepEqual, equal } from 'node:assert/strict';
import { type Cluster, until, VIP } from '../../index.ts';
import { goesOnWithout, livesOnPromises, SETTLED_MS, safe, served, Watch } from '../outage-steps.ts';
import { backAndReady, clusterTest, lasting, step } from '../steps.ts';

const [two, MANY] = [['alice', 'bob'], 40];
const addressOf = (index: number) => `192.0.2.${120 + index}`;
const mine = Array.from({ length: MANY }, (_, index) => ({
  name: `g${index}`,
  address: addressOf(index),
  on: index % 2 === 0 ? two : two.toReversed(),
}));
const UP = '192.0.2.110';
const document = `${served(two).document}  up: { on: [alice, bob], requires: uplink, resources: [{ vip: ${UP}/24 }] }
${mine.map(({ name, address, on }) => `  ${name}: { on: [${on.join(', ')}], resources: [{ vip: ${address}/24 }] }\n`).join('')}`;

const owned = (node: string) => mine.filter(({ on }) => on[0] === node);

/** The addresses of these groups are on this node, and nowhere else; with no node they are nowhere. */
function heldBy(cluster: Cluster, groups: readonly { address: string }[], node?: string): void {
  for (const { address } of groups)
    deepEqual(cluster.observer.holders(address), node === undefined ? [] : [node], address);
}

async function allRun(cluster: Cluster): Promise<void> {
  const running = async () => {
    const { groups } = await cluster.status();
    return Object.values(groups).every(({ state }) => state === 'running');
  };
  await until(running, { deadlineMs: 60_000, everyMs: 200, what: 'every group to run' });
}

clusterTest(
  'both nodes own many groups and one dies during an outage: the survivor’s groups keep running, and the others wait for their owner',
  { ...served(two), document, timeoutMs: 400_000 },
  async (cluster, t) => {
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    await allRun(cluster);
    for (const { name } of mine) await safe(cluster, name);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');

    await step(t, 'one node dies during the outage', async (t) => {
      await watch.unnoticed(t, 'half of the cluster gone', 'alice', async () => {
        await cluster.product.stopCoordinator('SIGKILL');
        await livesOnPromises(alice);
        for (const { name } of owned('alice')) await goesOnWithout(alice, ['bob'], name);
        for (const { name } of owned('bob')) await goesOnWithout(bob, ['alice'], name);
        deepEqual(cluster.observer.holders(UP), [], 'the group that requires the uplink has stopped');
        await bob.powerCut();
        await lasting(SETTLED_MS, 'two takeovers');
        heldBy(cluster, owned('alice'), 'alice');
        heldBy(cluster, owned('bob'));
      });
    });

    await step(
      t,
      'with the coordinator: the group that requires it runs again, those of the dead node wait',
      async (t) => {
        await watch.unnoticed(t, 'the return of the coordinator', 'alice', async () => {
          await cluster.product.startCoordinator();
          await cluster.settled('running', { group: 'up', on: 'alice', deadlineMs: 30_000 });
          await lasting(SETTLED_MS, 'two takeovers');
          heldBy(cluster, owned('alice'), 'alice');
          heldBy(cluster, owned('bob'));
          for (const { name } of owned('bob')) equal((await cluster.status()).groups[name]?.state, 'waiting');
        });
      },
    );

    await step(t, 'one confirm-dead frees all its groups, and the node returns idle', async (t) => {
      await watch.unnoticed(t, 'confirm-dead and the return of the node', 'alice', async () => {
        await cluster.product.mustCli(['confirm-dead', 'bob', '--accept-risk=not-really-off']);
        await allRun(cluster);
        heldBy(cluster, mine, 'alice');
        await bob.boot();
        await backAndReady(cluster, 'bob');
        await cluster.healthy();
        await lasting(SETTLED_MS, 'two takeovers');
        heldBy(cluster, mine, 'alice');
      });
      deepEqual(cluster.observer.holders(VIP), ['alice']);
    });
    await watch.stop();
  },
);
