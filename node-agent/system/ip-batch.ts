import type { GroupCgroup } from './cgroup.ts';
import { type RunOptions, type RunResult, run } from './process.ts';

/** The kernel's own answer to a command, e.g. `RTNETLINK answers: Operation not permitted`. */
export type IpOutcome = { readonly ok: true } | { readonly ok: false; readonly reason: string };

export interface Within {
  readonly signal?: AbortSignal | undefined;
  /** The `ip` process runs in a cgroup of this group, so that it does not outlive the group's processes. */
  readonly cgroup?: GroupCgroup | undefined;
}

/** Shorter than that of a read: a change that is delayed must not take effect long after its lease. */
const CHANGE_TIMEOUT_MS = 5_000;
/** Complaints about some hundred commands. */
const OUTPUT_LIMIT = 64 * 1024;
/** What `ip` takes apart or leaves out when it reads commands from a text. */
const NO_WORD = /[\s"'\\#\0]|^$/;
const ABORTED = 'stopped before ip had ended';

interface Asked {
  readonly command: readonly string[];
  readonly signal: AbortSignal | undefined;
  readonly tell: (outcome: IpOutcome) => void;
}

/**
 * Commands of `ip` that change something, by one process at a time. Those that are asked for while one runs share the next, in their order: dozens of
 * addresses come and go together, and a process for each would take too long.
 */
export class IpBatch {
  readonly #program: readonly [string, ...string[]];
  /** By cgroup, those that wait for the next process; absent: none runs. */
  readonly #waiting = new Map<string, Asked[]>();

  /** @param family `ip rule` takes every rule for one of IPv4 unless it is told; left out: by the addresses in the commands. */
  constructor(ip: string, family?: '-4' | '-6') {
    this.#program = family === undefined ? [ip] : [ip, family];
  }

  /** Settles when the command is over, so that nothing of it comes later; at the latest after the time-out of `ip`. */
  run(command: readonly string[], { signal, cgroup }: Within = {}): Promise<IpOutcome> {
    const wrong = command.find((word) => NO_WORD.test(word));
    if (wrong !== undefined)
      return Promise.resolve({ ok: false, reason: `${JSON.stringify(wrong)} is no word for ip` });
    return new Promise((tell) => {
      const key = cgroup?.path ?? '';
      const waiting = this.#waiting.get(key);
      this.#waiting.set(key, [...(waiting ?? []), { command, signal, tell }]);
      if (waiting === undefined) void this.#work(key, cgroup);
    });
  }

  async #work(key: string, cgroup: GroupCgroup | undefined): Promise<void> {
    // whoever is told of one event together asks in one turn
    await new Promise((resolve) => setImmediate(resolve));
    for (let asked = this.#waiting.get(key); asked !== undefined && asked.length > 0; asked = this.#waiting.get(key)) {
      this.#waiting.set(key, []);
      await this.#together(asked, cgroup);
    }
    this.#waiting.delete(key);
  }

  async #together(asked: readonly Asked[], cgroup: GroupCgroup | undefined): Promise<void> {
    const wanted = asked.filter(({ signal }) => signal?.aborted !== true);
    for (const { tell } of asked.filter((one) => !wanted.includes(one))) tell({ ok: false, reason: ABORTED });
    if (wanted.length === 0) return;
    const calledOff = endOfAll(wanted.map(({ signal }) => signal));
    const work = (path?: string) => this.#start(wanted, { signal: calledOff.signal, cgroup: path });
    try {
      const outcomes = await (cgroup === undefined ? work() : cgroup.operate(({ path }) => work(path)));
      for (const [n, { tell }] of wanted.entries()) tell(outcomes[n] ?? { ok: false, reason: 'ip was not started' });
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      for (const { tell } of wanted) tell({ ok: false, reason });
    } finally {
      calledOff.end();
    }
  }

  async #start(asked: readonly Asked[], where: Pick<RunOptions, 'signal' | 'cgroup'>): Promise<IpOutcome[]> {
    const options = { env: { LC_ALL: 'C' }, timeoutMs: CHANGE_TIMEOUT_MS, outputLimit: OUTPUT_LIMIT, ...where };
    const [only, second] = asked;
    if (only !== undefined && second === undefined) {
      const result = await run([...this.#program, ...only.command], options);
      return [result.code === 0 ? { ok: true } : { ok: false, reason: ipProblem(result, CHANGE_TIMEOUT_MS) }];
    }
    const input = asked.map(({ command }) => `${command.join(' ')}\n`).join('');
    return outcomesOf(await run([...this.#program, '-force', '-batch', '-'], { ...options, input }), asked.length);
  }
}

/** Fires when every one of them has: one that is called off leaves the others alone. */
function endOfAll(signals: readonly (AbortSignal | undefined)[]): { readonly signal: AbortSignal; end(): void } {
  const all = new AbortController();
  const look = () => {
    if (signals.every((signal) => signal?.aborted === true)) all.abort();
  };
  for (const signal of signals) signal?.addEventListener('abort', look, { once: true });
  const end = () => {
    for (const signal of signals) signal?.removeEventListener('abort', look);
  };
  return { signal: all.signal, end };
}

/** What became of each command: after its complaint `ip` names the line. What it says last, without a line, has ended it. */
export function outcomesOf(result: RunResult, count: number): IpOutcome[] {
  const failed = new Map<number, string>();
  let said = '';
  for (const line of result.output.split('\n')) {
    const [, number] = /^Command failed -:(\d+)$/.exec(line) ?? [];
    if (number !== undefined) failed.set(Number(number), said || 'ip gave no reason');
    said = number === undefined && line.trim() !== '' ? line.trim() : number === undefined ? said : '';
  }
  const ended = result.code === 0 || (result.code !== null && failed.size > 0 && said === '');
  return Array.from({ length: count }, (_, n) => {
    const reason = failed.get(n + 1) ?? (ended ? undefined : ipProblem(result, CHANGE_TIMEOUT_MS));
    return reason === undefined ? { ok: true } : { ok: false, reason };
  });
}

/** Why `ip` has failed, in its words where it has any. */
export function ipProblem(result: RunResult, timeoutMs: number): string {
  if (result.notStarted !== undefined) return result.notStarted;
  if (result.timedOut) return `no answer from ip within ${timeoutMs} ms`;
  if (result.aborted) return ABORTED;
  if (result.truncated) return 'more output than fits';
  return result.output.trim().split('\n').at(-1) || `ip ended with ${result.signal ?? result.code}`;
}
