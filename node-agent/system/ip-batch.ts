import type { GroupCgroup } from './cgroup.ts';
import { textOf } from './errors.ts';
import { type RunOptions, type RunResult, run } from './process.ts';

/** The kernel's own answer to a command, e.g. `RTNETLINK answers: Operation not permitted`. */
export type IpOutcome = { readonly ok: true } | { readonly ok: false; readonly reason: string };

export interface Within {
  readonly signal?: AbortSignal | undefined;
  /** The `ip` process runs in a cgroup of this group, so that it does not outlive the group's processes. */
  readonly cgroup?: GroupCgroup | undefined;
}

/** Shorter than the read timeout: a delayed change must not take effect long after its lease has expired. */
const CHANGE_TIMEOUT_MS = 5_000;
/** Enough for the errors of several hundred commands. */
const OUTPUT_LIMIT = 64 * 1024;
/** Arguments that `ip -batch` would split or drop. */
const UNSAFE_ARGUMENT = /[\s"'\\#\0]|^$/;
const ABORTED = 'stopped before ip had ended';

interface Queued {
  readonly command: readonly string[];
  readonly signal: AbortSignal | undefined;
  readonly resolve: (outcome: IpOutcome) => void;
}

/**
 * Runs modifying `ip` commands, one process at a time. Commands queued meanwhile share the next process, in order:
 * dozens of addresses change together, and a process for each would take too long.
 */
export class IpBatch {
  readonly #program: readonly [string, ...string[]];
  /** By cgroup, the queue for the next process. Absent while no process runs. */
  readonly #waiting = new Map<string, Queued[]>();

  /** @param family needed by `ip rule`, which assumes IPv4. Other commands infer it from their addresses. */
  constructor(ip: string, family?: '-4' | '-6') {
    this.#program = family === undefined ? [ip] : [ip, family];
  }

  /** Resolves when the command can have no further effect, at the latest after the timeout. */
  run(command: readonly string[], { signal, cgroup }: Within = {}): Promise<IpOutcome> {
    const wrong = command.find((word) => UNSAFE_ARGUMENT.test(word));
    if (wrong !== undefined)
      return Promise.resolve({ ok: false, reason: `${JSON.stringify(wrong)} is not a valid argument for ip` });
    return new Promise((resolve) => {
      const key = cgroup?.path ?? '';
      const waiting = this.#waiting.get(key);
      this.#waiting.set(key, [...(waiting ?? []), { command, signal, resolve }]);
      if (waiting === undefined) void this.#work(key, cgroup);
    });
  }

  async #work(key: string, cgroup: GroupCgroup | undefined): Promise<void> {
    // wait one event loop iteration, to batch the commands that one event causes
    await new Promise(setImmediate);
    for (let queued = this.#waiting.get(key); queued?.length; queued = this.#waiting.get(key)) {
      this.#waiting.set(key, []);
      await this.#runBatch(queued, cgroup);
    }
    this.#waiting.delete(key);
  }

  async #runBatch(queued: readonly Queued[], cgroup: GroupCgroup | undefined): Promise<void> {
    const wanted = queued.filter(({ signal }) => signal?.aborted !== true);
    for (const { resolve } of queued.filter((one) => !wanted.includes(one))) resolve({ ok: false, reason: ABORTED });
    if (wanted.length === 0) return;
    // the process is killed only when every command is aborted
    const all = new AbortController();
    const onAbort = () => wanted.every(({ signal }) => signal?.aborted === true) && all.abort();
    for (const { signal } of wanted) signal?.addEventListener('abort', onAbort);
    const work = (path?: string) => this.#start(wanted, { signal: all.signal, cgroup: path });
    try {
      const outcomes = await (cgroup === undefined ? work() : cgroup.operate(({ path }) => work(path)));
      for (const [n, { resolve }] of wanted.entries())
        resolve(outcomes[n] ?? { ok: false, reason: 'ip was not started' });
    } catch (error) {
      for (const { resolve } of wanted) resolve({ ok: false, reason: textOf(error) });
    } finally {
      for (const { signal } of wanted) signal?.removeEventListener('abort', onAbort);
    }
  }

  async #start(queued: readonly Queued[], where: Pick<RunOptions, 'signal' | 'cgroup'>): Promise<IpOutcome[]> {
    const options = { env: { LC_ALL: 'C' }, timeoutMs: CHANGE_TIMEOUT_MS, outputLimit: OUTPUT_LIMIT, ...where };
    const [only, second] = queued;
    if (only !== undefined && second === undefined) {
      const result = await run([...this.#program, ...only.command], options);
      return [result.code === 0 ? { ok: true } : { ok: false, reason: ipProblem(result, CHANGE_TIMEOUT_MS) }];
    }
    const input = queued.map(({ command }) => `${command.join(' ')}\n`).join('');
    return outcomesOf(await run([...this.#program, '-force', '-batch', '-'], { ...options, input }), queued.length);
  }
}

/** The outcome of each command. `ip` prints the line number after each error; a last error without one was fatal. */
export function outcomesOf(result: RunResult, count: number): IpOutcome[] {
  const failed = new Map<number, string>();
  let lastError = '';
  for (const line of result.output.split('\n')) {
    const [, number] = /^Command failed -:(\d+)$/.exec(line) ?? [];
    if (number !== undefined) failed.set(Number(number), lastError || 'ip gave no reason');
    lastError = number === undefined && line.trim() !== '' ? line.trim() : number === undefined ? lastError : '';
  }
  const ended = result.code === 0 || (result.code !== null && failed.size > 0 && lastError === '');
  return Array.from({ length: count }, (_, n) => {
    const reason = failed.get(n + 1) ?? (ended ? undefined : ipProblem(result, CHANGE_TIMEOUT_MS));
    return reason === undefined ? { ok: true } : { ok: false, reason };
  });
}

/** Why `ip` failed, preferably by its own message. */
export function ipProblem(result: RunResult, timeoutMs: number): string {
  if (result.notStarted !== undefined) return result.notStarted;
  if (result.timedOut) return `no answer from ip within ${timeoutMs} ms`;
  if (result.aborted) return ABORTED;
  if (result.truncated) return 'too much output';
  return result.output.trim().split('\n').at(-1) || `ip ended with ${result.signal ?? result.code}`;
}
