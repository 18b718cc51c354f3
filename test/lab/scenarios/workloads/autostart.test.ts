/**
 * Only a lease starts a workload: not a restart policy, an autostart, or an operator on the standby.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm
 */
import { deepEqual, doesNotMatch, equal } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import { composeProject, container } from '../../workloads/index.ts';
import { lasting } from '../steps.ts';
import { billing, DEBIANS, type Stage, wiki, workloadTest } from './stage.ts';

const shop = container('docker', 'shop', 8081, ['--restart', 'always']);
const blog = composeProject('blog', 8083, { web: { restart: 'always' } });
const workloads = [shop, wiki, blog, billing];

const startsOn = async (stage: Stage, host: Host) =>
  Object.values(await stage.histories(host)).map((history) => history.filter((entry) => entry === 'start').length);

/** Cuts the owner's power, and boots it without an agent, so that only the runtimes could start something. */
async function assertBootStartsNothing(stage: Stage): Promise<void> {
  const { owner: host, standby } = stage;
  const before = await startsOn(stage, host);
  await host.mustExec(['systemctl', 'disable', '--quiet', 'holdfast.service']);
  await host.powerCut();
  await stage.runOn(standby);
  await host.boot();
  await lasting(5_000, 'the runtimes to start what they would');
  deepEqual(await startsOn(stage, host), before);
  await host.mustExec(['systemctl', 'enable', '--quiet', '--now', 'holdfast.service']);
}

for (const debian of DEBIANS)
  workloadTest('only a lease starts a workload', { debian, workloads }, async (stage, t) => {
    await stage.define(workloads);
    for (const host of stage.hosts) await host.mustExec(['virsh', 'autostart', billing.name]);

    await stage.step(t, 'running workloads are adopted without a restart', async () => {
      // the document prefers alice, but they run on bob
      const bob = stage.standby;
      for (const workload of workloads) await workload.start(bob);
      const hasStarted = async () =>
        Object.values(await stage.histories(bob, workloads)).every(({ length }) => length > 0);
      await stage.until('the workloads to start', hasStarted);
      const before = await stage.instances(workloads, bob);
      await stage.apply(workloads);
      await stage.runOn(bob);
      await stage.healthy();
      deepEqual(await stage.instances(), before);
    });

    await stage.step(t, 'the autostart of the domain is switched off on both nodes', async () => {
      for (const host of stage.hosts)
        doesNotMatch(await host.mustExec(['virsh', 'list', '--all', '--autostart', '--name']), /billing/);
    });

    await stage.step(t, 'the guard fences the adopted workloads, and no restart policy starts them again', async () => {
      const { owner, standby } = stage;
      const before = await startsOn(stage, owner);
      await freezeAgent(owner, 'SIGKILL');
      await stage.runOn(standby);
      await owner.mustExec(['systemctl', 'restart', 'docker.service', 'libvirtd.service']);
      await lasting(3_000, 'the daemons to start what they would');
      deepEqual(await startsOn(stage, owner), before);
      await startAgentAgain(owner);
      await stage.healthy();
    });

    await stage.step(t, 'nothing starts at the boot of a former owner', async () => {
      await assertBootStartsNothing(stage);
      await stage.healthy();
    });

    await stage.step(
      t,
      'workloads that are started by hand on the standby are stopped',
      async () => {
        const before = await stage.instances();
        for (const workload of workloads) {
          // the agent may end it before the command returns
          await workload.start(stage.standby).catch((error: unknown) => t.diagnostic(String(error)));
          const where = { node: stage.standby.name, group: workload.name };
          await stage.cluster.event('resource.stopped-without-lease', where, 90_000);
          await stage.goneFrom(stage.standby, [workload]);
        }
        await stage.healthy();
        deepEqual(await stage.instances(), before, 'the owner is not disturbed');
      },
      workloads,
    );

    await stage.step(t, 'a restart policy that is set later is switched off again', async () => {
      for (const host of stage.hosts) {
        await host.mustExec(['docker', 'update', '--restart', 'always', shop.name]);
        await host.mustExec(['virsh', 'autostart', billing.name]);
      }
      for (const host of stage.hosts) {
        const policy = ['docker', 'inspect', '-f', '{{.HostConfig.RestartPolicy.Name}}', shop.name];
        await stage.until(`no restart policy on ${host.name}`, async () => (await host.mustExec(policy)) === 'no\n');
        const autostarts = ['virsh', 'list', '--all', '--autostart', '--name'];
        await stage.until(`no autostart on ${host.name}`, async () => (await host.mustExec(autostarts)).trim() === '');
      }
      equal(await stage.refusal(stage.standby, shop), undefined);
    });
  });
