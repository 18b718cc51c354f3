import { deepEqual, doesNotMatch, equal, match, ok, throws } from 'node:assert/strict';
import { test } from 'node:test';
import { recognise } from '../recognise.ts';
import { type Context, imported, survivesCorruption } from '../testing/imported.ts';
import { importHeartbeat, isHeartbeat } from './index.ts';

const run = (files: readonly string[], context?: Context) => imported(importHeartbeat, files, context);

const HA_CF = 'keepalive 1\nbcast eth1\nnode Anna\nnode ben # the spare\n';
const FILES = `# files
BEN drbddisk::home Filesystem::/dev/drbd2::/srv/home::xfs::defaults \\
  IPaddr::192.0.2.5/255.255.255.0/eth0:1 smbd MailTo::root@example.org::moved
`;

test('a line becomes a group that prefers the line’s node, in any order of the files', () => {
  const { nodes, groups, whole, verdictOn } = run([FILES, HA_CF]);
  deepEqual(nodes, ['anna', 'ben']);
  const vip = { address: '192.0.2.5/24', interface: 'eth0' };
  const resources = [{ drbd: 'home' }, { mount: '/dev/drbd2 /srv/home xfs' }, { vip }, { service: 'smbd' }];
  deepEqual(groups, { smbd: { on: ['ben', 'anna'], failback: '1m', resources } });
  deepEqual(run([HA_CF, FILES, FILES]).groups, groups);
  match(verdictOn('MailTo'), /^differently: .*webhook.*root@example.org/);
  ok(whole && isHeartbeat(FILES) && isHeartbeat(HA_CF) && !isHeartbeat('some other text\n'));
  equal(run([FILES, `${HA_CF}auto_failback off\n`]).groups.smbd.failback, undefined);
});

test('without ha.cf the nodes come from --nodes or are placeholders', () => {
  deepEqual(run([FILES], { nodes: ['anna', 'ben'] }).groups.smbd.on, ['ben', 'anna']);
  deepEqual(run([FILES], { found: { 'ha.cf': HA_CF } }).nodes, ['anna', 'ben']);
  const { nodes, findings } = run([FILES]);
  deepEqual(nodes, ['ben', 'peer']);
  ok(findings.some(({ what }) => what.includes('peer stands in')));
});

test('ping hosts are needs only with ipfail', () => {
  const pings = `${HA_CF}ping 192.0.2.1\nping_group routers 192.0.2.2 192.0.2.3\n`;
  equal(run([FILES, pings]).groups.smbd.needs, undefined);
  const { groups, script } = run([FILES, `${pings}respawn hacluster /usr/lib/heartbeat/ipfail\n`]);
  deepEqual(groups.smbd.needs, [{ ping: '192.0.2.1' }, { script: 'ping-routers', timeout: '3s' }]);
  equal(script('ping-routers'), 'ping -c1 -W1 -- 192.0.2.2 || ping -c1 -W1 -- 192.0.2.3');
});

test('a shared disk, stonith or a watchdog in ha.cf gives fence: watchdog', () => {
  const shared = run(['ben Filesystem::/dev/sdb1::/srv/a::ext4\nben LVM::data\n', HA_CF]).groups;
  deepEqual([shared.group.resources[0].mount.disk, shared.lvm.fence], ['shared', 'watchdog']);
  const { groups, findings } = run([`${FILES}anna 192.0.2.6\n`, `${HA_CF}stonith_host * apc 192.0.2.9 hunter2\n`]);
  deepEqual([groups.smbd.fence, groups['ip-192.0.2.6'].fence], ['watchdog', undefined]);
  doesNotMatch(JSON.stringify(findings), /hunter2/);
  equal(run(['ben 192.0.2.6 nginx\n', `${HA_CF}watchdog /dev/watchdog\n`]).groups.nginx.fence, 'watchdog');
});

