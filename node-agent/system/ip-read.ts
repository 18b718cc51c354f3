import { OPERATION_TIMES } from '../../schemas/limits.ts';
import { ipProblem } from './ip-batch.ts';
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
