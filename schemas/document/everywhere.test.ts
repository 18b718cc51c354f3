import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { inside, testRefusals, withGroups } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const proxy = (resource: string, more = '') =>
  `  proxy:\n    everywhere: true\n${more}    resources:\n      - ${resource}\n`;
const vip = (rules: string) => `  entry:\n${rules}    resources:\n      - vip: 192.0.2.10/24\n`;

test('an address may run with a group that runs everywhere', () => {
  const result = parseDocument(withGroups(`${proxy('service: haproxy')}${vip('    with: proxy\n    prefer: bob\n')}`));
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  const { proxy: everywhere, entry } = result.config.groups;
  deepEqual([everywhere?.everywhere, everywhere?.on], [true, ['alice', 'bob']]);
  deepEqual([entry?.everywhere, entry?.with, entry?.prefer], [undefined, ['proxy'], ['bob']]);
});

test('a group that runs everywhere may have one node, and followers that are kept apart', () => {
  const apart = vip('    with: proxy\n    apart: other\n');
  const other = '  other:\n    with: proxy\n    resources:\n      - vip: 192.0.2.11/24\n';
  equal(parseDocument(withGroups(`${proxy('service: haproxy')}${apart}${other}`)).ok, true);
  equal(parseDocument(withGroups(proxy('service: haproxy', '    on: [bob]\n'))).ok, true);
  equal(parseDocument(withGroups(proxy('ocf: { agent: "heartbeat:docker" }'))).ok, true);
});

const PUT_APART = /belongs to one node at a time, .* `with: proxy`$/;
testRefusals('what cannot run everywhere', {
  ...inside((resource: string) => withGroups(proxy(resource)), {
    'an address': ['vip: 192.0.2.10/24', '7 groups.proxy.resources[0].vip', PUT_APART],
    'a DRBD resource': ['drbd: r0', '7 groups.proxy.resources[0].drbd', PUT_APART],
    'a shared disk': [
      'mount: { device: /dev/sdb1, directory: /srv/a, fstype: ext4, disk: shared }',
      '7 groups.proxy.resources[0].mount',
      PUT_APART,
    ],
    'an address of an OCF agent': [
      'ocf: { agent: "heartbeat:IPaddr2", params: { ip: 192.0.2.10 } }',
      '7 groups.proxy.resources[0].ocf',
      /^an address belongs/,
    ],
    'a disk of an OCF agent': [
      'ocf: { agent: "heartbeat:LVM-activate", params: { vgname: vg0 } }',
      '7 groups.proxy.resources[0].ocf',
      /^a disk belongs/,
    ],
    'a risk that is none': [
      'service: { unit: compose, acceptRisk: may-run-twice }',
      '7 groups.proxy.resources[0].service.acceptRisk',
      /on purpose .* leave it out$/,
    ],
  }),
  'a rule that chooses a node': [
    withGroups(proxy('service: haproxy', '    failback: 5m\n')),
    '6 groups.proxy.failback',
    /`failback` has no effect here; leave it out$/,
  ],
  'a group that is kept apart from it': [
    withGroups(`${proxy('service: haproxy')}${vip('    apart: proxy\n')}`),
    '9 groups.entry.apart',
    /runs on each of its nodes .* by its `on`$/,
  ],
  'a group with it that shares no node with it': [
    withGroups(`${proxy('service: haproxy', '    on: [bob]\n')}${vip('    on: [alice]\n    with: proxy\n')}`),
    '11 groups.entry.with',
    /their `on` lists share no node/,
  ],
});