test('a custom script runs in a generated unit, with its arguments', () => {
  const found = { '/etc/ha.d/resource.d/nginx': '#!/bin/sh\n', '/etc/init.d/shop': '#!/bin/sh\n' };
  const { groups, file } = run(['ben IPv6addr::2001:db8::5/64 nginx Notify::50%::$x shop\n', HA_CF], { found });
  const services = ['heartbeat-nginx', 'heartbeat-notify', 'shop'].map((service) => ({ service }));
  deepEqual(groups.shop.resources, [{ vip: '2001:db8::5/64' }, ...services]);
  match(file('heartbeat-nginx.service'), /^ExecStop=\/etc\/ha.d\/resource.d\/nginx stop$/m);
  match(file('heartbeat-notify.service'), /^ExecStart=sh -c .* Notify 50%% "\$\$x" start$/m);
});

test('a group whose disk cannot be carried over is left out', () => {
  for (const line of ['drbdupper::top Filesystem::/dev/drbd9::/srv::ext4', 'Filesystem::/dev/drbd9::/srv::ext4']) {
    const { groups, whole } = run([`ben ${line} nginx\n`, HA_CF]);
    deepEqual([groups ?? {}, whole], [{}, false]);
  }
});

test('authkeys, a Pacemaker cluster and conflicting files are rejected', () => {
  const keys = 'auth 1\n1 sha1 hunter2\n';
  ok(isHeartbeat(keys));
  throws(() => run([FILES, keys]), /^Error: file1 holds Heartbeat’s secret keys(?!.*hunter2)/);
  throws(() => run([`${HA_CF}crm respawn\n`]), { message: /^file0:5: Pacemaker runs/, next: /cibadmin/ });
  throws(() => run([FILES, 'ben 192.0.2.6\n']), /file1:1: another haresources differs from file0/);
  throws(() => run([HA_CF]), /no resources/);
});

test('a service on several lines gets one group, and the other groups are colocated with it', () => {
  const both = run(['anna 192.0.2.5 nginx\nben 192.0.2.6 nginx\n', HA_CF]);
  deepEqual(both.groups.nginx, { everywhere: true, resources: [{ service: 'nginx' }] });
  deepEqual([both.groups['ip-192.0.2.6'].with, both.whole], ['nginx', true]);
  const one = run(['ben 192.0.2.5 nginx\nben 192.0.2.6 nginx\n', HA_CF]);
  deepEqual([one.groups.nginx.on, one.groups['ip-192.0.2.6'].with, one.whole], [['ben', 'anna'], 'nginx', true]);
  ok(one.findings.some(({ what }) => what.startsWith('Heartbeat moved them together')));
  equal(run(['anna drbddisk::a nginx\nben drbddisk::b nginx\n', HA_CF]).whole, false);
});

test('a respawned command goes through a shell, as it did', () => {
  const { file } = run([FILES, `${HA_CF}respawn root /opt/watch 'a b' >/dev/null\n`]);
  match(file('heartbeat-watch.service'), /^ExecStart=sh -c "\/opt\/watch 'a b' >\/dev\/null"$/m);
});

test('a missing backslash does not turn a resource into a node', () => {
  throws(
    () => run(['ben drbddisk::a\nFilesystem::/dev/drbd0::/srv::xfs\n']),
    /file0:2: the line begins with a resource/,
  );
});

test('a haresources with only services is recognised by its file name', () => {
  equal(recognise([{ name: 'ha.d/haresources', text: 'ben nginx\n' }]), 'heartbeat');
});

test('corrupted input gives an ImportError or a verdict for every line', async () => {
  await survivesCorruption(importHeartbeat, `${FILES}anna 192.0.2.6/24 IProute::192.0.2.1 Own::a LVM::data\n`);
  const withResources: typeof importHeartbeat = (sources, given) =>
    importHeartbeat(sources, { ...given, find: (name) => (name === 'haresources' ? [{ name, text: FILES }] : []) });
  await survivesCorruption(
    withResources,
    `${HA_CF}ping a\nrespawn x /opt/ipfail\nrespawn x /opt/y z\nwatchdog /dev/w\n`,
    25,
  );
});

test('stonith protects a unit too, and the steps mask Heartbeat', () => {
  const { groups, steps } = run(['anna 192.0.2.6 mysql\n', `${HA_CF}stonith_host * apc 192.0.2.9\n`]);
  equal(groups.mysql.fence, 'watchdog');
  match(steps.join('\n'), /systemctl stop heartbeat\nsystemctl mask heartbeat/);
});
