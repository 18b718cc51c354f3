/** The Worker: its configuration, its state on Cloudflare, and its upload. */
import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { byVersion } from '../../cli/doctor/upgrade/parts.ts';
import { CliError, EXIT } from '../../cli/exit.ts';
import { textOf } from '../../node-agent/system/index.ts';
import { VERSION } from '../../node-agent/version.ts';
import { sha256Hex } from '../../schemas/wire/session.ts';
import type { Options } from './options.ts';
import { temporaryFile } from './temporary-file.ts';
import { findRecord, query, runAttached, WranglerError } from './wrangler.ts';

const SECRET = 'ADMIN_TOKEN_SHA256';
const VERSION_VARIABLE = 'HOLDFAST_VERSION';
const WORKER_NOT_FOUND = 10007;

const deploymentSchema = z.object({ versions: z.array(z.object({ version_id: z.string() })) });
const versionSchema = z.object({
  resources: z.object({ bindings: z.array(z.object({ name: z.string(), text: z.string().nullish() })) }),
});
const uploadedSchema = z.object({ type: z.literal('deploy'), targets: z.array(z.string()) });
const domainSchema = z.object({
  pattern: z.string(),
  custom_domain: z.literal(true),
  enabled: z.literal(true).optional(),
});

export interface Worker {
  readonly name: string;
  readonly account: string | undefined;
  readonly domains: readonly string[];
  /** The options that select this Worker in a wrangler command. */
  readonly selector: readonly string[];
}

export function configuredWorker(options: Options): Worker {
  const { environment = process.env.CLOUDFLARE_ENV ?? '' } = options;
  const config = readConfig(environment);
  // wrangler only warns, and deploys a Worker that fails every request
  if (!isDeepStrictEqual(config.durable_objects, readConfig('').durable_objects))
    throw new CliError(EXIT.badConfiguration, `wrangler.toml: env.${environment} does not inherit durable_objects`, {
      next: `repeat each of these tables as env.${environment}.durable_objects, or use --name instead`,
    });
  const name = options.name ?? config.name;
  if (name === undefined) throw new CliError(EXIT.badConfiguration, 'wrangler.toml has no name');
  const routes: unknown[] = config.routes ?? [config.route];
  // without a terminal, wrangler moves a domain to the new Worker and does not ask
  if (name !== config.name && routes.some(Boolean))
    throw new CliError(EXIT.usage, `the Worker ${name} would take over the routes of ${config.name}`, {
      next: 'remove the routes from wrangler.toml for this run, or change the name there',
    });
  return {
    name,
    account: config.account_id,
    domains: routes.flatMap((route) => domainSchema.safeParse(route).data?.pattern ?? []),
    selector: ['--config=wrangler.toml', `--name=${name}`, `--env=${environment}`],
  };
}

function readConfig(env: string) {
  // `import` would parse wrangler's 15 MB twice more, to find its format and its exports
  const { unstable_readConfig }: typeof import('wrangler') = createRequire(import.meta.url)('wrangler');
  try {
    return unstable_readConfig({ config: 'wrangler.toml', env }, { hideWarnings: true });
  } catch (error) {
    throw new CliError(EXIT.badConfiguration, `wrangler.toml: ${textOf(error)}`, {
      next: '`npx wrangler deploy --dry-run` shows the details',
    });
  }
}

/** Checks that the deployed Worker, if there is one, may be replaced. @throws {CliError} if not. */
export function preflight({ name, selector }: Worker, { allowDowngrade }: Options): { hasToken: boolean } {
  const versions = deployedVersions(selector);
  const bindings = new Map(
    versions
      .flatMap(({ version_id }) => query('versions view', [version_id, ...selector], versionSchema).resources.bindings)
      .map((binding) => [binding.name, binding.text]),
  );
  const hasToken = bindings.has(SECRET);
  if (versions.length > 0 && !hasToken && !bindings.has('CLUSTER'))
    throw new CliError(EXIT.refused, `the Worker ${name} exists, and is not a Holdfast coordinator`, {
      next: 'choose another name: npm run deploy -- --name NAME',
    });
  const deployed = bindings.get(VERSION_VARIABLE) ?? VERSION;
  if (byVersion(deployed, VERSION) > 0 && !allowDowngrade)
    throw new CliError(EXIT.unsafe, `the Worker ${name} runs ${deployed}, whose data ${VERSION} may refuse`, {
      next: 'run `git pull && npm install`, or read docs/operate.md#downgrade and add --allow-downgrade',
    });
  return { hasToken };
}

/** Only "not found" counts as a first deployment: after any other error, a new token could replace a valid one. */
function deployedVersions(selector: readonly string[]) {
  try {
    return query('deployments status', selector, deploymentSchema).versions;
  } catch (error) {
    if (error instanceof WranglerError && error.code === WORKER_NOT_FOUND) return [];
    throw error;
  }
}

/**
 * Uploads code and secret in one request, so that the Worker never runs without an administrator.
 * @param token undefined keeps the secret. Only its hash leaves this process.
 * @returns the id that `/healthz` will report, and the Worker's URLs, custom domains first.
 */
export function upload({ selector, domains }: Worker, token: string | undefined) {
  const id = randomUUID();
  const args = [...selector, `--var=${VERSION_VARIABLE}:${VERSION}`, `--var=DEPLOYMENT_ID:${id}`];
  using secrets = token === undefined ? undefined : temporaryFile(JSON.stringify({ [SECRET]: sha256Hex(token) }));
  if (secrets !== undefined) args.push(`--secrets-file=${secrets.path}`);
  const uploaded = findRecord(runAttached('deploy', args), uploadedSchema);
  // wrangler exits with 0 if the user declines a prompt
  if (uploaded === undefined) throw new CliError(EXIT.refused, 'the deployment was cancelled');
  const workersDev = uploaded.targets.filter((target) => URL.parse(target)?.hostname.endsWith('.workers.dev'));
  const urls = [...domains.map((domain) => `https://${domain}`), ...workersDev].map((url) => new URL(url).href);
  return { id, urls };
}
