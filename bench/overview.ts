/** Response times of the overview with 100 clusters of three nodes and three groups: `node bench/overview.ts`. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ran } from '../cli/testing/terminal.ts';
import { ADMIN_TOKEN, PATIENT_MS, startCoordinator } from '../test/coordinator/harness.ts';

const CLUSTERS = 100;
const RUNS = 11;
const NODES = ['alice', 'bob', 'carol'];
const groups = ['web', 'db', 'mail']
  .map((name, index) => `  ${name}: {resources: [vip: 192.0.2.${index + 1}/24, service: ${name}]}\n`)
  .join('');

/** @param known matches once for each cluster that has a verdict. */
async function measure(what: string, known: RegExp, request: () => Promise<string>): Promise<void> {
  const timesMs = [];
  for (let run = 0; run < RUNS; run++) {
    const startMs = performance.now();
    const text = await request();
    timesMs.push(Math.round(performance.now() - startMs));
    if (text.match(known)?.length !== CLUSTERS)
      throw new Error(`${what}: clusters are missing in ${text.slice(0, 999)}`);
  }
  timesMs.sort((a, b) => a - b);
  process.stdout.write(`${what}: ${timesMs[(RUNS - 1) / 2]} ms (${timesMs[0]} to ${timesMs.at(-1)})\n`);
}

for (const [platform, vars] of Object.entries({ 'self-hosted': {}, Cloudflare: { CLOUDFLARE_PLAN: 'free' } })) {
  const coordinator = await startCoordinator({ REQUESTS_PER_MINUTE: '0', ...vars });
  try {
    for (let index = 0; index < CLUSTERS; index++) {
      const name = `c${index}`;
      await coordinator.createCluster(name, `cluster: ${name}\nnodes: [${NODES}]\ngroups:\n${groups}`);
      await Promise.all(NODES.map((node) => coordinator.joinOwner(name, node, PATIENT_MS)));
    }
    // the last cluster publishes after a second
    await sleep(3_000);
    const env = { HOLDFAST_URL: coordinator.origin, HOLDFAST_TOKEN: ADMIN_TOKEN };
    await measure(
      `${platform}, status --all`,
      /^c\d+ +(OK|DEGRADED|DOWN)/gm,
      async () => (await ran(['status', '--all'], { env })).out,
    );
    await measure(
      `${platform}, /v1/metrics`,
      /^holdfast_group_epoch.*"mail"/gm,
      async () => (await coordinator.admin('GET', '/v1/metrics')).body,
    );
  } finally {
    await coordinator.close();
  }
}
