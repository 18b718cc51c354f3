/**
 * `npm run bench:addresses`: the time to start and stop 32 addresses of one group, including duplicate address
 * detection and the guard. The baseline is `ip -batch`, which only adds and deletes them.
 */
import { spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { GuardClient } from '../node-agent/guard/index.ts';
import { bootMs, Cgroups } from '../node-agent/system/index.ts';
import { mustRun, repoRoot, until } from '../test/lab/index.ts';
import { benchOptions } from './lib/options.ts';
import { circumstances, progress, record } from './lib/record.ts';
import { ratio, type Summary, spread, summarize, table } from './lib/summary.ts';

const COUNT = 32;
const addresses = Array.from({ length: COUNT }, (_, n) => `192.0.2.${n + 10}/32`);

/** The times measured by the group's process, and the guard's time after the lease expired, ms. */
type Times = Record<'start' | 'stop' | 'force' | 'guard', number>;

const node = `hfb-${process.pid}`;
const neighbour = `${node}-n`;
const ip = (...args: string[]) => mustRun(['ip', ...args]);

async function wire(): Promise<void> {
  for (const name of [node, neighbour]) await ip('netns', 'add', name);
  await ip('-n', node, 'link', 'add', 'lan0', 'type', 'veth', 'peer', 'name', 'lan0', 'netns', neighbour);
  for (const [name, host] of [
    [node, 1],
    [neighbour, 2],
  ] as const) {
    await ip('-n', name, 'link', 'set', 'lo', 'up');
    await ip('-n', name, 'link', 'set', 'lan0', 'up');
    await ip('-n', name, 'address', 'add', `192.0.2.${host}/24`, 'dev', 'lan0');
  }
}

async function group(dir: string, program: string): Promise<Times> {
  const state = await mkdtemp(join(dir, 'state-'));
  const agent = join(repoRoot, 'bench/lib/addresses-agent.ts');
  // `ip netns exec` would hide the cgroups
  const command = [`--net=/run/netns/${node}`, process.execPath, agent, state, program, `${COUNT}`];
  const child = spawn('nsenter', command, { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  child.stdout.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  const ended = new Promise((resolve) => child.once('exit', resolve));
  const line = await until(() => child.exitCode !== null || output.includes('\n'), {
    deadlineMs: 120_000,
    what: 'the group',
    everyMs: 1,
  }).then(() => output);
  const reader = await GuardClient.connect(state);
  const guard = await until(
    async () => {
      const found = (await reader.state()).groups.get('g');
      // two clocks of whole milliseconds
      return found?.state === 'fired' && found.clean && Math.max(1, bootMs() - found.firedAtMs);
    },
    { deadlineMs: 10_000, what: 'the guard', everyMs: 1 },
  );
  await ended;
  await reader.disarm('g', 1).catch(() => undefined);
  reader.close();
  process.kill(Number(await readFile(join(state, 'guard.lock'), 'utf8')), 'SIGKILL');
  const located = Cgroups.locate();
  if (!('problem' in located)) new Cgroups(join(located.root, `bench-${child.pid}`)).all().remove();
  return { ...(JSON.parse(line) as Omit<Times, 'guard'>), guard };
}

/** Uses one `ip` process for all addresses. */
async function batch(dir: string, verb: 'add' | 'delete'): Promise<number> {
  const file = join(dir, verb);
  await writeFile(file, addresses.map((address) => `address ${verb} ${address} dev lan0\n`).join(''));
  const before = performance.now();
  await ip('-n', node, '-batch', file);
  return performance.now() - before;
}

const options = benchOptions({ runs: 7, quickRuns: 1 });
const about = await circumstances();
const dir = await mkdtemp(join(tmpdir(), 'holdfast-bench-'));
try {
  const program = join(dir, 'holdfast-guard');
  await mustRun(['sh', '-c', `cc -O2 -std=gnu11 -o ${program} ${repoRoot}/node-agent/guard/*.c`]);
  await wire();
  const ours: Times[] = [];
  const added: number[] = [];
  const deleted: number[] = [];
  for (let run = 1; run <= options.runs; run += 1) {
    progress(`run ${run} of ${options.runs}`);
    ours.push(await group(dir, program));
    added.push(await batch(dir, 'add'));
    deleted.push(await batch(dir, 'delete'));
  }
  const of = (what: keyof Times) => summarize(ours.map((times) => times[what]));
  const rows: [string, Summary, Summary][] = [
    ['start', of('start'), summarize(added)],
    ['stop', of('stop'), summarize(deleted)],
    ['forced stop by the agent', of('force'), summarize(deleted)],
    ['taken away by the guard', of('guard'), summarize(deleted)],
  ];
  const cells = rows.map(([what, us, peer]) => [what, spread(us), spread(peer), ratio(us, peer)]);
  await record(about, [table([`${COUNT} addresses, ms`, 'Holdfast', '`ip -batch`', 'ratio'], cells)], {
    count: COUNT,
    ours,
    added,
    deleted,
  });
} finally {
  for (const name of [node, neighbour]) await ip('netns', 'delete', name).catch(() => undefined);
  await rm(dir, { recursive: true, force: true });
}
