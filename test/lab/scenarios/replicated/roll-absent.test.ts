/**
 * A node does not come back from its reboot, and the other two cannot commit without each other.
 * Covers: cli/commands/node cli/client/slot worker/cluster/slots worker/decide/operations/slot worker/decide/status/slot
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { holdfast, hostsOf } from './replicated.ts';
import { allInSync, rebootItself, roll, rollTest } from './roll.ts';

rollTest('everything stays served without a node', 'pgsqlms', async ({ cluster, firmware, served }) => {
  await served('a node that does not come back stops the roll and keeps the slot', async (primary, [first, second]) => {
    firmware.broken.add(second);
    const { code, stderr } = await roll(cluster, ['--wait', '50s', '--for', '50s']);
    equal(code, 124, stderr);
    await cluster.event('slot.overdue', { node: second.name });
    const waited = await rebootItself(cluster, primary, '--wait', '3s');
    equal(waited.code, 124);
    match(waited.stderr, new RegExp(`${second.name} has the maintenance slot`));
    deepEqual(firmware.boots, [first.name]);
  });

  await served('the repeated roll continues when the node is back', async () => {
    firmware.broken.clear();
    const { code, stderr } = await roll(cluster);
    equal(code, 0, stderr);
    for (const host of hostsOf(cluster)) equal(await host.readFile('/srv/patches'), 'patched\n');
  });

  await served('with a dead node, neither the primary nor its last standby leaves', async (primary, [last, dead]) => {
    await allInSync(cluster);
    firmware.broken.add(dead);
    await rebootItself(cluster, dead);
    equal((await rebootItself(cluster, last, '--wait', '15s')).code, 124);
    match(await holdfast(cluster, 'node', 'ready', dead.name), /does not report/);
    const { code, stderr } = await roll(cluster);
    equal(code, 1, stderr);
    match(stderr, /needs the replica/);
    for (const host of [primary, last]) {
      match((await rebootItself(cluster, host, '--wait', '2s')).stderr, /needs the replica/);
      equal((await cluster.product.cli(['node', 'drain', host.name, '--safe'])).code, 3);
    }
    deepEqual(firmware.boots, []);
  });
});
