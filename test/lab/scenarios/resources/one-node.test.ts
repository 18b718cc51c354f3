/**
 * A group of any resource types runs on one node only. Its address, mounts, processes and files are observed from
 * outside while leases are lost, agents hang or exit, groups are renamed and resources change groups.
 * Covers: node-agent/guard node-agent/resources node-agent/agent node-agent/groups node-agent/leases node-agent/link node-agent/peers node-agent/policy node-agent/state worker/decide/leases/exclusive-keys worker/decide/documents/successors
 */
import { deepEqual } from 'node:assert/strict';
import { existsSync, globSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { Cluster, type Host, labUnavailable, monotonicMs, resources, SharedDisk, until, VIP } from '../../index.ts';

const [postgres] = globSync('/usr/lib/postgresql/*/bin/postgres');
const skip = labUnavailable() ?? (postgres === undefined ? 'needs PostgreSQL (apt-get install postgresql)' : false);
const hosts = ['alice', 'bob'];
const programs = ['postgres', 'mariadbd'];
const DATA = '/srv/data';

const POSTGRESQL = `[Service]
Type=notify
User=pg
RuntimeDirectory=pg
ExecStart=${postgres} -D ${DATA}/pg -k /run/pg
KillMode=mixed
`;
/** The files created by two resources that have no process. */
const MADE = { service: '/run/made-by-unit', ocf: '/run/made-by-agent' } as const;
const MADE_UNIT = `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/touch ${MADE.service}
ExecStop=/bin/sh -c 'sleep 1; rm -f ${MADE.service}'
`;
const MADE_AGENT = `#!/bin/sh
case $1 in
meta-data) echo '<?xml version="1.0"?><resource-agent name="outside" version="1"><version>1.1</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s" interval="5s"/></actions></resource-agent>';;
start) touch ${MADE.ocf};;
stop) sleep 1; rm -f ${MADE.ocf};;
monitor) [ -e ${MADE.ocf} ] || exit 7;;
*) exit 3;;
esac
`;

const stack = [
  resources.vip,
  `      - mount: { device: /dev/shared0, directory: ${DATA}, fstype: ext4, disk: shared, acceptRisk: shared-disk-without-watchdog }`,
  '      - service: lab-postgresql',
  resources.mariadb,
];
const bare = ['      - service: made', '      - ocf: { agent: "lab:outside" }'];

const documentOf = (groups: Readonly<Record<string, readonly [on: string, lines: readonly string[]]>>) =>
  `cluster: lab\nnodes: [alice, bob]\ngroups:\n${Object.entries(groups)
    .map(([name, [on, lines]]) => `  ${name}:\n    on: [${on}]\n    resources:\n${lines.join('\n')}\n`)
    .join('')}`;

async function equip(host: Host): Promise<void> {
  await host.mustExec([
    'sh',
    '-ec',
    "echo 'pg:x:4321:4321::/srv:/bin/sh' >> /etc/passwd; echo 'pg:x:4321:' >> /etc/group",
  ]);
  await host.writeFile('/etc/systemd/system/lab-postgresql.service', POSTGRESQL);
  await host.writeFile('/etc/systemd/system/made.service', MADE_UNIT);
  await host.writeFile('/usr/lib/ocf/resource.d/lab/outside', MADE_AGENT, 0o755);
  await host.mustExec(['systemctl', 'daemon-reload']);
}

test('whatever a group consists of, it runs on one node', { skip, timeout: 400_000 }, async (t) => {
  await using cluster = await Cluster.start({
    hosts,
    init: 'systemd',
    services: ['mariadb'],
    document: null,
    allow: ['mount=/srv/*', 'service=lab-postgresql.service', 'service=made.service', 'ocf=lab:outside'],
    observe: { processes: programs, mounts: DATA },
  });
  const [alice, bob] = [cluster.host('alice'), cluster.host('bob')];
  const shared = await SharedDisk.create(cluster.lab);
  for (const host of [alice, bob]) await equip(host);
  await shared.fill(alice, DATA, async () => {
    const data = `${DATA}/pg`;
    await alice.mustExec(['install', '-d', '-m', '700', '-o', '4321', '-g', '4321', data]);
    const initdb = `${dirname(postgres ?? '')}/initdb`;
    await alice.mustExec(['setpriv', '--reuid', '4321', '--regid', '4321', '--clear-groups', initdb, '-D', data, '-N']);
  });

  /** The files of the resources without a process are polled on both nodes. */
  const twice: string[] = [];
  let watched = true;
  const watching = (async () => {
    for (; watched; await setTimeout(10)) {
      const there = (host: Host, path: string) => existsSync(join('/proc', String(host.initPid), 'root', path));
      for (const path of Object.values(MADE)) if (there(alice, path) && there(bob, path)) twice.push(path);
    }
  })();
  await using _watching = {
    [Symbol.asyncDispose]: async () => {
      watched = false;
      await watching;
    },
  };

  const runsOnly = async (node: string, groups: readonly string[]) => {
    for (const group of groups) await cluster.settled('running', { group, on: node, deadlineMs: 60_000 });
    for (const program of programs)
      await until(() => cluster.observer.runners(program).join() === node, {
        deadlineMs: 20_000,
        what: `${program} to run on ${node} alone, not on ${cluster.observer.runners(program).join(' and ')}`,
      });
    deepEqual(shared.users(), [node]);
    deepEqual(await cluster.observer.overlaps({ address: VIP }), []);
    deepEqual(await cluster.observer.mountOverlaps(DATA), []);
    for (const program of programs) deepEqual(await cluster.observer.processOverlaps(program), []);
  };
  const becomes = async (what: string, node: string, groups: readonly string[], act: () => Promise<unknown>) =>
    await t.test(what, async (step) => {
      const sinceMs = monotonicMs();
      await act();
      await runsOnly(node, groups);
      step.diagnostic(`on ${node} after ${Math.round(monotonicMs() - sinceMs)} ms`);
    });
  const apply = (groups: Parameters<typeof documentOf>[0]) => async () =>
    await cluster.product.apply(documentOf(groups));

  await becomes(
    'the groups start',
    'alice',
    ['app', 'bare'],
    apply({ app: ['alice, bob', stack], bare: ['alice, bob', bare] }),
  );
  await becomes(
    'groups get other names, and other nodes with them',
    'bob',
    ['shop', 'plain'],
    apply({ shop: ['bob', stack], plain: ['bob', bare] }),
  );
  await becomes(
    'resources change their groups, and their node with them',
    'alice',
    ['one', 'two'],
    apply({ one: ['alice', stack.slice(0, 3)], two: ['alice', [...stack.slice(3), ...bare]] }),
  );
  await becomes(
    'the resources are regrouped again, and keep running in place',
    'alice',
    ['app', 'bare'],
    apply({ app: ['alice, bob', stack], bare: ['alice, bob', bare] }),
  );
  deepEqual(twice, []);
  await cluster.product.mustCli(['group', 'stop', 'bare', '--wait', '30s']);

  const agents = { alice: cluster.product.agent(alice), bob: cluster.product.agent(bob) };
  await becomes('the lease is lost', 'bob', ['app'], () => alice.cut());
  await alice.mend();
  await cluster.healthy('app', 40_000);
  await becomes('the agent hangs', 'alice', ['app'], async () => {
    agents.bob.restart = 'no';
    agents.bob.kill('SIGSTOP');
    await cluster.settled('running', { group: 'app', on: 'alice', deadlineMs: 60_000 });
    await agents.bob.process?.exited;
    await agents.bob.start();
  });
  await becomes('the agent is stopped for good', 'bob', ['app'], async () => {
    await agents.alice.stop('SIGTERM');
    await cluster.settled('running', { group: 'app', on: 'bob', deadlineMs: 60_000 });
    await agents.alice.start();
  });
});
