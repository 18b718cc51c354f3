/**
 * The two windows around an outage of the coordinator: voters abstain only after `outage.abstainAfter` (A1), and a lost voter is dropped only after its
 * timeout (C3).
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/outage-windows worker/decide/leases/voters messages/outage
 */
import { deepEqual, match } from 'node:assert/strict';
import { ABSTAIN_AFTER_MS, VOTER_LOST_MS } from '../../../../schemas/limits.ts';
import { type Cluster, until } from '../../index.ts';
import {
  backAsBefore,
  leaseMs,
  livesOnPromises,
  runsOnlyOn,
  SETTLED_MS,
  safe,
  served,
  Watch,
  waitForForecast,
} from '../outage-steps.ts';
import { clusterTest, lasting, runningOnAlice, step } from '../steps.ts';

const two = ['alice', 'bob'];
const MAIL = '192.0.2.99';

/** Waits until the client is answered by this node, and checks that no other node has anything of the group. */
async function failsOverTo(cluster: Cluster, { client }: Watch, node: string): Promise<void> {
  await until(() => client.lastAnswer?.text === node, { deadlineMs: 30_000, what: `${node} to answer the client` });
  await runsOnlyOn(cluster, node);
}

clusterTest(
  'the owner dies around a short outage of the coordinator: the group fails over without an operator',
  { ...served(two), timeoutMs: 180_000 },
  async (cluster, t) => {
    const { product } = cluster;
    const [alice, bob] = [await runningOnAlice(cluster), cluster.host('bob')];
    await safe(cluster);
    match(
      await product.mustCli(['status', 'web']),
      /if alice is lost in the first \S+, .* when the coordinator is back/,
    );
    const watch = await Watch.start(cluster);

    await step(t, 'just after a restart of the coordinator', async () => {
      await product.stopCoordinator();
      await livesOnPromises(alice);
      // alice must not reach the restarted coordinator, which would end any abstention
      await alice.cut('uplink');
      await product.startCoordinator();
      await alice.powerCut();
      await failsOverTo(cluster, watch, 'bob');
      await alice.boot();
      await cluster.healthy();
    });

    await step(t, 'two leases into an outage', async () => {
      await safe(cluster);
      await product.stopCoordinator('SIGKILL');
      await lasting(2 * leaseMs, 'the outage');
      await bob.powerCut();
      await product.startCoordinator();
      await failsOverTo(cluster, watch, 'alice');
    });
    await watch.stop();
  },
);

clusterTest(
  'abstainAfter: never: a node dies late in an outage; the group of which it is a voter stops, and with the coordinator its own fails over',
  {
    ...served(two),
    document: `${served(two, { abstainAfter: 'never' }).document}  mail: { on: [bob, alice], resources: [{ vip: ${MAIL}/24 }] }\n`,
    timeoutMs: 180_000,
  },
  async (cluster, t) => {
    const { product, observer } = cluster;
    const alice = await runningOnAlice(cluster);
    await cluster.settled('running', { group: 'mail', on: 'bob' });
    for (const group of ['web', 'mail']) await safe(cluster, group);
    match(await product.mustCli(['status', 'web']), /before the outage, or during it, stops the group/);
    const watch = await Watch.start(cluster);
    await watch.unnoticed(t, 'the outage', 'alice', async () => {
      await product.stopCoordinator('SIGKILL');
      await lasting(ABSTAIN_AFTER_MS + 2 * leaseMs, 'an outage longer than the default delay');
    });
    deepEqual(observer.holders(MAIL), ['bob']);

    await alice.powerCut();
    await until(() => observer.holders(MAIL).length === 0, { deadlineMs: 20_000, what: 'bob to stop mail' });
    await product.startCoordinator();
    await failsOverTo(cluster, watch, 'bob');
    await until(() => observer.holders(MAIL).includes('bob'), { deadlineMs: 20_000, what: 'bob to start mail again' });
    await watch.stop();
  },
);

clusterTest(
  'a standby’s cables are pulled, and the coordinator is switched off once that voter is dropped: no client notices',
  { ...served(), timeoutMs: 180_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await watch.unnoticed(t, 'a lost voter, then an outage', 'alice', async () => {
      await cluster.host('carol').cut();
      await waitForForecast(cluster, ({ survives }) => !survives, 'the warning that an outage would stop web');
      await waitForForecast(
        cluster,
        ({ survives, settling, voters }) => survives && settling !== true && !voters.includes('carol'),
        'carol to be dropped',
        { deadlineMs: VOTER_LOST_MS + 20_000 },
      );
      await cluster.lab.arbiter.powerCut();
      await livesOnPromises(alice);
      await lasting(SETTLED_MS, 'the outage');
      await runsOnlyOn(cluster, 'alice');
      await cluster.lab.arbiter.boot();
      await backAsBefore(cluster, 'alice', 1);
    });
    await watch.stop();
  },
);
