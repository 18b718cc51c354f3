/**
 * One node is dead. heartbeat:pgsql lets a primary continue alone, so the other two can still be patched.
 * Covers: cli/commands/node cli/client/slot worker/cluster/slots worker/decide/operations/slot worker/decide/status/slot
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { eventually } from './replicated.ts';
import { rebootItself, roll, rollTest, slotIsFree } from './roll.ts';

rollTest('two nodes reboot while the third is dead', 'pgsql', async ({ cluster, firmware, served }) => {
  const dead = cluster.host('alice');
  firmware.broken.add(dead);
  await dead.powerCut();
  await cluster.event('node.lost', { node: dead.name });

  await served('node roll patches the others, and names the dead node', async () => {
    const { code, stderr } = await roll(cluster);
    equal(code, 1, stderr);
    match(stderr, /Not completed: alice\./);
    deepEqual(firmware.boots.toSorted(), ['bob', 'carol']);
  });

  await served('node reboot runs on both at once', async () => {
    await Promise.all(['bob', 'carol'].map((name) => rebootItself(cluster, cluster.host(name))));
    await eventually('two boots', () => firmware.boots.length === 2);
    await slotIsFree(cluster);
  });
});
