import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { type Followed, followLines } from './follow.ts';
import { ipProblem } from './ip-batch.ts';
import type { Log } from './log.ts';
import { type RunOptions, run } from './process.ts';

/** A shorter time-out would fail the monitor of a healthy address on a busy node, and restart its group. */
const READ_TIMEOUT_MS = OPERATION_TIMES.vip.monitorMs;
/** `ip -j address` of a machine with a thousand interfaces is below this. */
const OUTPUT_LIMIT = 4 * 1024 * 1024;

export type IpRead = { readonly ok: true; readonly stdout: string } | { readonly ok: false; readonly reason: string };

/** Runs a command of `ip` that changes nothing. */
export async function readIp(
  command: readonly [string, ...string[]],
  hooks: Pick<RunOptions, 'starting'> = {},
): Promise<IpRead> {
  const limits = { timeoutMs: READ_TIMEOUT_MS, stdoutLimit: OUTPUT_LIMIT };
  const result = await run(command, { env: { LC_ALL: 'C' }, ...limits, ...hooks });
  if (result.code === 0 && !result.truncated) return { ok: true, stdout: result.stdout };
  return { ok: false, reason: ipProblem(result, READ_TIMEOUT_MS) };
}

/** `onGap`: events may have been missed. */
type MonitorHandlers = { readonly onLine: (line: string) => void; readonly onGap: () => void };

/** An `ip monitor` process that runs on demand. */
export class IpMonitor {
  readonly #start: () => Followed;
  #running: Followed | undefined;

  constructor(ip: string, objects: readonly string[], log: Log, { onLine, onGap }: MonitorHandlers) {
    this.#start = () =>
      followLines([ip, '-o', 'monitor', ...objects], {
        env: { LC_ALL: 'C' },
        onLine,
        // when the kernel's buffer overflows, `ip` prints an error and continues
        onError: onGap,
        onEnd: (why) => log.warn(`ip monitor ended (${why}); restarting it`),
        // only a restart leaves a gap
        onStart: () => this.#running !== undefined && onGap(),
      });
  }

  get pid(): number | undefined {
    return this.#running?.pid;
  }

  setRunning(wanted: boolean): void {
    if (!wanted) this.#running?.end();
    this.#running = wanted ? (this.#running ?? this.#start()) : undefined;
  }
}
