/**
 * The document changes running groups: a resource keeps running when only its name or its group changes, and the data
 * is in use on one machine at a time.
 */
import { deepEqual, equal } from 'node:assert/strict';
import { monotonicMs, until } from '../lab/index.ts';
import { GROUP, type GroupSpec, STACK, type VmCluster } from './cluster/cluster.ts';
import { DataWatch } from './cluster/data-watch.ts';
import { scenario } from './cluster/scenario.ts';
import type { Machine } from './machines/machine.ts';

const RESOURCES = ['primary', 'mounted:drbd0'];
const { vip, drbd, mount, database, web } = STACK;

/** Waits until each group runs with its new resources. */
async function taken(cluster: VmCluster, groups: Readonly<Record<string, GroupSpec>>): Promise<void> {
  const there = async () => {
    const status = await cluster.product.status();
    return Object.entries(groups).every(([name, { resources }]) => {
      const group = status.groups[name];
      return group?.state === 'running' && group.resources.length === resources.length;
    });
  };
  await until(there, { deadlineMs: 120_000, everyMs: 250, what: 'the new groups to run' });
}

const databaseOn = async (machine: Machine) => (await machine.mustExec('pgrep -x mariadbd')).trim();

scenario(
  'a group gets another name and another node at once: the old machine releases the data before the new one has it',
  async (stage) => {
    const { log, cluster, owner, other, writer } = stage;
    const watch = await DataWatch.start(cluster.machines);
    try {
      const sinceMs = monotonicMs();
      await cluster.apply({ orders: { resources: Object.values(STACK), lines: [`on: [${other.name}]`] } });
      // the old owner releases its units meanwhile, and each daemon-reload takes an emulated machine 25 s
      await cluster.product.settled('orders', 'running', { on: other.name, deadlineMs: 240_000 });
      await writer.acknowledgedAfter(monotonicMs(), 60_000);
      for (const resource of RESOURCES) deepEqual(watch.holders(resource), [owner.name, other.name], resource);
      log(
        `Primary nowhere for ${watch.pausesMs('primary')} ms; writer paused ${Math.round(writer.longestGap(sinceMs).ms)} ms`,
      );

      const before = await databaseOn(other);
      await cluster.configure({});
      await cluster.product.settled(GROUP, 'running', { on: other.name });
      await cluster.product.healthy(GROUP);
      equal(await databaseOn(other), before, 'the same database under the first name again');
      for (const resource of RESOURCES) deepEqual(watch.holders(resource), [owner.name, other.name], resource);
      deepEqual(watch.overlaps(), []);
    } finally {
      watch.stop();
    }
  },
);

scenario(
  'DRBD and its mount move to another group of the same node: the database on them keeps running',
  async (stage) => {
    const { log, cluster, owner, writer, sinceMs } = stage;
    const watch = await DataWatch.start(cluster.machines);
    const before = await databaseOn(owner);
    const follows = ['on: [alice, bob]', 'with: data', 'after: data'];
    try {
      for (const [what, groups] of [
        [
          'the disk',
          { data: { resources: [drbd, mount] }, [GROUP]: { resources: [vip, database, web], lines: follows } },
        ],
        [
          'the database with it',
          { data: { resources: [drbd, mount, database] }, [GROUP]: { resources: [vip, web], lines: follows } },
        ],
        ['nothing', { [GROUP]: { resources: Object.values(STACK) } }],
      ] as const) {
        await cluster.apply(groups);
        await taken(cluster, groups);
        await writer.acknowledgedAfter(monotonicMs(), 60_000);
        equal(await databaseOn(owner), before, `the same database when ${what} is in a group of its own`);
        for (const resource of RESOURCES) deepEqual(watch.holders(resource), [owner.name], resource);
        log(`in a group of its own: ${what}; longest pause so far ${Math.round(writer.longestGap(sinceMs).ms)} ms`);
      }
      deepEqual(watch.overlaps(), []);
    } finally {
      watch.stop();
    }
  },
);
