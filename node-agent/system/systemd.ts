/**
 * A client of systemd: reads, starts, stops and kills units, and tells when one changes. One connection serves all units; it is opened when first
 * needed, and again after systemd has re-executed itself.
 * Source: org.freedesktop.systemd1(5).
 */

import { readdir } from 'node:fs/promises';
import { DbusConnection, DbusError } from './dbus.ts';
import type { DbusCall, DbusMessage, DbusValue } from './dbus-message.ts';
import { textOf } from './errors.ts';
import { type Log, silent } from './log.ts';
import {
  type Activity,
  activityOf,
  isPair,
  milliseconds,
  originOf,
  type Properties,
  stateOf,
  text,
  type UnitOrigin,
  type UnitState,
} from './unit-state.ts';

export interface SystemdSocket {
  readonly path: string;
  readonly bus: boolean;
}

/** Tried in this order. The first is systemctl's own way as root: it works without a bus daemon, and while that one restarts. */
const SOCKETS: readonly SystemdSocket[] = [
  { path: '/run/systemd/private', bus: false },
  { path: '/run/dbus/system_bus_socket', bus: true },
];

/** An answer takes a millisecond, except during a daemon-reload. */
const CALL_MS = 10_000;
/** systemd answers no call during a daemon-reload or daemon-reexec, in which it waits up to 90 s for its generators. */
const RELOAD_MS = 100_000;
const CONNECT_MS = 2_000;
/** How long calls wait for a systemd that re-executes itself. */
const AWAY_MS = 5_000;
const RECONNECT_FIRST_MS = 20;
const RECONNECT_LAST_MS = 1_000;
/** Reloads requested within this time become one. */
const RELOAD_GATHER_MS = 20;

/** Errors that are no answer of systemd: our own, and those of the bus while systemd is not on it. */
const UNANSWERED =
  /^(?:timeout|lost|org\.freedesktop\.DBus\.Error\.(?:NoReply|TimedOut|ServiceUnknown|NameHasNoOwner))$/;

const MANAGER = { path: '/org/freedesktop/systemd1', interface: 'org.freedesktop.systemd1.Manager' } as const;
const UNIT = 'org.freedesktop.systemd1.Unit';
const JOB = 'org.freedesktop.systemd1.Job';
const SERVICE = 'org.freedesktop.systemd1.Service';

/** Settings that keep the agent's own service alive. */
export interface Supervision {
  readonly load: string;
  readonly file: string;
  readonly restart: string;
  readonly restartMs: number;
  readonly killMode: string;
  readonly delegate: boolean;
}

/** How a job of systemd ended: done, failed, timeout, dependency, canceled, skipped, assert, …; `lost` when systemd forgot it (re-executed). */
export type JobResult = string;

/** The new state of a unit; `lost`: changes may have been missed. */
export type UnitNews = Activity | 'lost';

interface Listener {
  readonly path: string;
  readonly heard: (news: UnitNews) => void;
}

export interface SystemdOptions {
  readonly sockets?: readonly SystemdSocket[];
  readonly log?: Log;
  /** How long a daemon-reload may take. */
  readonly reloadMs?: number;
}

export class Systemd {
  readonly #sockets: readonly SystemdSocket[];
  readonly #log: Log;
  readonly #reloadMs: number;
  readonly #listeners = new Set<Listener>();
  readonly #jobs = new Map<string, (result: JobResult) => void>();
  readonly #gatherers = new Set<(path: string, result: JobResult) => void>();
  #connection: DbusConnection | undefined;
  #connecting: Promise<DbusConnection> | undefined;
  #reloading: Promise<void> | undefined;
  /** When the first call was made that systemd has not answered, unless it has answered one since. */
  #unansweredSinceMs: number | undefined;
  #bus = false;
  #closed = false;

  constructor(options: SystemdOptions = {}) {
    this.#sockets = options.sockets ?? SOCKETS;
    this.#log = options.log ?? silent;
    this.#reloadMs = options.reloadMs ?? RELOAD_MS;
  }

