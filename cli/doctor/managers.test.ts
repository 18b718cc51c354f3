import { deepEqual, match } from 'node:assert/strict';
import { test } from 'node:test';
import { type ManagerFacts, managerFindings } from './managers.ts';
import { declaredBy } from './testing/findings.ts';

const declared = declaredBy([
  'vip: [192.0.2.10/24, "2001:db8::10/64"]',
  'drbd: r0',
  'mount: /dev/drbd0 /srv/mysql ext4',
  'service: mariadb',
]);

const findings = (name: ManagerFacts['name'], configuration: string, more: Partial<ManagerFacts> = {}) =>
  managerFindings([{ name, runs: true, atBoot: false, configuration, ...more }], declared);
const levels = (...facts: Parameters<typeof findings>) => findings(...facts).map(({ level }) => level);
const details = (...facts: Parameters<typeof findings>) => findings(...facts)[0]?.detail ?? '';

const cib = '<nvpair id="a" name="ip" value="192.0.2.10"/><primitive id="sql" class="systemd" type="mariadb"/>';
const maintenance = (value: string) => `${cib}<nvpair id="m" name="maintenance-mode" value="${value}"/>`;

test('a Pacemaker that has the same resources is an error, and in maintenance a warning', () => {
  match(details('Pacemaker', cib), /^runs, and its configuration also has 192\.0\.2\.10, mariadb\.service: both/);
  deepEqual(levels('Pacemaker', maintenance('false')), ['error']);
  deepEqual(levels('Pacemaker', maintenance('true')), ['warning']);
  match(details('Pacemaker', cib, { runs: false, atBoot: true }), /^starts at boot, and/);
});

test('a manager with other resources is ok', () => {
  deepEqual(levels('Pacemaker', '<nvpair id="a" name="ip" value="192.0.2.100"/>'), ['ok']);
  deepEqual(levels('keepalived', 'vrrp_instance a {\n virtual_ipaddress {\n  ! 192.0.2.10\n  192.0.2.11/24 } }'), [
    'ok',
  ]);
  deepEqual(levels('keepalived', 'virtual_server 192.0.2.10 80 { }'), ['ok']);
  deepEqual(levels('drbd-reactor', '[[prometheus]]\nenums = true'), ['ok']);
});

test('the files of keepalived, Heartbeat and drbd-reactor are understood', () => {
  match(
    details('keepalived', 'vrrp_instance a { virtual_ipaddress { 2001:db8::10/64 dev eth0 } }'),
    /has 2001:db8::10:/,
  );
  match(
    details('Heartbeat', 'alice IPaddr::192.0.2.10/24/eth0 drbddisk::r0 Filesystem::/dev/drbd0::/srv/mysql::ext4'),
    /has 192\.0\.2\.10, \/srv\/mysql, r0:/,
  );
  match(details('drbd-reactor', '[promoter.resources.r0]\nstart = ["mariadb.service"]'), /has r0, mariadb\.service:/);
});

test('a manager whose configuration is not found is unknown', () => {
  deepEqual(levels('keepalived', ''), ['unknown']);
  deepEqual(levels('keepalived', '', { runs: false, atBoot: true }), ['ok']);
});
