/** Tokens of people and machines for the API of a cluster. */
import { isDeepStrictEqual } from 'node:util';
import { Option } from 'commander';

import type { Me } from '../../schemas/api/access.ts';
import { roles } from '../../schemas/api/roles.ts';
import { CliError, EXIT } from '../exit.ts';
import { IF_EXISTS, IF_NOT_EXISTS, type IfExists, type IfNotExists, printRemoved, tolerating } from '../idempotent.ts';
import { durationOption } from '../options.ts';
import { print, printJson, printSecret, printTable, type Register, type Setting } from '../setting.ts';

interface Scope {
  readonly overview?: true;
}

interface CreateOptions extends Scope, IfNotExists {
  readonly role: Me['role'];
  readonly groups?: string;
  readonly ttl: string;
}

const DEFAULT_TTL = '90d';

async function create(setting: Setting, name: string, options: CreateOptions): Promise<void> {
  const ttlMs = durationOption(options.ttl, '--ttl');
  const groups = options.groups?.split(',').map((group) => group.trim());
  const body = { name, role: options.role, groups, ttlMs };
  const request = options.overview
    ? setting.call('createOverviewToken', { body: { name, ttlMs } })
    : setting.call('createToken', { body });
  const created = await tolerating('token-exists', options.ifNotExists, request);
  if (created === undefined) return await printExisting(setting, name, options, groups);
  const { value, sent } = created;
  const ifLost = `the token is lost: holdfast token revoke ${value.token.id}${options.overview ? ' --overview' : ''}, and create another`;
  if (!(await printSecret(setting, value.secret, { ...sent, changed: true }, ifLost))) return;
  setting.io.note(`the token of ${name} (${value.token.role}), shown this once, valid until ${value.token.expiresAt}`);
  setting.io.note('put it into a file that others cannot read, and use it by --token-file or HOLDFAST_TOKEN_FILE');
}

/** @throws {CliError} if the existing token has other permissions than the requested ones. */
async function printExisting(
  setting: Setting,
  name: string,
  { role, overview }: CreateOptions,
  groups?: readonly string[],
): Promise<void> {
  const token = (await setting.call(overview ? 'listOverviewTokens' : 'listTokens')).value.tokens.find(
    (one) => one.name === name,
  );
  if (token === undefined)
    throw new CliError(EXIT.tryAgain, `the token ${name} has just expired or been revoked`, {
      next: 'run the same command again',
    });
  if (token.role !== role || !isDeepStrictEqual(new Set(token.groups), new Set(groups)))
    throw new CliError(
      EXIT.refused,
      `the token ${name} exists with other permissions: ${token.role}, for ${token.groups?.join(', ') ?? 'all groups'}`,
      {
        next: `holdfast token revoke ${name}, and run the same command again`,
      },
    );
  if (setting.json)
    printJson(setting.io, { schema: 'holdfast/access-token-created/v1', token, secret: null, changed: false });
  setting.io.note(
    `the token ${name} exists, valid until ${token.expiresAt}; nothing was changed, and its secret is not shown again`,
  );
}

async function list(setting: Setting, { overview }: Scope): Promise<void> {
  const { value, sent } = await setting.call(overview ? 'listOverviewTokens' : 'listTokens');
  const header = ['TOKEN', 'NAME', 'ROLE', 'GROUPS', 'UNTIL'];
  const rows = value.tokens.map((one) => [one.id, one.name, one.role, one.groups?.join(',') ?? 'all', one.expiresAt]);
  printTable(
    setting,
    sent,
    header,
    rows,
    `no token but the administrator’s; holdfast token create NAME${overview ? ' --overview' : ''} creates one`,
  );
}

async function revoke(setting: Setting, which: string, { ifExists, overview }: IfExists & Scope): Promise<void> {
  const revoked = await tolerating(
    'token-unknown',
    ifExists,
    setting.call(overview ? 'revokeOverviewToken' : 'revokeToken', { params: { token: which } }),
  );
  printRemoved(setting, revoked, `token ${which}`, `${which} is revoked; it is refused from now on`);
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
    .addOption(
      new Option('--overview', 'a token that reads only `status --all` and the metrics of all clusters').conflicts([
        'role',
        'groups',
      ]),
    )
    .option('--ttl <duration>', 'how long it is valid, a year at most', DEFAULT_TTL)
    .option(...IF_NOT_EXISTS)
    .description('Create a token; it is printed once')
    .epilogue(`
Example: holdfast token create ci --role operator --groups web,shop --ttl 30d > ci.token
Example: holdfast token create grafana`)
    .action(action(create));
  token
    .command('list')
    .option('--overview', 'list the overview tokens instead')
    .description('List the cluster’s tokens, without their secrets')
    .epilogue('Example: holdfast token list')
    .action(action(list));
  token
    .command('revoke')
    .argument('<token>', 'its name or id')
    .option(...IF_EXISTS)
    .option('--overview', 'revoke an overview token')
    .description('Revoke a token at once')
    .epilogue('Example: holdfast token revoke ci')
    .action(action(revoke));
};
