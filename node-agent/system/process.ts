import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { existsSync } from 'node:fs';
import type { Readable, Writable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { MAX_OUTPUT_BYTES } from '../../schemas/limits.ts';
import { Cgroup } from './cgroup.ts';
import { textOf, tolerating } from './errors.ts';
import { Tail } from './tail.ts';

/** An absolute path, and the arguments. */
type Command = readonly [string, ...string[]];

export interface RunOptions {
  /** The whole environment: nothing is inherited, so no LD_PRELOAD and no NODE_OPTIONS of whoever started the agent. */
  readonly env: Readonly<Record<string, string>>;
  /** Directory of an existing cgroup v2: the process is in it before it executes anything of its own. */
  readonly cgroup?: string | undefined;
  /**
   * The guard's program, as keeper (guard/keeper.c): a process that leaves the cgroup, as with `su -`, is then killed with it all the same. The
   * cgroup has to be one of the agent's.
   */
  readonly keeper?: string | undefined;
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Called right before it is started. */
  readonly starting?: () => void;
  /** How many bytes of output to keep, from its end. */
  readonly outputLimit?: number;
  /** Collect standard output apart from `output`, up to so many bytes (its end is kept, see `truncated`). */
  readonly stdoutLimit?: number;
  readonly cwd?: string;
  /** Left out: the user of this process. Not with `cgroup`, which only root may enter. */
  readonly user?: { readonly uid: number; readonly gid: number };
  /** Its standard input; left out: none. */
  readonly input?: string;
}

export interface RunResult {
  /** Exit code; null when a signal ended it, when it never started, or when it could not be killed. */
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
  /** The end of what it wrote: standard error, and standard output unless `stdoutLimit` was given. */
  readonly output: string;
  /** Only with `stdoutLimit`. */
  readonly stdout: string;
  /** Something of `stdout` was dropped. */
  readonly truncated: boolean;
  readonly timedOut: boolean;
  /** The signal was aborted before it ended. */
  readonly aborted: boolean;
  /** Why it could not be started at all. */
  readonly notStarted?: string;
  /** It, or something that it has started in its cgroup, got SIGKILL and did not end within a second (a process that hangs in the kernel). */
  readonly unkillable: boolean;
  readonly durationMs: number;
}

/**
 * Fixed text: the cgroup and the command come in as arguments, so that no value is ever parsed as shell. A daemon that an OCF start leaves behind
 * does not inherit the protection of this process from the out-of-memory killer.
 */
const ENTER_CGROUP =
  'echo $$ 2>/dev/null > "$1/cgroup.procs" || { echo "$2" >&2; exit 254; }; { echo 0 > /proc/self/oom_score_adj; } 2>/dev/null; shift 2; exec "$@"';
const NO_CGROUP = 'holdfast: the cgroup cannot be entered';
/** How an older guard refuses `--keep`. */
const NO_KEEPER = "unrecognized option '--keep'";
const KILL_WAIT_MS = 1_000;

/**
 * Runs a program until it exits, not until its output ends: a daemon that an OCF start leaves behind keeps the pipe open. At the time-out, or
 * when the signal is aborted, everything it started is killed: the whole cgroup when one is given, its process group in any case. Never rejects
 * because of what the program does.
 *
 * A daemon that writes to the pipe later gets EPIPE, as with Pacemaker.
 */
export async function run(argv: Command, options: RunOptions): Promise<RunResult> {
  const startedAt = performance.now();
  const output = new Tail(options.outputLimit ?? MAX_OUTPUT_BYTES);
  const stdout = new Tail(options.stdoutLimit ?? 0);
  const result = (part: Partial<RunResult>): RunResult => ({
    code: null,
    signal: null,
    output: output.text(),
    stdout: stdout.text(),
    truncated: stdout.truncated,
    timedOut: false,
    aborted: false,
    unkillable: false,
    durationMs: Math.round(performance.now() - startedAt),
    ...part,
  });
  if (!argv[0].startsWith('/')) return result({ notStarted: `${argv[0]} is not an absolute path` });
  const aborted = () => options.signal?.aborted === true;
  if (aborted()) return result({ aborted: true });

  const command = commandOf(argv, options);
  if (!existsSync(argv[0])) return result({ notStarted: `${argv[0]} does not exist` });

  await turn();
  if (aborted()) return result({ aborted: true });
  options.starting?.();
  let ended: Promise<Ending>;
  let child: ReturnType<typeof start>;
  try {
    child = start(command, options);
    ended = endOf(child);
  } catch (error) {
    return result({ notStarted: `${argv[0]}: ${textOf(error)}` });
  }
  // one that ends without reading it says so by its code
  child.stdin?.on('error', () => undefined).end(options.input);
  child.stderr.on('data', (chunk: Buffer) => output.add(chunk));
  child.stdout.on('data', (chunk: Buffer) => (options.stdoutLimit === undefined ? output : stdout).add(chunk));

  const stopper = stopAt(options.timeoutMs, options.signal);
  const first = await Promise.race([ended, stopper.stopped]);
  stopper.clear();

  if (first === 'timed out' || first === 'aborted') {
    const cause = { timedOut: first === 'timed out', aborted: first === 'aborted' };
    const late = sleep(KILL_WAIT_MS, undefined, { ref: false });
    const [end, gone] = await Promise.all([Promise.race([ended, late]), killAll(child.pid, options.cgroup)]);
    await drain(child.stdout, child.stderr);
    if (end === undefined) child.unref();
    return result({ ...cause, ...end, unkillable: end === undefined || !gone });
  }
  await drain(child.stdout, child.stderr);
  if (options.cgroup !== undefined && first.code === 254 && output.text().trim() === NO_CGROUP)
    return result({ notStarted: `${argv[0]}: cannot enter the cgroup ${options.cgroup}` });
  if (options.keeper !== undefined && first.code === 2 && output.text().includes(NO_KEEPER))
    return result({ notStarted: `${options.keeper} is older than this agent; install both from one version` });
  return result(first);
}

function commandOf(argv: Command, { cgroup, keeper }: RunOptions): Command {
  if (cgroup === undefined) return argv;
  if (keeper !== undefined) return [keeper, '--keep', cgroup, ...argv];
  return ['/bin/sh', '-c', ENTER_CGROUP, 'sh', cgroup, NO_CGROUP, ...argv];
}

let lastTurn: Promise<void> = Promise.resolve();

/** Starting a process blocks the event loop for some milliseconds. Between two starts everything else gets a turn: renewals, the guard. */
function turn(): Promise<void> {
  const mine = lastTurn;
  lastTurn = mine.then(() => new Promise((resolve) => setImmediate(resolve)));
  return mine;
}

function start(command: Command, options: RunOptions): ChildProcessByStdio<Writable | null, Readable, Readable> {
  const [program, ...args] = command;
  const common = {
    env: { ...options.env },
    cwd: options.cwd ?? '/',
    detached: true, // its own process group and session
    shell: false,
    ...options.user,
  };
  return options.input === undefined
    ? spawn(program, args, { ...common, stdio: ['ignore', 'pipe', 'pipe'] })
    : spawn(program, args, { ...common, stdio: ['pipe', 'pipe', 'pipe'] });
}

type Ending = Pick<RunResult, 'code' | 'signal' | 'notStarted'>;

function endOf(child: ReturnType<typeof start>): Promise<Ending> {
  return new Promise((resolve) => {
    child.once('exit', (code, signal) => resolve({ code, signal }));
    child.on('error', (error) => {
      // Also emitted for a kill that failed; then the end comes from 'exit'.
      if (child.pid === undefined) resolve({ code: null, signal: null, notStarted: error.message });
    });
  });
}

function stopAt(timeoutMs: number, signal: AbortSignal | undefined) {
  const { promise, resolve } = Promise.withResolvers<'timed out' | 'aborted'>();
  const timer = setTimeout(() => resolve('timed out'), timeoutMs);
  const abort = () => resolve('aborted');
  signal?.addEventListener('abort', abort, { once: true });
  const clear = () => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  };
  return { stopped: promise, clear };
}

/** @returns false when something is left in the cgroup. */
async function killAll(pid: number | undefined, cgroup: string | undefined): Promise<boolean> {
  // gone, or not ours to kill
  if (pid !== undefined) tolerating(['ESRCH', 'EPERM'], () => process.kill(-pid, 'SIGKILL'), false);
  return cgroup === undefined || (await new Cgroup(cgroup).kill());
}

/**
 * What the program wrote before it ended lies in the pipe already. One whole turn of the event loop reads it (libuv takes
 * up to 2 MiB in a turn, a pipe holds 64 KiB); the first immediate only ends the turn that is under way.
 */
async function drain(...streams: readonly Readable[]): Promise<void> {
  await new Promise<void>((resolve) => setImmediate(() => setImmediate(resolve)));
  for (const stream of streams) stream.destroy();
}
