/** The product's Worker for miniflare, which starts it in a third of the time that wrangler takes. */
import { createHash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { convertV4MiniflareOptions, type MiniflareOptions, type Request, type Response } from 'miniflare';
import { repoRoot } from '../lab/tools/paths.ts';

export interface WorkerSetting {
  readonly adminToken: string;
  /** Added to the bindings, or in place of them. With CLOUDFLARE_PLAN the coordinator counts its use and sleeps, as on Cloudflare. */
  readonly vars?: Readonly<Record<string, string>>;
  /** Where data and whatever has to be built are kept; it exists. */
  readonly dir: string;
  /** Whether a cluster object may start anew, as on Cloudflare; on a machine of one's own it stays. */
  readonly sleeps: boolean;
  /** Answers the Worker's outbound requests in place of the network. */
  readonly outboundService?: (request: Request) => Promise<Response>;
  /** The source of an entry point that wraps the product's `./index.js`. */
  readonly main?: string;
}

export async function workerOptions(setting: WorkerSetting): Promise<MiniflareOptions> {
  const { adminToken, vars, dir, sleeps, outboundService, main } = setting;
  const [{ script, page }, config] = await Promise.all([built(dir), readFile(join(repoRoot, 'wrangler.toml'), 'utf8')]);
  const compatibilityDate = /^compatibility_date = "([\d-]+)"/m.exec(config)?.[1];
  if (compatibilityDate === undefined) throw new Error('wrangler.toml names no compatibility date');
  const object = (className: string) => ({ className, useSQLite: true, unsafePreventEviction: !sleeps });
  return convertV4MiniflareOptions({
    host: '127.0.0.1',
    port: 0,
    cf: false,
    telemetry: { enabled: false },
    resourcePersistencePath: dir,
    resourceTmpPath: dir,
    name: 'coordinator',
    compatibilityDate,
    modules: [
      ...(main === undefined ? [] : [{ type: 'ESModule', path: 'main.js', contents: main } as const]),
      { type: 'ESModule', path: 'index.js', contents: script },
    ],
    durableObjects: {
      CLUSTER: object('Cluster'),
      REGISTRY: object('Registry'),
      WEBHOOKS: object('Webhooks'),
      ...(vars?.CLOUDFLARE_PLAN === undefined ? {} : { USAGE: object('UsageLedger'), OFFLOAD: object('Offload') }),
    },
    ...(outboundService && { outboundService }),
    serviceBindings: { PAGE: { disk: { path: page } } },
    bindings: { ADMIN_TOKEN_SHA256: createHash('sha256').update(adminToken).digest('hex'), ...vars },
  });
}

/** The Worker in one file, and the directory of its page. `npm test` has both built before. */
async function built(dir: string): Promise<{ readonly script: string; readonly page: string }> {
  const before = process.env.HOLDFAST_TEST_WORKER;
  if (before !== undefined)
    return { script: await readFile(join(before, 'index.js'), 'utf8'), page: join(before, 'page') };
  const [{ build }, vite] = await Promise.all([import('esbuild'), import('vite')]);
  const { WORKER_BUNDLE } = await import('../../scripts/build-coordinator.ts');
  const { writeOpenapi } = await import('../../scripts/write-openapi.ts');
  writeOpenapi();
  const page = join(dir, 'page');
  const [{ outputFiles }] = await Promise.all([
    build({ ...WORKER_BUNDLE, entryPoints: [join(repoRoot, 'worker/index.ts')], write: false }),
    vite.build({
      configFile: join(repoRoot, 'worker/dashboard/vite.config.ts'),
      build: { outDir: page },
      logLevel: 'warn',
    }),
  ]);
  return { script: outputFiles[0]?.text ?? '', page };
}
