/**
 * Under `lease: auto`, systemd restarts a crashed agent before its leases expire. Needs an idle machine.
 * Covers: worker/decide/leases/auto-demand node-agent/groups/planning-cost node-agent/agent/adopt
 */
import { deepEqual, ok } from 'node:assert/strict';
import type { Host } from '../../index.ts';
import { lasting } from '../steps.ts';
import { blog, type Stage, shop, wiki, workloadTest } from './stage.ts';

const workloads = [shop, wiki, blog];
const UNITS = workloads.map(({ name }) => `${name}-helper.service`);
const SLOW_AGENT = '/usr/lib/ocf/resource.d/holdfast-test/slow';
const METADATA_MS = 1_200;

/** Its `meta-data` action computes, as that of an agent does which loads a cloud provider's library. */
const slowAgent = `#!/bin/bash
pidfile=/run/slow.pid
case $1 in
  meta-data)
    while read -ra stat </proc/$$/stat && ((10 * (stat[13] + stat[14]) < ${METADATA_MS})); do :; done
    echo '<resource-agent name="slow"><parameters/><actions/></resource-agent>' ;;
  start) sleep infinity >/dev/null 2>&1 & echo $! >$pidfile ;;
  stop) [ ! -e $pidfile ] || kill "$(<$pidfile)"; rm -f $pidfile ;;
  monitor) [ -e $pidfile ] || exit 7 ;;
esac
`;

async function prepare(host: Host): Promise<void> {
  for (const unit of UNITS)
    await host.writeFile(`/etc/systemd/system/${unit}`, '[Service]\nExecStart=sleep infinity\n');
  await host.writeFile(SLOW_AGENT, slowAgent);
  await host.mustExec(['chmod', '755', SLOW_AGENT]);
}

/** Kills the owner's agent, and asserts that no lease or process has changed afterwards. */
async function survivesCrash(stage: Stage): Promise<void> {
  const epochs = async () => Object.values((await stage.status()).groups).map(({ epoch }) => epoch);
  const before = [await epochs(), await stage.instances()];
  await stage.owner.mustExec(['systemctl', 'kill', '--kill-whom=main', '--signal=SIGKILL', 'holdfast.service']);
  await lasting(8_000, 'the longest lease to expire');
  await stage.runOn(stage.owner);
  await stage.healthy();
  deepEqual([await epochs(), await stage.instances()], before);
}

const allow = [...UNITS.map((unit) => `service=${unit}`), 'ocf=holdfast-test:slow'];

workloadTest(
  'a crashed agent keeps its automatic lease',
  { debian: 12, workloads, allow, prepare },
  async (stage, t) => {
    const { product } = stage.cluster;
    const units = ({ name }: { name: string }) => [{ service: `${name}-helper` }];
    /** A restart of the coordinator ends the wait after the delays of the deployment. */
    const settledLease = async () => {
      await lasting(8_000, 'seven quick replies');
      await product.stopCoordinator();
      await product.startCoordinator();
      const lease = await stage.until('the lease to be chosen', async () => {
        const { autoLease } = await stage.status();
        return autoLease?.cause.by !== 'measuring' && autoLease;
      });
      await stage.healthy();
      await lasting(5_000, 'the longer deadlines');
      t.diagnostic(JSON.stringify(lease));
      return lease;
    };

    await stage.step(t, 'with containers and units, under a lease below `default`', async () => {
      await stage.deploy(workloads, { lease: 'auto', below: units });
      const { leaseMs } = await settledLease();
      ok(leaseMs < 4_000, `the lease is ${leaseMs} ms`);
      await survivesCrash(stage);
    });

    await stage.step(t, 'with an OCF agent whose metadata is slow, under a longer lease', async () => {
      const below = (workload) => [
        ...units(workload),
        ...(workload === shop ? [{ ocf: { agent: 'holdfast-test:slow' } }] : []),
      ];
      await stage.apply(workloads, { lease: 'auto', below });
      await stage.untilGroups('the OCF resource to run', ({ resources }) => resources.length === 4, [shop]);
      await stage.runOn(stage.owner);
      await stage.until('the slow start to lengthen the lease', async () => {
        const { cause } = (await stage.status()).autoLease ?? {};
        return cause?.by === 'slow-start' && cause.ms > METADATA_MS;
      });
      await stage.healthy();
      await survivesCrash(stage);
    });
  },
);
