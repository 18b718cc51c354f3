import { deepEqual, equal, match } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { riskText } from '../../messages/warnings.ts';
import { withGroups } from '../testing/document.ts';
import type { GroupConfig } from './config.ts';
import { parseDocument } from './document.ts';
import { riskOf } from './risk.ts';

/** The group of a document, as people write it. */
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
const said = (one: GroupConfig, outside: readonly string[] = []) => {
  const risk = riskOf(one, new Set(outside));
  return risk === undefined ? undefined : Object.values(riskText(risk)).join(' -> ');
};

describe('a group may run twice when the guard leaves something of it behind', () => {
  test('as users of Pacemaker write their first: one warning, with each resource, why, and the ways out', () => {
    equal(
      said(group(resources(ADDRESS, DISK, 'ocf: { agent: "heartbeat:pgsql" }'))),
      'may run twice: when its node falls silent another one starts it, and the guard there cannot take away ip (the address stays), fs (the file system stays mounted)' +
        ' -> write `vip` for ip, `mount` for fs; or set `fence: watchdog` for the group and give its nodes a watchdog; or accept it by `acceptRisk: may-run-twice` inside each `ocf`',
    );
  });

  test('a type that takes away some of it is no way out for the others, and says so', () => {
    match(said(group(resources(ADDRESS, CONTAINER))) ?? '', / -> write `vip` for ip, which leaves app; or set /);
    match(
      said(group(resources(ADDRESS, CONTAINER, 'ocf: { agent: "heartbeat:ZFS" }'))) ?? '',
      /leaves 2 others; or set /,
    );
  });

  test('as users of keepalived write it: no warning', () => {
    equal(said(group(resources('vip: 192.0.2.10/24', 'service: haproxy'))), undefined);
  });

  test('as users of Docker write it: the agent is known, of a unit the node finds out', () => {
    match(
      said(group(resources(CONTAINER))) ?? '',
      /app \(Docker runs the container\) -> set `fence: watchdog`.*inside `ocf`$/,
    );
    const compose = group(resources('service: compose'));
    equal(said(compose), undefined);
    match(said(compose, ['compose']) ?? '', /compose \(no process of its own runs it\) .*inside `service`$/);
  });

  test('the node tells it of unknown agents; for known ones its report does not count', () => {
    const other = group(resources('ocf: { agent: "acme:thing" }'));
    equal(said(other), undefined);
    match(
      said(other, ['thing']) ?? '',
      /thing \(no process of its own runs it; if a unit of systemd does, write `service`; .* restart it once\)/,
    );
    equal(said(group(resources('ocf: { agent: "heartbeat:Dummy" }')), ['dummy']), undefined);
    equal(said(group(resources('ocf: { agent: "heartbeat:Filesystem", params: { fstype: nfs } }'))), undefined);
  });

  test('not where a watchdog resets its node, nor where it runs on one node alone', () => {
    for (const way of ['fence: watchdog', 'fence: always', 'on: [alice]'])
      equal(said(group(`    ${way}\n${resources(CONTAINER)}`)), undefined, way);
  });

  test('of which the document accepts some, the others are named', () => {
    const accepted = CONTAINER.replace('params', 'acceptRisk: may-run-twice, params');
    equal(said(group(resources(accepted))), undefined);
    deepEqual(
      riskOf(group(resources(accepted, ADDRESS)))?.resources.map(({ id }) => id),
      ['ip'],
    );
  });

  test('many are counted, not listed', () => {
    const many = Array.from({ length: 9 }, (_, index) => CONTAINER.replace('id: app', `id: app${index}`));
    match(said(group(resources(...many))) ?? '', /app3 \(Docker runs the container\) and 5 more ->/);
  });
});
