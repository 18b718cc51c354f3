/**
 * The output of a keepalived or Heartbeat import runs under systemd, after the steps of its report.
 * Covers: importer/keepalived importer/heartbeat importer/commands.ts importer/output/steps.ts
 */
import { deepEqual, equal, match } from 'node:assert/strict';
import { test } from 'node:test';
import { filesOf, importFiles } from '../../../../importer/index.ts';
import { labUnavailable } from '../../hosts/available.ts';
import { packagesUnavailable } from '../../hosts/packages.ts';
import { systemdPackages } from '../../hosts/systemd.ts';
import { Cluster, VIP } from '../../product/cluster.ts';
import { addressOn } from './example.ts';

const nodes = ['alice', 'bob'];
const options = { skip: labUnavailable() ?? false, timeout: 240_000 };
const start = () => Cluster.start({ hosts: nodes, init: 'systemd', services: [], document: null });
const shell = (cluster: Cluster, node: string, script: string) => cluster.host(node).mustExec(['sh', '-ec', script]);

async function follow(cluster: Cluster, text: string): Promise<void> {
  const made = importFiles([{ name: 'old', text }], { nodes, cluster: cluster.product.cluster, find: () => [] });
  for (const node of nodes) {
    await shell(cluster, node, 'mkdir -p /root/out');
    for (const file of filesOf(made)) await cluster.host(node).writeFile(`/root/out/${file.name}`, file.text);
  }
  // these hosts have no old cluster manager to end
  for (const step of made.steps.before)
    for (const node of step.nodes ?? [])
      for (const command of step.commands.filter((one) => !/disable --now|systemctl \w+ heartbeat/.test(one)))
        await shell(cluster, node, `cd /root/out; ${command}`);
  await cluster.product.apply(made.document);
}

test('routes, checks and notify scripts of keepalived go with the address', options, async (t) => {
  const missing = await packagesUnavailable(systemdPackages);
  if (missing !== undefined) return t.skip(missing);
  await using cluster = await start();
  await follow(
    cluster,
    `static_routes {
      10.9.0.0/16 via 192.0.2.1 dev eth0
    }
    vrrp_script down {
      script "[[ -f /tmp/down ]] && exit 1 || exit 0"
      user nobody
    }
    vrrp_instance web {
      state MASTER
      interface eth0
      virtual_ipaddress {
        ${VIP}/24
      }
      virtual_routes {
        blackhole 203.0.113.0/24
      }
      track_script {
        down
      }
      notify "echo >>/tmp/told"
    }\n`,
  );
  const routes = async (node: string) => (await shell(cluster, node, 'ip route')).match(/^(10\.9|blackhole)/gm);
  await addressOn(cluster, VIP, 'alice', 60_000);
  await cluster.healthy('web', 60_000);
  deepEqual([await routes('alice'), await routes('bob')], [['10.9', 'blackhole'], null]);
  await shell(cluster, 'alice', 'touch /tmp/down');
  await addressOn(cluster, VIP, 'bob', 60_000);
  await cluster.event('group.running', { node: 'bob' });
  deepEqual([await routes('alice'), await routes('bob')], [['10.9'], ['blackhole']]);
  match(await cluster.host('alice').readFile('/tmp/told'), /^INSTANCE web MASTER 100\nINSTANCE web BACKUP 100\n$/);
});

test('a script of Heartbeat gets its arguments as they were written', options, async (t) => {
  const missing = await packagesUnavailable(systemdPackages);
  if (missing !== undefined) return t.skip(missing);
  await using cluster = await start();
  for (const node of nodes)
    await cluster.host(node).writeFile('/etc/ha.d/resource.d/Tell', '#!/bin/sh\necho "$@" >>/tmp/told\n', 0o755);
  await follow(cluster, `alice ${VIP}/24 Tell::50%n::$HOME::;::a"b\n`);
  await cluster.healthy('tell', 60_000);
  await cluster.product.mustCli(['move', 'tell', '--to', 'bob']);
  await addressOn(cluster, VIP, 'bob', 60_000);
  equal(await cluster.host('alice').readFile('/tmp/told'), '50%n $HOME ; a"b start\n50%n $HOME ; a"b stop\n');
});
