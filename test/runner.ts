/** Shared by the test commands: the build, a pool of test processes, and the closing lines. */
import { spawn } from 'node:child_process';
import { join, relative, resolve } from 'node:path';
import { run } from 'node:test';
import { spec } from 'node:test/reporters';
import { parseArgs } from 'node:util';
import { UsageError } from './tiers.ts';

const root = resolve(import.meta.dirname, '..');

/** Runs a program of this project, with its output on that of this one. @returns its exit code. */
export function runNode(args: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] });
  return new Promise((done) => {
    child.on('error', () => done(1));
    child.on('exit', (code) => done(code ?? 1));
  });
}

/** Builds what has changed. When that fails the closing lines say so. */
export async function built(): Promise<boolean> {
  const code = await runNode([join(root, 'scripts', 'build.ts')]);
  if (code !== 0) process.stdout.write('the build failed\n0 passed, 1 failed\n');
  return code === 0;
}

const ENVIRONMENT = {
  // what several files import is compiled once
  NODE_COMPILE_CACHE: join(root, '.cache', 'compiled'),
  // the test harness of workers would otherwise ask the network for sample request data, metrics and updates
  CLOUDFLARE_CF_FETCH_ENABLED: 'false',
  WRANGLER_SEND_METRICS: 'false',
  WRANGLER_HIDE_BANNER: 'true',
  NO_COLOR: '1',
  // the Worker as it ships, so that no test of the coordinator bundles its own
  HOLDFAST_TEST_WORKER: join(root, 'dist', 'coordinator'),
};

/**
 * A command with words and flags, which ends with the exit code that `act` gives. `--help` prints the usage; what was typed wrongly ends it
 * with 2 and one line.
 */
export async function command<Flag extends string>(
  usage: string,
  flags: readonly Flag[],
  act: (words: readonly string[], flags: ReadonlySet<Flag>) => Promise<number>,
): Promise<void> {
  try {
    const options = Object.fromEntries(['help', ...flags].map((flag) => [flag, { type: 'boolean' } as const]));
    const { values, positionals } = parseArgs({ allowPositionals: true, options });
    if (values.help === true) process.stdout.write(`${usage}\n`);
    else process.exitCode = await act(positionals, new Set(flags.filter((flag) => values[flag] === true)));
  } catch (error) {
    const mistyped =
      error instanceof UsageError || String((error as { code?: unknown }).code).startsWith('ERR_PARSE_ARGS');
    if (!mistyped) throw error;
    process.stderr.write(`${(error as Error).message}\n`);
    process.exitCode = 2;
  }
}

export interface Tally {
  readonly passed: number;
  /** Each with its file and the beginning of the error. */
  readonly failures: readonly string[];
  /** Each with its reason. */
  readonly skipped: readonly string[];
  /** Wall time by file. */
  readonly durations: readonly { readonly file: string; readonly ms: number }[];
}

export interface RunOptions {
  /** How many processes run side by side; 1 by default. */
  readonly atOnce?: number;
  /** Runs all files in this process, so that they can share an expensive set-up. */
  readonly inOneProcess?: boolean;
  readonly lowPriority?: boolean;
}

/** @param jobs started in this order, each in its own process: a file, or a batch of files. */
export async function runFiles(
  jobs: readonly (string | readonly string[])[],
  options: RunOptions = {},
): Promise<Tally> {
  Object.assign(process.env, ENVIRONMENT);
  if (options.inOneProcess === true && jobs.length > 0) return await runJob(jobs.flat(), options);
  const queue = jobs.values();
  const tallies: Tally[] = [];
  const work = async () => {
    for (const job of queue) tallies.push(await runJob([job].flat(), options));
  };
  await Promise.all(Array.from({ length: options.atOnce ?? 1 }, work));
  return sumOf(tallies);
}

function start(files: readonly string[], { inOneProcess, lowPriority }: RunOptions) {
  const paths = files.map((file) => resolve(root, file));
  if (inOneProcess === true) return run({ cwd: root, files: paths, isolation: 'none' });
  const preloads = lowPriority === true ? ['file-limit.ts', 'low-priority.ts'] : ['file-limit.ts'];
  const execArgv = preloads.flatMap((name) => ['--import', join(import.meta.dirname, name)]);
  // the simulator and the fuzz tests allocate so much that a larger young generation pays off
  execArgv.push('--max-semi-space-size=64');
  if (files.length === 1) return run({ cwd: root, execArgv, files: paths });
  return run({ cwd: root, execArgv, files: [join(import.meta.dirname, 'batch.ts')], argv: files });
}

