/** The agent's connection to the guard (protocol.md O4). Requests are answered in order, so they can be pipelined. */
import { spawn } from 'node:child_process';
import { on } from 'node:events';
import { existsSync, watch } from 'node:fs';
import { createConnection, type Socket } from 'node:net';
import { join } from 'node:path';
import type { AddressProbeResult, Holding } from '../resources/index.ts';
import { escapeOctal, ignoring } from '../system/index.ts';
import { type ResetReport, resetOf, resetReport } from './reset-report.ts';
import { type GuardPromise, type GuardState, type GuardVoters, parseGuardState, textOfVoters } from './state.ts';

/** Longest request, its newline included; the guard ends the connection of a longer one. */
const LINE_BYTES = 2_048;
/** The guard normally answers within a millisecond. After this timeout the connection is closed. */
const REPLY_TIMEOUT_MS = 2_000;
/** Timeout for connecting, including the guard's start. */
const CONNECT_MS = 5_000;
/** A peer that sends a longer line is not the guard. */
const MAX_REPLY_BYTES = 64 * 1024;

/**
 * From the guard: `syntax` malformed request · `version` unsupported · `agent` not the agent's connection · `already`
 * set or running · `unknown` group · `epoch` mismatch · `late` the firing time has passed · `range` invalid times ·
 * `fired` and not disarmed · `armed` or fired here · `held` a holding is still present · `full` table · `absent` or
 * `tentative` address · `link` no such Ethernet interface · `send` failed · `cgroup`, `mount` invalid holding ·
 * `watchdog` cannot be armed.
 * From the client: `start` the guard could not be started · `lost` connection · `timeout`.
 */
export type GuardErrorCode =
  | ('syntax' | 'version' | 'agent' | 'already' | 'unknown' | 'epoch' | 'late' | 'range' | 'fired' | 'held' | 'full')
  | ('armed' | 'absent' | 'tentative' | 'link' | 'send' | 'cgroup' | 'mount' | 'watchdog')
  | ('start' | 'lost' | 'timeout');

export class GuardError extends Error {
  readonly code: GuardErrorCode;
  constructor(code: GuardErrorCode, message: string) {
    super(message);
    this.name = 'GuardError';
    this.code = code;
  }

  /** True if `disarm` was refused because the lease's reset is due. The protocol has no separate code for that. */
  get isResetDue(): boolean {
    return this.code === 'held' && this.message.includes('only a reset');
  }
}

/** A group's lease. Times are CLOCK_BOOTTIME in ms, rounded down because an earlier expiry is safe. */
export interface GuardLease {
  readonly group: string;
  readonly epoch: number;
  /** The lease's expiry. */
  readonly deadlineMs: number;
  /** When the guard fires and addresses expire; at most the deadline (`fireInstant` in schemas/lease-timing.ts). */
  readonly fireAtMs: number;
}

export interface GuardOptions {
  /** The executable to start if no guard is running. Without it, a missing guard is an error. */
  readonly spawn?: string;
  /** Further arguments for a new guard, such as `--reset=…`. A running guard keeps its own. */
  readonly arguments?: readonly string[];
  /** Timeout for each answer; 2 s by default. */
  readonly answerMs?: number;
  /** Called once if the connection ends without `close()`. If the guard has died, no lease is armed any more. */
  readonly onLost?: (reason: GuardError) => void;
}

type LeaseTimes = Pick<GuardLease, 'deadlineMs' | 'fireAtMs'>;

interface Pending {
  readonly multiline: string[] | undefined;
  readonly timer: NodeJS.Timeout;
  readonly resolve: (lines: readonly string[]) => void;
  readonly reject: (error: GuardError) => void;
}

/**
 * @example
 * const guard = await GuardClient.connect(stateDir, { spawn: 'dist/holdfast-guard', onLost: stopEverything });
 * await guard.hello();
 * await guard.arm({ group: 'db', epoch: 7, deadlineMs, fireAtMs }, { version: 1, names: ['alice', 'bob'] });
 * await guard.hold('db', { kind: 'vip', interface: 'eth0', address: '192.0.2.10/32' });   // and only now add it
 */
