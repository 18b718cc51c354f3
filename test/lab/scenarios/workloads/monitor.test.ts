/**
 * Crashes and health checks of workloads, and the stop and start of guests.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm
 */
import { deepEqual, equal } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import { signalAll } from '../../index.ts';
import { composeProject, container, domain, historyOf, LOG_DIR, type Workload } from '../../workloads/index.ts';
import { lasting, pidsOf } from '../steps.ts';
import { billing, DEBIANS, type Stage, workloadTest } from './stage.ts';

/** Fails once the test has created the file, until the container starts again. */
const healthCommand = (name: string) => `test ! /log/${name}.unhealthy -nt /log/${name}.log`;
const healthOptions = (name: string) => [
  '--health-cmd',
  healthCommand(name),
  '--health-interval=2s',
  '--health-retries=2',
];

const checked = [
  container('docker', 'shop', 8081, healthOptions('shop')),
  container('podman', 'wiki', 8082, healthOptions('wiki')),
  composeProject('blog', 8083, { web: { healthcheck: { test: healthCommand('blog'), interval: '2s', retries: 2 } } }),
];
const stubborn = domain('stubborn', { powerButton: 'ignored' });
const workloads = [...checked, billing, stubborn];

/** No monitor runs with this interval, so only an event can reveal a failure. */
const keys = (workload: Workload) => ({
  interval: '1h',
  ...(workload === stubborn ? { timeouts: { stop: '5s' } } : {}),
});

/** Injects a failure, and waits until the named processes have started again on the owner. */
async function restarts(stage: Stage, names: readonly string[], inject: (name: string) => unknown): Promise<void> {
  const starts = async (name: string) =>
    (await historyOf(stage.owner, name)).filter((entry) => entry === 'start').length;
  const before = await Promise.all(names.map(starts));
  for (const name of names) await inject(name);
  for (const [index, name] of names.entries())
    await stage.until(`${name} to start again`, async () => (await starts(name)) > (before[index] ?? 0));
  await stage.runOn(stage.owner);
  await stage.command('cleanup');
}

async function guestSteps(stage: Stage, t: TestContext): Promise<void> {
  await stage.step(t, 'a guest that switches itself off is started again', () =>
    restarts(stage, [billing.name], (name) => stage.owner.mustExec(['virsh', 'shutdown', name])),
  );

  await stage.step(t, 'a guest is shut down, or destroyed after timeouts.stop if it ignores the button', async () => {
    const { owner, standby } = stage;
    await stage.move(standby);
    equal((await historyOf(owner, billing.name)).at(-1), 'stop');
    equal((await historyOf(owner, stubborn.name)).at(-1), 'start');
    const timedOut = (await stage.cluster.events()).filter(({ kind }) => kind === 'resource.stop-failed');
    deepEqual(
      timedOut.map(({ group, severity }) => [group, severity]),
      [[stubborn.name, 'warning']],
    );
  });

  await stage.step(t, 'a managed-save image is discarded, and the guest boots', async () => {
    const { owner } = stage;
    await stage.command('stop', [billing]);
    await stage.untilGroups('the guest to stop', ({ state }) => state === 'stopped', [billing]);
    // an agent would stop the guest that is started by hand
    await stage.cluster.product.mustCli(['group', 'pause', billing.name, '--reason', 'a managed save', '--for', '10m']);
    const starts = (await historyOf(owner, billing.name)).length;
    await billing.start(owner);
    await stage.until('the guest to boot', async () => (await historyOf(owner, billing.name)).length > starts);
    await owner.mustExec(['virsh', 'managedsave', billing.name]);
    const saved = await historyOf(owner, billing.name);
    await stage.cluster.product.mustCli(['group', 'resume', billing.name]);
    await stage.command('start', [billing]);
    await stage.runOn(owner);
    deepEqual(await historyOf(owner, billing.name), [...saved, 'start']);
    equal((await owner.mustExec(['virsh', 'list', '--all', '--with-managed-save', '--name'])).trim(), '');
  });
}

for (const debian of DEBIANS)
  workloadTest('workloads are monitored', { debian, workloads }, async (stage, t) => {
    await stage.step(t, 'a monitor reports a failing health check', async () => {
      await stage.deploy(workloads, { keys: () => ({ interval: '2s' }) });
      const fail = (name: string) => stage.owner.writeFile(`${LOG_DIR}/${name}.unhealthy`, '');
      await restarts(stage, ['shop', 'wiki', 'blog'], fail);
    });

    await stage.apply(workloads, { keys });
    await lasting(6_000, 'the last monitor of the short interval');
    const kill = (name: string) => signalAll(pidsOf(stage.owner, name), 'SIGKILL');

    await stage.step(t, 'a crash is seen by event', () =>
      restarts(stage, ['shop', 'wiki', 'blog-db', 'billing'], kill),
    );

    await stage.step(t, 'a crash is still seen by event after the daemons have restarted', async () => {
      await restarts(stage, ['shop', 'blog'], async (name) => {
        if (name === 'shop') await stage.owner.mustExec(['systemctl', 'restart', 'docker.service', 'libvirtd.service']);
      });
      await restarts(stage, ['shop', 'blog', 'billing'], kill);
    });

    await guestSteps(stage, t);
  });
