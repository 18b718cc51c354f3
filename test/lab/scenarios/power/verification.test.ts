/**
 * A device gives a proof only after it is verified to switch the right machine (F4).
 * Covers: node-agent/power worker/decide/power worker/decide/operations/fence
 */
import { deepEqual, equal } from 'node:assert/strict';
import type { Cluster } from '../../index.ts';
import { FenceDevice } from '../../power/device.ts';
import { ipmiWithoutGuid } from '../../power/ipmi.ts';
import { redfish } from '../../power/redfish.ts';
import { PowerSwitch } from '../../power/switch.ts';
import { runsOnlyOn, SETTLED_MS } from '../outage-steps.ts';
import {
  bmcOf,
  FENCE_ALICE,
  fenceable,
  hang,
  ownedByAlice,
  setDevices,
  waitForDevice,
  waitForPower,
  webWith,
} from '../power-steps.ts';
import { clusterTest, lasting, step } from '../steps.ts';

/** Hangs alice, asserts that bob does not take over, and reboots alice. */
async function assertNoProof(cluster: Cluster): Promise<void> {
  const alice = await ownedByAlice(cluster);
  await hang(alice);
  await waitForPower(cluster, 'web to wait for a proof', ({ awaited }) => awaited?.blocker === 'unverified');
  await lasting(SETTLED_MS, 'two takeovers');
  deepEqual(cluster.observer.runners('nginx'), ['alice']);
  await alice.powerCut();
  await ownedByAlice(cluster);
}

clusterTest('the verification of a BMC', { ...fenceable, spare: ['other'] }, async (cluster, t) => {
  const { product } = cluster;
  const bob = cluster.host('bob');
  const bmc = await bmcOf(cluster, 'alice', ipmiWithoutGuid);
  await product.apply(webWith('fence: power'));
  await ownedByAlice(cluster);

  await step(t, '`node fence` with `powerOn` verifies it, and needs a confirmation', async () => {
    await setDevices(bob, { alice: { ...bmc.entry, powerOn: true } });
    await waitForDevice(cluster, 'on', 'none');
    equal((await product.cli(['node', 'fence', 'alice'])).code, 1);
    deepEqual(bmc.power.commands.slice(), []);
    await product.mustCli(FENCE_ALICE);
    await waitForDevice(cluster, 'on', 'fence');
    deepEqual(bmc.power.commands.splice(0), ['off', 'on']);
  });

  await step(t, 'with `powerOn`, a hung owner is switched off once and rejoins', async () => {
    await hang(await ownedByAlice(cluster));
    await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
    await cluster.healthy('web', 90_000);
    deepEqual(bmc.power.commands.splice(0), ['off', 'on']);
  });

  const miswired = await bmcOf(cluster, 'other', ipmiWithoutGuid);
  await step(t, 'a changed entry is not verified, and is not used', async () => {
    await setDevices(bob, { alice: miswired.entry });
    await waitForDevice(cluster, 'on', 'none');
    await assertNoProof(cluster);
    deepEqual(miswired.power.commands, []);
  });

  await step(t, "`node fence` fails with another machine's BMC, whose `off` is no proof afterwards", async () => {
    equal((await product.cli(FENCE_ALICE)).code, 1);
    equal(cluster.host('other').state.is, 'off');
    equal((await waitForDevice(cluster, 'off', 'refuted')).attempt?.failure, 'still-running');
    await runsOnlyOn(cluster, 'alice');
    await assertNoProof(cluster);
  });

  await step(t, "an entry is verified by the node's system UUID, and not by another", async () => {
    await cluster.host('other').boot();
    await setDevices(bob, { alice: (await bmcOf(cluster, 'other')).entry });
    await waitForDevice(cluster, 'on', 'none');
    const { entry, power } = await bmcOf(cluster, 'alice');
    await setDevices(bob, { alice: entry });
    await waitForDevice(cluster, 'on', 'identity');
    await power.host.powerCut();
    await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
    deepEqual(power.commands, []);
  });
});

clusterTest('a node with two power supplies', fenceable, async (cluster, t) => {
  const { product, lab } = cluster;
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const outlets = PowerSwitch.outlets(alice);
  const first = await FenceDevice.create(lab, ipmiWithoutGuid, outlets[0]);
  const second = await FenceDevice.create(lab, redfish, outlets[1]);
  await product.apply(webWith('fence: power'));
  await ownedByAlice(cluster);

  await step(t, '`node fence` switches both off before it switches either on', async () => {
    await setDevices(bob, { alice: [first, second].map(({ entry }) => ({ ...entry, powerOn: true })) });
    await waitForDevice(cluster, 'on', 'none');
    await product.mustCli(FENCE_ALICE);
    await waitForDevice(cluster, 'on', 'fence');
    await ownedByAlice(cluster);
    equal(alice.state.is === 'on' && alice.state.boot, 2);
    for (const { commands } of outlets) deepEqual(commands, ['off', 'on']);
  });

  await step(t, 'there is no proof while one device is dead', async () => {
    await second.stop();
    await hang(alice);
    await waitForPower(cluster, 'a failed attempt', ({ attempt }) => attempt?.failure === 'device');
    deepEqual(cluster.observer.runners('nginx'), ['alice']);
    await second.start();
    await cluster.settled('running', { on: 'bob', deadlineMs: 90_000 });
    await cluster.healthy('web', 90_000);
  });
});
