import { join } from 'node:path';
import type { Host } from '../hosts/host.ts';
import type { HostProcess } from '../hosts/process.ts';
import { monotonicMs, until } from '../tools/until.ts';

export interface ClientOptions {
  /** `http`: a GET whose body names the host. `mariadb`: the greeting of the database. */
  kind: 'http' | 'mariadb';
  address: string;
  /** Default: 80 or 3306. */
  port?: number;
  /** The interval between requests. Default: 20. */
  everyMs?: number;
  /** The request timeout. Default: 500, so that no SYN retransmission hides a recovery. */
  timeoutMs?: number;
}

export interface Answer {
  sentMs: number;
  answeredMs: number;
  /** For HTTP the body, in which the lab's nginx names its host; for MariaDB the server version. */
  text: string;
}

/** A gap between responses that exceeds the request interval. */
export interface Outage {
  /** When the last response before the gap arrived. */
  startMs: number;
  /** When the next response arrived; undefined while the gap lasts. */
  endMs: number | undefined;
  /** The length of the gap (so far), minus the request interval. */
  ms: number;
  /** The responders before and after the gap. */
  from: string | undefined;
  to: string | undefined;
}

/** A client's failed requests and downtime. */
export interface Missed {
  /** Requests that were refused, cut off or timed out. */
  readonly unanswered: number;
  /** The total length of the gaps that contain failed requests, each minus the request interval. */
  readonly downtimeMs: number;
  /** The longest gap between responses, minus the time in which the client itself sent nothing. */
  readonly pauseMs: number;
}

/** Polls a service from a host, as its users would, and measures its downtime. */
export class Client {
  readonly everyMs: number;
  readonly answers: Answer[] = [];
  /** When and why each request failed. */
  readonly failures: { sentMs: number; error: string }[] = [];
  readonly #process: HostProcess;
  readonly #startMs: number;

  private constructor(process_: HostProcess, everyMs: number, startMs: number) {
    this.#process = process_;
    this.everyMs = everyMs;
    this.#startMs = startMs;
  }

  /** Starts polling. Resolves when the first request has succeeded or failed. */
  static async start(host: Host, options: ClientOptions): Promise<Client> {
    const { kind, address, everyMs = 20, timeoutMs = 500 } = options;
    const port = options.port ?? { http: 80, mariadb: 3306 }[kind];
    const script = join(import.meta.dirname, 'client-probe.ts');
    const argv = [process.execPath, script, kind, address, String(port), String(everyMs), String(timeoutMs)];
    let take: (line: string) => void = () => undefined;
    const probe = await host.spawn(argv, { onLine: (line) => take(line) });
    const client = new Client(probe, everyMs, monotonicMs());
    take = (line) => client.#take(JSON.parse(line));
    const begun = () => client.answers.length + client.failures.length > 0;
    await until(begun, { deadlineMs: 10_000, what: `the client's first request to ${address}` });
    return client;
  }

  #take(line: { sent: number; t: number; answer: string } | { sent: number; t: number; error: string }): void {
    if ('answer' in line) this.answers.push({ sentMs: line.sent, answeredMs: line.t, text: line.answer });
    else this.failures.push({ sentMs: line.sent, error: line.error });
  }

  /** The latest response. */
  get lastAnswer(): Answer | undefined {
    return this.answers.at(-1);
  }

  /** Waits for the response to a request sent after `sinceMs` (default: now). */
  async nextAnswer(deadlineMs: number, sinceMs = monotonicMs()): Promise<Answer> {
    return await until(() => this.answers.findLast((answer) => answer.sentMs >= sinceMs), {
      deadlineMs,
      what: `an answer to the client (last failure: ${this.failures.at(-1)?.error ?? 'none'})`,
    });
  }

  /** Times without answers of at least `minMs` (100) that ended after `sinceMs`, in order. */
  outages({ minMs = 100, sinceMs = 0 }: { minMs?: number; sinceMs?: number } = {}): Outage[] {
    return this.#gaps().filter((gap) => gap.ms >= minMs && (gap.endMs ?? Number.POSITIVE_INFINITY) > sinceMs);
  }

  /** The longest time without an answer that ended after `sinceMs`, in milliseconds; 0 if there was none. */
  longestGap(sinceMs = 0): number {
    return Math.max(0, ...this.outages({ minMs: 0, sinceMs }).map((gap) => gap.ms));
  }

  /**
   * Summarizes the failures of requests sent between `sinceMs` and `untilMs` (default: now).
   *
   * Each request opens its own connection and times out in half of TCP's SYN retransmission time. So an address or a
   * server that is absent for one interval causes a failed request, and no failures means no downtime. A `pauseMs`
   * below `timeoutMs` is only latency, including the machine's.
   */
  missed(sinceMs: number, untilMs = Number.POSITIVE_INFINITY): Missed {
    const sentTimes = [...this.answers, ...this.failures].map(({ sentMs }) => sentMs).toSorted((a, b) => a - b);
    const unanswered = this.failures.filter(({ sentMs }) => sentMs >= sinceMs && sentMs < untilMs).length;
    let pauseMs = 0;
    let next = 0;
    for (const { startMs, endMs = monotonicMs() } of this.#gaps()) {
      if (endMs <= sinceMs || startMs >= untilMs) continue;
      let ownMs = this.everyMs;
      while (next < sentTimes.length && (sentTimes[next] ?? 0) < startMs) next++;
      for (let index = next; index < sentTimes.length && (sentTimes[index] ?? 0) <= endMs; index++)
        ownMs = Math.max(ownMs, (sentTimes[index] ?? 0) - (sentTimes[index - 1] ?? startMs));
      pauseMs = Math.max(pauseMs, endMs - Math.max(startMs, sinceMs) - ownMs);
    }
    const downtimeMs = this.downtimes(sinceMs)
      .filter(({ startMs }) => startMs < untilMs)
      .reduce((sum, { ms }) => sum + ms, 0);
    return { unanswered, downtimeMs, pauseMs };
  }

  /** The gaps that contain a failed request and ended after `sinceMs`, in order. */
  downtimes(sinceMs = 0): Outage[] {
    const failed = this.failures.map(({ sentMs }) => sentMs).toSorted((a, b) => a - b);
    let next = 0;
    return this.#gaps().filter(({ startMs, endMs = monotonicMs(), ms }) => {
      while (next < failed.length && (failed[next] ?? 0) < startMs) next++;
      const sentMs = failed[next];
      return sentMs !== undefined && sentMs < endMs && endMs > sinceMs && ms > 0;
    });
  }

  #gaps(): Outage[] {
    const gaps: Outage[] = [];
    let startMs = this.#startMs;
    let from: string | undefined;
    for (const { answeredMs, text } of this.answers) {
      gaps.push({ startMs, endMs: answeredMs, ms: answeredMs - startMs - this.everyMs, from, to: text });
      startMs = Math.max(startMs, answeredMs);
      from = text;
    }
    if (this.#process.running) {
      gaps.push({ startMs, endMs: undefined, ms: monotonicMs() - startMs - this.everyMs, from, to: undefined });
    }
    return gaps;
  }

  async stop(): Promise<void> {
    this.#process.kill('SIGKILL');
    await this.#process.exited;
  }
}
