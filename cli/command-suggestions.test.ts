import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ran } from './testing/terminal.ts';

/** The typed command and the suggested one. */
const lines: Readonly<Record<string, string>> = {
  'stop web': 'group stop web',
  'start web': 'group start web',
  'standby alice': 'node drain alice',
  'ready alice': 'node ready alice',
  'resume web': 'group resume web',
  'diff 3': 'config diff 3',
  'rollback 3 --yes': 'config rollback 3 --yes',
  'group move web --to bob': 'move web --to bob',
  'cluster status': 'status',
  '--cluster shop stop web --wait 0s': 'group stop --cluster shop web --wait 0s',
  '--cluster group node cordon alice': 'node drain --cluster group alice',
  'group web stop': 'group stop web',
  'web stop': 'group stop web',
  'alice standby': 'node drain alice',
  'switchover web': 'move web',
  'drain alice': 'node drain alice',
  'get nodes': 'node list',
  'show incidents': 'incident list',
  'drbd1 stop': 'group stop drbd1',
  list: 'status',
  nodes: 'node list',
  'pause web': 'group pause web --reason "disk swap"',
  'pause web --reason why': 'group pause web --reason why',
  'restart web': 'group restart web',
  'stpo web': 'group stop web',
  'delete token ci': 'token revoke ci',
  'remove node alice --yes': 'node remove alice --yes',
  'list tokens': 'token list',
  'token show ci --cluster ci': 'token list --cluster ci',
  'token ci delete': 'token revoke ci',
  'config apply shop.yaml': 'apply shop.yaml',
  'config validate shop.yaml': 'validate shop.yaml',
  'node join https://ha.example.org/shop': 'join https://ha.example.org/shop',
  'webhook logs X': 'webhook deliveries X',
  'group failover web': 'move web',
  'drian alice': 'node drain alice',
  'stop $(reboot)': "group stop '$(reboot)'",
};
for (const [typed, right] of Object.entries(lines))
  test(`holdfast ${typed}: holdfast ${right}`, async () => {
    const { exit, out, err } = await ran(typed.split(' '));
    match(err, /^Error: unknown command '/);
    equal(err.split('Next: ')[1], `holdfast ${right}\n`);
    deepEqual([exit, out], [64, '']);
  });

const SHOW = 'list show get ls cat print view describe info'.split(' ');
const REMOVE = 'delete remove rm del drop destroy'.split(' ');
const CREATE = 'create add new make register'.split(' ');
/** The suggestion for each kind of unknown subcommand; `--help` if the family has no equivalent. */
const families: Readonly<Record<string, Readonly<Record<'show' | 'showX' | 'removeX' | 'createX', string>>>> = {
  incident: { show: 'incident list', showX: 'incident show X', removeX: '--help', createX: '--help' },
  group: { show: 'status', showX: 'status X', removeX: '--help', createX: '--help' },
  op: { show: 'op list', showX: 'op show X', removeX: '--help', createX: '--help' },
  config: { show: 'config get', showX: 'config get', removeX: '--help', createX: '--help' },
  webhook: { show: 'webhook list', showX: 'webhook list', removeX: 'webhook delete X', createX: 'webhook create X' },
  node: {
    show: 'node list',
    showX: 'node list',
    removeX: 'node remove X',
    createX: 'node token create --node X',
  },
  'node token': { show: '--help', showX: '--help', removeX: '--help', createX: 'node token create --node X' },
  policy: { show: 'policy show', showX: 'policy show', removeX: '--help', createX: 'policy allow X' },
  drbd: { show: '--help', showX: '--help', removeX: '--help', createX: '--help' },
  cluster: { show: 'cluster list', showX: 'cluster list', removeX: 'cluster delete X', createX: 'cluster create X' },
  token: { show: 'token list', showX: 'token list', removeX: 'token revoke X', createX: 'token create X' },
  audit: { show: 'audit list', showX: 'audit list', removeX: '--help', createX: '--help' },
  context: { show: 'context list', showX: 'context show X', removeX: 'context delete X', createX: 'context set X' },
};
for (const [family, { show, showX, removeX, createX }] of Object.entries(families))
  test(`holdfast ${family}: synonyms of show, remove and create lead to its subcommands`, async () => {
    const kinds = [
      [SHOW, [], show],
      [SHOW, ['X'], showX],
      [REMOVE, ['X'], removeX],
      [CREATE, ['X'], createX],
    ] as const;
    for (const [words, rest, right] of kinds)
      for (const word of words) {
        const { err } = await ran([...family.split(' '), word, ...rest]);
        if (!err.startsWith('Error: unknown command')) continue;
        const expected = right === '--help' ? `${family} --help` : right;
        equal(err.split('Next: ')[1], `holdfast ${expected}\n`, `${family} ${word} ${rest}`);
      }
  });

test('behind a family no command of another one is offered', async () => {
  const { out } = await ran(['--help']);
  const known = [...out.matchAll(/^ {2}([a-z-]+) /gm)].map(([, name = '']) => name);
  const verbs = (await Promise.all(known.map((name) => ran([name, '--help'])))).flatMap(({ out: help }) =>
    [...help.matchAll(/^ {2}([a-z-]+) /gm)].map(([, name = '']) => name),
  );
  ok(verbs.includes('rotate-secret') && verbs.includes('remove'));
  const words = [
    ...verbs,
    'disable',
    'restart',
    'failover',
    'drain',
    'freeze',
    'abort',
    'kill',
    'clear',
    'remvoe',
    'dlete',
  ];
  for (const family of Object.keys(families))
    for (const word of words) {
      const { err } = await ran([...family.split(' '), word, '--no-such-option', 'X']);
      if (!err.startsWith('Error: unknown command')) continue;
      const [, first = ''] = /Next: holdfast (\S+)/.exec(err) ?? [];
      const isFamily = Object.keys(families).includes(first);
      ok(!isFamily || first === family.split(' ')[0], `${family} ${word}: ${err}`);
    }
});

test('the opposite of a command is not taken for a slip', async () => {
  for (const line of ['policy disallow vip=192.0.2.0/24', 'webhook disable ci', 'node unready alice']) {
    const { err } = await ran(line.split(' '));
    match(err, /^Error: unknown command '\w+'\nNext: holdfast \w+ --help\n$/);
  }
});

test('a command of several families has several suggestions', async () => {
  const { err } = await ran(['create', 'ci']);
  match(err, /\(Did you mean .*cluster create, or .*\?\)\nNext: holdfast --help/);
  const removed = await ran(['delete', 'ci']);
  match(
    removed.err,
    /\(Did you mean webhook delete, or node remove, or units remove, or cluster delete, or token revoke, or context delete\?\)\nNext: holdfast --help/,
  );
});

const asked: Readonly<Record<string, string>> = {
  help: '--help',
  'help group': 'group --help',
  'group help': 'group --help',
  'help group stop': 'group stop --help',
  'help stop': 'group stop --help',
  'stop --help': 'group stop --help',
  '--cluster shop help move': 'move --help',
};
for (const [typed, same] of Object.entries(asked))
  test(`holdfast ${typed} is holdfast ${same}`, async () => {
    const answer = await ran(typed.split(' '));
    deepEqual(answer, await ran(same.split(' ')));
    deepEqual([answer.exit, answer.err], [0, '']);
  });

test('a mistyped family is not taken for the name of a group', async () => {
  const { err } = await ran(['tokne', 'revoke', 'ci']);
  match(err, /\(Did you mean token\?\)/);
});

test('a group may be called help', async () => {
  const { exit, err } = await ran(['group', 'stop', 'help']);
  match(err, /no coordinator is named/);
  equal(exit, 78);
});
