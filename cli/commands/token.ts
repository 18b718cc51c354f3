/** Tokens of people and machines for the API of a cluster. */
import { Option } from 'commander';

import type { Me } from '../../schemas/api/access.ts';
import { roles } from '../../schemas/api/roles.ts';
import { durationOption } from '../options.ts';
import { handOver, print, printDone, printTable, type Register, type Setting } from '../setting.ts';

interface CreateOptions {
  readonly role: Me['role'];
  readonly groups?: string;
  readonly ttl: string;
}

const DEFAULT_TTL = '90d';

async function create(setting: Setting, name: string, options: CreateOptions): Promise<void> {
  const ttlMs = durationOption(options.ttl, '--ttl');
  const groups = options.groups?.split(',').map((group) => group.trim());
  const body = { name, role: options.role, groups, ttlMs };
  const { value, sent } = await setting.call('createToken', { body });
  const ifLost = `the token is lost: holdfast token revoke ${value.token.id}, and make another`;
  if (!(await handOver(setting, value.secret, sent, ifLost))) return;
  setting.io.note(`the token of ${name} (${value.token.role}), shown this once, good until ${value.token.expiresAt}`);
  setting.io.note('put it into a file that others cannot read, and use it by --token-file or HOLDFAST_TOKEN_FILE');
}

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listTokens');
  const header = ['TOKEN', 'NAME', 'ROLE', 'GROUPS', 'UNTIL'];
  const rows = value.tokens.map((one) => [one.id, one.name, one.role, one.groups?.join(',') ?? 'all', one.expiresAt]);
  printTable(setting, sent, header, rows, 'no token but the administrator’s; holdfast token create NAME makes one');
}

async function revoke(setting: Setting, which: string): Promise<void> {
  await setting.call('revokeToken', { params: { token: which } });
  printDone(setting, `${which} is revoked; it is refused from now on`);
}

/** What each role may do, as docs/api.md has it. */
const MAY: Readonly<Record<Me['role'], string>> = {
  viewer: 'look',
  operator: 'look, and act on groups and nodes',
  admin: 'look, act, and change the configuration, nodes, webhooks and tokens',
};

function meText({ name, role, cluster, groups, expiresAt }: Me): string {
  const reach = groups === null ? '' : `\nacts on ${groups.join(', ')} only`;
  const end = expiresAt === null ? 'has no end' : `good until ${expiresAt}`;
  return `${name} (${role}) in ${cluster}\nmay ${MAY[role]}${reach}\n${end}`;
}

async function whoami(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('me');
  print(setting, sent, meText(value));
}

export const registerWhoami: Register = (program, action) => {
  program
    .command('whoami')
    .description('Show whose token this is, and what it may do')
    .addHelpText('after', '\nExample: holdfast whoami --token-file ci.token')
    .action(action(whoami));
};

export const registerToken: Register = (program, action) => {
  const token = program
    .command('token')
    .description('Who else may use the API of the cluster: tokens with a role and an end');
  token
    .command('create')
    .argument('<name>', 'whose it is')
    .addOption(
      new Option('--role <role>', 'viewer looks, operator acts on what runs, admin changes everything')
        .choices(roles)
        .default('viewer'),
    )
    .option('--groups <list>', 'the only groups that it may act on, comma-separated; left out: all')
    .option('--ttl <duration>', 'how long it is good, a year at most', DEFAULT_TTL)
    .description('Make a token; it is printed once')
    .addHelpText(
      'after',
      `
Example: holdfast token create ci --role operator --groups web,shop --ttl 30d > ci.token
Example: holdfast token create grafana`,
    )
    .action(action(create));
  token
    .command('list')
    .description('Show the tokens of the cluster; the tokens themselves are known to their owners alone')
    .addHelpText('after', '\nExample: holdfast token list')
    .action(action(list));
  token
    .command('revoke')
    .argument('<token>', 'its name or id')
    .description('End a token at once')
    .addHelpText('after', '\nExample: holdfast token revoke ci')
    .action(action(revoke));
};
