/**
 * A Pacemaker cluster changes over to Holdfast and back, by the commands of the page, while clients use it.
 * Covers: docs/migrate.md importer node-agent/agent/leave.ts cli/commands/leave.ts node-agent/resources/ocf/adopt.ts node-agent/resources/vip/unmanage.ts cli/doctor/managers.ts
 */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import type { Finding } from '../../../../cli/doctor/index.ts';
import { type Host, until, VIP } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import { pacemakerState } from '../../services/pacemaker.ts';
import { pidsOf, step } from '../steps.ts';
import { watchdogActions } from './changeover.ts';
import { GROUP, pacemakerRunsOn, RESOURCES, shopTest } from './shop.ts';

/** The levels of the doctor's findings about other cluster managers. */
async function managers(host: Host, ...options: readonly string[]): Promise<string[]> {
  const { stdout } = await host.exec(['holdfast', 'doctor', '--node-only', '--json', ...options]);
  const { findings } = JSON.parse(stdout) as { findings: Finding[] };
  return findings.filter(({ check }) => check === 'other-managers').map(({ level }) => level);
}

shopTest('a Pacemaker cluster changes over and back, and its clients notice neither', 'unit', async (shop, t) => {
  const { alice, bob, product } = shop;

  await step(t, 'Holdfast adopts the group on bob, and Pacemaker goes', async () => {
    await shop.unnoticed('change over', async () => {
      await shop.follow('Import the CIB');
      deepEqual(await managers(bob, '--document', '/root/new/cluster.yaml', '--name', 'bob'), ['error']);
      await shop.follow('Put Pacemaker into maintenance', 'Join the nodes', 'Adopt the resources');
      deepEqual(await managers(bob), ['warning']);
      await shop.follow('Retire Pacemaker');
      await shop.runsOn('bob');
    });
    deepEqual(await managers(bob), []);
    equal((await shop.status()).groups[GROUP]?.epoch, 1);
    for (const host of [alice, bob])
      match(await host.readFile('/var/log/pacemaker/pacemaker.log'), /Shutdown complete/);
    const events = await product.mustCli(['events']);
    equal(events.match(/adopted without a restart/g)?.length, RESOURCES.length, events);
    match(await product.mustCli(['config', 'get']), /disk: shared/);
    const [database] = pidsOf(bob, 'mariadbd');
    match(readFileSync(`/proc/${database}/cgroup`, 'utf8'), /holdfast-groups/);
  });

  await step(t, 'the guard fences the resources that Pacemaker had started, without a reset', async () => {
    await shop.measured('the agent hangs', async () => {
      await freezeAgent(bob);
      await shop.runsOn('alice');
    });
    deepEqual([pidsOf(bob, 'mariadbd'), pidsOf(bob, 'nginx')], [[], []]);
    const lastPet = async () => (await bob.readFile('/dev/watchdog.log')).length;
    const before = await lastPet();
    await until(async () => (await lastPet()) > before, {
      deadlineMs: 10_000,
      what: 'the next keep-alive ping of the watchdog',
    });
    await startAgentAgain(bob);
  });

  await step(t, 'a move and a failover work, and Pacemaker does not come back at boot', async () => {
    await shop.ableToTakeOver('bob');
    await shop.measured('holdfast move', async () => {
      await product.mustCli(['move', GROUP, '--to', 'bob'], { deadlineMs: 90_000 });
      await shop.runsOn('bob');
    });
    await shop.ableToTakeOver('alice');
    await shop.measured('power cut under Holdfast', async () => {
      await bob.powerCut();
      await shop.runsOn('alice');
    });
    await bob.boot();
    await shop.ableToTakeOver('bob');
    deepEqual([pidsOf(bob, 'pacemakerd'), pidsOf(bob, 'corosync')], [[], []]);
  });

  await step(t, 'Pacemaker finds the group on alice, where it has moved meanwhile', async () => {
    await shop.unnoticed('go back', async () => {
      const refused = await alice.exec(['holdfast', 'leave']);
      match(refused.stderr, /runs shop without a pause/);
      ok(refused.code !== 0);
      await shop.follow('Leave the cluster', 'Delete the cluster', 'Start Pacemaker');
      await pacemakerRunsOn(alice, 'alice');
    });
    const address = await alice.mustExec(['ip', '-o', 'address', 'show', 'to', VIP]);
    match(address, /^.* 192\.0\.2\.10\/24 .*valid_lft forever.*\n$/);
    doesNotMatch(address, /metric/);
    doesNotMatch(await alice.mustExec(['systemctl', 'cat', 'nginx']), /holdfast/i);
    doesNotMatch(await pacemakerState(alice), /<failure |managed="false"/);
    deepEqual([pidsOf(alice, 'holdfast-guard'), pidsOf(bob, 'holdfast-guard')], [[], []]);
    const saw = await watchdogActions(alice);
    ok(saw.has('open') && !saw.has('left'), `the watchdog was disarmed cleanly: ${[...saw].join()}`);
  });

  await step(t, 'Pacemaker stops the resources that Holdfast had started, and fails over by itself', async () => {
    await shop.measured('move by Pacemaker', async () => {
      await alice.mustExec(['crm_resource', '--move', '--resource', GROUP, '--node', 'bob']);
      await pacemakerRunsOn(alice, 'bob');
      await alice.mustExec(['crm_resource', '--clear', '--resource', GROUP]);
    });
    await shop.measured('power cut under Pacemaker', async () => {
      await bob.powerCut();
      await pacemakerRunsOn(alice, 'alice');
    });
  });
});
