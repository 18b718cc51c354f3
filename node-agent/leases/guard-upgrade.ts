/**
 * Replaces a guard from before an upgrade, before the agent registers with it. The new guard takes over the old one's
 * state (guard/handover.c), in the same unit or else as a child of this agent. If that is not possible now, the old
 * guard keeps running, and the reason is reported.
 */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuardClient, GuardError } from '../guard/index.ts';
import { bootMs, ignoring, type Log, run, Systemd, textAt, textOf, unitOf } from '../system/index.ts';
import { guardArguments, type ResetChoice } from './reset-choice.ts';

/** Far longer than a replacement takes; no lease may expire meanwhile. */
const REPLACE_MS = 5_000;
const TIMED_OUT = `not finished within ${REPLACE_MS} ms`;

interface GuardUpgrade {
  readonly stateDir: string;
  /** The guard that is installed. */
  readonly guardPath: string;
  readonly reset: ResetChoice;
  readonly log: Log;
}

/**
 * The build id that `--version` prints. Read from the file, which is faster than running it while a lease counts down.
 * @returns undefined if the executable is missing or too old to have one.
 */
async function buildOf(guardPath: string): Promise<string | undefined> {
  const program = await readFile(guardPath, 'latin1').catch(() => '');
  return /holdfast-guard [\w.~+-]+ ([\w-]+)\n\0/.exec(program)?.[1];
}

/** After a stall of the machine or this agent, a reply is merely read too late; a healthy guard answers the retry. */
const RETRY_TIMEOUT_MS = 1_000;

/** True if a running guard is known to differ from the installed one. @throws {GuardError} if it hangs. */
async function isGuardOld({ stateDir, guardPath }: GuardUpgrade): Promise<boolean> {
  const installed = await buildOf(guardPath);
  try {
    const running = await runningBuild(stateDir).catch((error: unknown) => {
      if (isTimeout(error)) return runningBuild(stateDir, { answerMs: RETRY_TIMEOUT_MS });
      throw error;
    });
    return installed !== undefined && running !== undefined && running.build !== installed;
  } catch (error) {
    throw isTimeout(error) ? killHungGuard(stateDir, error) : error;
  }
}

const isTimeout = (error: unknown): error is GuardError => error instanceof GuardError && error.code === 'timeout';

/** @returns undefined if no guard is running. */
async function runningBuild(
  stateDir: string,
  options: { readonly answerMs?: number } = {},
): Promise<{ readonly build: string | undefined } | undefined> {
  const guard = await GuardClient.connect(stateDir, options).catch(ignoring(GuardError));
  if (guard === undefined) return undefined;
  try {
    return { build: await guard.build() };
  } finally {
    guard.close();
  }
}

/**
 * Kills a hung guard. It would fence nothing and block every agent, so a group could keep running here while another
 * node starts it. The next agent starts a new guard, and first stops all resources.
 */
function killHungGuard(stateDir: string, { message }: GuardError): GuardError {
  const pid = Number(textAt(join(stateDir, 'guard.lock')));
  // a lock file restored from a backup may name any process
  if (textAt(`/proc/${pid}/comm`) !== 'holdfast-guard') return new GuardError('timeout', message);
  process.kill(pid, 'SIGKILL');
  return new GuardError(
    'lost',
    `${message} and was killed; the next start of this agent stops the groups on this node`,
  );
}

/** @returns why an older guard keeps running; undefined if the installed guard runs, or none. */
export async function upgradeGuard(options: GuardUpgrade): Promise<string | undefined> {
  const { stateDir, log } = options;
  if (!(await isGuardOld(options))) return undefined;
  const beganMs = bootMs();
  const unit = unitOf(Number(textAt(join(stateDir, 'guard.lock'))));
  const inUnit = unit !== undefined && unit !== unitOf(process.pid);
  const why = inUnit ? await replaceInUnit(unit) : await replaceHere(options);
  if (why === undefined)
    log.info(
      `the guard was replaced by that of this version within ${Math.ceil(bootMs() - beganMs)} ms; its groups keep running`,
    );
  else log.warn(`the guard that runs is of another version than this agent: ${why}`);
  return why;
}

/** @returns the reason for a failure. */
async function replaceInUnit(unit: string): Promise<string | undefined> {
  const systemd = new Systemd();
  try {
    const { ended } = await systemd.enqueue('ReloadUnit', unit);
    const result = await Promise.race([ended, sleep(REPLACE_MS, TIMED_OUT, { ref: false })]);
    if (result === 'done') return undefined;
    const { statusText } = await systemd.unit(unit);
    return statusText || `systemctl reload ${unit}: ${result}; journalctl -u ${unit} has more`;
  } catch (error) {
    return `systemctl reload ${unit}: ${textOf(error)}`;
  } finally {
    systemd.close();
  }
}

/** @returns the reason for a failure. */
async function replaceHere({ stateDir, guardPath, reset }: GuardUpgrade): Promise<string | undefined> {
  const args = ['--state-dir', stateDir, '--replace', ...guardArguments(reset)];
  const done = await run([guardPath, ...args], { env: {}, timeoutMs: REPLACE_MS });
  if (done.code === 0) return undefined;
  return done.notStarted ?? (done.output.trim().replace(/^holdfast-guard: /, '') || TIMED_OUT);
}
