/**
 * The front Worker's CPU time for every route, of which Cloudflare's free plan allows 10 ms. The paid plan, on which
 * the front Worker handles every route itself, is the baseline. Each figure is the route's first call in its isolate,
 * including workerd's own HTTP and RPC handling.
 *
 *   npm run bench:routes [-- --runs N] [--only small,large]
 */
import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import type { Route } from '../schemas/api/route.ts';
import { ROUTES, type RouteId } from '../schemas/api/routes.ts';
import { FREE_CPU_MS, PLANS } from '../schemas/cloudflare.ts';
import { MAX_GROUPS, MAX_NODES } from '../schemas/limits.ts';
import { sha256Hex } from '../schemas/wire/session.ts';
import { repoRoot } from '../test/lab/index.ts';
import { benchOptions, wanted } from './lib/options.ts';
import { type ClusterSize, requestsOfEveryRoute } from './lib/route-requests.ts';
import { summarize, table } from './lib/summary.ts';
import { serveBare } from './lib/workerd.ts';

const SIZES: Readonly<Record<string, ClusterSize>> = {
  small: { nodes: 3, groups: 3 },
  large: { nodes: MAX_NODES, groups: MAX_GROUPS },
};

interface Sample {
  readonly id: string;
  readonly plan: string;
  readonly status: number;
  readonly ms: number;
}

async function measure(size: ClusterSize, plan: string): Promise<Sample[]> {
  const token = randomUUID();
  const address = `unix-abstract:holdfast-bench-${randomUUID()}`;
  const env = { ...process.env, CLOUDFLARE_PLAN: plan, ADMIN_TOKEN_SHA256: sha256Hex(token), OBJECTS_ADDRESS: address };
  const args = ['--experimental', `--directory-path=page=${join(repoRoot, 'dist/coordinator/page')}`];
  const objects = await serveBare('split', [...args, `--debug-port=${address}`], env);
  const front = await serveBare('split', args, env);
  const cpuMs = async () => {
    // the kernel updates the count when the thread goes idle
    await pause(20);
    return Number.parseInt(readFileSync(`/proc/${front.child.pid}/schedstat`, 'utf8'), 10) / 1e6;
  };
  const samples: Sample[] = [];
  try {
    for await (const [id, send] of requestsOfEveryRoute({ ...front, token }, { ...objects, token }, size)) {
      const before = await cpuMs();
      const { status } = await send();
      samples.push({ id, plan, status, ms: (await cpuMs()) - before });
    }
  } finally {
    await Promise.all([front.close(), objects.close()]);
  }
  return samples;
}

const options = benchOptions({ runs: 5, quickRuns: 1 });
for (const [name, size] of Object.entries(SIZES).filter(([name]) => wanted(options, name))) {
  const samples: Sample[] = [];
  for (let run = 0; run < options.runs; run++) for (const plan of PLANS) samples.push(...(await measure(size, plan)));
  const rows = [...Map.groupBy(samples, ({ id }) => id)].map(([id, ofRoute]) => {
    const medianOn = (plan: string) => summarize(ofRoute.filter((one) => one.plan === plan).map(({ ms }) => ms)).median;
    const [free, paid] = [medianOn('free'), medianOn('paid')];
    const over = free > FREE_CPU_MS ? ' (over)' : '';
    const statuses = [...new Set(ofRoute.map(({ status }) => status))].join();
    const route: Route | undefined = ROUTES[id as RouteId];
    return [
      id,
      statuses,
      route?.offloaded ? 'yes' : '',
      free.toFixed(1) + over,
      paid.toFixed(1),
      (free / paid).toFixed(2),
    ];
  });
  console.log(`\n${name}: ${size.nodes} nodes, ${size.groups} groups`);
  console.log(table(['route', 'status', 'offloaded', 'free, ms', 'paid, ms', 'ratio'], rows));
}
