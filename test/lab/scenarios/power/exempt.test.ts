/**
 * Owners that are lost, but must not be switched off (F5).
 * Covers: node-agent/power worker/decide/power
 */
import { deepEqual } from 'node:assert/strict';
import { monotonicMs, VIP } from '../../index.ts';
import { goesOnWithout, SETTLED_MS, Watch } from '../outage-steps.ts';
import { fenceable, hang, ownedByAlice, servedByBob, verifiedBmc, webWith } from '../power-steps.ts';
import { backAndReady, clusterTest, lasting, step } from '../steps.ts';

const UNMANAGED = {
  'has a paused group': { begin: ['group', 'pause', 'web'], end: ['group', 'resume', 'web'] },
  'is in maintenance': { begin: ['node', 'maintenance', 'alice'], end: ['node', 'ready', 'alice'] },
};

clusterTest('a lost owner of a group with `fence: power` stays on', fenceable, async (cluster, t) => {
  const { product } = cluster;
  const { power } = await verifiedBmc(cluster);
  await product.apply(webWith('fence: power'));
  const alice = await ownedByAlice(cluster);
  const watch = await Watch.start(cluster);
  const staysOn = async () => {
    await lasting(2 * SETTLED_MS, 'more than the delay before fencing');
    deepEqual(power.commands, []);
  };

  await step(t, 'if it has lost only its uplink', async (t) => {
    await watch.unnoticed(t, 'the lost uplink', 'alice', async () => {
      await alice.cut('uplink');
      await staysOn();
    });
  });

  await step(t, 'if only the other node returns from a long outage', async (t) => {
    await watch.unnoticed(t, 'the outage', 'alice', async () => {
      await product.stopCoordinator('SIGKILL');
      await goesOnWithout(alice, ['bob']);
      await product.startCoordinator();
      await staysOn();
      await alice.mend('uplink');
      await backAndReady(cluster, 'alice');
    });
  });

  for (const [state, { begin, end }] of Object.entries(UNMANAGED))
    await step(t, `if it ${state}, even without contact to any node`, async () => {
      await ownedByAlice(cluster);
      await product.mustCli([...begin, '--reason', 'a new switch', '--for', '10m']);
      await alice.cut();
      await staysOn();
      deepEqual(cluster.observer.holders(VIP), ['alice']);
      await alice.mend();
      await cluster.heard('alice', monotonicMs());
      await product.mustCli(end);
    });

  await step(t, 'but not if it hangs while it is managed', async () => {
    await hang(await ownedByAlice(cluster));
    await servedByBob(watch.client, monotonicMs());
    deepEqual(power.commands, ['off']);
  });
});