  /** True if this error is a call without an answer, and systemd has been silent no longer than a daemon-reload may take. */
  mayBeReloading(error: unknown): boolean {
    const silentMs = performance.now() - (this.#unansweredSinceMs ?? performance.now());
    return isUnanswered(error) && silentMs < this.#reloadMs;
  }

  /** The next call would open another connection. */
  close(): void {
    this.#closed = true;
    this.#connection?.close();
    this.#connection = undefined;
  }

  /**
   * Reads a unit, loading its files if systemd has not. A name without files gives `load: 'not-found'`.
   * @throws {DbusError} when systemd does not answer.
   */
  async unit(name: string): Promise<UnitState> {
    return stateOf(...(await this.#ofService(name)));
  }

  /** Only what changes from moment to moment. */
  async activity(name: string): Promise<Activity> {
    return activityOf(await this.#properties(objectPath(name), UNIT));
  }

  /** Reads a unit of any type, such as a mount. */
  async origin(name: string): Promise<UnitOrigin> {
    return originOf(await this.#properties(objectPath(name), UNIT));
  }

  /** @returns the names of all units that have a file. Reads the directories, because systemd takes seconds for such a list. */
  async unitFiles(): Promise<string[]> {
    const places = await this.#ofManager('UnitPath');
    const names = await Promise.all(
      (Array.isArray(places) ? places : []).map((place) => readdir(String(place)).catch((): string[] => [])),
    );
    return [...new Set(names.flat())];
  }

  async supervision(name: string): Promise<Supervision> {
    const [unit, service] = await this.#ofService(name);
    return {
      load: text(unit, 'LoadState'),
      file: text(unit, 'UnitFileState'),
      restart: text(service, 'Restart'),
      restartMs: milliseconds(service, 'RestartUSec'),
      killMode: text(service, 'KillMode'),
      delegate: service.get('Delegate') === true,
    };
  }

  /** Is the whole machine going down? */
  async isStopping(): Promise<boolean> {
    return (await this.#ofManager('SystemState')) === 'stopping';
  }

  /** Was the unit told to stop? Not for a restart, which is another job. */
  async isToldToStop(name: string): Promise<boolean> {
    const job = (await this.#properties(objectPath(name), UNIT)).get('Job');
    const [id, path] = Array.isArray(job) ? job : [];
    if (typeof path !== 'string' || id === 0) return false;
    return text(await this.#properties(path, JOB), 'JobType') === 'stop';
  }

  async #ofManager(property: string): Promise<DbusValue | undefined> {
    const call = { path: MANAGER.path, interface: 'org.freedesktop.DBus.Properties', member: 'Get', signature: 'ss' };
    const [value] = await this.#call({ ...call, body: [MANAGER.interface, property] });
    return value;
  }

  /**
   * Starts, stops or reloads a unit. @returns the job's own promise once systemd has taken it: it settles when the job is over.
   * @throws {DbusError} when systemd refuses it.
   */
  async enqueue(
    what: 'StartUnit' | 'StopUnit' | 'ReloadUnit',
    name: string,
    mode: 'replace' | 'ignore-dependencies' = 'replace',
  ): Promise<{ readonly ended: Promise<JobResult> }> {
    const gathered = new Map<string, JobResult>();
    const { promise, resolve } = Promise.withResolvers<JobResult>();
    // The job may be over before its name is known here.
    const gather = (path: string, result: JobResult) => gathered.set(path, result);
    this.#gatherers.add(gather);
    try {
      const [path] = await this.#call({ ...MANAGER, member: what, signature: 'ss', body: [name, mode] });
      const early = gathered.get(String(path));
      if (early !== undefined) resolve(early);
      else this.#jobs.set(String(path), resolve);
      return { ended: promise };
    } finally {
      this.#gatherers.delete(gather);
    }
  }

  /** Sends a signal to every process of the unit. @throws {DbusError} also when there is none. */
  async kill(name: string, signal: number): Promise<void> {
    await this.#call({ ...MANAGER, member: 'KillUnit', signature: 'ssi', body: [name, 'all', signal] });
  }

  /** Cancels the pending job of a unit. Its processes go on. */
  async cancelJob(name: string): Promise<void> {
    const job = (await this.#properties(objectPath(name), UNIT)).get('Job');
    const [id] = Array.isArray(job) ? job : [];
    if (typeof id !== 'number' || id === 0) return;
    // it may be over just then
    await this.#call({ ...MANAGER, member: 'CancelJob', signature: 'u', body: [id] }).catch(unless('NoSuchJob'));
  }

  /** Forgets a failure and the count of starts that limits them. */
  async resetFailed(name: string): Promise<void> {
    const asked = this.#call({ ...MANAGER, member: 'ResetFailedUnit', signature: 's', body: [name] });
    await asked.catch(unless('NoSuchUnit')); // nothing is kept of a unit that is down and did not fail
  }

  /** Reads all unit files again (`systemctl daemon-reload`). */
  reload(): Promise<void> {
    this.#reloading ??= new Promise<void>((resolve) => setTimeout(resolve, RELOAD_GATHER_MS)).then(async () => {
      this.#reloading = undefined;
      await this.#call({ ...MANAGER, member: 'Reload' }, this.#reloadMs);
    });
    return this.#reloading;
  }

  /** Calls back at every change of the unit. @returns a function that ends it. */
  watch(name: string, heard: (news: UnitNews) => void): () => void {
    const listener: Listener = { path: objectPath(name), heard };
    this.#listeners.add(listener);
    this.#connected().then(
      (connection) => this.#match(connection, listener.path),
      () => this.#listeners.has(listener) && this.#reconnectSoon(RECONNECT_FIRST_MS),
    );
    return () => this.#listeners.delete(listener);
  }

  /** On a bus the match stays until the connection ends: a few dozen bytes for each unit that was ever watched. */
  #match(connection: DbusConnection, path: string): void {
    connection
      .match(`type='signal',sender='org.freedesktop.systemd1',path='${path}'`, CALL_MS)
      .catch((error: unknown) => {
        this.#log.warn(`systemd: no news of ${path}: ${textOf(error)}`);
      });
  }

  async #call(call: DbusCall, timeoutMs = CALL_MS): Promise<readonly DbusValue[]> {
    const calledMs = performance.now();
    try {
      const answer = await this.#send(call, timeoutMs);
      this.#unansweredSinceMs = undefined;
      return answer;
    } catch (error) {
      this.#unansweredSinceMs = isUnanswered(error) ? (this.#unansweredSinceMs ?? calledMs) : undefined;
      throw error;
    }
  }

  /** Repeats the call if systemd has gone away meanwhile. Every call made here may be made twice. */
  async #send(call: DbusCall, timeoutMs: number): Promise<readonly DbusValue[]> {
    const ask = async () => (await this.#connected()).call({ ...call, ...this.#address() }, timeoutMs);
    try {
      return await ask();
    } catch (error) {
      if (!(error instanceof DbusError) || error.code !== 'lost' || this.#closed) throw error;
    }
    return ask();
  }

  /**
   * All properties of an interface in one answer: those of one moment. (Asking for the few that matter one by one is dearer: systemd
   * forgets a unit that is down at once and reads its files again for every question.)
   */
  async #properties(path: string, interfaceName: string): Promise<Properties> {
    const call = { path, interface: 'org.freedesktop.DBus.Properties', member: 'GetAll', signature: 's' };
    const [all] = await this.#call({ ...call, body: [interfaceName] });
    return new Map(Array.isArray(all) ? all.filter(isPair) : []);
  }

  #ofService(name: string): Promise<[unit: Properties, service: Properties]> {
    return Promise.all([this.#properties(objectPath(name), UNIT), this.#properties(objectPath(name), SERVICE)]);
  }

  #address(): { destination?: string } {
    return this.#bus ? { destination: 'org.freedesktop.systemd1' } : {};
  }

  /** Waits out a systemd that re-executes itself. @throws {DbusError} */
  #connected(): Promise<DbusConnection> {
    if (this.#connection?.connected === true) return Promise.resolve(this.#connection);
    this.#connecting ??= this.#connect().finally(() => {
      this.#connecting = undefined;
    });
    return this.#connecting;
  }

  async #connect(): Promise<DbusConnection> {
    const giveUpAt = performance.now() + AWAY_MS;
    for (let pauseMs = RECONNECT_FIRST_MS; ; pauseMs = Math.min(pauseMs * 2, RECONNECT_LAST_MS)) {
      try {
        return await this.#open();
      } catch (error) {
        if (!(error instanceof DbusError)) throw error;
        if (performance.now() + pauseMs > giveUpAt)
          throw new DbusError('lost', `systemd does not answer: ${error.message}`);
      }
      await new Promise((resolve) => setTimeout(resolve, pauseMs));
    }
  }

