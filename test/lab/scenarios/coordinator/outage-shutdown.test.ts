/**
 * Clean systemd shutdowns during a coordinator outage: of a standby, which announces its shutdown, and of the owner.
 * Covers: node-agent/leases/keeper/abstentions node-agent/leases/keeper/shutdown node-agent/agent/shutdown
 */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { assertNeverTwo, Cluster, type Host, labUnavailable, until, VIP } from '../../index.ts';
import { runAgentByUnit } from '../../product/agent-unit.ts';
import {
  backAsBefore,
  goesOnWithout,
  livesOnPromises,
  nobodyStarts,
  runsAbove,
  runsOnlyOn,
  safe,
  takeoverMs,
  Watch,
} from '../outage-steps.ts';
import { backAndReady, lasting, runningOnAlice, step } from '../steps.ts';

const hosts = ['alice', 'bob'];
const document = `cluster: lab\nnodes: [alice, bob]\ngroups:\n  web: { resources: [{ vip: ${VIP}/24 }, { service: nginx }] }\n`;

async function switchedOff(host: Host): Promise<void> {
  await host.exec(['systemctl', 'poweroff', '--no-block']);
  await until(() => host.state.is === 'off', { deadlineMs: 90_000, what: `${host.name} to power off` });
}

/** The unit of the agent is not enabled. */
async function switchedOn(host: Host): Promise<void> {
  await host.boot();
  await host.mustExec(['systemctl', 'start', 'holdfast.service']);
}

test('during an outage a standby shuts down without downtime, even at its start; after the owner shuts down, the group waits for its boot', {
  skip: labUnavailable() ?? false,
  timeout: 400_000,
}, async (t) => {
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    document: null,
    allow: ['service=nginx.service'],
  });
  for (const host of hosts.map((name) => cluster.host(name))) await runAgentByUnit(cluster, host);
  await cluster.product.apply(document);
  const alice = await runningOnAlice(cluster);
  const bob = cluster.host('bob');
  const watch = await Watch.start(cluster);
  await lasting(5_000, 'the client’s baseline');

  await step(t, 'the standby is switched off, is away, and boots', async (t) => {
    await safe(cluster);
    await watch.unnoticed(t, 'a standby switched off', 'alice', async () => {
      await cluster.product.stopCoordinator('SIGKILL');
      await livesOnPromises(alice);
      await goesOnWithout(alice, ['bob']);
      await switchedOff(bob);
      await lasting(takeoverMs + 1_000, 'more than a takeover');
      await switchedOn(bob);
      await lasting(takeoverMs + 1_000, 'more than a takeover');
      await backAsBefore(cluster, 'alice', 1);
      await cluster.healthy();
    });
    await runsOnlyOn(cluster, 'alice');
  });

  await step(
    t,
    'the standby shuts down as the outage begins: it waits until the owner no longer needs it',
    async (t) => {
      await safe(cluster);
      await watch.unnoticed(t, 'both at once', 'alice', async () => {
        await cluster.product.stopCoordinator('SIGKILL');
        await switchedOff(bob);
        await lasting(takeoverMs + 1_000, 'more than a takeover');
        await backAsBefore(cluster, 'alice', 1);
        await switchedOn(bob);
        await cluster.healthy();
      });
    },
  );

  await step(t, 'the owner is switched off: nobody takes the group before it has booted', async () => {
    await safe(cluster);
    await cluster.product.stopCoordinator('SIGKILL');
    await goesOnWithout(alice, ['bob']);
    await switchedOff(alice);
    await nobodyStarts(cluster);
    await cluster.product.startCoordinator();
    await backAndReady(cluster, 'bob');
    await nobodyStarts(cluster);
    await switchedOn(alice);
    const next = await runsAbove(cluster, 1);
    equal((await watch.client.nextAnswer(10_000)).text, next);
    deepEqual(cluster.observer.holders(VIP), [next]);
  });
  await watch.stop();
  await assertNeverTwo(cluster);
});
