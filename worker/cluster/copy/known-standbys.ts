/**
 * The standbys that have polled this cluster. They are stored, so that a silent one is reported after a restart too.
 */
import type { Release, Versions } from '../../../schemas/api/versions.ts';
import type { KnownStandby } from '../../../schemas/api/warnings.ts';
import { keysOf, type Sql, select } from '../sql.ts';

/** Created without a migration, so that an older release can still open the database. */
const TABLE = 'CREATE TABLE IF NOT EXISTS known_standby (host TEXT PRIMARY KEY, at INTEGER NOT NULL) WITHOUT ROWID';
/** Beyond this, the standby that has been silent longest is forgotten. */
const MAX_STANDBYS = 8;

interface Known {
  /** When the standby was last up to date. Before its first poll, when this object started. */
  currentAt: number;
  /** The number of its pending long polls. */
  waiting: number;
  /** The release that it last reported. */
  release?: Release | null;
}

export class KnownStandbys {
  readonly #sql: Sql;
  readonly #now: () => number;
  readonly #hosts = new Map<string, Known>();

  /** @param sql must bypass the change tracking for standbys. */
  constructor(sql: Sql, now: () => number) {
    this.#sql = sql;
    this.#now = now;
    if (!keysOf(sql).has('known_standby')) return;
    for (const { host } of select<{ host: string }>(sql, 'SELECT host FROM known_standby ORDER BY at'))
      this.#hosts.set(host, { currentAt: now(), waiting: 0 });
  }

  /** Records a poll. */
  recordPoll(host: string, release: Release | null): void {
    if (!this.#hosts.has(host)) this.#add(host);
    const known = this.#hosts.get(host);
    if (known !== undefined) known.release = release;
  }

  /** Counts the standby as up to date during a long poll. */
  async waits(host: string, forMore: Promise<unknown>): Promise<void> {
    const known = this.#hosts.get(host);
    if (known !== undefined) known.waiting += 1;
    await forMore;
    if (known === undefined) return;
    known.waiting -= 1;
    known.currentAt = this.#now();
  }

  #add(host: string): void {
    const [oldest] = [...this.#hosts].toSorted(([, a], [, b]) => a.currentAt - b.currentAt);
    if (this.#hosts.size >= MAX_STANDBYS && oldest !== undefined) this.forget(oldest[0]);
    this.#hosts.set(host, { currentAt: this.#now(), waiting: 0 });
    this.#sql.exec(TABLE);
    this.#sql.exec('INSERT OR REPLACE INTO known_standby (host, at) VALUES (?, ?)', host, this.#now());
  }

  /** Forgets a decommissioned standby. @returns whether it was known. */
  forget(host: string): boolean {
    if (!this.#hosts.delete(host)) return false;
    this.#sql.exec('DELETE FROM known_standby WHERE host = ?', host);
    return true;
  }

  releases(): Versions['standbys'] {
    return [...this.#hosts].map(([host, { release = null }]) => ({ host, release }));
  }

  list(): KnownStandby[] {
    return [...this.#hosts].map(([host, { currentAt, waiting }]) => ({
      host,
      behindMs: waiting > 0 ? 0 : Math.max(0, this.#now() - currentAt),
    }));
  }
}
