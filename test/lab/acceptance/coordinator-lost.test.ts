/** The coordinator is down for longer than a lease. While the nodes reach each other, no client notices. */

import { backAsBefore, leaseMs, livesOnPromises, safe, served, Watch } from '../scenarios/outage-steps.ts';
import { clusterTest, lasting, runningOnAlice } from '../scenarios/steps.ts';

clusterTest(
  'the coordinator is killed and is down for three leases: no client request fails, and owner and epoch are unchanged',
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
