/**
 * A changeover from Pacemaker with interruptions: the operator turns back, forgets a step, or a node reboots.
 * Covers: docs/migrate.md node-agent/agent/leave.ts node-agent/resources/ocf/adopt.ts node-agent/resources/vip
 */
import { deepEqual, doesNotMatch, equal, match, ok } from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { parseDocument } from 'yaml';
import { type Host, until, VIP } from '../../index.ts';
import { allOnline, pacemakerState } from '../../services/pacemaker.ts';
import { pidsOf, step } from '../steps.ts';
import { stepsUnder } from './changeover.ts';
import { GROUP, pacemakerRunsOn, shopTest } from './shop.ts';

const cgroupOf = (host: Host, comm: string) => readFileSync(`/proc/${pidsOf(host, comm)[0]}/cgroup`, 'utf8');

/** With a watchdog there would be no warning, because a reset stops the processes that the guard cannot. */
function withoutWatchdog(text: string): string {
  const document = parseDocument(text);
  document.deleteIn(['groups', GROUP, 'fence']);
  document.setIn(['groups', GROUP, 'resources', 0, 'mount', 'acceptRisk'], 'shared-disk-without-watchdog');
  return String(document);
}

shopTest('a changeover is broken off, begun again, and undone', 'agent', async (shop, t) => {
  const { alice, bob, product } = shop;
  const [mark, apply] = stepsUnder('Adopt the resources');
  ok(mark !== undefined && apply !== undefined);

  await step(t, 'a person turns back after marking the address', async () => {
    await shop.unnoticed('turn back', async () => {
      await shop.follow('Import the CIB', 'Put Pacemaker into maintenance', 'Join the nodes');
      await shop.do(mark);
      await shop.follow('Cancel the changeover');
      await pacemakerRunsOn(alice, 'bob');
    });
    match(
      await bob.mustExec(['ip', '-o', 'address', 'show', 'to', VIP]),
      /^.* 192\.0\.2\.10\/24 .*valid_lft forever.*\n$/,
    );
    doesNotMatch(await pacemakerState(alice), /<failure |managed="false"/);
  });

  await step(t, 'the other node reboots half-way, and the address is not marked at first', async () => {
    await shop.unnoticed('change over with a reboot', async () => {
      await shop.follow('Put Pacemaker into maintenance', 'Join the nodes');
      await alice.powerCut();
      await alice.boot();
      await allOnline([bob, alice]);
      const document = await alice.readFile('/root/new/cluster.yaml');
      const unmarked = await product.applyWaiting(document, '10s');
      ok(unmarked.code !== 0, 'the group does not run yet');
      const output = `${unmarked.stdout}${unmarked.stderr}${(await product.cli(['why', GROUP])).stdout}`;
      match(output, /ip address change 192\.0\.2\.10\/24 dev eth0 metric 7480/);
      await shop.do(mark);
      await shop.do(apply);
      await shop.runsOn('bob');
      await shop.follow('Retire Pacemaker');
    });
  });

  await step(t, 'nginx cannot be recognised: the status warns until the group is restarted', async () => {
    match((await bob.exec(['systemctl', 'status', 'pacemaker'])).stdout, /nginx: master process/);
    await product.apply(withoutWatchdog(await product.mustCli(['config', 'get'])));
    const isWarned = async () => /may run twice.*restart it once/.test(await product.mustCli(['status']));
    await until(isWarned, { deadlineMs: 30_000, everyMs: 500, what: 'the warning' });
    await shop.measured('holdfast group restart', async () => {
      await product.mustCli(['group', 'restart', GROUP], { deadlineMs: 90_000 });
      await shop.runsOn('bob');
    });
    for (const comm of ['nginx', 'mariadbd']) match(cgroupOf(bob, comm), /holdfast-groups/);
    equal(await isWarned(), false);
  });

  await step(t, 'back on the same node, and over once more in the order for sbd', async () => {
    await shop.unnoticed('back and over again', async () => {
      await shop.follow('Leave the cluster', 'Delete the cluster', 'Start Pacemaker');
      await pacemakerRunsOn(alice, 'bob');
      await shop.createCluster();
      await shop.follow('Put Pacemaker into maintenance', 'Retire Pacemaker', 'Join the nodes', 'Adopt the resources');
      await shop.runsOn('bob');
    });
    await shop.ableToTakeOver('alice');
    await shop.measured('holdfast move', async () => {
      await product.mustCli(['move', GROUP, '--to', 'alice'], { deadlineMs: 90_000 });
      await shop.runsOn('alice');
    });
    deepEqual([pidsOf(bob, 'mariadbd'), pidsOf(bob, 'nginx'), pidsOf(bob, 'holdfast-keeper')], [[], [], []]);
  });
});

shopTest('the node that runs the group reboots half-way, and Holdfast starts the group', 'unit', async (shop) => {
  await shop.follow('Import the CIB', 'Put Pacemaker into maintenance', 'Join the nodes');
  await shop.measured('the owner reboots', async () => {
    await shop.bob.powerCut();
    await shop.bob.boot();
    await allOnline([shop.alice, shop.bob]);
    await shop.follow('Adopt the resources', 'Retire Pacemaker');
  });
  equal((await shop.status()).groups[GROUP]?.state, 'running');
});
