/**
 * `npm run bench:herd`: many two-node clusters on one coordinator, which returns from an outage of minutes. Measures
 * the time until every lease is renewed, and the longest interval between renewals before and after the outage.
 */
import { readFileSync } from 'node:fs';
import { type HerdAgent, pair } from './lib/herd.ts';
import { benchOptions } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { pause } from './lib/stack.ts';
import { figure, percentile, table } from './lib/summary.ts';
import { serveWithOutages } from './lib/workerd.ts';

/** The coordinator's open files (connections and databases) per two-node cluster, when all agents connect at once. */
const FILES_PER_CLUSTER = 30;

/** A thousand, or as many as this process and the coordinator may open files for. */
function mostClusters(): number {
  const [, files = '0'] = /^Max open files\s+(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
  return Math.min(1_000, Math.floor(Number(files) / FILES_PER_CLUSTER));
}

/** How many clusters are made at once. */
const AT_ONCE = 8;
const POLL_MS = 500;

/** The longest time between two renewals of each lease within these times, sorted. */
function longestWaits(owners: readonly HerdAgent[], fromMs: number, toMs: number): number[] {
  return owners
    .map(({ renewedMs }) => {
      const times = [fromMs, ...renewedMs.filter((at) => at > fromMs && at < toMs), toMs];
      return Math.max(...times.slice(1).map((at, index) => at - (times[index] ?? at)));
    })
    .toSorted((a, b) => a - b);
}

async function main(): Promise<void> {
  const options = benchOptions({ runs: 3, quickRuns: 1 });
  const clusters = options.quick ? 100 : mostClusters();
  const awayMs = options.quick ? 15_000 : 120_000;
  const quietMs = options.quick ? 5_000 : 20_000;
  const about = await circumstances();
  const server = await serveWithOutages();
  const agents: HerdAgent[] = [];
  const owners: HerdAgent[] = [];
  const results: Record<string, unknown>[] = [];
  const rows: string[][] = [];
  try {
    for (let made = 0; made < clusters; made += AT_ONCE) {
      const names = Array.from({ length: Math.min(AT_ONCE, clusters - made) }, (_, index) => `c${made + index + 1}`);
      for (const both of await Promise.all(names.map((name) => pair(server, name)))) {
        agents.push(...both);
        owners.push(...both.slice(0, 1));
      }
      if (made % 80 === 0) progress(`${agents.length / 2} clusters`);
    }
    for (const agent of agents) {
      agent.start();
      await pause(quietMs / agents.length);
    }
    const renewed = (sinceMs: number) => owners.filter(({ renewedMs }) => (renewedMs.at(-1) ?? 0) > sinceMs).length;
    while (renewed(0) < clusters) {
      await pause(POLL_MS);
      progress(`${renewed(0)} have a lease`);
    }
    await pause(quietMs);
    for (let run = 0; run < options.runs; run++) {
      const quietFrom = performance.now();
      await pause(quietMs);
      const quiet = longestWaits(owners, quietFrom, performance.now());
      progress(`quiet: longest wait ${figure(quiet.at(-1) ?? 0)} ms, median ${figure(percentile(quiet, 0.5))}`);
      await server.away(awayMs);
      const backMs = performance.now();
      const connected: number[] = [];
      while (renewed(backMs) < clusters || performance.now() < backMs + quietMs) {
        await pause(POLL_MS);
        connected.push(agents.filter(({ isConnected }) => isConnected).length);
        if (connected.length % 4 === 0) progress(`${renewed(backMs)} renewed, ${connected.at(-1)} WebSockets`);
      }
      const firsts = owners
        .map(({ renewedMs }) => (renewedMs.find((at) => at > backMs) ?? Number.NaN) - backMs)
        .toSorted((a, b) => a - b);
      const allMs = firsts.at(-1) ?? Number.NaN;
      const afterFrom = backMs + allMs;
      while (performance.now() < afterFrom + quietMs) await pause(POLL_MS);
      const after = longestWaits(owners, afterFrom, afterFrom + quietMs);
      const [before, later] = [quiet.at(-1) ?? Number.NaN, after.at(-1) ?? Number.NaN];
      results.push({ quiet, firsts, after, connected });
      rows.push([
        `${figure(percentile(firsts, 0.5) / 1_000)}`,
        `${figure(allMs / 1_000)}`,
        `${figure(later / 1_000)}`,
        `${figure(before / 1_000)}`,
        `${(later / before).toFixed(2)} ×`,
      ]);
      progress(rows.at(-1)?.join(' | ') ?? '');
    }
  } finally {
    for (const agent of agents) agent.stop();
    await server.close();
  }
  const head = [
    'half had renewed, s',
    'all, s',
    'longest wait after that, s',
    'before the outage, s',
    'after ÷ before',
  ];
  await record(about, [table(head, rows)], { clusters, awayMs, results });
}

await main();
