/** `npm run deploy`: deploys or upgrades the coordinator on Cloudflare (docs/coordinator.md#deploy). */
import { existsSync } from 'node:fs';
import { rename } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { contextPath, readContext, readToken, saveContext } from '../../cli/client/context.ts';
import { CliError, EXIT, errorText } from '../../cli/exit.ts';
import { processIo } from '../../cli/io.ts';
import { textOf } from '../../node-agent/system/index.ts';
import { VERSION } from '../../node-agent/version.ts';
import { shellWord } from '../../schemas/phrases.ts';
import { selectAccount } from './account.ts';
import { type Options, parseOptions, USAGE } from './options.ts';
import { Probes } from './probes.ts';
import { pendingFileOf, readOrCreateToken } from './token.ts';
import { configuredWorker, preflight, upload } from './worker.ts';

const TOKEN_ADVICE = 'run it again with `-- --token-file FILE`, or replace a lost token with `-- --rotate-token`';

const io = processIo();

async function deploy(options: Options): Promise<void> {
  const saved = await readContext(io.env);
  const worker = configuredWorker(options);
  const account = selectAccount(worker.account, io);
  // overrides the account that wrangler has cached
  process.env.CLOUDFLARE_ACCOUNT_ID = account;
  const file = options.tokenFile ?? join(dirname(contextPath(io.env)), `${worker.name}-${account}`, 'admin.token');
  const newToken = await prepareToken(file, preflight(worker, options).hasToken, options);

  const { id, urls } = upload(worker, newToken?.token);
  const url = options.url ?? urls.find((one) => one === saved.url) ?? urls[0];
  if (url === undefined)
    throw new CliError(EXIT.notSetUp, 'the Worker is deployed, but has no custom domain or workers.dev name to probe', {
      next: 'run it again with `-- --url URL`',
    });
  io.note(`waiting for ${url}healthz; DNS and the certificate of a new name can take several minutes`);
  const probes = new Probes(url, options.waitMs, io);
  await probes.waitUntilReady(id);
  io.data(`Holdfast ${VERSION} is ready at ${url}`);

  const pending = pendingFileOf(file);
  // the token of another coordinator is never sent to this one
  const inContext = saved.url === url && options.tokenFile === undefined ? saved.tokenFile : undefined;
  const candidates = newToken ? [newToken.file] : [pending, inContext ?? [], file].flat().filter(existsSync);
  const valid = await probes.findToken(candidates, newToken !== undefined);
  if (valid === undefined) return reportMissingToken(file);
  if (valid.file === pending) {
    await rename(pending, file);
    io.note('the previous token is invalid now: install the new one on each standby coordinator');
  }
  const tokenFile = valid.file === pending ? file : valid.file;
  io.data(`the administrator’s token is in ${tokenFile}${newToken ? '; back it up' : ''}`);

  const command = valid.hasClusters ? 'cluster list' : 'cluster create shop --nodes alice,bob';
  const isDefault = await updateContext(url, tokenFile, newToken !== undefined || options.tokenFile !== undefined);
  io.data(`Next: holdfast ${command}${isDefault ? '' : ` ${connectionFlags(url, tokenFile)}`}`);
}

/** @returns the token to install and its file, or undefined if the Worker keeps its token. */
async function prepareToken(file: string, hasToken: boolean, { rotateToken, tokenFile }: Options) {
  if (!hasToken && !rotateToken) return { file, token: await readOrCreateToken(file, io) };
  const pending = pendingFileOf(file);
  // a wrong --token-file fails before the upload, and a rotation overwrites only a token
  const mustExist = !rotateToken && !existsSync(pending);
  if (tokenFile !== undefined && (mustExist || existsSync(file))) await readToken(file, io);
  return rotateToken ? { file: pending, token: await readOrCreateToken(pending, io) } : undefined;
}

/** An upgrade needs no token, so only a wrong token is an error. */
function reportMissingToken(file: string): void {
  if (existsSync(file))
    throw new CliError(EXIT.notAllowed, `the Worker kept its token, and rejects the one in ${file}`, {
      next: TOKEN_ADVICE,
    });
  io.note('warning: the Worker kept its administrator’s token, which was not found here; no context was saved');
  io.note(`to administer it from this machine, ${TOKEN_ADVICE}`);
}

/**
 * Never replaces the context of another coordinator.
 * @param replaceToken false keeps a saved token file, which may hold a personal token.
 * @returns true if commands now use this URL and token by default.
 */
async function updateContext(url: string, tokenFile: string, replaceToken: boolean): Promise<boolean> {
  const saved = await readContext(io.env);
  const keepsToken = !replaceToken && (saved.tokenFile ?? tokenFile) !== tokenFile;
  if (keepsToken || (Object.keys(saved).length > 0 && saved.url !== url)) {
    const command = `holdfast context set ${connectionFlags(url, tokenFile)}`;
    io.note(`warning: ${contextPath(io.env)} has another context and was not changed. To switch: ${command}`);
    return false;
  }
  try {
    io.note(`saved in ${await saveContext(io.env, { ...saved, url, tokenFile })}`);
  } catch (error) {
    io.note(`warning: the context could not be saved: ${textOf(error)}`);
    return false;
  }
  return !['HOLDFAST_URL', 'HOLDFAST_TOKEN', 'HOLDFAST_TOKEN_FILE'].some((name) => io.env[name]);
}

const connectionFlags = (url: string, file: string) => `--url ${shellWord(url)} --token-file ${shellWord(file)}`;

try {
  const options = parseOptions(process.argv.slice(2), io.env);
  if (options.help) io.data(USAGE);
  else await deploy(options);
} catch (error) {
  if (!(error instanceof CliError)) throw error;
  io.note(errorText(error));
  process.exitCode = error.exit;
}
