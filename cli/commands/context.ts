/** `context`: the saved connections. */

import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { readServiceTokens, saveServiceTokens } from '../../node-agent/link/index.ts';
import { contextOf, contextPath, readContext, saveContext, warnIfPlain, withKnownTls } from '../client/context.ts';
import {
  CONNECTION_VARIABLES,
  contextFile,
  contextNames,
  currentContext,
  DEFAULT_CONTEXT,
  ioWithContext,
  requireContext,
  selectContext,
  selectedContext,
  withContext,
} from '../client/named-contexts.ts';
import { serviceTokenFor } from '../client/service-token.ts';
import { CliError, EXIT } from '../exit.ts';
import { IF_EXISTS, type IfExists } from '../idempotent.ts';
import { variable } from '../machine/environment.ts';
import { print, printDone, printJson, printTable, type Register, type Setting } from '../setting.ts';

/** @param name the command's argument. */
function ioFor({ io, options: { context } }: Setting, name: string | undefined): Setting['io'] {
  if (name !== undefined && context !== undefined && name !== context)
    throw new CliError(EXIT.usage, `two contexts are named: ${name} and ${context}`, { next: 'omit --context' });
  return ioWithContext(io, name);
}

async function set(setting: Setting, given: string | undefined): Promise<void> {
  const { options } = setting;
  const io = ioFor(setting, given);
  const name = currentContext(io.env);
  const changes = contextOf(options);
  if (Object.keys(changes).length === 0)
    throw new CliError(EXIT.usage, 'nothing to save', { next: 'give --url, --cluster or --token-file' });
  const isNew = name !== DEFAULT_CONTEXT && !(await contextNames(io.env)).includes(name);
  if (isNew && changes.url === undefined)
    throw new CliError(EXIT.usage, `the new context ${name} needs a coordinator`, { next: 'add --url URL' });
  const before = isNew ? {} : await readContext(io.env);
  let isTokenNew = false;
  if (changes.url !== undefined) {
    const url = await withKnownTls(new URL(changes.url), options, isNew ? ioWithContext(io, DEFAULT_CONTEXT) : io);
    changes.url = url.href;
    warnIfPlain(url, io);
    const serviceTokens = serviceTokenFor(url, io.env);
    if (serviceTokens !== undefined) {
      const directory = dirname(contextPath(io.env));
      const saved = await readServiceTokens(directory);
      isTokenNew = !isDeepStrictEqual(saved[url.origin], serviceTokens[url.origin]);
      const file = await saveServiceTokens(directory, serviceTokens);
      io.note(`saved the Cloudflare Access service token for ${url.origin} in ${file}`);
    }
  }
  const after = { ...before, ...changes };
  const path = await saveContext(io.env, after);
  const changed = isTokenNew || !isDeepStrictEqual(before, after);
  if (setting.json) printJson(io, { schema: 'holdfast/context/v1', ...after, changed });
  io.note(`saved in ${path}${changes.url === undefined ? '' : `: the coordinator is ${changes.url}`}`);
  if (isNew) io.note(`to use it: --context ${name}, or holdfast context use ${name}`);
}

async function show(setting: Setting, name: string | undefined): Promise<void> {
  const io = ioFor(setting, name);
  const saved = await readContext(io.env);
  if (setting.json) printJson(io, { schema: 'holdfast/context/v1', ...saved });
  else if (Object.keys(saved).length === 0) io.note(`nothing is saved in ${contextPath(io.env)}`);
  else
    io.data(
      Object.entries(saved)
        .map(([key, value]) => `${key}: ${value}`)
        .join('\n'),
    );
}

async function list(setting: Setting): Promise<void> {
  const { env } = setting.io;
  const contexts = [];
  for (const name of await contextNames(env))
    contexts.push({ name, current: name === currentContext(env), ...(await readContext(withContext(env, name))) });
  const rows = contexts.map(({ name, current, url = '-', cluster = '-' }) => [current ? '*' : '', name, cluster, url]);
  const ifEmpty = 'no context is saved; holdfast context set NAME --url URL saves one';
  printTable(
    setting,
    { schema: 'holdfast/contexts/v1', contexts },
    ['CURRENT', 'NAME', 'CLUSTER', 'URL'],
    rows,
    ifEmpty,
  );
}

async function use(setting: Setting, name: string): Promise<void> {
  const { io } = setting;
  await readContext(ioFor(setting, name).env);
  await selectContext(io.env, name);
  printDone(setting, `the current context is ${name}`);
  const overrides = ['HOLDFAST_CONTEXT', ...CONNECTION_VARIABLES].filter((key) => variable(io.env, key) !== undefined);
  if (overrides.length > 0) io.note(`warning: ${overrides.join(' and ')} in the environment will override it`);
}

/** The selection stays, so that later commands fail instead of acting on another cluster. */
async function remove(setting: Setting, name: string, { ifExists }: IfExists): Promise<void> {
  const { env, note } = ioFor(setting, name);
  if (!ifExists) await requireContext(env, name);
  const changed = (await contextNames(env)).includes(name);
  await rm(contextFile(env, name), { force: true });
  const detail = changed ? `the context ${name} is deleted; its token file is kept` : `there is no context ${name}`;
  print(setting, { schema: 'holdfast/done/v1', detail, changed }, detail);
  if (name !== DEFAULT_CONTEXT && name === selectedContext(env))
    note('warning: it was the current context; select another with holdfast context use NAME');
}

export const registerContext: Register = (program, action) => {
  const context = program.command('context').description('Save which coordinator, cluster and token file to use');
  context
    .command('set')
    .argument('[context]', 'the context to create or change; default: the current one')
    .description('Save --url, --cluster and --token-file as defaults; omitted options keep their value')
    .epilogue(`
With --url, a Cloudflare Access service token in CF_ACCESS_CLIENT_ID and CF_ACCESS_CLIENT_SECRET is saved for that URL.

Example: holdfast context set --url https://ha.example.org --cluster shop --token-file ~/shop.token`)
    .action(action(set));
  context
    .command('list')
    .description('List the saved contexts')
    .epilogue('Example: holdfast context list')
    .action(action(list));
  context
    .command('show')
    .argument('[context]', 'default: the current one')
    .description('Show the saved context')
    .epilogue('Example: holdfast context show')
    .action(action(show));
  context
    .command('use')
    .argument('<context>', 'its name')
    .description('Select the context for later commands')
    .epilogue('Example: holdfast context use staging')
    .action(action(use));
  context
    .command('delete')
    .argument('<context>', 'its name')
    .option(...IF_EXISTS)
    .description('Delete a saved context')
    .epilogue('Example: holdfast context delete staging')
    .action(action(remove));
};
