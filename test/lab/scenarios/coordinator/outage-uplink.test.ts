/**
 * Flapping uplinks, an owner that alone loses the coordinator, and a voter lost together with it. Some cases are
 * harmless and some cost a takeover, but none causes two owners (A1, A4, I7). Voters abstain without a delay, so that
 * every short outage begins and ends abstentions.
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/abstentions node-agent/leases/keeper/promises node-agent/link/transport
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { type Cluster, monotonicMs, until, VIP } from '../../index.ts';
import {
  backAsBefore,
  goesOnWithout,
  guardState,
  leaseMs,
  livesOnPromises,
  NO_DELAY,
  runsAbove,
  runsOnlyOn,
  SETTLED_MS,
  safe,
  served,
  takeoverMs,
  Watch,
} from '../outage-steps.ts';
import { backAndReady, clusterTest, lasting, names, pidsOf, runningOnAlice, step } from '../steps.ts';

/** How long a flapping uplink stays up, and then down. */
const FLAP_MS = 1_000 * Number(process.env.HOLDFAST_FLAP_SECONDS ?? '8');
const FLAPS = 2;

const flappingNodes: Readonly<Record<string, readonly string[]>> = {
  'the owner’s uplink': ['alice'],
  'the standbys’ uplinks': ['bob', 'carol'],
  'all uplinks': names,
};

clusterTest(
  'uplinks flap on any node without downtime, even if a standby reboots while they are down',
  { ...served(names, NO_DELAY), timeoutMs: 500_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');
    for (const [title, flapping] of Object.entries(flappingNodes))
      await step(t, title, async (t) => {
        await safe(cluster);
        await watch.unnoticed(t, `uplinks, ${title}`, 'alice', async () => {
          for (let round = 1; round <= FLAPS; round++) {
            for (const name of flapping) await cluster.host(name).cut('uplink');
            await lasting(FLAP_MS, 'the uplinks to stay down');
            for (const name of flapping) await cluster.host(name).mend('uplink');
            await lasting(FLAP_MS, 'the uplinks to stay up');
          }
          await cluster.settled('running', { on: 'alice' });
          await cluster.healthy();
          await safe(cluster);
        });
        equal((await cluster.status()).groups.web?.epoch, 1);
        await runsOnlyOn(cluster, 'alice');
      });

    await step(t, 'all uplinks, with a standby off each time they return', async (t) => {
      await safe(cluster);
      await watch.unnoticed(t, 'a standby rebooted in each outage', 'alice', async () => {
        for (const name of ['bob', 'carol', 'bob']) {
          for (const each of names) await cluster.host(each).cut('uplink');
          await livesOnPromises(alice);
          await goesOnWithout(alice, ['bob', 'carol']);
          const standby = cluster.host(name);
          await standby.powerCut();
          for (const each of names) if (each !== name) await cluster.host(each).mend('uplink');
          await lasting(takeoverMs + 1_000, 'more than a takeover without it');
          await standby.boot();
          await backAndReady(cluster, name);
          await cluster.healthy();
          await safe(cluster);
        }
      });
      await runsOnlyOn(cluster, 'alice');
    });
    await watch.stop();
  },
);

clusterTest(
  'only the owner loses the coordinator: no voter abstains, so its death causes a normal failover, and upgrading a standby’s agent is harmless',
  { ...served(names, NO_DELAY), timeoutMs: 300_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');

    await step(t, 'the owner continues on promises, and no voter abstains', async (t) => {
      await watch.unnoticed(t, 'uplink of the owner', 'alice', async () => {
        await alice.cut('uplink');
        await livesOnPromises(alice);
        await lasting(3 * leaseMs, 'time for abstentions');
        equal(/^group web .*~/m.test(await guardState(alice)), false, 'the owner relies on promises alone');
      });
    });

    await step(t, 'the agent of a standby is upgraded', async (t) => {
      await watch.unnoticed(t, 'an agent that exits cleanly', 'alice', async () => {
        const agent = cluster.product.agent(cluster.host('bob'));
        await agent.stop('SIGTERM');
        await lasting(takeoverMs + 1_000, 'an upgrade that takes its time');
        await agent.start();
        await backAndReady(cluster, 'bob');
        await lasting(leaseMs, 'a lease');
      });
      await runsOnlyOn(cluster, 'alice');
    });

    await step(t, 'the owner dies: failover without an operator', async (t) => {
      const cutMs = monotonicMs();
      await alice.powerCut();
      const next = await runsAbove(cluster, 1);
      equal((await watch.client.nextAnswer(10_000)).text, next);
      equal((await cluster.why()).lastGrant?.cause, 'lease-expired');
      t.diagnostic(`the client was without an answer for ${watch.client.longestGap(cutMs).toFixed(0)} ms`);
      await alice.boot();
      await backAndReady(cluster, 'alice');
    });
    await watch.stop();
  },
);

