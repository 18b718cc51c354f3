/**
 * Mixed versions during a coordinator outage. Agents of the first release promise but never abstain, so losing one
 * stops the group. The group never has two owners, even if an abstaining node is downgraded. Agents of the second
 * release abstain without a delay.
 * Covers: node-agent/leases/keeper/abstentions worker/decide/leases/abstentions schemas/wire node-agent/state
 */
import { deepEqual, equal, ok } from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { assertNeverTwo, Cluster, labUnavailable, monotonicMs, repoRoot, VIP } from '../../index.ts';
import {
  FIRST_RELEASE,
  type Release,
  releasedBinary,
  releaseUnavailable,
  SECOND_RELEASE,
} from '../../product/released.ts';
import {
  backAsBefore,
  goesOnWithout,
  livesOnPromises,
  nobodyStarts,
  runsAbove,
  runsOnlyOn,
  SETTLED_MS,
  safe,
  served,
  stopsInTime,
  takeoverMs,
  Watch,
} from '../outage-steps.ts';
import { backAndReady, lasting, names, runningOnAlice, step } from '../steps.ts';

const skip = labUnavailable() ?? releaseUnavailable() ?? false;
const binary = join(repoRoot, 'dist/holdfast');

/** The coordinator and these nodes are of this version, the others of the release; the group runs on alice. */
async function mixed(upgraded: readonly string[], release: Release = FIRST_RELEASE): Promise<Cluster> {
  const cluster = await Cluster.start({
    ...served(),
    binary: await releasedBinary(release),
    observe: { processes: ['nginx'] },
  });
  await runningOnAlice(cluster);
  await cluster.product.upgrade(cluster.product.coordinator, binary);
  for (const name of upgraded) {
    const sinceMs = monotonicMs();
    await cluster.product.upgrade(cluster.product.agent(cluster.host(name)), binary);
    await cluster.heard(name, sinceMs);
  }
  await cluster.healthy();
  await safe(cluster);
  return cluster;
}

test('one standby runs the first release: in an outage, losing a new standby is harmless, and losing the old one stops the group', {
  skip,
  timeout: 300_000,
}, async (t) => {
  await using cluster = await mixed(['alice', 'bob']);
  const [alice, bob, carol] = names.map((name) => cluster.host(name));
  if (alice === undefined || bob === undefined || carol === undefined) throw new Error('there are three');
  const watch = await Watch.start(cluster);

  await step(t, 'the new standby is rebooted, and loses power', async (t) => {
    await watch.unnoticed(t, 'without the new one', 'alice', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await livesOnPromises(alice);
      await goesOnWithout(alice, ['bob']);
      await bob.reboot();
      await lasting(takeoverMs + 1_000, 'more than a takeover');
      await bob.powerCut();
      await lasting(SETTLED_MS, 'two takeovers');
    });
  });

  await step(t, 'the old standby loses power: the owner stops in time, and nobody starts it', async () => {
    const cutMs = monotonicMs();
    await carol.powerCut();
    await stopsInTime(cluster, alice, cutMs);
    await nobodyStarts(cluster);
    await cluster.product.startCoordinator();
    equal(await runsAbove(cluster, 1), (await watch.client.nextAnswer(20_000)).text);
    for (const host of [bob, carol]) await host.boot();
    for (const name of names) await backAndReady(cluster, name);
    await cluster.healthy();
  });

  await step(t, 'the old standby is upgraded: an outage without any standby costs nothing', async (t) => {
    await cluster.product.upgrade(cluster.product.agent(carol), binary);
    await cluster.healthy();
    await safe(cluster);
    const { owner, epoch = 0 } = (await cluster.status()).groups.web ?? {};
    const others = names.filter((name) => name !== owner);
    await watch.unnoticed(t, 'everybody else gone', owner ?? '', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await goesOnWithout(cluster.host(owner ?? ''), others);
      for (const name of others) await cluster.host(name).powerCut();
      await lasting(SETTLED_MS, 'two takeovers');
      await backAsBefore(cluster, owner ?? '', epoch);
    });
  });
  await watch.stop();
  await assertNeverTwo(cluster);
});

test('an abstaining node is downgraded to the first release: it does not take the group from an isolated owner', {
  skip,
  timeout: 300_000,
}, async (t) => {
  await using cluster = await mixed(names);
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const watch = await Watch.start(cluster);
  await watch.unnoticed(t, 'the downgrade', 'alice', async () => {
    await cluster.product.stopCoordinator('SIGKILL');
    await livesOnPromises(alice);
    await goesOnWithout(alice, ['bob', 'carol']);
    await cluster.host('carol').powerCut();
    await cluster.product.upgrade(cluster.product.agent(bob), await releasedBinary());
    await lasting(takeoverMs + 1_000, 'more than a takeover');
    // now the old agent reaches the coordinator, and neither has had contact with the owner for a long time
    for (const link of ['uplink', 'lan'] as const) await bob.cut(link, 'both');
    await alice.cut('uplink');
    await bob.mend();
    await cluster.product.startCoordinator();
    await lasting(3 * takeoverMs, 'all of the coordinator’s timeouts');
    await runsOnlyOn(cluster, 'alice');
    await alice.mend('uplink');
    await cluster.settled('running', { on: 'alice', deadlineMs: 30_000 });
  });
  await cluster.product.upgrade(cluster.product.agent(bob), binary);
  await cluster.host('carol').boot();
  await cluster.healthy('web', 40_000);
  deepEqual(cluster.observer.holders(VIP), ['alice']);
  ok((await cluster.status()).groups.web?.state === 'running');
  await watch.stop();
  await assertNeverTwo(cluster);
});

test('one standby is of the second release: it abstains early, as the status says, and the new one takes over after a short outage', {
  skip: labUnavailable() ?? releaseUnavailable(SECOND_RELEASE) ?? false,
  timeout: 300_000,
}, async (t) => {
  await using cluster = await mixed(['alice', 'bob'], SECOND_RELEASE);
  const { product } = cluster;
  const [alice, carol] = [cluster.host('alice'), cluster.host('carol')];
  // the command line of this cluster is the release's, which knows no windows
  const { body } = await product.api('GET', `/v1/clusters/${product.cluster}/status`);
  deepEqual(body.groups.web.outage.windows.early, ['carol']);
  const watch = await Watch.start(cluster);
  await watch.unnoticed(t, 'the loss of the old standby', 'alice', async () => {
    await product.stopCoordinator('SIGKILL');
    await goesOnWithout(alice, ['carol']);
    await carol.powerCut();
    await lasting(takeoverMs + 1_000, 'more than a takeover');
  });
  await carol.boot();
  await alice.powerCut();
  await product.startCoordinator();
  equal(await runsAbove(cluster, 1), 'bob');
  equal((await watch.client.nextAnswer(10_000)).text, 'bob');
  await watch.stop();
  await assertNeverTwo(cluster);
});
