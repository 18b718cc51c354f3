/** With `fence: power`, a hung owner without a watchdog is switched off before another node starts the group. */
import { deepEqual, equal } from 'node:assert/strict';
import { monotonicMs } from '../index.ts';
import { fenceable, hang, ownedByAlice, servedByBob, verifiedBmc, webWith } from '../scenarios/power-steps.ts';
import { clusterTest, webClient } from '../scenarios/steps.ts';

clusterTest(
  'a hung owner is switched off by fence_ipmilan, and then the other node serves',
  fenceable,
  async (cluster) => {
    const { power } = await verifiedBmc(cluster);
    await cluster.product.apply(webWith('fence: power'));
    const alice = await ownedByAlice(cluster);
    const client = await webClient(cluster);
    await hang(alice);
    await servedByBob(client, monotonicMs());
    deepEqual(power.commands, ['off']);
    equal(alice.state.is, 'off');
  },
);
