/**
 * A paused group outlives the loss of its guard (O6), and the next guard protects it again.
 * Covers: node-agent/agent/guard-replacement packaging/holdfast
 */
import type { TestContext } from 'node:test';
import { type Cluster, signalAll, until } from '../../index.ts';
import { freezeAgent, installServerNodes } from '../../product/packaged-node.ts';
import { guardState, runsOnlyOn, SETTLED_MS, served, Watch } from '../outage-steps.ts';
import { clusterTest, guardPid, lasting, nothingLeft, pidsOf } from '../steps.ts';

const two = ['alice', 'bob'];

/** @param freeze makes the agent of alice hang. */
async function killGuardInPause(cluster: Cluster, t: TestContext, freeze: () => Promise<void>): Promise<void> {
  const { product } = cluster;
  const alice = cluster.host('alice');
  await cluster.settled('running', { on: 'alice', deadlineMs: 60_000 });
  await cluster.healthy('web', 20_000, two.length);
  const watch = await Watch.start(cluster);
  await watch.unnoticed(t, 'the loss of the guard', 'alice', async () => {
    await product.mustCli(['group', 'pause', 'web', '--reason', 'maintenance', '--for', '1h']);
    const killed = guardPid(alice);
    signalAll([killed], 'SIGKILL');
    const isReplaced = async () =>
      !pidsOf(alice, 'holdfast-guard').includes(killed) && /^group web /m.test(await guardState(alice));
    await until(isReplaced, { deadlineMs: 20_000, everyMs: 100, what: 'another guard to have the lease' });
    await lasting(SETTLED_MS, 'the pause to outlast the lease');
    await product.mustCli(['group', 'resume', 'web']);
    await cluster.healthy('web', 20_000, two.length);
  });
  await watch.stop();

  await freeze();
  await nothingLeft(cluster, alice);
  await runsOnlyOn(cluster, await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 }));
}

clusterTest(
  'the guard is killed during a pause: the service keeps running with the same PIDs, and afterwards the next guard fences it',
  served(two),
  (cluster, t) => killGuardInPause(cluster, t, () => cluster.product.agent(cluster.host('alice')).stop('SIGKILL')),
);

clusterTest(
  'the same under the systemd units of the package',
  { hosts: [], spare: two, init: 'systemd', document: null, timeoutMs: 180_000 },
  async (cluster, t) => {
    await installServerNodes([...cluster.lab.hosts.values()], cluster.lab.dir, cluster.product);
    await cluster.product.apply(served(two).document);
    await killGuardInPause(cluster, t, () => freezeAgent(cluster.host('alice')));
  },
);
