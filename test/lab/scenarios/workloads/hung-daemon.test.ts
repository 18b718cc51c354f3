/**
 * A start that a daemon carries out after the lease has ended runs nothing, and an agent restart needs no daemon.
 * Covers: node-agent/resources/workload node-agent/resources/container node-agent/resources/vm
 */
import { deepEqual } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { freezeAgent, startAgentAgain } from '../../product/packaged-node.ts';
import {
  firmwareLog,
  hangDaemons,
  installStalls,
  logOf,
  resumeDaemons,
  resumeStarts,
  stalledStarts,
  stallStarts,
} from '../../workloads/index.ts';
import { lasting } from '../steps.ts';
import { billing, DEBIANS, EACH_TYPE, type Stage, workloadTest } from './stage.ts';

interface LateStart {
  /** Ends the lease of the node whose starts are stalled. */
  inject(host: Host): Promise<unknown>;
  /** Runs after the takeover, before the starts resume. */
  meanwhile(host: Host): Promise<unknown>;
  /** Runs after the starts have resumed. */
  repair(host: Host): Promise<unknown>;
}

const nothing = async () => undefined;

const LATE_STARTS: Readonly<Record<string, LateStart>> = {
  'the agent is dead': {
    inject: (host) => hangDaemons(host).then(() => freezeAgent(host, 'SIGKILL')),
    meanwhile: resumeDaemons,
    repair: startAgentAgain,
  },
  'the agent is stopped by SIGSTOP': {
    inject: (host) => hangDaemons(host).then(() => freezeAgent(host)),
    meanwhile: resumeDaemons,
    async repair(host) {
      await host.exec(['systemctl', 'kill', '--kill-whom=main', '--signal=SIGCONT', 'holdfast.service']);
      await startAgentAgain(host);
    },
  },
  'the node is cut off': {
    inject: (host) => hangDaemons(host).then(() => host.cut()),
    meanwhile: resumeDaemons,
    repair: (host) => host.mend(),
  },
  'a new agent has run for 45 s, and the daemons answer other requests': {
    inject: (host) => freezeAgent(host, 'SIGKILL'),
    meanwhile: (host) => startAgentAgain(host).then(() => lasting(45_000, 'the stall')),
    repair: nothing,
  },
};

async function runsNothing(stage: Stage, { inject, meanwhile, repair }: LateStart): Promise<void> {
  const { owner, standby } = stage;
  const traces = async () => ({
    histories: await stage.histories(standby),
    firmwareBytes: (await logOf(standby, firmwareLog(billing.name))).length,
  });
  const before = await traces();
  await stallStarts(standby);
  await stage.requestMove(standby);
  const allStalled = async () => (await stalledStarts(standby)).join() === 'docker,docker,libvirt,podman';
  await stage.until('every start to stall', allStalled);
  await inject(standby);
  await stage.runOn(owner);
  await meanwhile(standby);
  await resumeStarts(standby);
  await lasting(6_000, 'the late starts');
  deepEqual(await traces(), before);
  await repair(standby);
  await stage.goneFrom(standby);
  await stage.command('cleanup');
  await stage.healthy();
  await stage.runOn(owner);
  deepEqual(await traces(), before);
}

for (const debian of DEBIANS)
  workloadTest(
    'workloads and hung daemons',
    { debian, workloads: EACH_TYPE, prepare: installStalls },
    async (stage, t) => {
      await stage.deploy(EACH_TYPE);

      // a late start leaves a paused QEMU process until an agent destroys it; the firmware's log shows that it never ran
      for (const [name, lateStart] of Object.entries(LATE_STARTS))
        await stage.step(t, `a late start runs nothing: ${name}`, () => runsNothing(stage, lateStart), [billing]);

      await stage.step(t, 'the node of the late starts can run the workloads', () => stage.move(stage.standby));

      await stage.step(t, 'an agent that restarts while the daemons hang keeps the workloads running', async () => {
        const before = await stage.instances();
        await hangDaemons(stage.owner);
        await stage.owner.mustExec(['systemctl', 'restart', 'holdfast.service']);
        await lasting(12_000, 'more than a lease');
        deepEqual(await stage.instances(), before);
        await resumeDaemons(stage.owner);
        await stage.runOn(stage.owner);
        await stage.healthy();
        deepEqual(await stage.instances(), before);
      });

      await stage.step(t, 'the guard fences them if such an agent dies', async () => {
        const { owner, standby } = stage;
        await hangDaemons(owner);
        await owner.mustExec(['systemctl', 'restart', 'holdfast.service']);
        await lasting(3_000, 'the new agent to renew the leases');
        await freezeAgent(owner, 'SIGKILL');
        await stage.runOn(standby);
      });
    },
  );
