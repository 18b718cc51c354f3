/** The coordinator dies and stays away for longer than a lease: while the nodes see each other, no client notices. */

import { backAsBefore, leaseMs, livesOnPromises, safe, served, Watch } from '../scenarios/outage-steps.ts';
import { clusterTest, lasting, runningOnAlice } from '../scenarios/steps.ts';

clusterTest(
  'the coordinator is killed, away for three leases, and back: no question of a client unanswered, the same owner in the same epoch',
  { ...served(), pollMs: 500 },
  async (cluster, t) => {
    const alice = await runningOnAlice(cluster);
    await safe(cluster);
    const watch = await Watch.start(cluster);
    await watch.unnoticed(t, 'the outage', 'alice', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await livesOnPromises(alice);
      await lasting(3 * leaseMs, 'the outage');
      await backAsBefore(cluster, 'alice', 1);
    });
    await watch.stop();
  },
);
