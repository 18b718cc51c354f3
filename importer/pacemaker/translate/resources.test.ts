/** The translation of primitives and operations, and the choice of fencing. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { test } from 'node:test';
import * as fc from 'fast-check';
import { parse } from 'yaml';
import { drbd, imported, units } from '../testing/imported.ts';
import { durationOf } from './values.ts';

function resource(primitive: string, more = '') {
  const { id, ...written } = Object.values(imported(`primitive r ${primitive}\n${more}`).written)[0].resources[0];
  return written;
}

const SHARED = { device: '/dev/disk/by-uuid/12ab', directory: '/srv', fstype: 'xfs', disk: 'shared' };

for (const [primitive, written] of [
  ['IPaddr2 params ip=192.0.2.10', { vip: '192.0.2.10/32' }],
  [
    'IPaddr params ip=192.0.2.10 netmask=255.255.255.0 nic=eth0:1',
    { vip: { address: '192.0.2.10/24', interface: 'eth0' } },
  ],
  ['IPv6addr params ipv6addr=2001:DB8::10 cidr_netmask=64', { vip: '2001:db8::10/64' }],
  ['Filesystem params device="-U 12ab" directory=/srv/ fstype=xfs options=defaults', { mount: SHARED }],
  [
    'lsb:postfix op monitor interval=1min timeout=PT30S',
    { service: 'postfix', timeouts: { monitor: '30s' }, interval: '1m' },
  ],
  ['systemd:app@1 op monitor interval=20 op monitor interval=5 enabled=false', { service: 'app@1', interval: '20s' }],
  ['systemd:a op monitor interval=10 on-fail=block', { service: 'a', interval: '10s', onFail: 'hold' }],
  ['systemd:a meta migration-threshold=1', { service: 'a', onFail: 'move' }],
  ['systemd:a meta migration-threshold=4 failure-timeout=120', { service: 'a', failures: { count: 4, window: '2m' } }],
  ['systemd:a meta migration-threshold=INFINITY', { service: 'a' }],
  [
    'nginx params port=0080 options="" target-role=Started',
    { ocf: { agent: 'heartbeat:nginx', params: { port: '0080' } } },
  ],
] as const)
  test(primitive, () => deepEqual(resource(primitive), written));

test('op_defaults apply to operations without their own timeout', () => {
  deepEqual(resource('nginx op stop timeout=10', 'op_defaults timeout=120').timeouts, {
    start: '2m',
    stop: '10s',
    monitor: '2m',
  });
});

test('durations are parsed as in Pacemaker', () => {
  const times = ['30', '500ms', '2min', '1h', 'P1DT1M', '10 s', 'soon', ''].map(durationOf);
  deepEqual(times, [30_000, 500, 120_000, 3_600_000, 86_460_000, 10_000, undefined, undefined]);
});

test('a deep monitor is a check whose script gives the agent its parameters', () => {
  const { written, policies } = imported(
    `primitive db mysql params test_table="it's here" op monitor interval=60 OCF_CHECK_LEVEL=10`,
  );
  deepEqual(written.db.resources[0].check, { script: 'db-level-10', every: '1m', timeout: '20s', fall: 1 });
  const command = parse(policies.get('alice')).scripts['db-level-10'];
  const shown = execFileSync('sh', ['-c', command.replace(/\S+ monitor$/, 'env')], { encoding: 'utf8' });
  match(shown, /^OCF_CHECK_LEVEL=10$/m);
  match(shown, /^OCF_RESKEY_test_table=it's here$/m);
});

test('the policy allows clientspec=* literally, not as a wildcard', () => {
  const { policies, whole } = imported('primitive e exportfs params clientspec=* directory=/srv fsid=1');
  deepEqual([parse(policies.get('bob')).allow.ocf['heartbeat:exportfs'].clientspec, whole], [['\\*'], true]);
});

for (const [what, primitive] of [
  ['a shared disk', 'Filesystem params device=/dev/mapper/mpatha directory=/srv fstype=ext4'],
  ['a file system that only the agent mounts', 'Filesystem params device=/dev/sdb directory=/srv fstype=btrfs'],
  ['a mount below /usr', 'Filesystem params device=/dev/sdb directory=/usr/sap/X fstype=xfs'],
  ['a volume group', 'LVM-activate params vgname=vg vg_access_mode=system_id'],
  ['a target of Lustre', 'Filesystem params device=/dev/sdb directory=/mnt/ost fstype=lustre'],
  ['an unknown agent with a disk', 'ocf:acme:Store params target=/dev/mapper/mpatha'],
  ['a volume that no resource activates', 'Filesystem params device=/dev/san/data directory=/srv fstype=xfs'],
  ['an NFS mount', 'Filesystem params device=nas:/data directory=/srv fstype=nfs'],
  ['a CIFS mount', 'Filesystem params device=//nas/data directory=/srv fstype=cifs'],
  ['a GlusterFS mount', 'Filesystem params device=nas:/data directory=/srv fstype=glusterfs'],
  ['an iSCSI session', 'iscsi params portal=192.0.2.1:3260 target=iqn.x'],
  ['a container', 'podman params image=shop'],
  ['a container runtime', 'systemd:docker'],
  ['an unknown agent under stonith', 'ocf:acme:Ledger'],
  ['a pool', 'ZFS params pool=tank'],
  ['a guest', 'VirtualDomain params config=/etc/libvirt/a.xml'],
  ['a storage agent of another provider', 'ocf:acme:iSCSITarget params iqn=x'],
])
  test(`${what} requires a watchdog, even with DRBD`, () => {
    const own = `primitive r ${primitive}\nprimitive s stonith:fence_ipmilan params passwd=hush`;
    for (const text of [own, `${own}\n${drbd('r0')}\ncolocation c inf: r ms_r0:Master`]) {
      const { config, findings } = imported(text);
      equal(config.groups.r.fence, 'watchdog');
      ok(!JSON.stringify(findings).includes('hush'));
    }
  });

test('DRBD, read-only NFS and a single-node disk require no watchdog', () => {
  const fs = (device: string, type: string) =>
    `primitive r Filesystem params device=${device} directory=/srv fstype=${type}`;
  for (const text of [
    `${fs('/dev/drbd0', 'ext4')}\n${drbd('r0')}\ncolocation c inf: r ms_r0:Master`,
    fs('nas:/data', 'nfs options=ro'),
    `${fs('/dev/sdb', 'ext4')}\nlocation l r -inf: bob`,
  ])
    equal(imported(text).config.groups.r.fence, 'guard');
});

test('whatever the constraints, apply accepts every group and each line has a verdict', async () => {
  const names = ['a', 'b', 'c', 'g', 'e', 'cl', 'ms_r0', 'pgs', 'fs'];
  const name = fc.constantFrom(...names);
  const score = fc.constantFrom('inf', 'inf', '-inf', '100', '-100', '0');
  const role = fc.constantFrom('', '', ':Promoted', ':Unpromoted');
  const action = fc.constantFrom(':start', ':start', ':stop', ':promote', ':demote');
  const statement = fc.oneof(
    fc.tuple(score, name, role, name, role).map(([s, a, r, b, q]) => `colocation ID ${s}: ${a}${r} ${b}${q}`),
    fc
      .tuple(fc.constantFrom('Mandatory', 'Optional'), name, action, name, action, fc.boolean())
      .map(([kind, a, x, b, y, both]) => `order ID ${kind}: ${a}${x} ${b}${y} symmetrical=${both}`),
    fc
      .tuple(name, score, fc.constantFrom('alice', 'bob', 'carol'))
      .map(([a, s, node]) => `location ID ${a} ${s}: ${node}`),
  );
  const resources = `${units('a', 'b', 'd', 'e', 'f')}\nprimitive c systemd:c meta target-role=Stopped\ngroup g d e\nclone cl f\n${drbd('r0')}
    primitive pg pgsql\nms pgs pg\nprimitive fs Filesystem params device=/dev/sdb directory=/srv fstype=ext4`;
  await fc.assert(
    fc.property(fc.array(statement, { maxLength: 14, size: 'max' }), (statements) => {
      const text = statements.map((one, index) => one.replace('ID', `c${index}`)).join('\n');
      const { groups, config, sources } = imported(`${resources}\n${text}`, ['alice', 'bob', 'carol']);
      // Colocated and anti-colocated at once: Pacemaker could not place that either.
      fc.pre(!groups.some(({ leftOut }) => leftOut?.includes('can never be apart')));
      deepEqual(
        groups.flatMap(({ leftOut }) => leftOut ?? []),
        [],
      );
      ok(!JSON.stringify(sources).includes('not understood'));
      const shared = Object.values(config.groups).find((group) => group.resources.some(({ id }) => id === 'fs'));
      ok(shared.on.length < 2 || shared.fence === 'watchdog');
    }),
    { seed: 21, numRuns: 60 },
  );
});

test('a logical unit keeps its serial number under its new id, and the report says to stop it first', () => {
  const { written, verdictOn } = imported(
    'primitive LUN1 iSCSILogicalUnit params lun=1 path=/dev/sdb target_iqn=iqn.x',
  );
  const serial = execFileSync('md5sum', { input: 'LUN1', encoding: 'utf8' }).slice(0, 8);
  const { scsi_id, scsi_sn } = written.lun1.resources[0].ocf.params;
  deepEqual([scsi_id, scsi_sn], ['LUN1', serial]);
  match(verdictOn('id LUN1'), /stop it in Pacemaker before/);
});

test('DRBD replaces stonith with a warning, and not beside a cloned NFS mount', () => {
  const text = `${units('db')}
primitive s stonith:fence_ipmilan
primitive d ocf:linbit:drbd params drbd_resource=r0
ms replicas d
colocation c inf: db replicas:Master`;
  const outcomeOf = (more: string) => {
    const { config, findings } = imported(`${text}\n${more}`);
    return [config.groups.db.fence, findings.some(({ what }) => what.includes('only the data on DRBD'))];
  };
  deepEqual(outcomeOf(''), ['guard', true]);
  const share = 'primitive fs Filesystem params device=nas:/data directory=/srv fstype=nfs\nclone shares fs';
  deepEqual(outcomeOf(share), ['watchdog', false]);
});

test('a service keeps a protection under stonith or sbd, and on a cloned NFS mount', () => {
  const share = 'primitive fs Filesystem params device=nas:/data directory=/srv fstype=nfs\nclone shares fs';
  const device = 'primitive s stonith:fence_ipmilan';
  for (const [text, fence] of [
    ['', 'guard'],
    [`${device}\nproperty stonith-enabled=false`, 'guard'],
    [device, 'watchdog'],
    ['primitive d Dummy op monitor interval=10 on-fail=fence', 'watchdog'],
    ['crm cluster init -y', 'guard'],
    ['crm cluster init -y -s /dev/sdb', 'watchdog'],
    ['crm cluster init --yes --enable-sbd', 'watchdog'],
    ['crm cluster init', 'watchdog'],
    ['test -f x && crm configure property stonith-enabled=yes', 'watchdog'],
    [`${device}\nproperty symmetric-cluster=false\nlocation l db -inf: bob`, 'watchdog'],
    ['property stonith-watchdog-timeout=10s', 'watchdog'],
    [`${share}\ncolocation c inf: db shares`, 'watchdog'],
    [`${share}\norder o Mandatory: shares db`, 'watchdog'],
  ]) {
    const { groups } = imported(`${units('db')}\nprimitive ip IPaddr2 params ip=192.0.2.10\n${text}`).config;
    deepEqual([groups.db.fence, groups.ip.fence], [fence, 'guard'], text);
  }
});
