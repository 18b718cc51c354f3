/** Runs nfs-client.py on a machine, and reads its log. */
import { equal } from 'node:assert/strict';
import { join } from 'node:path';
import { until } from '../../lab/index.ts';
import type { Machine } from '../machines/machine.ts';
import { COMMAND_MS } from './walk.ts';

const PROGRAM = '/usr/local/bin/nfs-client.py';

type Role = 'writer' | 'contender';

export interface Attempt {
  /** On the machine's monotonic clock. */
  readonly atMs: number;
  readonly outcome: string;
}

export class NfsClient {
  readonly #machine: Machine;
  readonly #role: Role;

  private constructor(machine: Machine, role: Role) {
    this.#machine = machine;
    this.#role = role;
  }

  /** Resolves after the first attempt. The program runs as `nobody`. */
  static async start(machine: Machine, role: Role, file: string): Promise<NfsClient> {
    await machine.copyIn(join(import.meta.dirname, 'nfs-client.py'), PROGRAM);
    await machine.mustExec(
      `systemd-run --unit ${role} --uid nobody -p StandardOutput=file:/run/${role}.log python3 ${PROGRAM} ${role} ${file}`,
    );
    const client = new NfsClient(machine, role);
    await client.progress();
    return client;
  }

  /** All completed attempts. Throws if the program has printed an error, such as ESTALE or EIO. */
  async attempts(): Promise<Attempt[]> {
    const lines = (await this.#machine.mustExec(`cat /run/${this.#role}.log`)).split('\n').slice(0, -1);
    const attempts = lines.map((line) => /^(\d+) (\w+)$/.exec(line));
    equal(lines.filter((_, index) => attempts[index] === null).join('\n'), '', `the errors of the ${this.#role}`);
    return attempts.map((found) => ({ atMs: Number(found?.[1]), outcome: found?.[2] ?? '' }));
  }

  /** Waits for the end of an attempt that begins after this call. @returns all attempts. */
  async progress(): Promise<Attempt[]> {
    const pending = (await this.attempts()).length + 1;
    let attempts: Attempt[] = [];
    // `until` would retry after an error of the program
    let failure: unknown;
    const isOver = async () => {
      attempts = await this.attempts().catch((error: unknown) => {
        failure = error;
        return [];
      });
      return failure !== undefined || attempts.length > pending;
    };
    await until(isOver, { deadlineMs: COMMAND_MS, everyMs: 1_000, what: `the ${this.#role} to make progress` });
    if (failure !== undefined) throw failure;
    return attempts;
  }

  async stop(): Promise<void> {
    await this.#machine.mustExec(`systemctl stop ${this.#role}`);
  }
}

/** The longest time between two consecutive attempts. */
export function longestPauseMs(attempts: readonly Attempt[]): number {
  return Math.max(...attempts.map(({ atMs }, index) => atMs - (attempts[index - 1]?.atMs ?? atMs)));
}
