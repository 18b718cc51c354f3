/**
 * Groups are renamed, split and merged, and resources move between them while running. A resource that stays on its
 * node keeps its process, mount or address; one that changes nodes never has two owners.
 * Covers: node-agent/groups/regroup node-agent/groups/runner node-agent/guard worker/decide/leases/exclusive-keys worker/decide/documents/successors
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { setTimeout } from 'node:timers/promises';
import { SharedDisk, until, VIP } from '../../index.ts';
import { clusterTest, step } from '../steps.ts';

const hosts = ['alice', 'bob'];
/** An OCF agent that logs each start and stop of its daemon to a file on the node. */
const AGENT = `#!/bin/sh
pid=/run/lab-db.pid
alive() { kill -0 "$(cat $pid 2>/dev/null)" 2>/dev/null; }
case $1 in
meta-data) echo '<?xml version="1.0"?><resource-agent name="db" version="1"><version>1.1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="1s"/></actions></resource-agent>';;
start) alive && exit 0; echo start >> /run/lab-db.log; (cd /srv/data; setsid sleep 100000 >/dev/null 2>&1 & echo $! > $pid);;
stop) alive || exit 0; echo stop >> /run/lab-db.log; kill "$(cat $pid)"; while alive; do sleep 0.1; done;;
monitor) alive || exit 7;;
*) exit 3;;
esac
`;
const vip = `{ vip: ${VIP}/24 }`;
const second = '{ vip: 192.0.2.50/24 }';
const disk =
  '{ mount: { device: /dev/shared0, directory: /srv/data, fstype: ext4, disk: shared, acceptRisk: shared-disk-without-watchdog } }';
const db = '{ ocf: { agent: "lab:db" } }';

type Groups = Readonly<Record<string, readonly [on: string, resources: readonly string[]]>>;

function documentOf(groups: Groups): string {
  const lines = Object.entries(groups).map(
    ([name, [on, resources]]) => `  ${name}: { on: [${on}], resources: [${resources.join(', ')}] }\n`,
  );
  // the leases outlast the restart of an agent on a busy machine
  return `cluster: lab\nnodes: [alice, bob]\nlease: wan\ngroups:\n${lines.join('')}`;
}

clusterTest(
  'a resource keeps running when only its name or its group changes',
  { hosts, services: [], document: null, allow: ['ocf=lab:db', 'mount=/srv/*'], timeoutMs: 240_000 },
  async (cluster, t) => {
    const shared = await SharedDisk.create(cluster.lab, { sizeMb: 64 });
    for (const name of hosts) await cluster.host(name).writeFile('/usr/lib/ocf/resource.d/lab/db', AGENT, 0o755);
    const alice = cluster.host('alice');
    const log = () => alice.readFile('/run/lab-db.log');
    const mounted = () => alice.mustExec(['findmnt', '--noheadings', '--output', 'ID,TARGET', '/srv/data']);

    const becomes = async (groups: Groups) => {
      await cluster.product.apply(documentOf(groups));
      for (const name of Object.keys(groups)) await cluster.settled('running', { group: name, on: 'alice' });
      const isRegrouped = async () => {
        const { groups: shown } = await cluster.status();
        return Object.entries(groups).every(
          ([name, [, resources]]) => shown[name]?.resources?.length === resources.length,
        );
      };
      await until(isRegrouped, { deadlineMs: 20_000, what: 'each group to have its resources and no others' });
    };

    await becomes({ app: ['alice, bob', [vip, second, disk, db]] });
    const before = { pid: await alice.readFile('/run/lab-db.pid'), mount: await mounted() };
    const assertUninterrupted = async () => {
      equal(await log(), 'start\n');
      deepEqual({ pid: await alice.readFile('/run/lab-db.pid'), mount: await mounted() }, before);
      deepEqual(shared.users().length, 1);
    };
    const steps: Record<string, Groups> = {
      'a group is renamed': { shop: ['alice, bob', [vip, second, disk, db]] },
      'the group is split, and the new group prefers another node': {
        shop: ['alice, bob', [vip, second]],
        sql: ['bob, alice', [disk, db]],
      },
      'a resource moves between two groups that run': {
        shop: ['alice, bob', [second]],
        sql: ['bob, alice', [vip, disk, db]],
      },
      'two groups are merged': { all: ['alice, bob', [second, vip, disk, db]] },
      'a group keeps its name, and part of it goes to a new one': {
        all: ['alice, bob', [second, vip]],
        store: ['alice, bob', [disk, db]],
      },
      'that part moves back, and its group is removed': { all: ['alice, bob', [second, vip, disk, db]] },
    };
    for (const [name, groups] of Object.entries(steps))
      await step(t, name, async () => {
        await becomes(groups);
        await assertUninterrupted();
      });

    await step(t, 'the agent dies at any moment of such a change', async () => {
      const split: Groups = { all: ['alice, bob', [second, vip]], store: ['alice, bob', [disk, db]] };
      const merged: Groups = { all: ['alice, bob', [second, vip, disk, db]] };
      for (const [index, afterMs] of [0, 20, 50, 100, 200, 400].entries()) {
        const dies = setTimeout(afterMs).then(() => cluster.product.agent(alice).kill('SIGKILL'));
        await becomes(index % 2 === 0 ? split : merged);
        await dies;
        await assertUninterrupted();
      }
    });

    await step(t, 'a regrouped resource stops with the lease of its new group', async () => {
      await cluster.product.mustCli(['move', 'all', '--to', 'bob']);
      await cluster.settled('running', { group: 'all', on: 'bob' });
      match(await log(), /^start\nstop\n$/);
      deepEqual(await cluster.observer.overlaps({ sinceMs: 0 }), []);
    });
  },
);
