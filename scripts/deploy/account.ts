/** Logs in to Cloudflare and selects the account. */
import * as z from 'zod';
import { CliError, EXIT } from '../../cli/exit.ts';
import type { Io } from '../../cli/io.ts';
import { variable } from '../../cli/machine/environment.ts';
import { query, runAttached, WranglerError } from './wrangler.ts';

const userSchema = z.object({ accounts: z.array(z.object({ id: z.string(), name: z.string() })) });

/** @param configured `account_id` in wrangler.toml, which wrangler prefers to the environment. @returns the id. */
export function selectAccount(configured: string | undefined, io: Io): string {
  const selected = configured ?? variable(io.env, 'CLOUDFLARE_ACCOUNT_ID');
  const hasApiToken = variable(io.env, 'CLOUDFLARE_API_TOKEN') !== undefined;
  // an API token may lack the permission to list accounts
  if (hasApiToken && selected !== undefined) return selected;
  const accounts = hasApiToken ? listAccounts() : logIn(io);
  const account = selected ?? (accounts.length === 1 ? accounts[0]?.id : undefined);
  if (account !== undefined) return account;
  throw new CliError(EXIT.notSetUp, `this login has access to ${accounts.length} Cloudflare accounts`, {
    lines: accounts.map(({ id, name }) => `  ${id}  ${name}`),
    next: 'select one with `export CLOUDFLARE_ACCOUNT_ID=ID`, and run the same command again',
  });
}

const listAccounts = () => query('whoami', [], userSchema).accounts;

function logIn(io: Io) {
  try {
    return listAccounts();
  } catch (error) {
    if (!(error instanceof WranglerError)) throw error;
    if (!io.mayAsk)
      throw new CliError(EXIT.notSetUp, 'wrangler has no working login to Cloudflare', {
        lines: error.lines,
        next: 'run the same command in a terminal, or set CLOUDFLARE_API_TOKEN (docs/coordinator.md#deploy)',
      });
    // the default flow redirects the browser to localhost, which fails over SSH
    runAttached('login', ['--device']);
    return listAccounts();
  }
}
