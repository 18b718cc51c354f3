/**
 * One node leaves with its group running, and the other stays a member.
 * Covers: node-agent/agent/leave.ts node-agent/agent/abandonment.ts cli/commands/leave.ts node-agent/link/report-once.ts
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { type Cluster, type Host, until } from '../../index.ts';
import { installServerNodes } from '../../product/packaged-node.ts';
import { runsOnlyOn, SETTLED_MS, served, Watch } from '../outage-steps.ts';
import { clusterTest, lasting, pidsOf, step } from '../steps.ts';

const two = ['alice', 'bob'];
const PAUSE_MS = 2 * 86_400_000;

const leave = (host: Host, ...words: readonly string[]) => host.exec(['holdfast', 'leave', ...words]);
const isAgentActive = async (host: Host) => (await host.exec(['systemctl', 'is-active', 'holdfast'])).code === 0;

async function pause({ product }: Cluster): Promise<void> {
  await product.mustCli(['group', 'pause', 'web', '--reason', 'leave', '--for', `${PAUSE_MS}ms`]);
}

const options = {
  hosts: [],
  spare: two,
  init: 'systemd',
  document: null,
  testHooks: true,
  timeoutMs: 240_000,
} as const;

/** Two packaged nodes, with the group on alice. */
async function serve(cluster: Cluster): Promise<Watch> {
  await installServerNodes([...cluster.lab.hosts.values()], cluster.lab.dir, cluster.product);
  await cluster.product.apply(served(two).document);
  await cluster.settled('running', { on: 'alice', deadlineMs: 60_000 });
  await cluster.healthy('web', 20_000, two.length);
  return await Watch.start(cluster);
}

clusterTest('without the coordinator leave is refused, and the node stays a member', options, async (cluster, t) => {
  const { product } = cluster;
  const alice = cluster.host('alice');
  const watch = await serve(cluster);
  await watch.unnoticed(t, 'the refusal', 'alice', async () => {
    await pause(cluster);
    await product.stopCoordinator();
    const { code, signal, stderr } = await leave(alice);
    deepEqual({ code, signal }, { code: 1, signal: null });
    match(stderr, /the coordinator .*web .*nothing was changed/);
    match(stderr, /--accept-risk=may-run-twice/);
    equal(await isAgentActive(alice), true);
    await product.startCoordinator();
    await product.mustCli(['group', 'resume', 'web']);
    await cluster.healthy('web', 30_000, two.length);
  });
  await watch.stop();
});

clusterTest(
  'a node leaves with its group running: nobody starts a second instance when the pause ends',
  options,
  async (cluster, t) => {
    const { product } = cluster;
    const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
    const watch = await serve(cluster);

    // Only the coordinator's clock can be shifted. The simulator also lets the pause pass on the clocks of the nodes.
    await step(t, 'the pause ends after the node has left, and after a restart of the coordinator', async (t) => {
      await watch.unnoticed(t, 'the end of the pause', 'alice', async () => {
        await pause(cluster);
        const { code, stderr } = await leave(alice);
        equal(code, 0, stderr);
        deepEqual([await isAgentActive(alice), pidsOf(alice, 'holdfast-guard')], [false, []]);
        await product.restartCoordinator('SIGKILL');
        await product.shiftClock(2 * PAUSE_MS);
        await until(async () => (await cluster.status()).groups.web?.paused == null, {
          deadlineMs: 20_000,
          everyMs: 200,
          what: 'the pause to end',
        });
        await lasting(SETTLED_MS, 'two takeovers');
        await runsOnlyOn(cluster, 'alice');
        t.diagnostic(await product.mustCli(['status']));
      });
    });

    await step(t, 'the node is switched off and confirmed dead: the other node takes over', async () => {
      await alice.powerCut();
      await product.mustCli(['confirm-dead', 'alice', '--accept-risk=not-really-off']);
      await cluster.settled('running', { on: 'bob', deadlineMs: 30_000 });
      equal((await watch.client.nextAnswer(10_000)).text, 'bob');
    });

    await step(t, 'with the risk accepted a node leaves without the coordinator', async (t) => {
      await watch.unnoticed(t, 'the forced leave', 'bob', async () => {
        await pause(cluster);
        await product.stopCoordinator();
        const { code, stdout, stderr } = await leave(bob, '--accept-risk=may-run-twice');
        equal(code, 0, stderr);
        match(stdout, /warning: the coordinator .*second copy/);
        equal(await isAgentActive(bob), false);
      });
      await product.startCoordinator();
    });
    await watch.stop();
  },
);
