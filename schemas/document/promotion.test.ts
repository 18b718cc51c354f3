import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { testRefusals, withGroups } from '../testing/document.ts';
import { parseDocument } from './document.ts';

const agent = (promotable: string, name = 'heartbeat:pgsql') =>
  `      - ocf: { agent: "${name}", promotable: ${promotable} }\n`;
const instances = (resources = agent('true'), more = '') =>
  `  pg:\n    everywhere: true\n${more}    resources:\n${resources}`;
const primary = (more = '', name = 'primary', of = 'pg') =>
  `  ${name}:\n${more}    resources:\n      - promote: ${of}\n`;

test('a group that promotes runs with the instances, and on their nodes', () => {
  const result = parseDocument(withGroups(primary() + instances(agent('true'), '    on: [bob]\n')));
  if (!result.ok) throw new Error(JSON.stringify(result.errors));
  const { on, with: leaders, resources } = result.config.groups.primary ?? {};
  deepEqual([on, leaders, resources?.map(({ id }) => id)], [['bob'], ['pg'], ['promote-pg']]);
});

const AT = 'groups.primary.resources[0].promote';
testRefusals('what cannot be promoted', {
  'no such group': [withGroups(instances() + primary('', 'primary', 'pq')), `10 ${AT}`, /no group `pq`/, 'pg'],
  'an agent that is not promotable': [withGroups(instances(agent('false')) + primary()), `10 ${AT}`, /nothing to/],
  'instances that are all promoted': [withGroups(instances(agent('all')) + primary()), `10 ${AT}`, /`with: pg`/],
  'two groups that promote one': [
    withGroups(instances() + primary('', 'first') + primary()),
    `13 ${AT}`,
    /promotion of pg is already used by groups.first/,
  ],
  'a node without an instance': [
    withGroups(instances(agent('true'), '    on: [bob]\n') + primary('    on: [bob, alice]\n')),
    '10 groups.primary.on[1]',
    /no instance on alice/,
  ],
  'a promotable agent under a lease': [
    withGroups(`  pg:\n    resources:\n${agent('true')}`),
    '6 groups.pg.resources[0].ocf.promotable',
    /`everywhere: true`/,
  ],
  'two promotable agents in a group': [
    withGroups(instances(agent('true') + agent('all', 'heartbeat:galera'))),
    '8 groups.pg.resources[1].ocf.promotable',
    /one promotable resource/,
  ],
  'promote in a group without a lease': [
    withGroups(instances() + primary('    everywhere: true\n')),
    `11 ${AT}`,
    /belongs to one node/,
  ],
});
