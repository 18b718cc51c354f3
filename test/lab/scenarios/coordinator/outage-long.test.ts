/**
 * A long coordinator outage: each standby reboots in turn, one stays off, and no client notices.
 * Covers: node-agent/leases/keeper/abstentions
 */
import { equal } from 'node:assert/strict';
import { monotonicMs } from '../../index.ts';
import { backAsBefore, goesOnWithout, livesOnPromises, runsOnlyOn, safe, served, Watch } from '../outage-steps.ts';
import { clusterTest, lasting, names, runningOnAlice } from '../steps.ts';

const OUTAGE_MS = 60_000 * Number(process.env.HOLDFAST_OUTAGE_MINUTES ?? '2');

clusterTest(
  `the coordinator is away for ${OUTAGE_MS / 60_000} minutes, each standby is rebooted in turn, one stays off: no client request fails`,
  { ...served(), timeoutMs: OUTAGE_MS + 200_000 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    const [bob, carol] = [cluster.host('bob'), cluster.host('carol')];
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await lasting(5_000, 'the client’s baseline');
    await watch.unnoticed(t, 'the outage', 'alice', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      const sinceMs = monotonicMs();
      await livesOnPromises(alice);
      await goesOnWithout(alice, names.slice(1));
      for (const standby of [bob, carol]) {
        await lasting(OUTAGE_MS / 6, 'the outage');
        await standby.reboot();
      }
      await lasting(OUTAGE_MS / 6, 'the outage');
      await carol.powerCut();
      await lasting(Math.max(0, OUTAGE_MS - (monotonicMs() - sinceMs)), 'the rest of the outage');
      await runsOnlyOn(cluster, 'alice');
      await backAsBefore(cluster, 'alice', 1);
      await carol.boot();
      await cluster.healthy();
      await safe(cluster);
    });
    equal((await watch.client.nextAnswer(5_000)).text, 'alice');
    await watch.stop();
  },
);
