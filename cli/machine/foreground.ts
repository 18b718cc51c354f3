/** Runs an operator's own command on this machine, with the operator's terminal. */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import { CliError, EXIT, whyUnreadable } from '../exit.ts';
import type { Setting } from '../setting.ts';

/** As in a shell, the exit code of a process that a signal has ended is this plus the signal's number. */
export const SIGNALLED = 128;

/** @param stop terminates the command. @returns its exit code. @throws {CliError} if it cannot be started. */
export function runInForeground(
  { io, json }: Setting,
  [program = '', ...args]: readonly string[],
  stop?: AbortSignal,
): Promise<number> {
  return new Promise((resolve, reject) => {
    // with --json, standard output has only the result
    const child = spawn(program, args, { env: io.env, stdio: ['inherit', json ? 2 : 'inherit', 'inherit'] });
    stop?.addEventListener('abort', () => child.kill(), { once: true });
    child.on('error', (cause) =>
      reject(new CliError(EXIT.usage, `cannot run ${program}: ${whyUnreadable(cause)}`, { cause })),
    );
    child.on('exit', (code, signal) => resolve(code ?? SIGNALLED + (signal === null ? 0 : constants.signals[signal])));
  });
}
