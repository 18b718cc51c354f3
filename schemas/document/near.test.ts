import assert from 'node:assert/strict';
import { it } from 'node:test';
import { inside, testRefusals } from '../testing/document.ts';
import { parseDocument } from './document.ts';

/** `groups` maps each name to its rules. The first group is on line 4. */
const withRules = (groups: Record<string, string>) => {
  const lines = Object.entries(groups).map(
    ([name, rules]) => `  ${name}: { ${rules === '' ? '' : `${rules}, `}resources: [{ service: ${name} }] }\n`,
  );
  return `cluster: shop\nnodes: [alice, bob, carol]\ngroups:\n${lines.join('')}`;
};

it('`near` takes names and `not`, and two groups may seek each other', () => {
  const result = parseDocument(withRules({ web: 'near: [db, { not: batch }]', db: 'near: web', batch: '' }));
  assert.ok(result.ok, JSON.stringify(result));
  assert.deepEqual(result.config.groups.web?.near, [{ group: 'db' }, { group: 'batch', not: true }]);
});

testRefusals(
  '`near` that decides nothing',
  inside(withRules, {
    'a mistyped group': [{ db: '', web: 'near: bd' }, '5 groups.web.near', /no group `bd`/, 'db'],
    'one group in both ways': [{ db: '', web: 'near: [db, { not: db }]' }, '5 groups.web.near[1].not', /appears twice/],
    'of a group that runs with another': [{ db: '', log: '', web: 'with: db, near: log' }, '6', /write it at `db`/],
    'of a group that runs everywhere': [{ db: '', web: 'everywhere: true, near: db' }, '5', /`near` has no effect/],
    'of a group with one node': [{ db: '', web: 'on: [bob], near: db' }, '5', /can run on bob only/],
    'a group that follows this one': [{ db: 'with: web', web: 'near: db' }, '5', /`db` follows this group/],
    'a group that is kept apart': [{ db: 'apart: web', web: 'near: { not: db }' }, '5', /never share a node/],
    'a group on other nodes': [{ db: 'on: [carol]', web: 'on: [alice, bob], near: db' }, '5', /no node in common/],
    'avoiding a group that seeks this one': [
      { db: 'near: web, failback: 1m', web: 'near: { not: db }' },
      '5',
      /which seeks it/,
    ],
  }),
);
