/**
 * A packaged node is upgraded, rebooted and uninstalled while it runs `everywhere` groups and groups with scripts. Each
 * resource is stopped once, in order, by the agent or by systemd, and none is started twice.
 * Covers: node-agent/agent/shutdown node-agent/groups/everywhere packaging/holdfast
 */
import { deepEqual, equal } from 'node:assert/strict';
import { copyFile } from 'node:fs/promises';
import { test } from 'node:test';
import { Cluster, type Host, labUnavailable, monotonicMs, until, VIP } from '../../index.ts';
import { agentLog, installNode, quickPackage, removeNode } from '../../product/packaged-node.ts';
import { step } from '../steps.ts';

const NOTES = '/srv/notes';
const note = (what: string) => `echo ${what} >>${NOTES}`;

/** Takes its time to end, as a database does. */
const UNIT = `[Service]
ExecStart=/bin/sh -c 'trap "sleep 1; ${note('%i down')}; exit 0" TERM; ${note('%i up')}; while :; do sleep 0.05; done'
`;
const AGENT = `#!/bin/sh
case $1 in
meta-data) echo '<resource-agent name="exporter"><version>1.0</version><parameters/><actions>
<action name="start" timeout="20s"/><action name="stop" timeout="20s"/><action name="monitor" timeout="20s"/></actions></resource-agent>';;
start) [ -e /run/exporter ] || ${note('exporter up')}; touch /run/exporter;;
stop) [ ! -e /run/exporter ] || { sleep 1; ${note('exporter down')}; }; rm -f /run/exporter;;
monitor) [ -e /run/exporter ] || exit 7;;
*) exit 3;;
esac
`;
const allow = [
  ...['vip=192.0.2.0/24', 'service=noted@*.service', 'ocf=lab:exporter'],
  ...['announce', 'withdraw'].map((name) => `script=${name}=sleep 1; echo $HOLDFAST_GROUP ${name} >>${NOTES}`),
];
/** `plain` has units alone, `proxy` an OCF agent and scripts; `entry` needs it, and has a lease. */
const DOCUMENT = `cluster: lab
nodes: [alice, bob]
groups:
  plain: { everywhere: true, resources: [{ service: noted@plain }] }
  proxy:
    everywhere: true
    onStart: announce
    onStop: withdraw
    resources: [{ service: noted@proxy }, { ocf: { agent: "lab:exporter" } }]
  entry:
    with: proxy
    onStart: announce
    onStop: { script: withdraw, acceptRisk: may-run-twice }
    resources: [{ vip: ${VIP}/24 }, { service: noted@entry }]
`;

/** Reads and clears the host's log of starts and stops. */
async function notes(host: Host): Promise<string[]> {
  const text = await host.readFile(NOTES).catch(() => '');
  await host.writeFile(NOTES, '');
  return text.split('\n').filter((line) => line !== '');
}

const only = (lines: readonly string[], group: string) =>
  lines.filter((line) => line.startsWith(group) || (group === 'proxy' && line.startsWith('exporter')));

const STARTED = {
  plain: ['plain up'],
  proxy: ['proxy up', 'exporter up', 'proxy announce'],
  entry: ['entry up', 'entry announce'],
};
const PROXY_STOPPED = ['proxy withdraw', 'exporter down', 'proxy down'];
const ENTRY_STOPPED = ['entry withdraw', 'entry down'];

async function served(cluster: Cluster, node: string): Promise<void> {
  const isServed = async () => {
    const { groups } = await cluster.status();
    return ['plain', 'proxy'].every((group) => groups[group]?.everywhere?.nodes[node]?.served === true);
  };
  await until(isServed, { deadlineMs: 60_000, what: `${node} to serve the everywhere groups` }).catch(
    async (error: unknown) => {
      throw new Error(`${String(error)}\n${await agentLog(cluster.host(node))}`);
    },
  );
}

test('an upgrade, a reboot and the removal of the package lose nothing, leave nothing behind and start nothing twice', {
  skip: labUnavailable() ?? false,
  timeout: 400_000,
}, async (t) => {
  await using cluster = await Cluster.start({
    hosts: [],
    spare: ['alice', 'bob'],
    init: 'systemd',
    services: [],
    document: null,
  });
  const { lab, product } = cluster;
  const [alice, bob] = [lab.host('alice'), lab.host('bob')];
  const deb = await quickPackage(lab.dir);
  for (const host of [alice, bob]) {
    await host.writeFile('/etc/systemd/system/noted@.service', UNIT);
    await host.writeFile('/usr/lib/ocf/resource.d/lab/exporter', AGENT, 0o755);
    await installNode(host, deb, product, allow);
  }
  await product.apply(DOCUMENT.slice(0, DOCUMENT.indexOf('  entry:')));
  for (const name of ['alice', 'bob']) await served(cluster, name);
  await product.apply(DOCUMENT);
  await cluster.settled('running', { group: 'entry', on: 'alice', deadlineMs: 60_000 });
  const first = await notes(alice);
  for (const [group, expected] of Object.entries(STARTED)) deepEqual(only(first, group), expected);
  await notes(bob);

  await step(t, 'an upgrade stops and starts nothing', async () => {
    const sinceMs = monotonicMs();
    await copyFile(deb, await alice.path('/var/tmp/again.deb'));
    const options = ['--force-depends', '--force-unsafe-io', '--no-triggers', '--install', '/var/tmp/again.deb'];
    await alice.mustExec(['dpkg', ...options], { deadlineMs: 60_000 });
    await cluster.heard('alice', sinceMs);
    await served(cluster, 'alice');
    deepEqual(await notes(alice), []);
  });

  await step(
    t,
    'a reboot stops the leased group before its dependency, and the next boot restarts the everywhere groups',
    async () => {
      await alice.exec(['systemctl', 'poweroff', '--no-block']);
      await until(() => alice.state.is === 'off', { deadlineMs: 90_000, what: 'alice to power off' });
      const logged = await notes(alice);
      deepEqual(
        logged.filter((line) => !line.startsWith('plain')),
        [...ENTRY_STOPPED, ...PROXY_STOPPED],
      );
      deepEqual(only(logged, 'plain'), ['plain down']);
      await cluster.settled('running', { group: 'entry', on: 'bob', deadlineMs: 60_000 });
      deepEqual(await notes(bob), STARTED.entry);
      await alice.boot();
      // the laboratory's systemd starts nothing of its own accord
      await alice.mustExec(['systemctl', 'start', 'holdfast.service'], { deadlineMs: 60_000 });
      await served(cluster, 'alice');
      const again = await notes(alice);
      for (const group of ['plain', 'proxy'] as const) deepEqual(only(again, group), STARTED[group]);
      deepEqual(only(again, 'entry'), []);
    },
  );

  await step(
    t,
    'removing the package leaves plain units running, and stops the groups that only Holdfast can stop',
    async () => {
      await removeNode(bob);
      deepEqual(await notes(bob), [...ENTRY_STOPPED, ...PROXY_STOPPED]);
      equal((await bob.exec(['systemctl', 'is-active', 'noted@plain'])).stdout.trim(), 'active');
      await cluster.settled('running', { group: 'entry', on: 'alice', deadlineMs: 60_000 });
      deepEqual(await notes(alice), STARTED.entry);
    },
  );

  await step(t, 'a reinstalled agent adopts the running units', async () => {
    await installNode(bob, deb, product, allow);
    await served(cluster, 'bob');
    deepEqual(await notes(bob), STARTED.proxy);
  });
});
