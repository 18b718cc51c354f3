/**
 * A container of Docker, one of Podman, a Compose project and a guest never run on two nodes, whatever fails.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm node-agent/guard
 */
import { deepEqual } from 'node:assert/strict';
import type { TestContext } from 'node:test';
import type { Host } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import { hangDaemons, resumeDaemons } from '../../workloads/index.ts';
import { lasting } from '../steps.ts';
import { billing, DEBIANS, EACH_TYPE, type Layout, type Stage, wiki, workloadTest } from './stage.ts';

const layout: Layout = { keys: () => ({ interval: '5s', timeouts: { stop: '15s', monitor: '10s' } }) };

interface Fault {
  inject(host: Host): Promise<unknown>;
  repair(host: Host): Promise<unknown>;
}

const killAgent = (host: Host) => freezeAgent(host, 'SIGKILL');

/** Faults of the owner, after each of which the standby must take over. */
const FAULTS: Readonly<Record<string, Fault>> = {
  'the owner loses power': { inject: (host) => host.powerCut(), repair: (host) => host.boot() },
  'the owner is cut off': { inject: (host) => host.cut(), repair: (host) => host.mend() },
  'the agent is killed': { inject: killAgent, repair: startAgentAgain },
  'the agent is stopped by SIGSTOP': {
    inject: (host) => freezeAgent(host),
    async repair(host) {
      // the guard may have killed it
      await host.exec(['systemctl', 'kill', '--kill-whom=main', '--signal=SIGCONT', 'holdfast.service']);
      await startAgentAgain(host);
    },
  },
  'the agent is killed while the daemons hang': {
    inject: (host) => hangDaemons(host).then(() => killAgent(host)),
    async repair(host) {
      await resumeDaemons(host);
      await lasting(3_000, 'the daemons to act without an agent');
      await startAgentAgain(host);
    },
  },
  'the owner is cut off while the daemons hang': {
    inject: (host) => hangDaemons(host).then(() => host.cut()),
    repair: (host) => resumeDaemons(host).then(() => host.mend()),
  },
};

async function failsOver(stage: Stage, { inject, repair }: Fault): Promise<void> {
  const { owner, standby } = stage;
  const failures = async () =>
    (await stage.cluster.events()).filter(({ kind, node }) => kind === 'resource.failed' && node === standby.name);
  const earlier = await failures();
  await inject(owner);
  await stage.runOn(standby);
  deepEqual(await failures(), earlier, 'the first start succeeds, also on a node that was fenced before');
  const before = await stage.histories(owner);
  await repair(owner);
  await stage.healthy();
  deepEqual(await stage.histories(owner), before, 'nothing started on the repaired node');
}

/** Asserts that the workloads' processes survive `change`, and the monitors that follow it. */
async function uninterrupted(stage: Stage, change: () => Promise<unknown>, workloads = stage.workloads): Promise<void> {
  const before = await stage.instances(workloads);
  await change();
  await lasting(7_000, 'the next monitor');
  await stage.runOn(stage.owner);
  await stage.healthy();
  deepEqual(await stage.instances(workloads), before);
}

const restartDaemons = (host: Host) => host.mustExec(['systemctl', 'restart', 'docker.service', 'libvirtd.service']);

async function restartSteps(stage: Stage, t: TestContext): Promise<void> {
  await stage.step(t, 'the agent restarts, and nothing else does', () =>
    uninterrupted(stage, () => stage.owner.mustExec(['systemctl', 'restart', 'holdfast.service'])),
  );

  await stage.step(t, 'the daemons restart: Docker stops its containers, and the agent starts them again', () =>
    uninterrupted(stage, () => restartDaemons(stage.owner), [wiki, billing]),
  );

  await stage.step(t, 'the daemons restart with live-restore, and nothing else does', async () => {
    for (const host of stage.hosts) {
      await host.writeFile('/etc/docker/daemon.json', '{ "live-restore": true }\n');
      await host.mustExec(['systemctl', 'reload', 'docker.service']);
      const isLive = async () =>
        (await host.mustExec(['docker', 'info', '-f', '{{.LiveRestoreEnabled}}'])) === 'true\n';
      await stage.until('live-restore', isLive);
    }
    await uninterrupted(stage, () => restartDaemons(stage.owner));
  });

  await stage.step(t, 'the groups are renamed, and nothing restarts', () =>
    uninterrupted(stage, () => stage.apply(EACH_TYPE, { ...layout, suffix: '-renamed' })),
  );

  await stage.step(t, 'after these restarts and the new names, the guard still fences', () =>
    failsOver(stage, { inject: killAgent, repair: startAgentAgain }),
  );
}

/** Asserts that the last entry of every history on this host is an orderly stop. */
async function stoppedInOrder(stage: Stage, host: Host): Promise<void> {
  const unstopped = Object.entries(await stage.histories(host)).filter(([, history]) => history.at(-1) !== 'stop');
  deepEqual(unstopped, []);
}

for (const debian of DEBIANS)
  workloadTest('workloads never run on two nodes', { debian, workloads: EACH_TYPE }, async (stage, t) => {
    await stage.step(t, 'they start without a may-run-twice warning', () => stage.deploy(EACH_TYPE, layout));

    await stage.step(t, 'a move stops them in order', async () => {
      await stage.move(stage.standby);
      await stoppedInOrder(stage, stage.standby);
    });

    for (const [name, fault] of Object.entries(FAULTS)) await stage.step(t, name, () => failsOver(stage, fault));

    await stage.step(t, 'they move off a node whose daemons hang', () =>
      failsOver(stage, {
        inject: (host) => hangDaemons(host).then(() => stage.requestMove(stage.standby)),
        repair: (host) => resumeDaemons(host).then(() => stage.command('cleanup')),
      }),
    );

    await restartSteps(stage, t);

    await stage.step(t, 'the owner is shut down by systemd, stops them in order, and boots again', () =>
      failsOver(stage, {
        inject: (host) => host.exec(['systemctl', 'poweroff', '--no-block']),
        async repair(host) {
          await stage.until(`${host.name} to power off`, () => host.state.is === 'off');
          await stoppedInOrder(stage, host);
          await host.boot();
        },
      }),
    );

    await stage.step(t, 'the owner is reset, and boots within its lease', async () => {
      const { owner } = stage;
      const { groups } = await stage.cluster.status();
      await owner.powerCut();
      await owner.boot();
      await stage.untilGroups(
        'new leases',
        ({ state, epoch }, workload) => state === 'running' && epoch > (groups[stage.groupOf(workload)]?.epoch ?? 0),
      );
      await stage.healthy();
    });
  });
