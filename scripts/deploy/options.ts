/** The command line of `npm run deploy`. */
import { resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { coordinatorUrl } from '../../cli/client/context.ts';
import { CliError, EXIT } from '../../cli/exit.ts';
import type { Io } from '../../cli/io.ts';
import { textOf } from '../../node-agent/system/index.ts';
import { DURATION_HINT, parseDuration } from '../../schemas/duration.ts';

export const USAGE = `Usage: npm run deploy -- [options]

Deploys or upgrades the coordinator on Cloudflare. It is safe to repeat.

  --name NAME        the Worker (default: the name in wrangler.toml)
  --env NAME         an environment in wrangler.toml
  --url URL          the Worker's URL (default: its custom domain, or workers.dev)
  --token-file FILE  the administrator's token (default: ~/.config/holdfast/WORKER-ACCOUNT/admin.token)
  --rotate-token     replace the administrator's token; the old one stops working
  --allow-downgrade  deploy over a newer version
  --wait DURATION    how long the Worker may take to become ready (default: 10m)`;

const OPTIONS = {
  name: { type: 'string' },
  env: { type: 'string' },
  url: { type: 'string' },
  'token-file': { type: 'string' },
  'rotate-token': { type: 'boolean', default: false },
  'allow-downgrade': { type: 'boolean', default: false },
  wait: { type: 'string', default: '10m' },
  help: { type: 'boolean', short: 'h', default: false },
} as const;

export type Options = ReturnType<typeof parseOptions>;

/** @throws {CliError} `usage`. */
export function parseOptions(args: string[], env: Io['env']) {
  // Without `--`, npm turns an option into a variable, and `--name=staging` would deploy to production.
  const consumed = [...Object.keys(OPTIONS), 'dry-run'].find((name) => env[`npm_config_${name.replace('-', '_')}`]);
  if (consumed !== undefined) throw usageError(`npm consumed --${consumed}: options must follow “--”`);
  const values = parseValues(args);
  const file = values['token-file'];
  if (file === '-') throw usageError('--token-file must name a file, because the context saves its path');
  if (values.name !== undefined && !/^[a-z0-9_][a-z0-9_-]{0,62}$/.test(values.name))
    throw usageError('--name takes 1 to 63 lower-case letters, digits and dashes');
  const waitMs = parseDuration(values.wait);
  if (waitMs === undefined) throw usageError(`--wait: ${DURATION_HINT}`);
  const url = values.url === undefined ? undefined : coordinatorUrl(values.url, '--url: ');
  if (url?.protocol === 'http:') throw usageError('--url must begin with https://');
  return {
    help: values.help,
    name: values.name,
    environment: values.env,
    url: url?.href,
    // npm runs scripts in the root of the clone
    tokenFile: file === undefined ? undefined : resolve(env.INIT_CWD ?? '', file),
    rotateToken: values['rotate-token'],
    allowDowngrade: values['allow-downgrade'],
    waitMs,
  };
}

function parseValues(args: string[]) {
  try {
    return parseArgs({ args, options: OPTIONS }).values;
  } catch (error) {
    throw usageError(textOf(error));
  }
}

const usageError = (message: string) => new CliError(EXIT.usage, message, { next: 'npm run deploy -- --help' });
