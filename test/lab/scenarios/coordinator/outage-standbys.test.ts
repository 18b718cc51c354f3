/**
 * During a coordinator outage no fault of a standby affects clients, because the standbys have recorded their
 * abstentions (A1, A2). When the coordinator returns, normal operation resumes (A4), including failovers and outages.
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/abstentions node-agent/leases/keeper/promises node-agent/peers
 */
import { deepEqual, equal } from 'node:assert/strict';
import { type Cluster, type Host, monotonicMs, until, VIP } from '../../index.ts';
import {
  backAsBefore,
  goesOnWithout,
  livesOnPromises,
  localStatus,
  NO_DELAY,
  runsAbove,
  runsOnlyOn,
  SETTLED_MS,
  safe,
  served,
  takeoverMs,
  Watch,
} from '../outage-steps.ts';
import { backAndReady, clusterTest, guardPid, lasting, names, runningOnAlice, step } from '../steps.ts';

/** Waits until this host's agent has contact with the group's owner. */
async function waitForContact(host: Host, owner = 'alice'): Promise<void> {
  const hasContact = async () => {
    const contactAgeMs = (await localStatus(host))?.peersHeardMs[owner];
    return contactAgeMs !== undefined && contactAgeMs !== null && contactAgeMs < 5_000;
  };
  await until(hasContact, {
    deadlineMs: 30_000,
    everyMs: 100,
    what: `the agent of ${host.name} to have contact with ${owner}`,
  });
}

/** Maintenance actions and faults on an idle node. */
const faults: Readonly<Record<string, (cluster: Cluster, host: Host) => Promise<void>>> = {
  'is rebooted cleanly': async (_, host) => await host.reboot(),
  'loses power, and is off for longer than a takeover takes': async (_, host) => {
    await host.powerCut();
    await lasting(takeoverMs + 1_000, 'more than a takeover');
    await host.boot();
  },
  'gets a new agent, as by an upgrade': async (cluster, host) => {
    const agent = cluster.product.agent(host);
    await agent.stop('SIGTERM');
    await lasting(takeoverMs + 1_000, 'an upgrade that takes its time');
    await agent.start();
  },
  'loses its agent by SIGKILL': async (cluster, host) => cluster.product.agent(host).kill('SIGKILL'),
  'loses its guard': async (cluster, host) => {
    const { exits } = cluster.product.agent(host);
    const before = exits.length;
    process.kill(guardPid(host), 'SIGKILL');
    await until(() => exits.length > before, { deadlineMs: 20_000, what: 'its agent to end, and start another guard' });
  },
  'has its LAN cable out and in': async (_, host) => {
    await host.cut('lan');
    await lasting(takeoverMs + 1_000, 'more than a takeover');
    await host.mend('lan');
  },
};

for (const hosts of [['alice', 'bob'], names])
  clusterTest(
    `${hosts.length} nodes without the coordinator: standbys are rebooted, lose power, agent, guard and cable, at last all of them for good: no client notices; then everything is as before`,
    { ...served(hosts, hosts === names ? NO_DELAY : {}), timeoutMs: 500_000 },
    async (cluster, t) => {
      const alice = await runningOnAlice(cluster);
      const { product } = cluster;
      const others = hosts.filter((name) => name !== 'alice');
      await safe(cluster);
      const watch = await Watch.start(cluster);
      await lasting(5_000, 'the client’s baseline');
      await watch.unnoticed(t, 'the loss of the coordinator', 'alice', async () => {
        await product.stopCoordinator('SIGKILL');
        await livesOnPromises(alice);
        await goesOnWithout(alice, others);
      });

      for (const [index, [what, fault]] of Object.entries(faults).entries()) {
        const name = others[index % others.length] ?? '';
        await step(t, `${name} ${what}`, async (t) => {
          await watch.unnoticed(t, `${name} ${what}`, 'alice', async () => {
            await fault(cluster, cluster.host(name));
            await waitForContact(cluster.host(name));
            await lasting(takeoverMs + 1_000, 'more than a takeover, with everybody there');
          });
          await runsOnlyOn(cluster, 'alice');
        });
      }

      await step(t, 'the owner’s agent is restarted and killed, then all others lose power', async (t) => {
        await watch.unnoticed(t, 'the owner alone', 'alice', async () => {
          const agent = product.agent(alice);
          await agent.stop('SIGTERM');
          await agent.start();
          await livesOnPromises(alice);
          await goesOnWithout(alice, others);
          for (const name of others) await cluster.host(name).powerCut();
          await lasting(SETTLED_MS, 'two takeovers');
          // no peer is left to inform the new agent
          agent.kill('SIGKILL');
          await livesOnPromises(alice);
          await lasting(SETTLED_MS, 'two takeovers');
        });
        await runsOnlyOn(cluster, 'alice');
      });

      await step(
        t,
        'the coordinator returns, then the other nodes: the lease is renewed, and all vote again',
        async (t) => {
          await watch.unnoticed(t, 'the return', 'alice', async () => {
            await backAsBefore(cluster, 'alice', 1);
            for (const name of others) await cluster.host(name).boot();
            for (const name of others) await backAndReady(cluster, name);
            await cluster.healthy();
            const { voters } = await safe(cluster);
            deepEqual(voters.toSorted(), hosts.toSorted(), 'everybody votes again');
          });
        },
      );

      await step(t, 'the owner dies: normal failover', async (t) => {
        const cutMs = monotonicMs();
        await alice.powerCut();
        const next = await runsAbove(cluster, 1);
        const { answeredMs, text } = await watch.client.nextAnswer(10_000);
        equal(text, next);
        equal((await cluster.why()).lastGrant?.cause, 'lease-expired');
        t.diagnostic(`${next} answers ${(answeredMs - cutMs).toFixed(0)} ms after the power cut, or earlier`);
        await alice.boot();
        await backAndReady(cluster, 'alice');
        await cluster.healthy();
      });

      await step(t, 'the next outage, with another owner: the first one is rebooted', async (t) => {
        await safe(cluster);
        const { owner = '', epoch = 0 } = (await cluster.status()).groups.web ?? {};
        if (owner === null) throw new Error('the group has no owner');
        await watch.unnoticed(t, 'the second outage', owner, async () => {
          await product.stopCoordinator('SIGKILL');
          await livesOnPromises(cluster.host(owner));
          await goesOnWithout(
            cluster.host(owner),
            hosts.filter((name) => name !== owner),
          );
          await alice.reboot();
          await waitForContact(alice, owner);
          await lasting(takeoverMs + 1_000, 'more than a takeover');
          await backAsBefore(cluster, owner, epoch);
          await cluster.healthy();
          await safe(cluster);
        });
        await runsOnlyOn(cluster, owner);
        deepEqual(cluster.observer.holders(VIP), [owner]);
      });
      await watch.stop();
    },
  );
