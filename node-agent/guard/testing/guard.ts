/** Test helpers: a guard, agents that it may kill, and faked cgroup files. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import { isAlive, until } from '../../system/testing/system.ts';
import { GuardClient, type GuardGroup } from '../index.ts';
import type { Verb } from './test-agent.ts';

/** Where the sources of the guard are. */
export const here: string = resolve(import.meta.dirname, '..');

const CGROUP_MOUNT = / (\/\S+) \S+ (?:\S+ )*?- cgroup2 /;
/** The cgroup v2 mount point, if there is one. */
export const cgroupMount: string | undefined = CGROUP_MOUNT.exec(readFileSync('/proc/self/mountinfo', 'utf8'))?.[1];

/** The reason to skip a test that needs root, these programs and cgroups; false if none is missing. */
export function missing(tools: readonly string[], cgroups = true): string | false {
  if (process.getuid?.() !== 0) return 'needs root';
  for (const tool of tools) if (spawnSync(tool, ['--version']).error !== undefined) return `needs ${tool}`;
  return cgroups && cgroupMount === undefined && 'needs cgroup v2';
}

/** For a lease that has to expire in a test: long enough for a busy machine to finish the set-up first. */
export const SHORT_LEASE_MS = 2_500;

/** Options of a test that asserts a latency. `npm run test:guard` skips it; `npm run test:lab` runs it. */
export const TIMED = { skip: process.env.HOLDFAST_TEST_BUSY === '1' && 'needs a quiet machine: npm run test:lab' };

/** Writes a program that starts the guard in a mount namespace of its own. */
export function writeApart(program: string, binary: string): void {
  writeFileSync(program, `#!/bin/sh\nexec unshare --mount --propagation private ${binary} "$@"\n`, { mode: 0o755 });
}

/** Fake cgroup files for a guard that runs in its own mount namespace. */
export class FakeCgroup {
  readonly #directory: string;

  constructor(root: string) {
    this.#directory = mkdtempSync(join(root, 'shown-'));
  }

  /** @param events as in cgroup.events. */
  setEvents(events: string): void {
    writeFileSync(join(this.#directory, 'cgroup.events'), events);
    writeFileSync(join(this.#directory, 'cgroup.kill'), '');
  }

  /** Mounts the fake over the cgroup, in this guard's namespace. */
  mountOver(cgroup: string, guardPid: number): void {
    execFileSync('nsenter', ['--mount', '--target', `${guardPid}`, 'mount', '--bind', this.#directory, cgroup]);
  }
}

/** Kills the process unless it has already exited. */
export function kill(pid: number): void {
  if (!isAlive(pid)) return;
  try {
    process.kill(pid, 'SIGKILL');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

/** A guard, which is killed when the test ends, and a connection that only reads. */
export async function startGuard(
  t: TestContext,
  dir: string,
  program: string,
): Promise<{ pid: number; reader: GuardClient }> {
  const reader = await GuardClient.connect(dir, { spawn: program });
  const pid = Number(readFileSync(join(dir, 'guard.lock'), 'utf8'));
  t.after(() => {
    reader.close();
    kill(pid);
  });
  return { pid, reader };
}

export type FiredGroup = GuardGroup & { readonly state: 'fired' };

/** The group, once it has fired. */
export function fired(reader: GuardClient, group = 'db'): Promise<FiredGroup> {
  return until(`${group} fires`, async () => {
    const found = (await reader.state()).groups.get(group);
    return found?.state === 'fired' && found;
  });
}

/** What the guard answered: `code` when it refused. */
export interface Answer {
  readonly value?: unknown;
  readonly code?: string;
  readonly message?: string;
}

/** An agent in a process of its own, which the guard may kill. */
export class Agent {
  readonly process: ChildProcess;
  readonly exited: Promise<string>;
  readonly #lines: AsyncIterator<string>;

  constructor(t: TestContext, dir: string) {
    const child = spawn(process.execPath, [join(import.meta.dirname, 'test-agent.ts'), dir], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    this.process = child;
    this.exited = once(child, 'exit').then(([code, signal]) => String(signal ?? code));
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    t.after(() => kill(this.pid));
  }

  /** An agent that has sent `hello`. */
  static async ready(t: TestContext, dir: string): Promise<Agent> {
    const agent = new Agent(t, dir);
    await agent.must('hello');
    return agent;
  }

  get pid(): number {
    assert(this.process.pid !== undefined);
    return this.process.pid;
  }

  /** @returns the code `gone` when it has ended without an answer. */
  async call(method: Verb, ...args: unknown[]): Promise<Answer> {
    this.process.stdin?.write(`${JSON.stringify({ method, args })}\n`);
    const { value } = await this.#lines.next();
    return JSON.parse(value ?? '{"code":"gone"}') as Answer;
  }

  /** @returns the code of a refusal; undefined when it was done. */
  async code(method: Verb, ...args: unknown[]): Promise<string | undefined> {
    return (await this.call(method, ...args)).code;
  }

  async must(method: Verb, ...args: unknown[]): Promise<void> {
    assert.deepEqual({ method, args, code: await this.code(method, ...args) }, { method, args, code: undefined });
  }
}
