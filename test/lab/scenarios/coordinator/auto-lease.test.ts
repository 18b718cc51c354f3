/**
 * `lease: auto` with real agents and a coordinator in the LAN. Needs an idle machine.
 * Covers: worker/decide/leases/auto-lease worker/decide/leases/auto-demand node-agent/agent/latency node-agent/leases/keeper/pace
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { AGENT_RESTART_MS } from '../../../../schemas/lease-timing.ts';
import { type Cluster, documentOf, everyEvent, monotonicMs, resources, signalAll, until } from '../../index.ts';
import { clusterTest, lasting, names, pidsOf, restartAgent, runningOnAlice, step, webClient } from '../steps.ts';

const document = documentOf(names, [resources.vip, resources.server], { lease: 'auto' });

const chosen = (cluster: Cluster, leaseMs: number) =>
  until(
    async () => {
      const { autoLease } = await cluster.status();
      if (autoLease?.leaseMs !== leaseMs || autoLease.cause.by === 'measuring')
        throw new Error(JSON.stringify(autoLease));
      return autoLease.cause;
    },
    { deadlineMs: 30_000, what: `a lease of ${leaseMs} ms` },
  );

async function restartCoordinator({ product }: Cluster): Promise<void> {
  await product.stopCoordinator();
  await product.startCoordinator();
}

/**
 * Waits for the shortest lease. It requires every agent to have started within 270 ms, which an idle machine can miss.
 * Such an agent is restarted, and so is the coordinator, which would otherwise keep the longer lease for five minutes.
 */
const shortestLease = (cluster: Cluster) =>
  until(
    async () => {
      const { autoLease } = await cluster.status();
      if (autoLease?.cause.by === 'slow-start') {
        await restartAgent(cluster, cluster.host(autoLease.cause.node));
        await lasting(3_000, 'the new agent’s delays');
        await restartCoordinator(cluster);
      }
      if (autoLease?.cause.by !== 'shortest') throw new Error(JSON.stringify(autoLease));
      await lasting(1_000, 'the agents to measure their planning cost again');
      return (await cluster.status()).autoLease?.leaseMs === 1_400;
    },
    { deadlineMs: 60_000, what: 'the shortest lease' },
  );

clusterTest(
  '`lease: auto` takes the shortest lease, and adapts it without stopping the group',
  { document, services: ['server'], timeoutMs: 240_000 },
  async (cluster, t) => {
    const { product, lab } = cluster;
    const alice = await runningOnAlice(cluster);
    await shortestLease(cluster);
    match(await product.mustCli(['status']), /lease \(auto\): 1\.4s, the shortest/);
    const processes = pidsOf(alice, 'nginx');
    const client = await webClient(cluster);
    const isUndisturbed = async () => {
      await cluster.healthy();
      deepEqual(pidsOf(alice, 'nginx'), processes);
      equal((await cluster.why()).epoch, 1);
      deepEqual(client.failures.slice(0, 3), []);
    };
    const losses = async () =>
      (await everyEvent(cluster)).filter(({ kind }) => kind === 'node.lost' || kind === 'group.lease-expired');
    const stallCoordinator = async (ms: number) => {
      const pids = lab.arbiter.processes().filter((pid) => pid !== lab.arbiter.initPid);
      signalAll(pids, 'SIGSTOP');
      await lasting(ms, 'the stall');
      signalAll(pids, 'SIGCONT');
    };

    await step(t, 'the agents of a voter and of the owner crash', async () => {
      for (const name of ['bob', 'alice']) {
        const agent = product.agent(cluster.host(name));
        await agent.stop('SIGKILL');
        const sinceMs = monotonicMs();
        await lasting(AGENT_RESTART_MS, 'systemd’s delay');
        await agent.start();
        await cluster.heard(name, sinceMs);
        await lasting(3_000, 'two leases');
        await isUndisturbed();
      }
    });

    await step(t, 'the coordinator restarts, and no node is lost', async () => {
      await restartCoordinator(cluster);
      await shortestLease(cluster);
      await isUndisturbed();
      deepEqual(await losses(), []);
    });

    await step(t, 'a stall of the coordinator lengthens the lease to `default`, and no node is lost', async () => {
      await stallCoordinator(2_000);
      equal((await chosen(cluster, 4_000)).by, 'late-reply');
      await isUndisturbed();
      deepEqual(await losses(), []);
    });

    await step(t, 'the owner loses power under the shortest lease', async () => {
      await lasting(8_000, 'seven quick replies');
      await restartCoordinator(cluster);
      await shortestLease(cluster);
      await lasting(5_000, 'the longer deadlines');
      await alice.powerCut();
      await cluster.settled('running', { on: 'bob' });
      equal((await cluster.event('group.lease-expired', { group: 'web' })).params?.forMs, 1_463);
    });

    await step(t, 'replies that stay slow lengthen it further', async () => {
      await alice.boot();
      await cluster.healthy();
      const isLonger = async () => {
        for (let stall = 0; stall < 8; stall++) {
          await stallCoordinator(1_800);
          await lasting(50, 'the replies');
        }
        return ((await cluster.status()).autoLease?.leaseMs ?? 0) > 4_000;
      };
      await until(isLonger, { deadlineMs: 60_000, what: 'a lease above `default`' });
      equal((await cluster.why()).epoch, 2);
    });
    await client.stop();
  },
);
