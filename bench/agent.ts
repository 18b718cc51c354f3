/**
 * `npm run bench:agent`: memory (PSS) and processor time of an idle agent, and processor time of its start and of `holdfast status`,
 * beside the last release. Both clusters run at the same time, so that other load affects both.
 *
 * @example npm run bench:agent -- --only default,fast,tls
 */
import { readFile } from 'node:fs/promises';
import { PEER_PORT } from '../schemas/limits.ts';
import { type Host, labUnavailable, until } from '../test/lab/index.ts';
import { releasedBinary, SECOND_RELEASE } from '../test/lab/product/released.ts';
import { type IdleCluster, NODE_BINARY, startIdleCluster } from './lib/idle-cluster.ts';
import { benchOptions, wanted } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { commOf, isAgent, pause } from './lib/stack.ts';
import { ratio, type Summary, spread, summarize, table } from './lib/summary.ts';
import { memoryOf, processCpuMs } from './lib/usage.ts';

const CASES = {
  default: { lease: 'default' },
  fast: { lease: 'fast' },
  tls: { lease: 'default', tls: true },
};
/** Runs of a command in one sample, because the shell counts processor time in whole milliseconds. */
const REPEATS = 10;

/** One figure of this tree and of the release. */
interface Pair {
  readonly current: Summary;
  readonly released: Summary;
}
type Clusters = Readonly<Record<keyof Pair, IdleCluster>>;
/** Values by the name of their row. */
type Sample = Record<string, number>;

function agentPid(host: Host): number {
  const pid = host.processes().find((one) => isAgent(commOf(one)));
  if (pid === undefined) throw new Error(`no agent runs on ${host.name}`);
  return pid;
}

/** Samples both clusters at the same time. */
async function compare(clusters: Clusters, runs: number, sample: (cluster: IdleCluster) => Promise<Sample>) {
  const samples: Record<keyof Pair, Sample>[] = [];
  for (let run = 0; run < runs; run++) {
    const [current, released] = await Promise.all([sample(clusters.current), sample(clusters.released)]);
    samples.push({ current, released });
  }
  const summary = (side: keyof Pair, row: string) => summarize(samples.flatMap((one) => one[side][row] ?? []));
  const pair = (row: string): Pair => ({ current: summary('current', row), released: summary('released', row) });
  return Object.fromEntries(Object.keys(samples[0]?.current ?? {}).map((row) => [row, pair(row)]));
}

/** The agent's process alone: without its guard and the OCF agents. */
async function idle(cluster: IdleCluster, windowMs: number): Promise<Sample> {
  const owner = await cluster.owner();
  const hosts = cluster.hosts.toSorted((a, b) => Number(b.name === owner) - Number(a.name === owner));
  const rows = hosts.map(async (host) => {
    const pid = agentPid(host);
    const [begunMs, beforeMs] = [performance.now(), await processCpuMs(pid)];
    await pause(windowMs);
    const perMinute = (((await processCpuMs(pid)) - beforeMs) * 60_000) / (performance.now() - begunMs);
    const memory = (await memoryOf(host, isAgent)).find((one) => one.pid === pid);
    if (memory === undefined) throw new Error(`the agent on ${host.name} has exited`);
    const node = host.name === owner ? 'owner' : 'other node';
    return [
      [`${node}, PSS, MiB`, memory.pssMiB],
      [`${node}, of it files, MiB`, memory.fileMiB],
      [`${node}, CPU, ms per minute`, perMinute],
    ];
  });
  return Object.fromEntries((await Promise.all(rows)).flat());
}

/** The mean processor time of a command on a host, ms. */
async function commandCpuMs(host: Host, argv: readonly string[], env: Record<string, string> = {}): Promise<number> {
  const script = `for _ in {1..${REPEATS}}; do "$@" >/dev/null || exit; done; times`;
  const children = (await host.mustExec(['bash', '-c', script, 'bash', ...argv], { env })).split('\n')[1] ?? '';
  const seconds = [...children.matchAll(/(\d+)m([\d.]+)s/g)].map(([, m, s]) => Number(m) * 60 + Number(s));
  if (seconds.length !== 2) throw new Error(`bash's times printed “${children}”`);
  return (seconds.reduce((sum, one) => sum + one) * 1_000) / REPEATS;
}

async function commands({ lab, product, hosts: [node] }: IdleCluster): Promise<Sample> {
  if (node === undefined) throw new Error('the cluster has no node');
  const env = {
    HOLDFAST_URL: product.url,
    HOLDFAST_CLUSTER: product.cluster,
    HOLDFAST_TOKEN_FILE: `${product.dataDir}/admin.token`,
  };
  const emptyMs = await commandCpuMs(lab.arbiter, [process.execPath, '-e', '']);
  const measured = {
    '--version': await commandCpuMs(lab.arbiter, [product.binary, '--version']),
    'status, with a token': await commandCpuMs(lab.arbiter, [product.binary, 'status'], env),
    'status, on a node': await commandCpuMs(node, [NODE_BINARY, 'status']),
  };
  const rows = Object.entries(measured).map(([name, ms]) => [`${name}, CPU ÷ an empty Node`, ms / emptyMs]);
  return { 'an empty Node, CPU, ms': emptyMs, ...Object.fromEntries(rows) };
}

/** Restarts the owner's agent, which opens its peer port once it has adopted its lease. The second after that includes the first reply. */
async function restart({ product, lab, owner }: IdleCluster): Promise<Sample> {
  const host = lab.host(await owner());
  await product.agent(host).stop();
  await product.agent(host).start();
  const port = `:${PEER_PORT.toString(16).toUpperCase()} `;
  const isReady = async () => {
    const pid = host.processes().find((one) => isAgent(commOf(one)));
    return pid !== undefined && (await readFile(`/proc/${pid}/net/udp6`, 'utf8')).includes(port);
  };
  await until(isReady, { deadlineMs: 10_000, everyMs: 10, what: 'the agent to be ready' });
  await pause(1_000);
  return { 'start of the agent, CPU, ms': await processCpuMs(agentPid(host)) };
}

async function main(): Promise<void> {
  const missing = labUnavailable();
  if (missing !== undefined) throw new Error(missing);
  const options = benchOptions({ runs: 3, quickRuns: 1 });
  const [settleMs, windowMs] = options.quick ? [20_000, 20_000] : [60_000, 40_000];
  const about = await circumstances();
  const binary = await releasedBinary(SECOND_RELEASE);
  const figures: Record<string, Pair> = {};
  for (const [name, setUp] of Object.entries(CASES)) {
    if (!wanted(options, name)) continue;
    progress(`${name}: starting`);
    await using released = await startIdleCluster({ ...setUp, nginx: 'ocf', binary });
    await using current = await startIdleCluster({ ...setUp, nginx: 'ocf' });
    await pause(settleMs);
    const whileIdle = (cluster: IdleCluster) => idle(cluster, windowMs);
    // the lease does not affect a command
    for (const sample of setUp.lease === 'default' ? [whileIdle, commands, restart] : [whileIdle])
      for (const [row, pair] of Object.entries(await compare({ current, released }, options.runs, sample)))
        figures[`${name}: ${row}`] = pair;
  }
  const rows = Object.entries(figures).map(([name, { current, released }]) => [
    name,
    spread(current),
    spread(released),
    ratio(current, released),
  ]);
  const head = ['median (min – max)', 'this tree', SECOND_RELEASE.commit, 'ratio'];
  await record(about, [table(head, rows)], { settleMs, windowMs, figures });
}

await main();
