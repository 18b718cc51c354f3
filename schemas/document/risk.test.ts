import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { riskText } from '../../messages/warnings.ts';
import { withGroups } from '../testing/document.ts';
import type { GroupConfig } from './config.ts';
import { parseDocument } from './document.ts';
import { riskOf } from './risk.ts';

/** Parses a group from its YAML lines. */
function group(lines: string): GroupConfig {
  const result = parseDocument(withGroups(`  web:\n${lines}`));
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  const { web } = result.config.groups;
  if (web === undefined) throw new Error('no group');
  return web;
}

const resources = (...written: string[]) => `    resources:\n${written.map((one) => `      - ${one}\n`).join('')}`;
const ADDRESS = 'ocf: { agent: "heartbeat:IPaddr2", params: { ip: 192.0.2.10 } }\n        id: ip';
const DISK = 'ocf: { agent: "heartbeat:Filesystem", params: { device: /dev/sdb1, fstype: ext4 } }\n        id: fs';
const CONTAINER = 'ocf: { agent: "heartbeat:docker", params: { image: shop } }\n        id: app';
const warningOf = (one: GroupConfig, outside: readonly string[] = []) => {
  const risk = riskOf(one, new Set(outside));
  return risk === undefined ? undefined : Object.values(riskText(risk)).join(' -> ');
};

describe('a group may run twice if the guard cannot remove one of its resources', () => {
  test('a typical Pacemaker group gets one warning with each resource, its reason and the fixes', () => {
    equal(
      warningOf(group(resources(ADDRESS, DISK, 'ocf: { agent: "heartbeat:pgsql" }'))),
      'may run twice: when its node falls silent another one starts it, and the guard there cannot take away ip (the address stays), fs (the file system stays mounted)' +
        ' -> write `vip` for ip, `mount` for fs; or set `fence: watchdog` for the group and give its nodes a watchdog; or accept it by `acceptRisk: may-run-twice` inside each `ocf`',
    );
  });

  test('a fix by resource type names the resources that it does not cover', () => {
    const pool = 'ocf: { agent: "heartbeat:ZFS" }';
    match(warningOf(group(resources(ADDRESS, pool))) ?? '', / -> write `vip` for ip, which leaves zfs; or set /);
    match(
      warningOf(group(resources(ADDRESS, pool, 'ocf: { agent: "heartbeat:LVM" }'))) ?? '',
      /leaves 2 others; or set /,
    );
  });

  test('a typical keepalived group gets no warning', () => {
    equal(warningOf(group(resources('vip: 192.0.2.10/24', 'service: haproxy'))), undefined);
  });

  test('a Docker agent is a known risk; for a unit the node’s report decides', () => {
    match(
      warningOf(group(resources(CONTAINER))) ?? '',
      /app \(Docker runs the container\) -> write `container` for app; or set `fence: watchdog`.*inside `ocf`$/,
    );
    const compose = group(resources('service: compose'));
    equal(warningOf(compose), undefined);
    match(warningOf(compose, ['compose']) ?? '', /compose \(no process of its own runs it\) .*inside `service`$/);
  });

  test('the node’s report counts only for unknown agents', () => {
    const other = group(resources('ocf: { agent: "acme:thing" }'));
    equal(warningOf(other), undefined);
    match(
      warningOf(other, ['thing']) ?? '',
      /thing \(no process of its own runs it; if a unit of systemd does, write `service`; .* restart it once\)/,
    );
    equal(warningOf(group(resources('ocf: { agent: "heartbeat:Dummy" }')), ['dummy']), undefined);
    equal(warningOf(group(resources('ocf: { agent: "heartbeat:Filesystem", params: { fstype: nfs } }'))), undefined);
  });

  test('there is no risk with a watchdog or a single node', () => {
    for (const rule of ['fence: watchdog', 'fence: always', 'on: [alice]'])
      equal(warningOf(group(`    ${rule}\n${resources(CONTAINER)}`)), undefined, rule);
  });

  test('only resources without `acceptRisk` are listed', () => {
    const accepted = CONTAINER.replace('params', 'acceptRisk: may-run-twice, params');
    equal(warningOf(group(resources(accepted))), undefined);
    deepEqual(
      riskOf(group(resources(accepted, ADDRESS)))?.resources.map(({ id }) => id),
      ['ip'],
    );
  });

  test('a long list of resources is truncated with a count', () => {
    const many = Array.from({ length: 9 }, (_, index) => CONTAINER.replace('id: app', `id: app${index}`));
    match(warningOf(group(resources(...many))) ?? '', /app3 \(Docker runs the container\) and 5 more ->/);
  });
});
