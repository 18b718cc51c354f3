import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import { NO_RULES } from '../../../schemas/document/config.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { ruled, SOON_MS, settledEverywhere } from '../testing/cluster-with-agents.ts';
import { planChange } from './plan.ts';

const unit = (name: string, id = 'web') => declare({ type: 'service', id, unit: `${name}.service` });
const everywhere = { everywhere: true, resources: [unit('nginx')] } as const;
const leased = { resources: everywhere.resources };
type Rules = Parameters<typeof ruled>[0][string];

const cases: [what: string, before: Rules | undefined, after: Rules | undefined, effect: string, detail: string][] = [
  ['a new group', undefined, everywhere, 'created', 'starts on alice, bob and carol'],
  ['a removed one', everywhere, undefined, 'removed', 'alice, bob and carol stop it'],
  ['the same', everywhere, everywhere, 'unchanged', 'no change'],
  [
    'another unit',
    everywhere,
    { ...everywhere, resources: [unit('apache2')] },
    'restarts',
    'each node restarts web, one node at a time: alice, bob, carol',
  ],
  [
    'one more unit',
    everywhere,
    { ...everywhere, resources: [unit('nginx'), unit('app', 'app')] },
    'settings',
    'each node starts app; no restart',
  ],
  ['fewer nodes', everywhere, { ...everywhere, on: ['alice', 'bob'] }, 'settings', 'no restart; stops on carol'],
  [
    'a group with an owner that is to run everywhere',
    leased,
    everywhere,
    'restarts',
    'starts on bob and carol; then alice releases its lease and starts it again',
  ],
  [
    'a group that is to have an owner',
    everywhere,
    leased,
    'restarts',
    'alice, bob and carol stop it, then it starts on one of its nodes',
  ],
];
for (const [what, before, after, effect, detail] of cases)
  test(`a plan of a group that runs everywhere: ${what}`, () => {
    const documentOf = (rules: Rules | undefined) =>
      ruled({ other: {}, ...(rules === undefined ? {} : { web: { ...NO_RULES, ...rules } }) });
    const cluster = settledEverywhere({ other: {}, ...(before === undefined ? {} : { web: before }) });
    const { effects } = planChange(cluster.state, 'before', 'after', documentOf(after));
    const found = effects.find(({ group }) => group === 'web');
    deepEqual([found?.effect, found?.detail], [effect, detail]);
  });

test('a group that becomes `everywhere` keeps its lease if the owner’s agent is too old', () => {
  const cluster = settledEverywhere({ web: leased });
  cluster.agent('alice').reportFields = { abilities: [] };
  cluster.runFor(SOON_MS);
  const { effects } = planChange(cluster.state, 'before', 'after', ruled({ web: everywhere }));
  deepEqual(
    effects.map(({ effect, detail }) => `${effect}: ${detail}`),
    ['settings: alice runs it by its lease until its agent is upgraded; starts on bob and carol'],
  );
});
