import { deepEqual, equal, match, ok } from 'node:assert/strict';
import { test } from 'node:test';
import { ran } from './testing/terminal.ts';

/** What somebody typed, and the line that is offered. */
const lines: Readonly<Record<string, string>> = {
  'stop web': 'group stop web',
  'start web': 'group start web',
  'standby alice': 'node standby alice',
  'ready alice': 'node ready alice',
  'resume web': 'group resume web',
  'diff 3': 'config diff 3',
  'rollback 3 --yes': 'config rollback 3 --yes',
  'group move web --to bob': 'move web --to bob',
  'cluster status': 'status',
  '--cluster shop stop web --wait 0s': 'group stop --cluster shop web --wait 0s',
  '--cluster group node cordon alice': 'node standby --cluster group alice',
  'group web stop': 'group stop web',
  'web stop': 'group stop web',
  'alice standby': 'node standby alice',
  'switchover web': 'move web',
  'drain alice': 'node standby alice',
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
  'config validate shop.yaml': 'plan shop.yaml',
  'node join https://ha.example.org/shop': 'join https://ha.example.org/shop',
  'webhook logs X': 'webhook deliveries X',
  'group failover web': 'move web',
  'standyb alice': 'node standby alice',
  'stop $(reboot)': "group stop '$(reboot)'",
};
for (const [typed, right] of Object.entries(lines))
  test(`holdfast ${typed}: holdfast ${right}`, async () => {
    const { exit, out, err } = await ran(typed.split(' '));
    match(err, /^Error: unknown command '/);
    equal(err.split('Next: ')[1], `holdfast ${right}\n`);
    deepEqual([exit, out], [64, '']);
  });

const LOOK = 'list show get ls cat print view describe info'.split(' ');
const REMOVE = 'delete remove rm del drop destroy'.split(' ');
const CREATE = 'create add new make register'.split(' ');
/** What is offered for every word of each kind that the family does not have; `--help`: the family has nothing like it. */
const families: Readonly<Record<string, Readonly<Record<'look' | 'lookAtX' | 'removeX' | 'createX', string>>>> = {
  incident: { look: 'incident list', lookAtX: 'incident show X', removeX: '--help', createX: '--help' },
  group: { look: 'status', lookAtX: 'status X', removeX: '--help', createX: '--help' },
  op: { look: 'op list', lookAtX: 'op show X', removeX: '--help', createX: '--help' },
  config: { look: 'config get', lookAtX: 'config get', removeX: '--help', createX: '--help' },
  webhook: { look: 'webhook list', lookAtX: 'webhook list', removeX: 'webhook delete X', createX: 'webhook create X' },
  node: {
    look: 'node list',
    lookAtX: 'node list',
    removeX: 'node remove X',
    createX: 'node token create --node X',
  },
  'node token': { look: '--help', lookAtX: '--help', removeX: '--help', createX: 'node token create --node X' },
  policy: { look: 'policy show', lookAtX: 'policy show', removeX: '--help', createX: 'policy allow X' },
  drbd: { look: '--help', lookAtX: '--help', removeX: '--help', createX: '--help' },
  cluster: { look: 'cluster list', lookAtX: 'cluster list', removeX: 'cluster delete X', createX: 'cluster create X' },
  token: { look: 'token list', lookAtX: 'token list', removeX: 'token revoke X', createX: 'token create X' },
  audit: { look: 'audit list', lookAtX: 'audit list', removeX: '--help', createX: '--help' },
  context: { look: 'context show', lookAtX: 'context show', removeX: '--help', createX: 'context set' },
};
for (const [family, { look, lookAtX, removeX, createX }] of Object.entries(families))
  test(`holdfast ${family}: words for looking, removing and creating lead to what the family has`, async () => {
    const kinds = [
      [LOOK, [], look],
      [LOOK, ['X'], lookAtX],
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
    /\(Did you mean webhook delete, or node remove, or units remove, or cluster delete, or token revoke\?\)\nNext: holdfast --help/,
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
