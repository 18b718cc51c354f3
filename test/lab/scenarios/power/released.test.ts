/**
 * Power fencing in a cluster that is partly upgraded.
 * Covers: node-agent/power worker/decide/power
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { join } from 'node:path';
import { installNginx, installTestAgents, labUnavailable, monotonicMs, repoRoot } from '../../index.ts';
import { SERVER_POLICY } from '../../product/packaged-node.ts';
import { RELEASES, releasedBinary, releaseUnavailable } from '../../product/released.ts';
import { runsOnlyOn } from '../outage-steps.ts';
import { bmcOf, fenceable, ownedByAlice, servedByBob, setDevices, waitForDevice, webWith } from '../power-steps.ts';
import { backAndReady, clusterTest, runningOnAlice, webClient } from '../steps.ts';

const current = join(repoRoot, 'dist/holdfast');

for (const release of RELEASES) {
  const skip = labUnavailable() ?? releaseUnavailable(release);
  const binary = skip === undefined ? await releasedBinary(release) : current;

  clusterTest(
    `a node with devices works with the coordinator of ${release.name}`,
    { ...fenceable, skip, binary },
    async (cluster) => {
      const { product } = cluster;
      const bob = cluster.host('bob');
      const { entry, power } = await bmcOf(cluster, 'alice');
      await product.upgrade(product.agent(bob), current);
      await setDevices(bob, { alice: entry });
      await product.apply(webWith());
      const alice = await runningOnAlice(cluster);
      const client = await webClient(cluster);
      await alice.cut();
      await servedByBob(client, monotonicMs());
      deepEqual(power.commands, []);
    },
  );

  clusterTest(
    `an agent of ${release.name} needs a watchdog for \`fence: power\``,
    { ...fenceable, skip, hosts: ['bob'], spare: ['alice'] },
    async (cluster) => {
      const { product } = cluster;
      const alice = cluster.host('alice');
      await installNginx(alice);
      await installTestAgents(alice);
      await product.enrol(alice, { allow: SERVER_POLICY, binary });
      const agent = await product.startAgent(alice, { binary });
      await backAndReady(cluster, 'alice');
      await setDevices(cluster.host('bob'), { alice: (await bmcOf(cluster, 'alice')).entry });
      equal((await waitForDevice(cluster, 'on', 'none')).unfenceable, 'agent-too-old');
      await product.apply(webWith('fence: power'));
      await cluster.settled('running', { on: 'bob', deadlineMs: 60_000 });
      const candidate = (await cluster.why()).candidates.find(({ node }) => node === 'alice');
      equal(candidate?.eligible, false);
      match(JSON.stringify(candidate?.reasons), /watchdog/);
      await runsOnlyOn(cluster, 'bob');

      await product.upgrade(agent, current);
      await waitForDevice(cluster, 'on', 'identity');
      await ownedByAlice(cluster);
    },
  );
}
