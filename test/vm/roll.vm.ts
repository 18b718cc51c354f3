/** Both nodes reboot under the maintenance slot, and the first needs a full resync before the second may leave. */
import { deepEqual, equal, notEqual } from 'node:assert/strict';
import { until } from '../lab/index.ts';
import { GROUP } from './cluster/cluster.ts';
import { AGENT_START_WAIT } from './cluster/lease.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';

const REPLICA_STATE = 'echo $(drbdadm role r0) $(drbdadm dstate r0)';
const HEALTHY_STANDBY = 'Secondary/Primary UpToDate/UpToDate\n';

const setResyncRate = (rate: string) =>
  `sed -i 's/resync-rate [^;]*/resync-rate ${rate}/' /etc/drbd.d/r0.res && sync && drbdadm disk-options --resync-rate=${rate} r0`;

/** Plays `reboots` with a resync that outlasts an agent's start, and asserts one planned move. */
const rebootsBoth = (reboots: (stage: Stage) => Promise<void>) => async (stage: Stage) => {
  const { cluster, owner, other, epoch } = stage;
  const boots = await Promise.all(cluster.machines.map((machine) => machine.bootId()));
  await other.mustExec(setResyncRate('3M'));
  await reboots(stage);
  for (const [index, machine] of cluster.machines.entries()) {
    await machine.ready();
    notEqual(await machine.bootId(), boots[index], `the boot id of ${machine.name}`);
  }
  equal(await owner.mustExec(REPLICA_STATE), HEALTHY_STANDBY);
  const { lastGrant } = await cluster.product.why(GROUP);
  deepEqual([lastGrant?.node, lastGrant?.cause, lastGrant?.epoch], [other.name, 'released', epoch + 1]);
  await other.mustExec(setResyncRate('100M'));
};

scenario(
  'node roll: each node reboots as a Secondary whose peer is UpToDate',
  rebootsBoth(async ({ cluster, owner }) => {
    const work = `${REPLICA_STATE} > /root/rolled && { [ {node} = ${owner.name} ] || drbdadm invalidate r0; } && reboot`;
    const command = [...(await cluster.sshCommand()), '{node}', work];
    await cluster.product.mustCli(['node', 'roll', '--reboot', '--yes', '--wait', '6m', '--', ...command]);
    for (const machine of cluster.machines) {
      await machine.ready();
      equal(await machine.mustExec('cat /root/rolled'), HEALTHY_STANDBY, machine.name);
    }
  }),
);

scenario(
  'node reboot: the Primary waits for the resync of its rebooted peer',
  rebootsBoth(async ({ cluster, owner, other }) => {
    const heldBy = (node: string | undefined) =>
      until(async () => (await cluster.product.status()).slot?.node === node, {
        ...AGENT_START_WAIT,
        what: `${node ?? 'no node'} to hold the maintenance slot`,
      });
    await other.mustExec('drbdadm invalidate r0 && systemd-run holdfast node reboot');
    await heldBy(other.name);
    await owner.mustExec('systemd-run holdfast node reboot');
    await heldBy(owner.name);
    await other.ready();
    equal((await other.mustExec('drbdadm dstate r0')).split('/')[0], 'UpToDate');
    await heldBy(undefined);
  }),
);
