/**
 * `lease: auto` with real agents and a coordinator in the LAN. Needs an idle machine.
 * Covers: worker/decide/leases/auto-lease worker/decide/leases/auto-demand node-agent/agent/latency node-agent/leases/keeper/pace
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { AGENT_RESTART_MS, AUTO_TIMINGS, type LeaseTiming, takeoverWaitMs } from '../../../../schemas/lease-timing.ts';
import { type Cluster, documentOf, everyEvent, monotonicMs, resources, signalAll, until } from '../../index.ts';
import { clusterTest, lasting, names, pidsOf, runningOnAlice, step, webClient } from '../steps.ts';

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

/** The lease and its cause, once every agent has reported its delays. */
const measuredLease = (cluster: Cluster) =>
  until(
    async () => {
      const { autoLease } = await cluster.status();
      return autoLease?.cause.by !== 'measuring' && autoLease;
    },
    { deadlineMs: 30_000, what: 'the choice of `lease: auto`' },
  );

/** The shortest lease that the agents' starts allow: 1.4 s if each took at most 270 ms, which a slow machine misses. */
async function shortestLease(cluster: Cluster, t: TestContext): Promise<LeaseTiming> {
  // status does not show whether an agent has measured its planning cost, which is part of its start time
  await measuredLease(cluster);
  await lasting(1_000, 'the agents to measure their planning cost');
  const { leaseMs, cause } = await measuredLease(cluster);
  t.diagnostic(`lease of ${leaseMs} ms: ${JSON.stringify(cause)}`);
  match(cause.by, /^(shortest|slow-start)$/);
  const timing = cause.by === 'shortest' ? AUTO_TIMINGS[0] : AUTO_TIMINGS[1];
  equal(leaseMs, timing.leaseMs);
  return timing;
}

clusterTest(
  '`lease: auto` takes the shortest lease, and adapts it without stopping the group',
  { document, services: ['server'], timeoutMs: 360_000 },
  async (cluster, t) => {
    const { product, lab } = cluster;
    const alice = await runningOnAlice(cluster);
    await shortestLease(cluster, t);
    match(await product.mustCli(['status']), /lease \(auto\): (1\.4s, the shortest|2\.3s, .*start)/);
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
        await shortestLease(cluster, t);
      }
    });

    await step(t, 'the coordinator restarts, and no node is lost', async () => {
      await product.restartCoordinator();
      await shortestLease(cluster, t);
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
      await product.restartCoordinator();
      const { leaseMs, coordinatorMarginMs } = await shortestLease(cluster, t);
      await lasting(5_000, 'the longer deadlines');
      await alice.powerCut();
      await cluster.settled('running', { on: 'bob' });
      const expiry = await cluster.event('group.lease-expired', { group: 'web' });
      equal(expiry.params?.forMs, takeoverWaitMs(leaseMs, coordinatorMarginMs));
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
