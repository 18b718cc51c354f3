/** Grouping, start order, and the rules between groups. */
import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { drbd, imported, units } from '../testing/imported.ts';

const ADDRESS = 'primitive ip IPaddr2 params ip=192.0.2.10 cidr_netmask=24';
const DISK = 'primitive fs Filesystem params device=/dev/drbd0 directory=/srv/db fstype=ext4';
const POSTGRES =
  'primitive pg ocf:heartbeat:pgsqlms params pgdata=/srv/pg op promote timeout=30\nclone pgs pg meta promotable=true';

test('colocated resources become one group, by default in the order storage, address, service', () => {
  const { members, whole, verdictOn } = imported(`${units('db')}\n${ADDRESS}\n${DISK}\n${drbd('r0')}
    colocation c1 inf: db ip
    colocation c2 inf: db fs
    colocation c3 inf: fs ms_r0:Master
    order o1 Mandatory: fs db`);
  deepEqual(members, { fs: ['ms_r0', 'fs', 'ip', 'db'] });
  match(verdictOn('colocation c2'), /^over/);
  match(verdictOn('colocation c1'), /^differently: .*also gives them an order/);
  ok(whole);
});

test('an order constraint overrides the default order, even if it orders stops', () => {
  for (const order of ['db ip', 'ip:stop db:stop'])
    deepEqual(imported(`${ADDRESS}\n${units('db')}\ncolocation c inf: db ip\norder o Mandatory: ${order}`).members, {
      db: ['db', 'ip'],
    });
});

test('orders that contradict each other in a group are reported', () => {
  const { verdictOn, whole } = imported(`${units('a', 'b')}\ngroup g a b\norder o Mandatory: b a`);
  match(verdictOn('order o'), /^not possible: other constraints start a before b/);
  equal(whole, false);
});

test('a stopped member and its successors become a separate, stopped group', () => {
  const { members, written, groups } = imported(`${ADDRESS}\n${units('db', 'mail')}
    primitive web systemd:web meta target-role=Stopped
    group shop ip db web mail`);
  deepEqual(members, { shop: ['ip', 'db'], web: ['web', 'mail'] });
  deepEqual([written.web?.with, written.web?.after], ['shop', 'shop']);
  deepEqual(
    groups.map(({ state }) => state),
    [undefined, 'stopped'],
  );
});

test('a stopped DRBD clone and its dependents become one stopped group', () => {
  const { groups } = imported(`${DISK}\n${drbd('r0', 'target-role=Slave')}\ncolocation c inf: fs ms_r0:Master`);
  deepEqual(
    groups.map(({ name, state }) => [name, state]),
    [['fs', 'stopped']],
  );
});

test('resources beyond a group’s limit go into a second group', () => {
  const names = Array.from({ length: 40 }, (_, index) => `s${index}`);
  const { members, written, whole } = imported(`${units(...names)}\ngroup all ${names.join(' ')}`);
  deepEqual(members, { all: names.slice(0, 32), s32: names.slice(32) });
  deepEqual([written.s32?.with, written.s32?.after, whole], ['all', 'all', true]);
});

for (const [constraint, rules] of [
  ['order o Mandatory: a b', { after: 'a' }],
  ['order o Optional: a b', { after: { group: 'a', optional: true } }],
  ['order o Mandatory: a b symmetrical=false', { after: { group: 'a', only: 'start' } }],
  ['order o Mandatory: b:stop a:stop symmetrical=false', { after: { group: 'a', only: 'stop' } }],
  ['order o Mandatory: a b symmetrical=false\norder p Mandatory: b:stop a:stop symmetrical=false', { after: 'a' }],
  ['colocation c -inf: b a', { apart: { group: 'a', givesWay: true } }],
  ['colocation c 50: b a', { near: 'a' }],
  ['colocation c -50: b a', { near: { not: 'a' } }],
  ['colocation c -5000: b a', { near: { not: 'a' }, failback: '1m' }],
] as const)
  test(`between groups: ${constraint.replace('\n', '; ')}`, () => {
    const { written, whole } = imported(`${units('a', 'b')}\n${constraint}\nrsc_defaults resource-stickiness=100`);
    const { resources, on, ...found } = written.b;
    deepEqual([found, whole], [rules, true]);
  });

test('an order that creates a cycle is not possible, and the groups are kept', () => {
  const { verdictOn, members } = imported(
    `${units('a', 'b', 'c')}\ngroup g a c\norder o Mandatory: a b\norder p Mandatory: b c`,
  );
  match(verdictOn('order p'), /^not possible: .*wait for each other/);
  deepEqual(Object.keys(members), ['g', 'b']);
});

test('a clone runs everywhere, and its address runs with it', () => {
  const { written } = imported(
    `${ADDRESS}\n${units('proxy')}\nclone proxies proxy\ncolocation c inf: ip proxies\norder o Optional: ip proxies`,
  );
  deepEqual([written.proxies.everywhere, written.proxies.after], [true, { group: 'ip', optional: true }]);
  equal(written.ip.with, 'proxies');
});

