/**
 * Coordinator outages of any length. While a group's voters reach each other, it keeps running on their promises
 * (protocol.md O2, P1, P3), with the same owner and epoch. Promises continue across restarts of agents and voters.
 * Covers: node-agent/leases/keeper/promises node-agent/peers worker/decide/leases/voters worker/decide/status/outage node-agent/peers/lan
 */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { ABSTAIN_AFTER_MS } from '../../../../schemas/limits.ts';
import { Client, type Cluster, type Host, signalAll, until, VIP } from '../../index.ts';
import {
  backAsBefore,
  goesOnWithout,
  guardState,
  livesOnPromises,
  localStatus,
  safe,
  served,
  Watch,
} from '../outage-steps.ts';
import { clusterTest, lasting, runningOnAlice, stateDir, step } from '../steps.ts';

/** How long the coordinator stays away in the first scenario. */
const AWAY_MS = 60_000;

/** The distinct kinds of events after `seq`, sorted. */
async function kindsSince(cluster: Cluster, seq: number): Promise<string[]> {
  const kinds = (await cluster.events()).filter((event) => event.seq > seq).map(({ kind }) => kind);
  return [...new Set(kinds)].toSorted();
}

const lastSeq = async (cluster: Cluster) => (await cluster.events()).at(-1)?.seq ?? 0;

/** The promises that a host's guard holds, as `web epoch owner`. */
async function promisesOf(host: Host): Promise<string[]> {
  const state = await guardState(host);
  return [...state.matchAll(/^promise (\S+) (\d+) \d+ (\S+)$/gm)].map((found) => found.slice(1).join(' '));
}

/** Ends the agent, which its unit restarts, and waits until the new agent has contact with this peer. */
async function restartUntilContact(cluster: Cluster, host: Host, peer: string, end: () => void): Promise<void> {
  const { exits } = cluster.product.agent(host);
  const before = exits.length;
  end();
  const hasContact = async () => {
    if (exits.length === before) return false;
    const contactAgeMs = (await localStatus(host))?.peersHeardMs[peer];
    return contactAgeMs !== undefined && contactAgeMs !== null && contactAgeMs < 5_000;
  };
  await until(hasContact, {
    deadlineMs: 20_000,
    everyMs: 100,
    what: `the next agent of ${host.name} to have contact with ${peer}`,
  });
}

