/**
 * A copy of the product in a temporary directory for trying a mutant: the source is changed, one test runs, and the
 * source is restored. The orphans of a killed test are removed with the directory.
 */
import { spawn } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { endGroup, killOrphans, removeNetworksAndCgroups } from './cleanup.ts';
import { type Check, changesOf, type Mutant } from './mutant.ts';
import type { Ended } from './reporter.ts';
import { applyChanges } from './source/changes.ts';
import { type Marker, PRODUCT, type Source } from './source/markers.ts';

export const root = resolve(import.meta.dirname, '../..');

/** The parts of the tree that tests need. */
const COPIED = [...PRODUCT, 'scripts', 'test', 'package.json', 'tsconfig.base.json', 'wrangler.toml'];

/** How long one run may take: a test of the guard compiles it first, on a machine that may be busy. */
const RUN_MS = 90_000;

export interface Run {
  readonly ended: readonly Ended[];
  readonly ms: number;
  /** The run was killed at its time limit. */
  readonly overtime: boolean;
  /** The tail of the output, for people. */
  readonly output: string;
}

export type Verdict =
  /** The test failed, as it must, or did not finish. */
  | { readonly is: 'killed'; readonly why: string }
  | { readonly is: 'survived' }
  /** The marker is missing or ambiguous, or the edit does not fit the marked code. */
  | { readonly is: 'does not apply'; readonly why: string }
  /** The test could not run with the mutant, which proves nothing. */
  | { readonly is: 'does not run'; readonly why: string };

export class Workspace {
  readonly directory: string;

  /** @param of the tree to copy. */
  constructor(of: string = root) {
    this.directory = mkdtempSync(join(tmpdir(), 'holdfast-mutants-'));
    for (const name of COPIED) cpSync(join(of, name), join(this.directory, name), { recursive: true });
    symlinkSync(join(root, 'node_modules'), join(this.directory, 'node_modules'));
    mkdirSync(this.#temporary);
  }

  get #temporary(): string {
    return join(this.directory, 'tmp');
  }

  remove(): void {
    killOrphans(this.directory);
    rmSync(this.directory, { recursive: true, force: true });
  }

  /** Tries a mutant, then restores the source. */
  async try(mutant: Mutant, markers: readonly Marker[]): Promise<{ readonly verdict: Verdict; readonly run?: Run }> {
    const [file, test] = mutant.check;
    let mutated: Map<Source, string>;
    try {
      mutated = applyChanges(changesOf(mutant, markers));
    } catch (error) {
      return { verdict: { is: 'does not apply', why: String(error) } };
    }
    try {
      for (const [source, text] of mutated) writeFileSync(join(this.directory, source.file), text);
      const run = await this.run(file, [test]);
      return { verdict: judge(run, test), run };
    } finally {
      for (const source of mutated.keys()) writeFileSync(join(this.directory, source.file), source.text);
    }
  }

  /** Runs the tests of a file whose names contain one of these texts. */
  async run(file: string, tests: readonly string[]): Promise<Run> {
    const report = join(this.#temporary, 'report.jsonl');
    rmSync(report, { force: true });
    // drop the parent run's variables: the test would report to that run, and use its Worker instead of the mutant
    const { NODE_TEST_CONTEXT: _outer, HOLDFAST_TEST_WORKER: _built, ...env } = process.env;
    const child = spawn(
      process.execPath,
      [
        `--test-reporter=${join(this.directory, 'test/mutants/reporter.ts')}`,
        `--test-reporter-destination=${report}`,
        ...tests.map((test) => `--test-name-pattern=${escaped(test)}`),
        join(this.directory, file),
      ],
      {
        cwd: this.directory,
        // a separate process group, so that all its processes can be killed
        detached: true,
        stdio: ['ignore', 'pipe', 'pipe'],
        // unmutated code is compiled only once
        env: {
          ...env,
          TMPDIR: this.#temporary,
          NODE_COMPILE_CACHE: join(this.directory, 'compiled'),
          NO_COLOR: '1',
          HOLDFAST_TEST_WAIT_MS: '5000',
        },
      },
    );
    const started = performance.now();
    let output = '';
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding('utf8').on('data', (text: string) => {
        output = (output + text).slice(-8_000);
      });
    let overtime = false;
    const timer = setTimeout(() => {
      overtime = true;
      endGroup(child.pid);
      // otherwise the run would wait for any process that still has the pipe open
      killOrphans(this.directory);
    }, RUN_MS);
    await new Promise((done) => child.once('close', done));
    clearTimeout(timer);
    if (overtime) removeNetworksAndCgroups(child.pid);
    const lines = existsSync(report) ? readFileSync(report, 'utf8').split('\n') : [];
    const ended = lines.filter((line) => line !== '').map((line) => JSON.parse(line) as Ended);
    return { ended, ms: Math.round(performance.now() - started), overtime, output };
  }
}

/** True if the text is the test's name or a part of it. */
const isOf =
  (test: string) =>
  ({ suite, name }: Ended) =>
    !suite && name.includes(test);

function judge({ ended, overtime, output }: Run, test: string): Verdict {
  const found = ended.filter(isOf(test));
  const failed = found.filter(({ ok }) => !ok);
  const proof = failed.find(isProof);
  if (proof !== undefined) return { is: 'killed', why: proof.error?.split('\n')[0] ?? 'it failed' };
  if (overtime) return { is: 'killed', why: notEnded };
  if (failed.length === 0 && found.some(({ skipped }) => !skipped)) return { is: 'survived' };
  return { is: 'does not run', why: failed[0]?.error ?? lastLines(output) };
}

const notEnded = `it had not come to its end after ${RUN_MS / 1_000} s`;

/** A test that is not reached (the guard does not compile) or a mutant with invalid code proves nothing. */
function isProof({ failure, error }: Ended): boolean {
  const own = failure === 'testCodeFailure' || failure === 'testTimeoutFailure' || failure === 'uncaughtException';
  return own && !/^ReferenceError/.test(error ?? '');
}

/** @returns why these tests do not all pass, which they have to before any mutant is tried; undefined if they do. */
export function unsound({ ended, overtime, output }: Run, tests: readonly string[]): string | undefined {
  if (overtime) return notEnded;
  const failed = ended.find(({ ok }) => !ok);
  if (failed !== undefined) return `“${failed.name}” fails: ${failed.error}`;
  for (const test of tests) {
    const found = ended.filter(isOf(test));
    if (found.length === 0) return `there is no test “${test}”${ended.length === 0 ? `: ${lastLines(output)}` : ''}`;
    if (found.some(({ skipped }) => skipped)) return `“${test}” is skipped on this machine`;
  }
  return undefined;
}

/** The tests, by file. */
export function checksOf(checks: readonly Check[]): Map<string, readonly string[]> {
  const found = new Map<string, Set<string>>();
  for (const { file, test } of checks) found.set(file, (found.get(file) ?? new Set()).add(test));
  return new Map([...found].map(([file, tests]) => [file, [...tests]]));
}

function escaped(text: string): string {
  return text.replaceAll(/[\\^$.*+?()[\]{}|/]/g, '\\$&');
}

function lastLines(output: string): string {
  return output.trim().split('\n').slice(-8).join(' | ');
}