test('a clone colocated with a DRBD Primary runs once', () => {
  const { members } = imported(`${ADDRESS}\nclone ips ip\n${drbd('r0')}\ncolocation c inf: ips ms_r0:Master`);
  deepEqual(members, { ip: ['ms_r0', 'ip'] });
});

test('a promotable clone runs everywhere, and the group of its address promotes it', () => {
  for (const score of ['inf', '2000']) {
    const { written, whole } = imported(`${ADDRESS}\n${POSTGRES}\ncolocation c ${score}: ip pgs:Promoted`);
    deepEqual(written.pgs.resources[0].ocf.promotable, true);
    equal(written.pgs.resources[0].timeouts.promote, '30s');
    deepEqual(written['pg-primary'].resources, [
      { promote: 'pgs', id: 'pgs' },
      { vip: '192.0.2.10/24', id: 'ip' },
    ]);
    ok(whole);
  }
});

test('a primary’s address starts after the promotion and stops after the demotion', () => {
  const { members, verdictOn } = imported(`${ADDRESS}\n${POSTGRES}\ncolocation c inf: ip pgs:Promoted
    order up Mandatory: pgs:promote ip:start symmetrical=false
    order down Mandatory: pgs:demote ip:stop symmetrical=false`);
  deepEqual(members['pg-primary'], ['pgs', 'ip']);
  match(verdictOn('order down'), /^over/);
});

test('a replica’s address runs with an instance and yields to the primary', () => {
  const { written } = imported(`${ADDRESS}\n${POSTGRES}\ncolocation c inf: ip pgs:Unpromoted`);
  deepEqual([written.ip.with, written.ip.apart], ['pgs', { group: 'pg-primary', givesWay: true }]);
});

test('a clone with every instance promoted needs no lease', () => {
  const { written } = imported('primitive db galera\nclone dbs db meta promotable=true promoted-max=2');
  deepEqual(written, {
    dbs: { everywhere: true, resources: [{ ocf: { agent: 'heartbeat:galera', promotable: 'all' }, id: 'db' }] },
  });
});

test('an auto-promoted mount gets its DRBD resource, or is left out if the name is unknown', () => {
  const named = imported(DISK.replace('/dev/drbd0', '/dev/drbd/by-res/data/0'));
  deepEqual(named.members, { fs: ['drbd-data', 'fs'] });
  const numbered = imported(DISK);
  deepEqual([numbered.members, numbered.whole], [{}, false]);
});

test('a group without its disk is left out with its dependents', () => {
  const { members, whole, verdictOn } = imported(`${units('web', 'cron', 'mail')}
    primitive fs Filesystem params device=/dev/sdb directory=/srv fstype=gfs2
    group g fs web
    order o Mandatory: g cron`);
  deepEqual([Object.keys(members), whole], [['mail'], false]);
  match(verdictOn('primitive fs'), /^not possible: gfs2/);
});

test('names that differ only in case remain distinct', () => {
  deepEqual(Object.keys(imported('primitive Web systemd:one\nprimitive web systemd:two').members), ['web', 'web-2']);
});

test('colocations and orders through a dropped resource are preserved', () => {
  const chain = `${units('web', 'db')}\nprimitive mail MailTo params email=root\norder o Mandatory: db mail web`;
  deepEqual(imported(`${chain}\ncolocation c inf: db mail web`).members, { db: ['db', 'web'] });
  equal(imported(chain).written.web.after, 'db');
});

test('a clone starts before its colocated address, even if it is ordered after it', () => {
  const { written, whole } = imported(
    `${ADDRESS}\n${units('proxy')}\nclone cl proxy\ncolocation c inf: ip cl\norder o Mandatory: ip cl`,
  );
  deepEqual([written.ip.with, written.cl.after, whole], ['cl', { group: 'ip', optional: true }, true]);
});

test('nested mounts without an order start from the outside in', () => {
  const mount = (id: string, directory: string) =>
    `primitive ${id} Filesystem params device=/dev/${id} directory=${directory} fstype=xfs`;
  deepEqual(imported(`${mount('sdc', '/srv/a/b')}\n${mount('sdb', '/srv/a')}\ncolocation c inf: sdb sdc`).members, {
    sdb: ['sdb', 'sdc'],
  });
});

test('a group does not start without a resource that could not be read', () => {
  const disk = 'pcs resource create fs Filesystem device=/dev/sdb directory=/srv fstype=xfs';
  const of = (...lines: string[]) => imported(lines.join('\n'), null).members;
  const db = 'pcs resource create db systemd:db';
  deepEqual(of(`${disk} oops --group g`, `${db} --group g`), {});
  deepEqual(of(`${disk} oops`, db, 'pcs constraint colocation add db with fs'), {});
  deepEqual(of(`${disk.replace('device', 'params device')} --group g`, `${db} --group g`), { g: ['fs', 'db'] });
});