/**
 * Asserts that the owner either kept serving, or stopped by its deadline with no takeover. @returns the time until the
 * stop, or undefined.
 */
async function outlivedOrStopped(
  cluster: Cluster,
  watch: Watch,
  owner: string,
  faultMs: number,
): Promise<number | undefined> {
  await lasting(SETTLED_MS, 'two takeovers');
  const holdings = (await cluster.observer.holdings(VIP)).filter(({ toMs }) => toMs > faultMs);
  deepEqual([...new Set(holdings.map(({ host }) => host))], [owner], 'no other node held the address');
  const endMs = holdings.at(-1)?.toMs ?? Number.NaN;
  if (endMs === Number.POSITIVE_INFINITY) {
    deepEqual(watch.client.failures.filter(({ sentMs }) => sentMs >= faultMs).slice(0, 3), []);
    await runsOnlyOn(cluster, owner);
    return undefined;
  }
  ok(endMs - faultMs <= leaseMs + 500, `down by its deadline: ${endMs - faultMs} ms`);
  for (const name of names) deepEqual(pidsOf(cluster.host(name), 'nginx'), [], `nginx on ${name}`);
  return endMs - faultMs;
}

clusterTest(
  'a voter is lost in the first seconds of an outage: the owner keeps running or stops in time; after abstentions it keeps running',
  { ...served(names, NO_DELAY), timeoutMs: 400_000 },
  async (cluster, t) => {
    await runningOnAlice(cluster);
    const watch = await Watch.start(cluster);
    for (const afterMs of [0, 700, 1_400, undefined])
      await step(
        t,
        afterMs === undefined ? 'after the voters abstain' : `${afterMs} ms after the coordinator`,
        async (t) => {
          await cluster.healthy();
          const { voters } = await safe(cluster);
          const { owner: name, epoch = 0 } = (await cluster.status()).groups.web ?? {};
          const owner = name ?? '';
          const voter = cluster.host(voters.findLast((one) => one !== owner) ?? '');
          await cluster.product.stopCoordinator('SIGKILL');
          const goneMs = monotonicMs();
          if (afterMs === undefined) await goesOnWithout(cluster.host(owner), [voter.name]);
          else
            await until(() => monotonicMs() - goneMs >= afterMs, {
              deadlineMs: 10_000,
              everyMs: 2,
              what: 'the moment',
            });
          const faultMs = monotonicMs();
          await voter.powerCut();
          const stoppedMs = await outlivedOrStopped(cluster, watch, owner, faultMs);
          const later = `lost ${(faultMs - goneMs).toFixed(0)} ms after the coordinator`;
          t.diagnostic(
            `${later}: ${stoppedMs === undefined ? 'nobody noticed' : `stopped after ${stoppedMs.toFixed(0)} ms`}`,
          );
          if (afterMs === undefined) equal(stoppedMs, undefined, 'nobody notices');
          if (stoppedMs === undefined) await backAsBefore(cluster, owner, epoch);
          else {
            await cluster.product.startCoordinator();
            equal((await watch.client.nextAnswer(30_000)).text, await runsAbove(cluster, epoch));
          }
          await voter.boot();
          await backAndReady(cluster, voter.name);
        },
      );
    await watch.stop();
  },
);

clusterTest(
  'the coordinator is back for a moment only, and a voter is lost in it: the owner keeps running, or stops in time, and nobody else starts',
  { ...served(names, NO_DELAY), timeoutMs: 400_000 },
  async (cluster, t) => {
    await runningOnAlice(cluster);
    const watch = await Watch.start(cluster);
    for (const backMs of [0, 400, 1_200, 3_000])
      await step(t, `back for ${backMs} ms`, async (t) => {
        await cluster.healthy();
        const { voters } = await safe(cluster);
        const { owner: name, epoch = 0 } = (await cluster.status()).groups.web ?? {};
        const owner = name ?? '';
        const others = voters.filter((one) => one !== owner);
        await cluster.product.stopCoordinator('SIGKILL');
        await goesOnWithout(cluster.host(owner), others);
        await cluster.product.startCoordinator();
        await lasting(backMs, 'the moment');
        const faultMs = monotonicMs();
        const voter = cluster.host(others[0] ?? '');
        await voter.powerCut();
        await cluster.product.stopCoordinator('SIGKILL');
        const stoppedMs = await outlivedOrStopped(cluster, watch, owner, faultMs);
        t.diagnostic(stoppedMs === undefined ? 'nobody noticed' : `stopped after ${stoppedMs.toFixed(0)} ms`);
        await cluster.product.startCoordinator();
        if (stoppedMs === undefined) await cluster.settled('running', { on: owner });
        else equal((await watch.client.nextAnswer(30_000)).text, await runsAbove(cluster, epoch));
        await voter.boot();
        await backAndReady(cluster, voter.name);
      });
    await watch.stop();
  },
);
