/** Tokens of people and machines for the API of a cluster. */
import { Option } from 'commander';

import type { Me } from '../../schemas/api/access.ts';
import { roles } from '../../schemas/api/roles.ts';
import { durationOption } from '../options.ts';
import { print, printDone, printSecret, printTable, type Register, type Setting } from '../setting.ts';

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
  const ifLost = `the token is lost: holdfast token revoke ${value.token.id}, and create another`;
  if (!(await printSecret(setting, value.secret, sent, ifLost))) return;
  setting.io.note(`the token of ${name} (${value.token.role}), shown this once, valid until ${value.token.expiresAt}`);
  setting.io.note('put it into a file that others cannot read, and use it by --token-file or HOLDFAST_TOKEN_FILE');
}

async function list(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('listTokens');
  const header = ['TOKEN', 'NAME', 'ROLE', 'GROUPS', 'UNTIL'];
  const rows = value.tokens.map((one) => [one.id, one.name, one.role, one.groups?.join(',') ?? 'all', one.expiresAt]);
  printTable(setting, sent, header, rows, 'no token but the administrator’s; holdfast token create NAME creates one');
}

async function revoke(setting: Setting, which: string): Promise<void> {
  await setting.call('revokeToken', { params: { token: which } });
  printDone(setting, `${which} is revoked; it is refused from now on`);
}

/** What each role may do, as in docs/integrate.md#tokens. */
const MAY: Readonly<Record<Me['role'], string>> = {
  viewer: 'read',
  operator: 'read, and act on groups and nodes',
  admin: 'read, act, and change the configuration, nodes, webhooks and tokens',
};

function meText({ name, role, cluster, groups, expiresAt }: Me): string {
  const reach = groups === null ? '' : `\nacts on ${groups.join(', ')} only`;
  const end = expiresAt === null ? 'does not expire' : `valid until ${expiresAt}`;
  return `${name} (${role}) in ${cluster}\nmay ${MAY[role]}${reach}\n${end}`;
}

async function whoami(setting: Setting): Promise<void> {
  const { value, sent } = await setting.call('me');
  print(setting, sent, meText(value));
}

export const registerWhoami: Register = (program, action) => {
  program
    .command('whoami')
    .description('Show the name and permissions of the token in use')
    .epilogue('Example: holdfast whoami --token-file ci.token')
    .action(action(whoami));
};

export const registerToken: Register = (program, action) => {
  const token = program.command('token').description('Manage API tokens, each with a role and an expiry');
  token
    .command('create')
    .argument('<name>', 'the token’s owner')
    .addOption(
      new Option('--role <role>', 'viewer reads, operator acts on groups and nodes, admin changes everything')
        .choices(roles)
        .default('viewer'),
    )
    .option('--groups <list>', 'the only groups that it may act on, comma-separated; default: all')
    .option('--ttl <duration>', 'how long it is valid, a year at most', DEFAULT_TTL)
    .description('Create a token; it is printed once')
    .epilogue(`
Example: holdfast token create ci --role operator --groups web,shop --ttl 30d > ci.token
Example: holdfast token create grafana`)
    .action(action(create));
  token
    .command('list')
    .description('List the cluster’s tokens, without their secrets')
    .epilogue('Example: holdfast token list')
    .action(action(list));
  token
    .command('revoke')
    .argument('<token>', 'its name or id')
    .description('Revoke a token at once')
    .epilogue('Example: holdfast token revoke ci')
    .action(action(revoke));
};