  async #open(): Promise<DbusConnection> {
    let first: unknown;
    for (const { path, bus } of this.#sockets) {
      let own: DbusConnection | undefined;
      try {
        own = await DbusConnection.open(path, {
          bus,
          timeoutMs: CONNECT_MS,
          onSignal: (signal) => this.#onSignal(signal),
          onLost: (reason) => this.#onLost(own, reason),
        });
        this.#bus = bus;
        this.#connection = own;
        this.#closed = false;
        if (bus) {
          await own.match(`type='signal',sender='org.freedesktop.systemd1',member='JobRemoved'`, CALL_MS);
          await own.call({ ...MANAGER, ...this.#address(), member: 'Subscribe' }, CALL_MS);
        }
        for (const unit of new Set([...this.#listeners].map((listener) => listener.path))) this.#match(own, unit);
        return own;
      } catch (error) {
        // without a subscription it would carry calls, but no signals
        own?.close();
        first ??= error;
      }
    }
    throw first ?? new DbusError('lost', 'there is no socket of systemd');
  }

  #onSignal(signal: DbusMessage): void {
    if (signal.member === 'JobRemoved') {
      const [, path, , result] = signal.body();
      const job = String(path);
      for (const gather of this.#gatherers) gather(job, String(result));
      this.#jobs.get(job)?.(String(result));
      this.#jobs.delete(job);
      return;
    }
    const listeners = [...this.#listeners].filter((listener) => listener.path === signal.path);
    if (signal.member !== 'PropertiesChanged' || listeners.length === 0) return;
    const [interfaceName, changed] = signal.body();
    if (interfaceName !== UNIT || !Array.isArray(changed)) return;
    // systemd tells all of a unit's properties that may change, whether they did or not.
    const activity = activityOf(new Map(changed.filter(isPair)));
    for (const listener of listeners) listener.heard(activity);
  }

  /** Jobs may have ended and units changed meanwhile: those who wait have to look again. */
  #onLost(connection: DbusConnection | undefined, reason: DbusError): void {
    if (this.#connection !== connection || this.#closed) return;
    this.#connection = undefined;
    this.#log.warn(`systemd: ${reason.message}`);
    for (const resolve of this.#jobs.values()) resolve('lost');
    this.#jobs.clear();
    if (this.#listeners.size > 0) this.#reconnectSoon(RECONNECT_FIRST_MS);
  }

  /** Without a connection there are no signals, so it is opened again while somebody listens. */
  #reconnectSoon(afterMs: number): void {
    const timer = setTimeout(() => {
      if (this.#listeners.size === 0 || this.#closed) return;
      this.#connected().then(
        () => {
          for (const listener of [...this.#listeners]) listener.heard('lost');
        },
        () => this.#reconnectSoon(RECONNECT_LAST_MS),
      );
    }, afterMs);
    timer.unref();
  }
}

const isUnanswered = (error: unknown) => error instanceof DbusError && UNANSWERED.test(error.code);

/** Ignores this error of systemd, and throws every other. */
const unless = (code: string) => (error: unknown) => {
  if (!(error instanceof DbusError) || error.code !== `org.freedesktop.systemd1.${code}`) throw error;
};

/** The object of a unit: everything but letters and digits is written as `_` and its code. */
export function objectPath(unit: string): string {
  const label = [...Buffer.from(unit)].map((byte, index) => {
    const character = String.fromCharCode(byte);
    return /[A-Za-z]/.test(character) || (index > 0 && /[0-9]/.test(character))
      ? character
      : `_${byte.toString(16).padStart(2, '0')}`;
  });
  return `/org/freedesktop/systemd1/unit/${label.join('')}`;
}

/**
 * Where systemd runs a unit: below the unit's slice, whose name spells its parents out (`a-b.slice` is in `a.slice`), with a `_` before
 * names that the kernel or systemd could mistake for files of their own.
 */
export function controlGroupOf(slice: string, unit: string): string {
  const parts = slice === '-.slice' ? [] : slice.replace(/\.slice$/, '').split('-');
  const slices = parts.map((_, index) => `${parts.slice(0, index + 1).join('-')}.slice`);
  const reserved = /^(?:[_.]|(?:cgroup|cpu|cpuacct|cpuset|io|blkio|memory|devices|pids|bpf-[a-z-]+)\.)/;
  return `/${[...slices, unit].map((name) => (reserved.test(name) ? `_${name}` : name)).join('/')}`;
}
