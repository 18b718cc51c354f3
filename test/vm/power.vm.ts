/** The owner of the group loses power, is shut down, or loses its cables. */
import { equal } from 'node:assert/strict';
import type { ClusterEvent } from '../../schemas/events.ts';
import { monotonicMs } from '../lab/index.ts';
import { GROUP, type VmCluster } from './cluster/cluster.ts';
import type { Stage } from './cluster/play.ts';
import { scenario } from './cluster/scenario.ts';
import { type LinkName, linkNames } from './machines/network.ts';

scenario('power cut of the primary: the other node is promoted and serves every acknowledged row', async (stage) => {
  const { cluster, owner, other } = stage;
  await owner.powerCut();
  await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 120_000 });
  const { lastGrant } = await cluster.product.why(GROUP);
  equal(lastGrant?.cause, 'lease-expired');
  equal(lastGrant?.from, owner.name);
});

scenario('systemctl reboot of the owner: handed over in order, without waiting for the lease', async (stage) => {
  const { log, cluster, owner, other, writer } = stage;
  const sinceMs = monotonicMs();
  const rebooted = owner.reboot();
  await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 120_000 });
  await writer.acknowledgedAfter(monotonicMs(), 60_000);
  const { lastGrant } = await cluster.product.why(GROUP);
  equal(lastGrant?.cause, 'released');
  await rebooted;
  const status = await cluster.product.status();
  const starts = status.groups[GROUP]?.resources.map(({ id, startMs }) => `${id} ${startMs} ms`) ?? [];
  const outageMs = Math.round(writer.longestGap(sinceMs).ms);
  log(`outage ${outageMs} ms; starts: ${starts.join(', ')}`);
  const events = await cluster.product.events();
  const at = (kind: ClusterEvent['kind']) => Date.parse(events.findLast((event) => event.kind === kind)?.at ?? '');
  const startsMs = status.groups[GROUP]?.resources.reduce((sum, { startMs }) => sum + (startMs ?? 0), 0) ?? 0;
  const stopsMs = at('group.released') - at('node.leaving');
  log(`stops ${stopsMs} ms, starts ${startsMs} ms, beyond both ${outageMs - stopsMs - startsMs} ms (bar: 1000 ms)`);
});

for (const [returns, whose] of [
  ['other', 'did not have the group'],
  ['owner', 'had the group'],
] as const)
  scenario(
    `both lose power and only the node returns that ${whose}: it serves every acknowledged row`,
    async ({ cluster, [returns]: back }) => {
      await Promise.all(cluster.machines.map(async (machine) => await machine.powerCut()));
      await back.start();
      await cluster.product.settled(GROUP, 'running', { on: back.name, deadlineMs: 180_000 });
    },
  );

/** Cuts the owner's cables until the other node runs the group. */
async function isolateOwner({ cluster, owner, other }: Stage, links: readonly LinkName[]): Promise<void> {
  await Promise.all(links.map(async (link) => await owner.cut(link)));
  await cluster.product.settled(GROUP, 'running', { on: other.name, deadlineMs: 180_000 });
  equal((await cluster.product.why(GROUP)).lastGrant?.cause, 'lease-expired');
  await Promise.all(links.map(async (link) => await owner.repair(link)));
  await owner.ready();
  await cluster.demoted(owner);
  await cluster.configure({});
}

/** Otherwise the agents could still reach each other on the other network, and the owner would continue on promises. */
const requireUplink = async (cluster: VmCluster) => await cluster.configure({ requiresUplink: true });

for (const [cables, links] of [
  ['LAN cable', ['lan']],
  ['cables, all of them', linkNames],
] as const satisfies readonly (readonly [string, readonly LinkName[]])[])
  scenario(
    `the primary loses its ${cables}: it gives everything up, and the other node is promoted`,
    async (stage) => await isolateOwner(stage, links),
    requireUplink,
  );

scenario(
  'a frozen primary detaches its disk slowly: its replica resynchronizes without a split brain',
  async (stage) => {
    // the disk stays Failed while this handler runs
    const handler = 'pri-on-incon-degr "touch /run/detaching; sleep 20";';
    await stage.owner.mustExec(`sed -i '/handlers {/a ${handler}' /etc/drbd.d/r0.res`);
    await isolateOwner(stage, linkNames);
    await stage.owner.mustExec(`rm /run/detaching && sed -i '/pri-on-incon-degr/d' /etc/drbd.d/r0.res`);
  },
  requireUplink,
);
