/**
 * Detects file changes after a failure on this node, which clear the failure and cause an immediate retry. This covers
 * groups that were given up here, and failed non-critical resources. The faulty file is seldom known, so every file
 * below /etc counts, as does any path that the failure names.
 */
import { lstat, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { FAILURE_WINDOW_MS, RETRY_LAST_MS } from '../../schemas/limits.ts';
import type { Release, RepairedResource } from '../../schemas/wire/report.ts';
import { type Clock, type Log, systemClock, type Timer } from '../system/index.ts';

const POLL_MS = 3_000;
/** A larger tree holds more than configuration. */
const MAX_FILES = 20_000;
/** The limit of retries within the failure window: a file that changes all the time is not a fix. */
const MAX_RETRIES = 5;
/** Files that the system writes by itself, and editors' temporary files. */
const IGNORED_FILES = /^(?:resolv\.conf|adjtime|mtab|\.pwd\.lock|4913)$|^\.#|~$|\.sw[a-z]$/;
/** Where services write while they run. */
const RUNTIME_PATHS = /^\/(?:dev|proc|run|sys|var\/log)(?:\/|$)/;

type GivenUp = NonNullable<Release['failure']>;

/** A failed non-critical resource that waits for its retry at `untilMs`. */
export interface Waiting extends Pick<GivenUp, 'resource' | 'reason'> {
  readonly key: string;
  readonly untilMs: number;
}

interface Failed {
  readonly group: string;
  readonly resource: string;
  readonly named: readonly string[];
  readonly atMs: number;
  /** The fingerprint of the files; undefined until the first poll. */
  before: string | undefined;
  isCleared: boolean;
  /** Set for a non-critical resource. */
  readonly waits?: { readonly untilMs: number; readonly retry: () => void };
}

/** Fingerprints that change whenever a file does. */
export interface FileChanges {
  /** Covers the machine's configuration. */
  all(): Promise<string>;
  of(path: string): Promise<string>;
}

export interface FixWatcherOptions {
  readonly log: Log;
  readonly onChange: () => void;
  readonly clock?: Clock;
  /** Default: the files below /etc. */
  readonly files?: FileChanges;
}

export class FixWatcher {
  readonly #options: FixWatcherOptions;
  /** Keyed by group, or by `group/key` for a non-critical resource. */
  readonly #failed = new Map<string, Failed>();
  /** The times of retries, keyed as `#failed`. */
  readonly #timesMs = new Map<string, readonly number[]>();
  readonly #clock: Clock;
  #timer: Timer | undefined;

  constructor(options: FixWatcherOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
  }

  /** Groups whose failure a file change has cleared, until they run or fail again. */
  get cleared(): RepairedResource[] {
    return [...this.#failed.values()].flatMap(({ group, resource, isCleared, waits }) =>
      isCleared && waits === undefined ? [{ group, resource }] : [],
    );
  }

  /** Records that the group was given up and is down. Settles when the files have been read. */
  async failed(group: string, failure: GivenUp): Promise<void> {
    this.#enter(group, group, failure);
    await this.poll();
  }

  /**
   * Replaces the group's list of resources that wait for a retry. Settles as `failed`.
   * @param retry retries a resource at once.
   */
  async waiting(group: string, all: readonly Waiting[], retry: (key: string) => void): Promise<void> {
    const nameOf = ({ key }: Waiting) => `${group}/${key}`;
    const names = new Set(all.map(nameOf));
    for (const name of this.#failed.keys())
      if (name.startsWith(`${group}/`) && !names.has(name)) this.#failed.delete(name);
    // a new backoff deadline means a new failure
    const added = all.filter((one) => this.#failed.get(nameOf(one))?.waits?.untilMs !== one.untilMs);
    for (const one of added)
      this.#enter(nameOf(one), group, one, { untilMs: one.untilMs, retry: () => retry(one.key) });
    if (added.length > 0) await this.poll();
  }

  #enter(
    name: string,
    group: string,
    { resource, reason, output = '' }: Pick<GivenUp, 'resource' | 'reason' | 'output'>,
    waits?: Failed['waits'],
  ): void {
    const named = [...new Set(`${reason}\n${output}`.match(/(?<![\w/.])\/[\w.@%+,=-]+(?:\/[\w.@%+,=-]+)*/g))];
    const outside = named.map((path) => path.replace(/[.,]+$/, '')).filter((path) => !RUNTIME_PATHS.test(path));
    const failed = { group, resource, named: outside, atMs: this.#clock.now(), before: undefined, isCleared: false };
    this.#failed.set(name, waits === undefined ? failed : { ...failed, waits });
  }

  /** The group runs here again. */
  forget(group: string): void {
    this.#failed.delete(group);
  }

  end(): void {
    this.#failed.clear();
    this.#clock.clear(this.#timer);
  }

  async poll(): Promise<void> {
    this.#clock.clear(this.#timer);
    const { files = changesBelow('/etc') } = this.#options;
    // after the longest backoff the retry happens anyway
    const oldestMs = this.#clock.now() - RETRY_LAST_MS;
    const waiting = [...this.#failed].filter(([, { isCleared, atMs }]) => !isCleared && atMs > oldestMs);
    if (waiting.length === 0) return;
    const everything = await files.all();
    let changed = false;
    for (const [name, failed] of waiting) {
      const now = [everything, ...(await Promise.all(failed.named.map(files.of)))].join();
      if (this.#failed.get(name) !== failed) continue;
      if (failed.before !== undefined && failed.before !== now && this.#counts(name)) {
        failed.isCleared = true;
        changed ||= failed.waits === undefined;
        failed.waits?.retry();
        const { group, resource } = failed;
        this.#options.log.info(`${group}: files were changed since ${resource} failed here: retrying`, {
          group,
          resource,
        });
      }
      failed.before = now;
    }
    this.#clock.clear(this.#timer);
    if (this.#failed.size > 0) this.#timer = this.#clock.setTimeout(() => void this.poll(), POLL_MS).unref();
    if (changed) this.#options.onChange();
  }

  #counts(name: string): boolean {
    const nowMs = this.#clock.now();
    const timesMs = (this.#timesMs.get(name) ?? []).filter((at) => nowMs - at < FAILURE_WINDOW_MS);
    if (timesMs.length >= MAX_RETRIES) return false;
    this.#timesMs.set(name, [...timesMs, nowMs]);
    return true;
  }
}

/** A fingerprint that changes when the file is written, replaced or given other permissions. */
async function changeOf(path: string): Promise<string> {
  const found = await lstat(path).catch(() => undefined);
  return found === undefined ? 'none' : `${found.ino}:${found.ctimeMs}`;
}

/** Fingerprints all files below a directory, and single files anywhere. */
export function changesBelow(root: string): FileChanges {
  return { all: () => newestBelow(root), of: changeOf };
}

/** The newest ctime and the number of files, which reveals a removal. */
async function newestBelow(root: string): Promise<string> {
  let newest = 0;
  let count = 0;
  const directories = [root];
  for (let directory = directories.pop(); directory !== undefined && count < MAX_FILES; directory = directories.pop()) {
    const entries = await readdir(directory, { withFileTypes: true }).catch(() => []);
    const files = entries.filter(({ name }) => !IGNORED_FILES.test(name));
    count += files.length;
    const times = await Promise.all(
      files.map(async (entry) => {
        const path = join(entry.parentPath, entry.name);
        if (entry.isDirectory()) {
          directories.push(path);
          return 0;
        }
        return (await lstat(path).catch(() => undefined))?.ctimeMs ?? 0;
      }),
    );
    newest = Math.max(newest, ...times);
  }
  return `${count}:${newest}`;
}
