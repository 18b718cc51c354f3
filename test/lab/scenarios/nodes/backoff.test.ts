/**
 * A proxy counts the requests of agents whose node was removed or whose cluster was deleted.
 * Covers: node-agent/link/backoff node-agent/link/transport worker/routes/agent worker/registry/object
 */
import { match, ok } from 'node:assert/strict';
import { assertNeverTwo, until } from '../../index.ts';
import { served } from '../outage-steps.ts';
import { modeFile, proxy } from '../proxy-steps.ts';
import { clusterTest, lasting, runningOnAlice, stateDir, step } from '../steps.ts';

clusterTest(
  'rejected agents back off, and a rejoin ends the backoff at once',
  { ...served(), front: proxy, timeoutMs: 400_000, check: assertNeverTwo },
  async (cluster, t) => {
    const { lab, product } = cluster;
    const carol = cluster.host('carol');
    const backOff = async (...names: string[]) => {
      await lasting(35_000, 'the grace period and the first delay');
      await lab.arbiter.writeFile(`${modeFile}.requests`, '');
      await lasting(40_000, 'twenty retries at the usual rate');
      const clients = (await lab.arbiter.readFile(`${modeFile}.requests`)).split('\n');
      for (const name of names) {
        const { length } = clients.filter((address) => address.endsWith(cluster.host(name).address('uplink')));
        ok(length >= 1 && length <= 4, `${length} requests from ${name}`);
      }
    };
    await runningOnAlice(cluster);

    await step(t, 'a removed node', async () => {
      await product.mustCli(['node', 'remove', 'carol']);
      await backOff('carol');
      match((await carol.exec([product.binary, 'status', '--state-dir', stateDir])).stdout, /is backing off/);
      await product.enrol(carol);
      await cluster.healthy('web', 25_000);
    });

    await step(t, 'a deleted cluster', async () => {
      await product.mustCli(['group', 'stop', 'web']);
      const isDeleted = async () => (await product.cli(['cluster', 'delete', 'lab', '--confirm', 'lab'])).code === 0;
      await until(isDeleted, { deadlineMs: 30_000, what: 'the deletion' });
      await backOff('alice', 'bob', 'carol');
      match((await carol.exec([product.binary, 'doctor', '--node-only'])).stdout, /cluster was deleted/);
      // the final check reads the cluster's events
      await product.createCluster();
    });
  },
);
