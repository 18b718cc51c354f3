/**
 * A systemd client that reads, starts, stops, kills and watches units. One connection serves all units. It is opened
 * on first use, and again after systemd has re-executed itself.
 * Source: org.freedesktop.systemd1(5).
 */

import { readdir } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { DbusConnection, DbusError } from './dbus.ts';
import type { DbusCall, DbusMessage, DbusValue } from './dbus-message.ts';
import { ignoring, textOf } from './errors.ts';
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

/** Tried in order. The first, which systemctl uses as root, works while the bus daemon is missing or restarting. */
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
const RELOAD_BATCH_MS = 20;

/** Errors that do not come from systemd: local ones, and those of the bus while systemd is disconnected. */
const UNANSWERED =
  /^(?:timeout|lost|org\.freedesktop\.DBus\.Error\.(?:NoReply|TimedOut|ServiceUnknown|NameHasNoOwner))$/;

const MANAGER = { path: '/org/freedesktop/systemd1', interface: 'org.freedesktop.systemd1.Manager' } as const;
const UNIT = 'org.freedesktop.systemd1.Unit';
const JOB = 'org.freedesktop.systemd1.Job';
const TIMER = 'org.freedesktop.systemd1.Timer';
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
export type UnitEvent = Activity | 'lost';

interface Listener {
  readonly path: string;
  readonly notify: (event: UnitEvent) => void;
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
  readonly #jobListeners = new Set<{ readonly units: RegExp; readonly notify: () => void }>();
  readonly #jobs = new Map<string, (result: JobResult) => void>();
  readonly #jobCollectors = new Set<Map<string, JobResult>>();
  #connection: DbusConnection | undefined;
  #connecting: Promise<DbusConnection> | undefined;
  #reloading: Promise<void> | undefined;
  /** The time of the first unanswered call since systemd's last reply. */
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
   * @param service supplies the service properties, for a unit of another type.
   * @throws {DbusError} when systemd does not answer.
   */
  async unit(name: string, service = name): Promise<UnitState> {
    return stateOf(...(await this.#ofService(name, service)));
  }

  /** True for a stopped calendar timer that has kept the time of its last start, because a loaded unit refers to it. */
  async hasStaleSchedule(timer: string): Promise<boolean> {
    const unit = await this.#properties(objectPath(timer), UNIT);
    if (unit.get('ActiveState') !== 'inactive' || Number(unit.get('InactiveExitTimestamp')) === 0) return false;
    const calendar = (await this.#properties(objectPath(timer), TIMER)).get('TimersCalendar');
    return Array.isArray(calendar) && calendar.length > 0;
  }

  /** Reads only the unit's runtime state. */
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

  /** True if the machine is shutting down. */
  async isStopping(): Promise<boolean> {
    return (await this.#ofManager('SystemState')) === 'stopping';
  }

  /** True if the unit has a stop job. A restart job does not count. */
  async hasStopJob(name: string): Promise<boolean> {
    const job = await this.#jobOf(name);
    return job !== undefined && text(await this.#properties(job.path, JOB), 'JobType') === 'stop';
  }

  async #jobOf(name: string): Promise<{ readonly id: number; readonly path: string } | undefined> {
    const job = (await this.#properties(objectPath(name), UNIT)).get('Job');
    const [id, path] = Array.isArray(job) ? job : [];
    return typeof id === 'number' && id !== 0 && typeof path === 'string' ? { id, path } : undefined;
  }

  async #ofManager(property: string): Promise<DbusValue | undefined> {
    const call = { path: MANAGER.path, interface: 'org.freedesktop.DBus.Properties', member: 'Get', signature: 'ss' };
    const [value] = await this.#call({ ...call, body: [MANAGER.interface, property] });
    return value;
  }

  /**
   * Queues a start, stop or reload. Resolves when systemd has accepted the job; `ended` resolves when it is done.
   * @throws {DbusError} when systemd refuses it.
   */
  async enqueue(
    what: 'StartUnit' | 'StopUnit' | 'ReloadUnit',
    name: string,
    mode: 'replace' | 'ignore-dependencies' = 'replace',
  ): Promise<{ readonly ended: Promise<JobResult> }> {
    const finished = new Map<string, JobResult>();
    const { promise, resolve } = Promise.withResolvers<JobResult>();
    // The job may end before the reply with its path is handled.
    this.#jobCollectors.add(finished);
    try {
      const [path] = await this.#call({ ...MANAGER, member: what, signature: 'ss', body: [name, mode] });
      const early = finished.get(String(path));
      if (early !== undefined) resolve(early);
      else this.#jobs.set(String(path), resolve);
      return { ended: promise };
    } finally {
      this.#jobCollectors.delete(finished);
    }
  }

  /** Sends a signal to every process of the unit. @throws {DbusError} also when there is none. */
  async kill(name: string, signal: number): Promise<void> {
    await this.#call({ ...MANAGER, member: 'KillUnit', signature: 'ssi', body: [name, 'all', signal] });
  }

  /** Cancels the pending job of a unit. Its processes go on. */
  async cancelJob(name: string): Promise<void> {
    const { id } = (await this.#jobOf(name)) ?? {};
    if (id === undefined) return;
    // the job may have just ended
    await this.#call({ ...MANAGER, member: 'CancelJob', signature: 'u', body: [id] }).catch(unless('NoSuchJob'));
  }

  /** Resets the unit's failed state and its start rate limit. */
  async resetFailed(name: string): Promise<void> {
    const asked = this.#call({ ...MANAGER, member: 'ResetFailedUnit', signature: 's', body: [name] });
    await asked.catch(unless('NoSuchUnit')); // systemd unloads an inactive unit that has not failed
  }

  /** Reads all unit files again (`systemctl daemon-reload`). */
  reload(): Promise<void> {
    this.#reloading ??= sleep(RELOAD_BATCH_MS).then(async () => {
      this.#reloading = undefined;
      await this.#call({ ...MANAGER, member: 'Reload' }, this.#reloadMs);
    });
    return this.#reloading;
  }

  /** Calls back at every change of the unit. @returns a function that ends it. */
  watch(name: string, notify: (event: UnitEvent) => void): () => void {
    const listener: Listener = { path: objectPath(name), notify };
    this.#listeners.add(listener);
    this.#connected().then(
      (connection) => this.#match(connection, listener.path),
      () => this.#listeners.has(listener) && this.#reconnectSoon(RECONNECT_FIRST_MS),
    );
    return () => this.#listeners.delete(listener);
  }

  /** Calls back when a job of a matching unit has ended, or may have been missed. @returns a function that ends it. */
  watchJobs(units: RegExp, notify: () => void): () => void {
    const listener = { units, notify };
    this.#jobListeners.add(listener);
    // the root slice never changes; watching it keeps the connection open
    const unwatch = this.watch('-.slice', (event) => event === 'lost' && notify());
    return () => {
      this.#jobListeners.delete(listener);
      unwatch();
    };
  }

  /** On a bus the match stays until the connection ends: a few dozen bytes for each unit that was ever watched. */
  #match(connection: DbusConnection, path: string): void {
    connection
      .match(`type='signal',sender='org.freedesktop.systemd1',path='${path}'`, CALL_MS)
      .catch((error: unknown) => this.#log.warn(`systemd: cannot subscribe to signals of ${path}: ${textOf(error)}`));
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

  /** Retries once if the connection is lost. All calls of this client are idempotent. */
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
   * Reads a consistent snapshot of an interface's properties. Single reads would cost more: systemd unloads an inactive
   * unit at once, and parses its files again for every call.
   */
  async #properties(path: string, interfaceName: string): Promise<Properties> {
    const call = { path, interface: 'org.freedesktop.DBus.Properties', member: 'GetAll', signature: 's' };
    const [all] = await this.#call({ ...call, body: [interfaceName] });
    return new Map(Array.isArray(all) ? all.filter(isPair) : []);
  }

  #ofService(name: string, service = name): Promise<[unit: Properties, service: Properties]> {
    return Promise.all([this.#properties(objectPath(name), UNIT), this.#properties(objectPath(service), SERVICE)]);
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
      await sleep(pauseMs);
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
    throw first ?? new DbusError('lost', 'there is no systemd socket');
  }

  #onSignal(signal: DbusMessage): void {
    if (signal.member === 'JobRemoved') {
      const [, path, unit, result] = signal.body();
      for (const { units, notify } of [...this.#jobListeners]) if (units.test(String(unit))) notify();
      const job = String(path);
      for (const finished of this.#jobCollectors) finished.set(job, String(result));
      this.#jobs.get(job)?.(String(result));
      this.#jobs.delete(job);
      return;
    }
    const listeners = [...this.#listeners].filter((listener) => listener.path === signal.path);
    if (signal.member !== 'PropertiesChanged' || listeners.length === 0) return;
    const [interfaceName, changed] = signal.body();
    if (interfaceName !== UNIT || !Array.isArray(changed)) return;
    // systemd sends all mutable properties of the unit, changed or not.
    const activity = activityOf(new Map(changed.filter(isPair)));
    for (const listener of listeners) listener.notify(activity);
  }

  /** Signals may have been missed, so job waiters and listeners have to read the state again. */
  #onLost(connection: DbusConnection | undefined, reason: DbusError): void {
    if (this.#connection !== connection || this.#closed) return;
    this.#connection = undefined;
    this.#log.warn(`systemd: ${reason.message}`);
    for (const resolve of this.#jobs.values()) resolve('lost');
    this.#jobs.clear();
    if (this.#listeners.size > 0) this.#reconnectSoon(RECONNECT_FIRST_MS);
  }

  /** Reconnects while there are listeners, which need the signals. */
  #reconnectSoon(afterMs: number): void {
    const timer = setTimeout(() => {
      if (this.#listeners.size === 0 || this.#closed) return;
      this.#connected().then(
        () => {
          for (const listener of [...this.#listeners]) listener.notify('lost');
        },
        () => this.#reconnectSoon(RECONNECT_LAST_MS),
      );
    }, afterMs);
    timer.unref();
  }
}

const isUnanswered = (error: unknown) => error instanceof DbusError && UNANSWERED.test(error.code);

/** Ignores this error of systemd, and throws every other. */
const unless = (code: string) => ignoring([`org.freedesktop.systemd1.${code}`]);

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
