/**
 * `npm run bench:checks`: the cost to an agent of 100 checks every 5 s. The agent's probing code runs in its own
 * process against a web server; the baseline is that process before the checks start. Like an agent it produces garbage
 * continuously, so the heap has already reached its size.
 */
import { fork } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fileURLToPath } from 'node:url';
import { follow } from '../node-agent/conditions/index.ts';
import { probeDeps } from '../node-agent/conditions/testing/deps.ts';
import { CHECK_PACE } from '../schemas/limits.ts';
import { benchOptions } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { pause } from './lib/stack.ts';
import { figure, summarize, table } from './lib/summary.ts';

const CHECKS = 100;
/** Lets the JIT compile the probing code before CPU time is measured. */
const WARM_UP_MS = 20_000;
const LIMITS = { cpuPercent: 1, memoryMiB: 5 };

interface Use {
  readonly cpuPercent: number;
  readonly heapMiB: number;
  readonly pssMiB: number;
}

const MIB = 2 ** 20;

async function useOf(windowMs: number): Promise<Use> {
  const [begun, before] = [performance.now(), process.cpuUsage()];
  await pause(windowMs);
  const { user, system } = process.cpuUsage(before);
  const cpuPercent = (user + system) / 10 / (performance.now() - begun);
  const pss = /^Pss:\s+(\d+) kB$/m.exec(readFileSync('/proc/self/smaps_rollup', 'utf8'))?.[1];
  globalThis.gc?.();
  const { heapUsed, external } = process.memoryUsage();
  return { cpuPercent, heapMiB: (heapUsed + external) / MIB, pssMiB: Number(pss) / 1_024 };
}

function followAll(
  port: number,
  everyMs: number,
  onHealthy: (index: number) => void = () => undefined,
): (() => void)[] {
  return Array.from({ length: CHECKS }, (_, index) =>
    follow(
      {
        kind: 'http',
        url: `http://127.0.0.1:${port}/healthz?${index}`,
        status: [[200, 399]],
        ...CHECK_PACE,
        everyMs,
      },
      probeDeps(),
      ({ is }) => {
        if (is === 'well') onHealthy(index);
      },
    ),
  );
}

async function agent(port: number, windowMs: number, isWarm: boolean): Promise<void> {
  const status = JSON.stringify(Array.from({ length: 200 }, (_, index) => ({ index, name: `resource ${index}` })));
  setInterval(() => JSON.parse(status), 20);
  if (isWarm) {
    const warmUp = followAll(port, CHECK_PACE.everyMs / 20);
    await pause(WARM_UP_MS);
    for (const end of warmUp) end();
  }
  await pause(windowMs);
  const before = await useOf(windowMs);
  const verdicts = new Set<number>();
  followAll(port, CHECK_PACE.everyMs, (index) => verdicts.add(index));
  await pause(2 * CHECK_PACE.everyMs);
  const after = await useOf(windowMs);
  if (verdicts.size !== CHECKS) throw new Error(`only ${verdicts.size} of ${CHECKS} checks were healthy`);
  process.send?.({ before, after });
}

async function main(): Promise<void> {
  const { runs, quick } = benchOptions({ runs: 5, quickRuns: 1 });
  const about = await circumstances();
  const server = createServer((_request, response) => response.end('ready'));
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const { port } = server.address() as AddressInfo;
  const found: Use[] = [];
  const measure = async (isWarm: boolean): Promise<Use> => {
    const args = ['--agent', `${port}`, quick ? '5000' : '20000', isWarm ? 'warm' : 'new'];
    const child = fork(fileURLToPath(import.meta.url), args, { execArgv: ['--expose-gc'] });
    const { before, after } = await new Promise<{ before: Use; after: Use }>((resolve, reject) => {
      child.once('message', (message) => resolve(message as { before: Use; after: Use }));
      child.once('exit', () => reject(new Error('the process with the checks has ended')));
    });
    child.kill();
    return {
      cpuPercent: after.cpuPercent - before.cpuPercent,
      heapMiB: after.heapMiB - before.heapMiB,
      pssMiB: after.pssMiB - before.pssMiB,
    };
  };
  for (let run = 0; run < runs; run += 1) {
    // An agent runs for months, so its hot code is compiled. The warm-up produces garbage faster than any agent does,
    // so memory is measured in a separate run.
    const { cpuPercent } = await measure(true);
    const more = { ...(await measure(false)), cpuPercent };
    progress(
      `run ${run + 1}: ${Object.entries(more)
        .map(([name, value]) => `${name} ${figure(value)}`)
        .join(', ')}`,
    );
    found.push(more);
  }
  server.close();
  const row = (what: string, key: keyof Use, limit: number) => {
    const { median } = summarize(found.map((one) => one[key]));
    return [what, figure(median), `${limit}`, figure(median / limit)];
  };
  const rows = [
    row('processor time, % of a core', 'cpuPercent', LIMITS.cpuPercent),
    row('memory in use, MiB', 'heapMiB', LIMITS.memoryMiB),
    row('memory of the process (PSS), MiB', 'pssMiB', LIMITS.memoryMiB),
  ];
  await record(about, [table([`${CHECKS} checks`, 'median', 'limit', 'of the limit'], rows)], { found });
}

const [mode, port, windowMs, warmth] = process.argv.slice(2);
await (mode === '--agent' ? agent(Number(port), Number(windowMs), warmth === 'warm') : main());