/** The totals that Node prints for each process; the closing line replaces them. */
const NODE_TOTALS = /^(tests|suites|pass|fail|cancelled|skipped|todo|duration_ms) [\d.]+$/;

async function runJob(files: readonly string[], options: RunOptions): Promise<Tally> {
  const startedAt = performance.now();
  let passed = 0;
  const failures: string[] = [];
  const skipped: string[] = [];
  const durations: { file: string; ms: number }[] = [];
  // A helper may define the test, but the file that is running is the one to run again.
  let running = files[0] ?? '';
  const isBatch = files.length > 1 && options.inOneProcess !== true;
  const unfinished = new Set(isBatch ? files : []);
  const stream = start(files, options);
  stream.on('test:dequeue', ({ name }) => {
    if (files.includes(name)) running = name;
  });
  stream.on('test:pass', ({ name, details, skip, todo }) => {
    unfinished.delete(name);
    const reason = skip ?? todo;
    if (reason !== undefined && reason !== false)
      skipped.push(`${name}: ${reason === true || reason === '' ? 'no reason given' : reason}`);
    else if (details.type !== 'suite') passed += 1;
    else if (files.includes(name)) durations.push({ file: name, ms: details.duration_ms });
  });
  stream.on('test:fail', ({ name, details, file = '' }) => {
    unfinished.delete(name);
    // a failing suite repeats the failure of its tests, unless its own set-up failed
    if (details.type === 'suite' && failureType(details.error) === 'subtestsFailed') return;
    // any file of a batch may have crashed its process
    const suspects = isBatch && name === file ? files : [options.inOneProcess === true ? file : running];
    const where = suspects.map(fromRoot).join(' ');
    const isWholeFile = name === file || name === running;
    failures.push(`${isWholeFile ? where : `${where}: ${name}`}\n  because ${reasonOf(details.error)}`);
  });
  const report = stream
    .filter(({ type, data }) => type !== 'test:diagnostic' || !NODE_TOTALS.test(data.message))
    .compose(spec);
  // the reports of parallel jobs are printed whole, so that they do not interleave
  if (options.atOnce === undefined) for await (const chunk of report) process.stdout.write(chunk);
  else process.stdout.write((await report.toArray()).join(''));
  for (const file of unfinished) failures.push(`${fromRoot(file)}\n  because its batch ended before it had finished`);
  if (files.length === 1) durations.push({ file: running, ms: performance.now() - startedAt });
  return { passed, failures, skipped, durations };
}

function sumOf(tallies: readonly Tally[]): Tally {
  return {
    passed: tallies.reduce((sum, tally) => sum + tally.passed, 0),
    failures: tallies.flatMap((tally) => tally.failures),
    skipped: tallies.flatMap((tally) => tally.skipped),
    durations: tallies.flatMap((tally) => tally.durations),
  };
}

const SLOWEST_SHOWN = 10;

/** Prints the slowest files, every test that did not pass, and one line with the totals. @returns the exit code. */
export function concluded(tallies: readonly Tally[]): number {
  const { passed, failures, skipped, durations } = sumOf(tallies);
  const slowest = durations.length > SLOWEST_SHOWN ? durations.toSorted((a, b) => b.ms - a.ms) : [];
  const lines = [
    ...slowest.slice(0, SLOWEST_SHOWN).map(({ file, ms }) => `slowest: ${(ms / 1_000).toFixed(1)} s ${file}\n`),
    ...skipped.map((line) => `skipped: ${line}\n`),
    ...failures.map((line) => `failed: ${line}\n`),
    `${passed} passed, ${failures.length} failed${skipped.length === 0 ? '' : `, ${skipped.length} skipped`}\n`,
  ];
  process.stdout.write(lines.join(''));
  return failures.length === 0 ? 0 : 1;
}

const fromRoot = (file: string) => relative(root, resolve(root, file));
const failureType = (error: unknown) => (error as { failureType?: string }).failureType;

/** The beginning of the error, on one line. The report above has all of it. */
function reasonOf(error: Error): string {
  const thrown = error.cause instanceof Error ? error.cause : error;
  const lines = thrown.message
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '');
  const text = lines.slice(0, 12).join(' | ');
  return text.length > 500 ? `${text.slice(0, 500)} …` : text;
}
