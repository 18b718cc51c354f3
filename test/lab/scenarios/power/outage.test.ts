/**
 * The owner dies in a long outage, and its BMC replaces confirm-dead (F3, F5). `npm run bench:power` measures the times.
 * Covers: node-agent/power worker/decide/power
 */
import { deepEqual, equal } from 'node:assert/strict';
import { monotonicMs } from '../../index.ts';
import { runsOnlyOn } from '../outage-steps.ts';
import { fenceable, ownedByAlice, ownerDiesInOutage, servedByBob, verifiedBmc, webWith } from '../power-steps.ts';
import { clusterTest, step, webClient } from '../steps.ts';

clusterTest(
  'the owner dies in a long outage: the group runs again without confirm-dead',
  fenceable,
  async (cluster, t) => {
    const { power } = await verifiedBmc(cluster);
    await cluster.product.apply(webWith());
    const alice = await ownedByAlice(cluster);
    const client = await webClient(cluster);
    for (const outage of ['coordinator restarts', 'uplink returns'] as const)
      for (const death of ['loses power', 'hangs'] as const)
        await step(t, `the owner ${death}, and the ${outage}`, async (t) => {
          await ownerDiesInOutage(cluster, death, outage);
          t.diagnostic(`bob serves ${(await servedByBob(client, monotonicMs())).toFixed(0)} ms after the outage`);
          deepEqual(power.commands.splice(0), death === 'hangs' ? ['off'] : []);
          equal(alice.state.is, 'off');
          await runsOnlyOn(cluster, 'bob');
          equal((await cluster.why()).lastGrant?.fenced?.via, 'bob');
        });
  },
);
