/**
 * A healthy cluster is patched and rebooted, from the operator's machine and from the nodes.
 * Covers: cli/commands/node cli/client/slot worker/cluster/slots worker/decide/operations/slot worker/decide/status/slot
 */
import { deepEqual, equal } from 'node:assert/strict';
import { eventually, hostsOf } from './replicated.ts';
import { PATCH, rebootItself, roll, rollTest, slotIsFree } from './roll.ts';

rollTest('three nodes reboot one at a time while a client writes', 'pgsqlms', async ({ cluster, firmware, served }) => {
  const hosts = hostsOf(cluster);
  await served('node roll takes the standbys first, and accepts a cut connection', async (primary, standbys) => {
    const { code, stderr } = await roll(cluster, [], `${PATCH} && sleep 600`);
    equal(code, 0, stderr);
    deepEqual(
      firmware.boots,
      [...standbys, primary].map(({ name }) => name),
    );
    for (const host of hosts) equal(await host.readFile('/srv/patches'), 'patched\n');
  });

  await served('node reboot runs on all nodes at once', async () => {
    await Promise.all(hosts.map((host) => rebootItself(cluster, host)));
    await eventually('three boots', () => firmware.boots.length === 3);
    await slotIsFree(cluster);
    deepEqual(firmware.boots.toSorted(), cluster.names);
    await eventually('the cluster to be OK', async () => (await cluster.product.cli(['status', '--check'])).code === 0);
  });
});
