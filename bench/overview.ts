/**
 * Response times of the overview with 100 clusters of three nodes and three groups.
 *
 *   node bench/overview.ts [--runs N] [--only warm,cold]     cold needs `npm run build`
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { ran } from '../cli/testing/terminal.ts';
import { ADMIN_TOKEN, PATIENT_MS, startCoordinator } from '../test/coordinator/harness.ts';
import { TestNode } from '../test/coordinator/node.ts';
import { benchOptions, wanted } from './lib/options.ts';
import { request } from './lib/route-requests.ts';
import { type Server, serveWithOutages } from './lib/workerd.ts';

const CLUSTERS = 100;
const NODES = ['alice', 'bob', 'carol'];
const VERDICT = /^c\d+ +(OK|DEGRADED|DOWN)/gm;
const options = benchOptions({ runs: 11, quickRuns: 1 });
const groups = ['web', 'db', 'mail']
  .map((name, index) => `  ${name}: {resources: [vip: 192.0.2.${index + 1}/24, service: ${name}]}\n`)
  .join('');

const claims = [{ group: 'web', renewal: null, seenForMs: 0 }];
const report = (node: TestNode) => node.signedPost('report', node.report({ leaseMs: PATIENT_MS, claims }));
const statusOfAll = async ({ origin, token }: Server) =>
  (await ran(['status', '--all'], { env: { HOLDFAST_URL: origin, HOLDFAST_TOKEN: token } })).out;

async function createClusters(server: Server): Promise<TestNode[]> {
  const nodes = [];
  for (let index = 0; index < CLUSTERS; index++) {
    const cluster = `c${index}`;
    const path = `/v1/clusters/${cluster}`;
    await request(server, 'POST', '/v1/clusters', { name: cluster });
    await request(server, 'PUT', `${path}/config`, `cluster: ${cluster}\nnodes: [${NODES}]\ngroups:\n${groups}`);
    for (const name of NODES) {
      const node = await TestNode.make(server.origin, cluster, name);
      await node.enrol((await request(server, 'POST', `${path}/nodes/${name}/token`)).body.token);
      node.revision = 1;
      await report(node);
      nodes.push(node);
    }
  }
  return nodes;
}

/** @param expected matches once for each cluster. @param prepare precedes each run, and is not timed. */
async function measure(label: string, expected: RegExp, query: () => Promise<string>, prepare?: () => Promise<void>) {
  const timesMs = [];
  for (let run = 0; run < options.runs; run++) {
    await prepare?.();
    const startMs = performance.now();
    const text = await query();
    timesMs.push(Math.round(performance.now() - startMs));
    if (text.match(expected)?.length !== CLUSTERS)
      throw new Error(`${label}: clusters are missing in ${text.slice(0, 999)}`);
  }
  timesMs.sort((a, b) => a - b);
  console.log(`${label}: ${timesMs[Math.floor(options.runs / 2)]} ms (${timesMs[0]} to ${timesMs.at(-1)})`);
}

async function measureWarm(platform: string, vars = {}): Promise<void> {
  const server = { ...(await startCoordinator({ REQUESTS_PER_MINUTE: '0', ...vars })), token: ADMIN_TOKEN };
  try {
    await createClusters(server);
    // the last cluster publishes after a second
    await sleep(3_000);
    await measure(`${platform}, status --all`, VERDICT, () => statusOfAll(server));
    const metrics = async () => (await request(server, 'GET', '/v1/metrics')).body;
    await measure(`${platform}, /v1/metrics`, /^holdfast_group_epoch.*"mail"/gm, metrics);
  } finally {
    await server.close();
  }
}

/** The first `status --all` after a restart of `holdfast serve`. */
async function measureCold(): Promise<void> {
  const server = await serveWithOutages();
  try {
    const nodes = await createClusters(server);
    const query = () => statusOfAll(server);
    await measure('restarted, before any report', /^c\d+ +UNKNOWN .*started/gm, query, () => server.away(0));
    await measure('restarted, after the first reports', VERDICT, query, async () => {
      await server.away(0);
      await Promise.all(nodes.map(report));
    });
  } finally {
    await server.close();
  }
}

if (wanted(options, 'warm')) {
  await measureWarm('self-hosted');
  await measureWarm('Cloudflare', { CLOUDFLARE_PLAN: 'free' });
}
if (wanted(options, 'cold')) await measureCold();
