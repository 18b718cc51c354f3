/** Runs the command-line clients of the runtimes. */
import { MAX_OPERATION_MS } from '../../../schemas/limits.ts';
import { type GroupCgroup, run } from '../../system/index.ts';
import { findExecutable } from '../diagnosis.ts';
import { UnansweredError } from './workload.ts';

const ENVIRONMENT = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C.UTF-8',
  HOME: '/root',
};
const MAX_STDOUT_BYTES = 4 * 1024 * 1024;

/**
 * @returns the standard output.
 * @throws with the program's last message if it fails, or an `UnansweredError` if the signal fires first.
 */
export type Command = (program: string, args: readonly string[], signal: AbortSignal) => Promise<string>;

/** @param cgroup where the clients run; the next agent kills what is left there. */
export function commandIn(cgroup: GroupCgroup | undefined): Command {
  return async (program, args, signal) => {
    const path = findExecutable(program);
    if (path === undefined) throw new Error(`${program} is not installed`);
    const options = { env: ENVIRONMENT, timeoutMs: MAX_OPERATION_MS, signal, stdoutLimit: MAX_STDOUT_BYTES };
    const runIn = (own?: { readonly path: string }) => run([path, ...args], { ...options, cgroup: own?.path });
    const result = await (cgroup?.operate(runIn) ?? runIn());
    if (result.code === 0) return result.stdout;
    if (result.notStarted !== undefined) throw new Error(result.notStarted);
    if (result.code === null) throw new UnansweredError(`${program} did not finish in time`);
    throw new Error(lastLines(result.output) || `${program} exited with code ${result.code}`);
  };
}

/** The end of a program's output, on one line. */
export function lastLines(output: string): string {
  const lines = output.split('\n').map((line) => line.trim().replace(/^error: /i, ''));
  return lines.filter(Boolean).slice(-3).join('; ').slice(-500);
}
