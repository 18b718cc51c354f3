/**
 * A drill predicts the effect of a coordinator outage without downtime: a client polls every 20 ms while a voter's LAN
 * is cut.
 * Covers: worker/decide/operations/drill node-agent/leases/keeper/drill node-agent/agent/tasks cli/commands/drill cli/text/drill
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import type { Operation } from '../../../../schemas/api/api.ts';
import { ABSTAIN_AFTER_MS, PEER_PORT } from '../../../../schemas/limits.ts';
import { type Cluster, type Host, monotonicMs } from '../../index.ts';
import {
  backAsBefore,
  goesOnWithout,
  leaseMs,
  renewMs,
  SETTLED_MS,
  safe,
  served,
  stopsInTime,
  Watch,
} from '../outage-steps.ts';
import { clusterTest, lasting, restartAgent, runningOnAlice, stateDir } from '../steps.ts';

/** A drill that ends before voters would abstain. */
const SHORT_MS = 15_000;

/** Begins a drill, does `meanwhile` when it is under way, and waits for the result. */
async function drill(cluster: Cluster, meanwhile: (begun: Operation) => Promise<void>, forMs = SHORT_MS) {
  const { product } = cluster;
  const begun = JSON.parse(
    await product.mustCli(['drill', 'coordinator', '--for', `${forMs}ms`, '--wait', '0s', '--json']),
  ) as Operation;
  await meanwhile(begun);
  const { code, stdout } = await product.cli(['op', 'wait', begun.id, '--wait', '60s', '--json'], {
    deadlineMs: 90_000,
  });
  return { code, operation: JSON.parse(stdout) as Operation };
}

/** Makes the node accept promise requests only on its LAN, so that cutting that cable blocks its promises. */
async function onlyByLan(cluster: Cluster, host: Host): Promise<void> {
  const file = `${stateDir}/node.json`;
  const node = JSON.parse(await host.readFile(file)) as object;
  await host.writeFile(
    file,
    JSON.stringify({ ...node, lan: { address: host.address('lan'), port: PEER_PORT } }),
    0o600,
  );
  await restartAgent(cluster, host);
}

clusterTest(
  'a drill finds the groups that an outage of the coordinator would stop, no client notices it, and then a real outage does just that',
  { ...served(), timeoutMs: 400_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const carol = cluster.host('carol');
    await onlyByLan(cluster, carol);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    const { epoch } = (await cluster.status()).groups.web ?? {};
    const cutAfter = async (ms: number) => {
      await lasting(ms, 'the time until the fault');
      await carol.cut('lan');
    };

    await watch.unnoticed(t, 'a drill of a healthy cluster', 'alice', async () => {
      const { code, operation } = await drill(cluster, async ({ id }) => {
        const another = await cluster.product.cli(['drill', 'coordinator']);
        equal(another.code, 1);
        match(another.stderr, new RegExp(`a drill is under way, ${id}`));
      });
      deepEqual([code, operation.state, operation.drill?.groups.web?.verdict], [0, 'succeeded', 'goes-on']);
    });

    await watch.unnoticed(t, 'a drill in which a voter is cut off before it would abstain', 'alice', async () => {
      const { code, operation } = await drill(cluster, () => cutAfter(5 * renewMs));
      deepEqual([code, operation.drill?.groups.web?.verdict], [3, 'stops'], operation.progress);
    });
    await carol.mend('lan');
    await safe(cluster);

    await watch.unnoticed(t, 'a drill in which a voter is cut off after it would abstain', 'alice', async () => {
      const cutMs = ABSTAIN_AFTER_MS + 5 * renewMs;
      const { code, operation } = await drill(cluster, () => cutAfter(cutMs), cutMs + 2 * leaseMs);
      deepEqual([code, operation.drill?.groups.web?.verdict], [0, 'goes-on'], operation.progress);
    });

    await watch.unnoticed(t, 'a drill while a voter is cut off', 'alice', async () => {
      const { code, operation } = await drill(cluster, async () => {});
      const { verdict, reason } = operation.drill?.groups.web ?? {};
      deepEqual([code, verdict, reason], [3, 'stops', 'carol gave no promise']);
      t.diagnostic(operation.progress);
      const shown = await cluster.product.mustCli(['op', 'show', operation.id]);
      match(shown, /STOPS: 1 of 1 group would have stopped: web/);
      match(shown, /a voter that is lost in the 30s before the outage, or in its first 3\d[.\d]*s, stops its groups/);
      match(
        await cluster.product.cli(['doctor']).then(({ stdout }) => stdout),
        /the last one, .*web would have stopped/,
      );
    });
    await carol.mend('lan');
    await safe(cluster);

    await watch.unnoticed(t, 'a drill through which agents and coordinator restart', 'alice', async () => {
      const { code, operation } = await drill(cluster, async () => {
        await lasting(2 * renewMs, 'the agents to have begun');
        await cluster.product.stopCoordinator('SIGKILL');
        await backAsBefore(cluster, 'alice', epoch ?? 0);
        await safe(cluster);
        await restartAgent(cluster, alice);
      });
      deepEqual([code, operation.drill?.groups.web?.verdict], [0, 'goes-on']);
    });

    const { web } = (await cluster.status()).groups;
    deepEqual([web?.owner, web?.epoch], ['alice', epoch], 'the same owner in the same epoch');

    // and now without the coordinator
    await safe(cluster);
    await watch.unnoticed(t, 'an outage in which a voter is cut off after it has abstained', 'alice', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await goesOnWithout(alice, ['carol']);
      await carol.cut('lan');
      await lasting(SETTLED_MS, 'two takeovers');
      await backAsBefore(cluster, 'alice', epoch ?? 0);
    });
    await carol.mend('lan');
    await lasting(SETTLED_MS, 'the voter to be needed again');
    await carol.cut('lan');
    await lasting(leaseMs, 'its last promise to end');
    const sinceMs = monotonicMs();
    await cluster.product.stopCoordinator('SIGKILL');
    t.diagnostic(
      `an outage while a voter is cut off: stopped after ${(await stopsInTime(cluster, alice, sinceMs)).toFixed(0)} ms`,
    );
    await carol.mend('lan');
    await cluster.product.startCoordinator();
    await cluster.settled('running', { deadlineMs: 30_000 });
    await watch.stop();
  },
);
