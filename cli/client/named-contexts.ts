/** Each context has its own file, because released commands reject unknown keys in `context.json`. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, readdir, rename, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { errnoOf } from '../../node-agent/system/index.ts';
import { nameSchema } from '../../schemas/names.ts';
import { redactSecrets } from '../../schemas/secrets.ts';
import { namesOffered } from '../../schemas/spelling.ts';
import { CliError, EXIT } from '../exit.ts';
import type { Io } from '../io.ts';
import { variable } from '../machine/environment.ts';

type Env = Io['env'];

export const DEFAULT_CONTEXT = 'default';
export const CONNECTION_VARIABLES = ['HOLDFAST_URL', 'HOLDFAST_CLUSTER', 'HOLDFAST_TOKEN', 'HOLDFAST_TOKEN_FILE'];

const directoryOf = (env: Env) => join(env.XDG_CONFIG_HOME || join(env.HOME || homedir(), '.config'), 'holdfast');
const selectionFile = (env: Env) => join(directoryOf(env), 'current-context');
const isMissing = (error: unknown) => errnoOf(error) === 'ENOENT' || errnoOf(error) === 'ENOTDIR';

/** @throws {CliError} `usage` for an invalid name. */
export function contextFile(env: Env, name: string): string {
  return join(directoryOf(env), name === DEFAULT_CONTEXT ? 'context.json' : `context.${validName(name)}.json`);
}

function validName(name: string, place = ''): string {
  if (nameSchema.safeParse(name).success) return name;
  throw new CliError(EXIT.usage, `${place}“${redactSecrets(name)}” is not the name of a context`, {
    next: 'use lower-case letters and digits, with “-”, “_” or “.” between them',
  });
}

/** Applies `--context`. It overrides the variables, so that no token is sent to another context's coordinator. */
export function withContext(env: Env, name: string | undefined): Env {
  if (name === undefined) return env;
  const others = Object.entries(env).filter(([key]) => !CONNECTION_VARIABLES.includes(key));
  return { ...Object.fromEntries(others), HOLDFAST_CONTEXT: validName(name) };
}

export function currentContext(env: Env): string {
  const name = variable(env, 'HOLDFAST_CONTEXT');
  return name === undefined ? selectedContext(env) : validName(name, 'HOLDFAST_CONTEXT: ');
}

/** The context that `context use` has selected. */
export function selectedContext(env: Env): string {
  const file = selectionFile(env);
  if (!existsSync(file)) return DEFAULT_CONTEXT;
  try {
    return nameSchema.parse(readFileSync(file, 'utf8').trim());
  } catch (cause) {
    const next = 'holdfast context use NAME';
    throw new CliError(EXIT.notSetUp, `${file} is unreadable, or does not name a context`, { next, cause });
  }
}

export async function selectContext(env: Env, name: string): Promise<void> {
  const file = selectionFile(env);
  await mkdir(directoryOf(env), { recursive: true, mode: 0o700 });
  await writeFile(`${file}.new`, `${name}\n`);
  await rename(`${file}.new`, file);
}

export async function contextNames(env: Env): Promise<string[]> {
  const files = await readdir(directoryOf(env)).catch((error: unknown) => {
    if (isMissing(error)) return [];
    throw error;
  });
  const names = files.map((file) =>
    file === 'context.json' ? DEFAULT_CONTEXT : /^context\.(.+)\.json$/.exec(file)?.[1],
  );
  return names.flatMap((name) => nameSchema.safeParse(name).data ?? []).sort();
}

/** @throws {CliError} `notSetUp` for an unknown name: a fallback would act on another cluster. */
export async function requireContext(env: Env, name: string): Promise<void> {
  if (name === DEFAULT_CONTEXT) return;
  const names = await contextNames(env);
  if (names.includes(name)) return;
  throw new CliError(EXIT.notSetUp, `no context ${name} in ${directoryOf(env)}${namesOffered(name, names)}`, {
    next: `select another with \`holdfast context use NAME\`, or save it: holdfast context set ${name} --url URL`,
  });
}

/** Inherits instead of copying: reading `interrupted` installs a signal handler. */
export const ioWithContext = (io: Io, name: string | undefined): Io =>
  Object.assign(Object.create(io), { env: withContext(io.env, name) });