clusterTest(
  'the coordinator is away for minutes, hangs, or loses its machine: nobody notices, and everything is as before when it is back',
  { ...served(), timeoutMs: 260_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const { product } = cluster;
    const { arbiter } = cluster.lab;
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(15_000, 'the client’s baseline');

    await step(t, 'killed, and away for a minute', async (t) => {
      const since = await lastSeq(cluster);
      await watch.unnoticed(t, 'the outage', 'alice', async () => {
        await product.stopCoordinator('SIGKILL');
        await livesOnPromises(alice);
        await goesOnWithout(alice, ['bob', 'carol']);
        const reported = await alice.exec([product.binary, 'status', '--state-dir', stateDir], {
          env: { HOLDFAST_URL: product.url, HOLDFAST_CLUSTER: 'lab', HOLDFAST_TOKEN: 'nobody-is-asked-for-it' },
        });
        equal(reported.code, 69, reported.stderr);
        match(reported.stdout, /web keeps running even without bob, carol/);
        await lasting(AWAY_MS - ABSTAIN_AFTER_MS, 'the rest of the outage');
        await backAsBefore(cluster, 'alice', 1);
        await cluster.healthy();
      });
      for (const node of ['alice', 'bob', 'carol'])
        match(
          (await cluster.event('agent.coordinator-reachable', { node })).detail,
          /had not answered for \d{5,} ms/,
          'longer than a lease',
        );
      match((await cluster.event('agent.lives-on-promises', { node: 'alice', group: 'web' })).detail, /bob, carol/);
      // nodes that report one after the other may make the group appear degraded for a moment
      const reported = (await kindsSince(cluster, since)).filter((kind) => !/^group\.(degraded|running)$/.test(kind));
      deepEqual(reported, ['agent.coordinator-reachable', 'agent.lives-on-promises', 'coordinator.started']);
      await safe(cluster);
    });

    await step(t, 'the coordinator hangs: it accepts connections and never replies', async (t) => {
      const since = await lastSeq(cluster);
      await watch.unnoticed(t, 'the hang', 'alice', async () => {
        const pids = arbiter.processes().filter((pid) => pid !== arbiter.initPid);
        signalAll(pids, 'SIGSTOP');
        await livesOnPromises(alice);
        await lasting(6_000, 'the hang');
        signalAll(pids, 'SIGCONT');
        await cluster.settled('running', { on: 'alice' });
        await cluster.healthy();
      });
      equal((await cluster.status()).groups.web?.epoch, 1);
      const kinds = await kindsSince(cluster, since);
      for (const kind of ['group.granted', 'group.released', 'agent.lease-lost'] as const) ok(!kinds.includes(kind));
      await safe(cluster);
    });

    await step(t, 'the coordinator’s machine loses power', async (t) => {
      const since = await lastSeq(cluster);
      await watch.unnoticed(t, 'the loss of the machine', 'alice', async () => {
        await arbiter.powerCut();
        await livesOnPromises(alice);
        await lasting(6_000, 'more than a lease');
        await arbiter.boot();
        await backAsBefore(cluster, 'alice', 1);
        await cluster.healthy();
      });
      const kinds = await kindsSince(cluster, since);
      for (const kind of ['group.granted', 'group.released', 'agent.lease-lost'] as const) ok(!kinds.includes(kind));
    });
    await watch.stop();
  },
);

clusterTest(
  'during an outage agents are upgraded under load: services keep running, and nobody starts a second instance',
  { ...served(), timeoutMs: 240_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const bob = cluster.host('bob');
    const { product } = cluster;
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');
    const incarnation = (await localStatus(alice))?.incarnation;
    await product.stopCoordinator('SIGKILL');
    await livesOnPromises(alice);

    await step(t, 'the owner’s agent is restarted under load, by SIGTERM and by SIGKILL', async (t) => {
      // adds load, but not so much that an agent's start outlasts its remaining lease (2.5 s)
      const load = await Client.start(cluster.lab.client, { kind: 'http', address: VIP, everyMs: 4 });
      await watch.unnoticed(t, 'two restarts of the owner’s agent', 'alice', async () => {
        for (const signal of ['SIGTERM', 'SIGKILL'] as const) {
          await restartUntilContact(cluster, alice, 'bob', () => product.agent(alice).kill(signal));
          await livesOnPromises(alice);
          await lasting(5_000, 'more than a lease');
        }
      });
      await load.stop();
      deepEqual(load.failures.slice(0, 3), []);
      equal((await localStatus(alice))?.incarnation, incarnation, 'the same incarnation continues');
    });

    await step(
      t,
      'a voter’s agent is restarted: its guard keeps the promise, and the next agent gives more',
      async (t) => {
        await watch.unnoticed(t, 'a restart of a voter’s agent', 'alice', async () => {
          const agent = product.agent(bob);
          await agent.stop('SIGTERM');
          deepEqual(await promisesOf(bob), ['web 1 alice'], 'kept by the guard while no agent runs');
          await agent.start();
          await lasting(6_000, 'more than a lease');
          deepEqual(await promisesOf(bob), ['web 1 alice']);
        });
      },
    );

    await step(t, 'the coordinator is back: as before', async (t) => {
      await watch.unnoticed(t, 'the return', 'alice', async () => {
        await backAsBefore(cluster, 'alice', 1);
        await cluster.healthy();
        await safe(cluster);
      });
    });
    await watch.stop();
  },
);