export class GuardClient {
  readonly #socket: Socket;
  readonly #onLost: ((reason: GuardError) => void) | undefined;
  readonly #answerMs: number;
  readonly #pending: Pending[] = [];
  readonly #probes = new Map<string, PromiseWithResolvers<AddressProbeResult>>();
  /** The probes that the guard is currently running. */
  readonly #probing = new Set<Promise<AddressProbeResult>>();
  #unread: Buffer = Buffer.alloc(0);
  #ended: GuardError | undefined;

  private constructor(socket: Socket, { onLost, answerMs = REPLY_TIMEOUT_MS }: GuardOptions) {
    this.#socket = socket;
    this.#onLost = onLost;
    this.#answerMs = answerMs;
    socket.on('data', (chunk: Buffer) => this.#read(chunk));
    socket.on('error', (error) => this.#end(new GuardError('lost', `connection to the guard: ${error.message}`)));
    socket.on('close', () => this.#end(new GuardError('lost', 'the guard has ended the connection')));
  }

  /**
   * Connects to the guard of a state directory. The connection is read-only until `hello`.
   * @throws GuardError `start` if the guard cannot be started or reached, `timeout` if that takes too long.
   */
  static async connect(stateDir: string, options: GuardOptions = {}): Promise<GuardClient> {
    const path = join(stateDir, 'guard.sock');
    const signal = AbortSignal.timeout(CONNECT_MS);
    if (!existsSync(stateDir)) throw new GuardError('start', `the state directory ${stateDir} does not exist`);
    // Watch before the first attempt, so that a guard that another process is starting is not missed.
    const watcher = watch(stateDir);
    const changes = on(watcher, 'change', { signal });
    try {
      let socket = await open(path);
      if (socket === undefined && options.spawn !== undefined) {
        await start(options.spawn, ['--state-dir', stateDir, ...(options.arguments ?? [])], signal);
        socket = await open(path);
      } else if (socket === undefined) {
        throw new GuardError('start', `no guard runs for ${stateDir}; the agent starts it`);
      }
      while (socket === undefined) {
        await changes.next();
        socket = await open(path);
      }
      return new GuardClient(socket, options);
    } catch (error) {
      if (!signal.aborted) throw error;
      throw new GuardError('timeout', `the guard for ${stateDir} did not listen in time`);
    } finally {
      await changes.return?.();
      watcher.close();
    }
  }

  /** Closes the connection without calling `onLost`. Leases stay armed. */
  close(): void {
    this.#ended ??= new GuardError('lost', 'the connection to the guard was closed here');
    this.#socket.destroy();
    for (const { timer, reject } of this.#pending.splice(0)) {
      clearTimeout(timer);
      reject(this.#ended);
    }
    for (const { reject } of this.#probes.values()) reject(this.#ended);
    this.#probes.clear();
  }

  /**
   * Registers this process as the agent. The guard kills the previous agent, and kills this one when a group fires.
   * @returns the guard's PID and start time (CLOCK_BOOTTIME, ms), its failed protections (`no-memory-lock`, `no-
   * realtime`, `no-oom-protection`), its kind of reset (`none` for old guards), and its capabilities: `resets` (`end`
   * and `fire`), `passes` (`hold` moves a holding between groups) and `rests` (`rest`).
   */
  async hello() {
    const [pid, startedAtMs, flags = '-', reset, ...capabilities] = await this.#request('hello 1');
    const weaknesses = flags === '-' ? [] : flags.split(',');
    return {
      pid: Number(pid),
      startedAtMs: Number(startedAtMs),
      weaknesses,
      reset: resetOf(reset),
      resets: capabilities.includes('resets'),
      passes: capabilities.includes('passes'),
      rests: capabilities.includes('rests'),
    };
  }

  /**
   * A hash of the running guard's sources, to compare with the installed guard. Needs no `hello`.
   * @returns undefined for a guard that does not know this request.
   */
  async build(): Promise<string | undefined> {
    return (await this.#request('build').catch(ignoring(['syntax'])))?.[0];
  }

  /**
   * Sets the watchdog timeout (W) and reset latency (δ, I2). The device is configured when the next lease is armed.
   * @throws GuardError `range`.
   */
  async setReset(timeoutSeconds: number, latencyMs: number): Promise<void> {
    await this.#request(`reset ${timeoutSeconds} ${Math.ceil(latencyMs)}`);
  }

  /** The watchdog's state. Needs no `hello`. @throws GuardError `syntax` from an older guard. */
  async resetReport(): Promise<ResetReport> {
    return resetReport(await this.#request('reset'));
  }

  /** Everything the guard remembers. Needs no `hello`. */
  async state(): Promise<GuardState> {
    return parseGuardState(await this.#send('state', []));
  }

  /**
   * Allowed once per guard. @throws GuardError `already`: the agent then adopts the stored one (protocol.md, State).
   */
  async setIncarnation(id: string): Promise<void> {
    await this.#request(`incarnation ${id}`);
  }

  /** Stores one line of printable ASCII for the next agent process. An empty value deletes the note. */
  async note(key: string, value: string): Promise<void> {
    await this.#request(`note ${key} ${value}`);
  }

  /**
   * Arms a lease; must precede the decision to start (O4). A higher epoch replaces the lease, the same epoch extends it
   * and sets the voters. Drops the group's promise, which the caller must know to be expired or void (P2).
   * @returns the effective times.
   * @throws GuardError `epoch`, `late`, `range`, `fired`, `full`, `watchdog`.
   */
  arm(lease: GuardLease, voters: GuardVoters): Promise<LeaseTimes> {
    return this.#lease('arm', lease, ` ${textOfVoters(voters)}`);
  }

  /**
   * Records a promise before it is sent to the group's owner (P1). It lasts until it expires or the group is armed
   * here. The same epoch can only extend it; a higher epoch replaces it. The time is rounded up: unlike a lease, a
   * promise is safe if it expires late.
   * @throws GuardError `armed`, `epoch` (a promise of a higher epoch exists), `late`, `range`, `full`.
   */
  async promise({ group, epoch, untilMs, owner }: GuardPromise & { readonly group: string }): Promise<void> {
    await this.#request(`promise ${group} ${epoch} ${Math.ceil(untilMs)} ${owner}`);
  }

  /**
   * Renews an armed lease, and the lifetime of its addresses; never shortens it.
   * @returns the effective times.
   * @throws GuardError `unknown`, `epoch`, `late`, `range`, `fired`.
   */
  pet(lease: GuardLease): Promise<LeaseTimes> {
    return this.#lease('pet', lease, '');
  }

  /**
   * Postpones the firing of a paused group to `fireAtMs`. Zero times end the pause; renew the lease first.
   * @throws GuardError `unknown`, `epoch`, `late`, `range`, `fired`.
   */
  async rest(lease: GuardLease): Promise<void> {
    await this.#lease('rest', lease, '');
  }

  /**
   * Registers a holding before the agent acquires it. Idempotent; moves the holding from any other group.
   * @throws GuardError `unknown`, `late`, `fired`, `cgroup`, `mount`, `full`.
   */
  async hold(group: string, holding: Holding): Promise<void> {
    await this.#request(`hold ${group} ${textOf(holding)}`);
  }

  /** Unregisters a released holding. @throws GuardError `held` if it is still present. */
  async unhold(group: string, holding: Holding): Promise<void> {
    await this.#request(`unhold ${group} ${textOf(holding)}`);
  }

  /** Unregisters an armed or fired group. @throws GuardError `held` if one of its holdings is still present. */
  async disarm(group: string, epoch: number): Promise<void> {
    await this.#request(`disarm ${group} ${epoch}`);
  }

  /** Unregisters a paused group and leaves it running. @throws GuardError `held` unless paused; old guards `syntax`. */
  async abandon(group: string, epoch: number): Promise<void> {
    await this.#request(`abandon ${group} ${epoch}`);
  }

  /**
   * Sets how the group is fenced: by a sweep (the default of each epoch), or by an unconditional reset.
   * @throws GuardError `unknown`, `epoch`, `late`, `fired`.
   */
  async end(group: string, epoch: number, how: 'sweep' | 'reset'): Promise<void> {
    await this.#request(`end ${group} ${epoch} ${how}`);
  }

  /** Fires an armed group now, which kills this process. @throws GuardError `unknown`, `epoch`. */
  async fire(group: string, epoch: number): Promise<void> {
    await this.#request(`fire ${group} ${epoch}`);
  }

  /** Announces the address (without prefix) once. @throws GuardError `absent`, `tentative`, `link`, `send`. */
  async announce(interfaceName: string, address: string): Promise<void> {
    await this.#request(`announce ${interfaceName} ${address}`);
  }

  /**
   * Probes for 20 to 10,000 ms whether another host has the address (without prefix). Excess probes are queued.
   * @throws GuardError `link`, `send`, `full`.
   */
  probe(interfaceName: string, address: string, timeoutMs: number): Promise<AddressProbeResult> {
    const key = `${interfaceName} ${address}`;
    const running = this.#probes.get(key);
    if (running !== undefined) return running.promise;
    const probe = Promise.withResolvers<AddressProbeResult>();
    this.#probes.set(key, probe);
    const done = () => this.#probing.delete(probe.promise);
    probe.promise.then(done, done);
    this.#startProbe(`probe ${key} ${Math.floor(timeoutMs)}`, probe.promise).catch((error: Error) => {
      this.#probes.delete(key);
      probe.reject(error);
    });
    return probe.promise;
  }

  async #startProbe(request: string, probe: Promise<AddressProbeResult>): Promise<void> {
    for (;;) {
      // the others may have ended by the time that a refusal is read
      const hasOthers = this.#probing.size > 0;
      // added first, because the answer and the result may arrive in one chunk
      this.#probing.add(probe);
      try {
        await this.#request(request);
        return;
      } catch (error) {
        this.#probing.delete(probe);
        const isFull = error instanceof GuardError && error.code === 'full' && hasOthers;
        if (!isFull) throw error;
        if (this.#probing.size > 0) await Promise.race(this.#probing).catch(() => undefined);
      }
    }
  }

  async #lease(verb: 'arm' | 'pet' | 'rest', lease: GuardLease, suffix: string): Promise<LeaseTimes> {
    const times = `${Math.floor(lease.deadlineMs)} ${Math.floor(lease.fireAtMs)}`;
    const [deadlineMs, fireAtMs] = await this.#request(`${verb} ${lease.group} ${lease.epoch} ${times}${suffix}`);
    return { deadlineMs: Number(deadlineMs), fireAtMs: Number(fireAtMs) };
  }

  /** @returns the fields after `ok`. */
  async #request(line: string): Promise<readonly string[]> {
    const [answer = ''] = await this.#send(line, undefined);
    return answer.split(' ').slice(1);
  }

  #send(line: string, multiline: string[] | undefined): Promise<readonly string[]> {
    if (this.#ended !== undefined) return Promise.reject(this.#ended);
    // Also checked here, so that no value can add a second request.
    if (!/^[ -~]+$/.test(line) || line.length >= LINE_BYTES)
      return Promise.reject(new GuardError('syntax', `not a request for the guard: ${JSON.stringify(line)}`));
    const { promise, resolve, reject } = Promise.withResolvers<readonly string[]>();
    const endIfUnanswered = () => {
      if (this.#pending.some((request) => request.timer === timer))
        this.#end(new GuardError('timeout', `the guard did not answer within ${this.#answerMs} ms`));
    };
    // After a stall of this process, timers run before the socket is read. An immediate runs after it.
    const timer = setTimeout(() => setImmediate(endIfUnanswered), this.#answerMs);
    this.#pending.push({ multiline, timer, resolve, reject });
    this.#socket.write(`${line}\n`);
    return promise;
  }

  #read(chunk: Buffer): void {
    this.#unread = this.#unread.length === 0 ? chunk : Buffer.concat([this.#unread, chunk]);
    let start = 0;
    for (let end = this.#unread.indexOf(10); end !== -1; end = this.#unread.indexOf(10, start)) {
      this.#line(this.#unread.toString('latin1', start, end));
      start = end + 1;
    }
    this.#unread = this.#unread.subarray(start);
    if (this.#unread.length > MAX_REPLY_BYTES)
      this.#end(new GuardError('lost', 'the process on the guard’s socket is not the guard'));
  }

  #line(line: string): void {
    if (line.startsWith('event ')) {
      this.#event(line.split(' ').slice(1));
      return;
    }
    const current = this.#pending[0];
    if (current === undefined) {
      this.#end(new GuardError('lost', `the guard sent an unsolicited reply: ${line}`));
      return;
    }
    const refused = line.startsWith('error ');
    if (current.multiline !== undefined && !refused && line !== 'end') {
      current.multiline.push(line);
      return;
    }
    this.#pending.shift();
    clearTimeout(current.timer);
    if (!refused) {
      current.resolve(current.multiline ?? [line]);
      return;
    }
    const [, code = '', ...text] = line.split(' ');
    current.reject(new GuardError(code as GuardErrorCode, `the guard refused (${code}): ${text.join(' ')}`));
  }

  #event([kind, interfaceName, address, answer, mac]: readonly string[]): void {
    const key = `${interfaceName} ${address}`;
    const probe = this.#probes.get(key);
    if (kind !== 'probed' || probe === undefined) return; // an event of a newer guard
    this.#probes.delete(key);
    probe.resolve(answer === 'taken' && mac !== undefined ? { taken: true, mac } : { taken: false });
  }

  #end(reason: GuardError): void {
    if (this.#ended !== undefined) return;
    this.#ended = reason;
    this.close();
    this.#onLost?.(reason);
  }
}

function textOf(holding: Holding): string {
  switch (holding.kind) {
    case 'vip':
      return `vip ${holding.interface} ${holding.address}`;
    case 'cgroup':
      return `cgroup ${holding.path}`;
    case 'mount':
      return `mount ${holding.device} ${escapeOctal(holding.path)}`;
    case 'drbd':
      return `drbd ${holding.resource}`;
    default:
      return holding satisfies never;
  }
}

/** @returns undefined if nobody listens there. */
function open(path: string): Promise<Socket | undefined> {
  return new Promise((resolve, reject) => {
    const socket = createConnection(path);
    socket.once('connect', () => {
      socket.removeAllListeners('error');
      resolve(socket);
    });
    socket.once('error', (error: NodeJS.ErrnoException) => {
      if (error.code === 'ENOENT' || error.code === 'ECONNREFUSED') resolve(undefined);
      else reject(new GuardError('start', `cannot connect to the guard: ${error.message}`));
    });
  });
}

/** Resolves when the guard listens, or when another process is starting one (exit code 75). */
function start(program: string, args: readonly string[], signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const fail = (why: string) => reject(new GuardError('start', `cannot start the guard ${program}: ${why}`));
    const child = spawn(program, [...args], { stdio: ['ignore', 'ignore', 'pipe'], signal });
    let output = '';
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output = `${output}${text}`.slice(-1_000);
    });
    child.once('error', (error) => fail(error.message));
    child.once('close', (code) => {
      if (code === 0 || code === 75) resolve();
      else fail(`exit code ${code}: ${output.trim()}`);
    });
  });
}
