/** `context set` and `context show`: the saved connection. */

import { dirname } from 'node:path';
import { saveServiceTokens } from '../../node-agent/link/index.ts';
import { contextOf, contextPath, readContext, saveContext, warnIfPlain, withKnownTls } from '../client/context.ts';
import { serviceTokenFor } from '../client/service-token.ts';
import { CliError, EXIT } from '../exit.ts';
import { printJson, type Register, type Setting } from '../setting.ts';

async function set({ io, options }: Setting): Promise<void> {
  const changes = contextOf(options);
  if (Object.keys(changes).length === 0)
    throw new CliError(EXIT.usage, 'nothing to save', { next: 'give --url, --cluster or --token-file' });
  if (changes.url !== undefined) {
    const url = await withKnownTls(new URL(changes.url), options, io);
    changes.url = url.href;
    warnIfPlain(url, io);
    const serviceTokens = serviceTokenFor(url, io.env);
    if (serviceTokens !== undefined) {
      const file = await saveServiceTokens(dirname(contextPath(io.env)), serviceTokens);
      io.note(`saved the Cloudflare Access service token for ${url.origin} in ${file}`);
    }
  }
  const path = await saveContext(io.env, { ...(await readContext(io.env)), ...changes });
  io.note(`saved in ${path}${changes.url === undefined ? '' : `: the coordinator is ${changes.url}`}`);
}

async function show({ io, json }: Setting): Promise<void> {
  const saved = await readContext(io.env);
  if (json) printJson(io, { schema: 'holdfast/context/v1', ...saved });
  else if (Object.keys(saved).length === 0) io.note(`nothing is saved in ${contextPath(io.env)}`);
  else
    io.data(
      Object.entries(saved)
        .map(([key, value]) => `${key}: ${value}`)
        .join('\n'),
    );
}

export const registerContext: Register = (program, action) => {
  const context = program.command('context').description('Save which coordinator, cluster and token file to use');
  context
    .command('set')
    .description('Save --url, --cluster and --token-file as defaults; omitted options keep their value')
    .epilogue(`
With --url, a Cloudflare Access service token in CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET is saved for that URL.

Example: holdfast context set --url https://ha.example.org --cluster shop --token-file ~/shop.token`)
    .action(action(set));
  context
    .command('show')
    .description('Show the saved context')
    .epilogue('Example: holdfast context show')
    .action(action(show));
};
