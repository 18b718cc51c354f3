/**
 * `holdfast serve --standby-of`: long-polls the primary coordinator, and writes a copy of each of its clusters into the
 * local one. If the primary is silent, fails or returns older data, the copies stay unchanged.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { VERSION } from '../../node-agent/version.ts';
import {
  COPIED_PARTS,
  type CopiedPart,
  type CopyPage,
  STANDBY_LIST_MS,
  STANDBY_PAUSE_MS,
} from '../../schemas/api/copy.ts';
import { RELEASE_HEADER, releaseHeader } from '../../schemas/api/versions.ts';
import { Client, Refused } from '../client/client.ts';
import type { Connection } from '../client/context.ts';
import { failureText, RetryDelay, untilAborted } from '../client/retry.ts';

export interface StandbyOptions {
  /** The primary coordinator, and the local one, each with its administrator's token. */
  readonly from: Omit<Connection, 'cluster'>;
  readonly to: Omit<Connection, 'cluster'>;
  /** The name of this standby in the primary's status. */
  readonly host: string;
  readonly log: (message: string) => void;
  readonly signal: AbortSignal;
}

/** The retry delay. Its jitter grows with the number of clusters, to spread their retries. */
const RETRY_MS = 2_000;
const JITTER_PER_CLUSTER_MS = 20;
/** The retry delay after the local coordinator has refused a copy, because each retry reads everything. */
const REFUSED_MS = 30_000;
/** The long-poll timeout. It grows with the number of clusters, to stay below the rate limit. */
const WAIT_S = 10;
const LONGEST_WAIT_S = 25;
/** The long-poll timeout while webhooks are being delivered. */
const DELIVERING_WAIT_S = 2;
const CLUSTERS_A_SECOND = 40;

const ADVICE =
  'the copies stay as they are. If that coordinator is permanently lost: `holdfast coordinator adopt URL`, on a node, with the URL of this one';

const PROMOTED_ADVICE =
  'remove --standby-of (HOLDFAST_STANDBY_OF); or, to make it a standby again, start it with an empty data directory';

function refusedText(cluster: string, { message, problem }: Refused): string {
  const whose =
    problem.code === 'unauthorized' ? ': a standby needs the administrator’s token of that coordinator' : '';
  return `${cluster === '' ? 'nothing is copied' : `${cluster} is not copied`}: ${message}${whose}`;
}

/** Runs until `signal` is aborted, or this coordinator has taken over everything. */
export async function standBy(options: StandbyOptions): Promise<void> {
  const following: Promise<void>[] = [];
  await untilAborted(new Standby(options).run(following), options.signal);
  await Promise.all(following);
}

const hasChanges = (pages: readonly CopyPage[]) => pages.some(({ anew, changes }) => anew || changes.length > 0);

class Standby {
  readonly #options: StandbyOptions;
  readonly #from: Client;
  readonly #to: Client;
  /** The last logged error by cluster, or under '' for the list. A repeated error is not logged again. */
  readonly #lastError = new Map<string, string>();
  /** The loops that are failing, by the same keys. */
  readonly #failures = new Map<string, { readonly error: unknown; readonly delay: RetryDelay }>();
  /** The primary's clusters; undefined while it does not list them. */
  #listed: readonly string[] | undefined;
  readonly #followed = new Set<string>();
  /** Clusters that changed at their last poll, and whose webhooks may still be delivering. */
  readonly #delivering = new Set<string>();
  #warnedEmpty = false;

  constructor(options: StandbyOptions) {
    this.#options = options;
    this.#from = new Client({ ...options.from, cluster: undefined });
    this.#to = new Client({ ...options.to, cluster: undefined });
  }

  /** @param following gets a promise for each cluster that is copied. */
  async run(following: Promise<void>[]): Promise<void> {
    for (;;) {
      const names = await this.#attempt('', () => this.#clusters(this.#from));
      this.#listed = names;
      if (names !== undefined) this.#failures.delete('');
      if (names?.length === 0) this.#warnEmpty();
      // this coordinator may have replaced a lost primary before its own restart
      if (names === undefined && (await this.#hasTakenOver().catch(() => false))) {
        this.#options.log(`this is the coordinator itself now, and no longer a standby: ${PROMOTED_ADVICE}`);
        return;
      }
      for (const name of names ?? []) {
        if (this.#followed.has(name)) continue;
        this.#followed.add(name);
        // one after the other: each first copy reads everything
        const first = Promise.withResolvers<void>();
        const followed = untilAborted(this.#follow(name, first.resolve), this.#options.signal);
        following.push(followed.finally(first.resolve));
        await first.promise;
      }
      await pause(names === undefined ? this.#retryDelayMs('') : STANDBY_LIST_MS, undefined, {
        signal: this.#options.signal,
      });
    }
  }

  async #clusters(of: Client): Promise<string[]> {
    const { value } = await of.call('listClusters', { signal: this.#options.signal });
    return value.clusters.map(({ name }) => name);
  }

  /** A wrong URL, such as this standby's own, may lead to an empty coordinator. */
  #warnEmpty(): void {
    const { log, from } = this.#options;
    if (this.#warnedEmpty) return;
    this.#warnedEmpty = true;
    log(`${from.url.origin} has no cluster: nothing is copied yet. If it should have one, check the URL`);
  }

  /** True if this coordinator has clusters, and none of them is a copy. */
  async #hasTakenOver(): Promise<boolean> {
    const names = await this.#clusters(this.#to);
    for (const name of names) if (!(await this.#isOwn(name))) return false;
    return names.length > 0;
  }

  /** Copies a cluster until this coordinator adopts it. @param begun called after each attempt. */
  async #follow(cluster: string, begun: () => void): Promise<void> {
    const { log, from } = this.#options;
    const after: Record<CopiedPart, string | null> = { cluster: null, webhooks: null };
    while (!this.#options.signal.aborted) {
      const isOwn = await this.#attempt(cluster, () => this.#isOwn(cluster));
      if (isOwn === true) {
        log(
          `this is the coordinator of ${cluster} now, and no longer replicates it from ${from.url.origin}: ${PROMOTED_ADVICE}`,
        );
        return;
      }
      // the list shows when a deleted cluster or a failed primary is back, in one request for all clusters
      if (this.#failures.has(cluster) && this.#listed?.includes(cluster) !== true) {
        await pause(this.#jitteredMs(), undefined, { signal: this.#options.signal });
        continue;
      }
      const read = isOwn === undefined ? undefined : await this.#attempt(cluster, () => this.#read(cluster, after));
      const isWritten = read !== undefined && (await this.#attempt(cluster, () => this.#write(cluster, read))) === true;
      const wasRefused = this.#lastError.has(cluster);
      if (isWritten && (after.cluster === null || wasRefused)) log(`has a copy of ${cluster}`);
      if (isWritten) this.#lastError.delete(cluster);
      if (read !== undefined) this.#failures.delete(cluster);
      // after a refused write, start a full copy
      if (read !== undefined)
        for (const part of COPIED_PARTS) after[part] = isWritten ? (read[part].at(-1)?.next ?? after[part]) : null;
      begun();
      const failedMs = read === undefined ? this.#retryDelayMs(cluster) : REFUSED_MS;
      await pause(isWritten ? STANDBY_PAUSE_MS : failedMs, undefined, { signal: this.#options.signal });
    }
  }

  /** True if this coordinator has adopted the cluster. */
  async #isOwn(cluster: string): Promise<boolean> {
    try {
      await this.#to.call('getStatus', { params: { cluster }, signal: this.#options.signal });
      return true;
    } catch (error) {
      if (error instanceof Refused && ['standby', 'cluster-unknown'].includes(error.problem.code)) return false;
      throw error;
    }
  }

  /**
   * Waits for changes. The webhooks' object is polled only after a change, so that it can sleep. The cluster is read
   * again afterwards, so that the copy has every event that the webhooks have delivered.
   */
  async #read(
    cluster: string,
    after: Readonly<Record<CopiedPart, string | null>>,
  ): Promise<Record<CopiedPart, CopyPage[]>> {
    const isDelivering = this.#delivering.has(cluster);
    const waitS = isDelivering ? DELIVERING_WAIT_S : this.#waitS();
    const changed = await this.#pages(cluster, 'cluster', after.cluster, after.cluster === null ? 0 : waitS);
    if (!isDelivering && !hasChanges(changed)) return { cluster: changed, webhooks: [] };
    const webhooks = await this.#pages(cluster, 'webhooks', after.webhooks, 0);
    // the webhooks learn of an event slightly later than the standby
    if (hasChanges(changed) || hasChanges(webhooks)) this.#delivering.add(cluster);
    else this.#delivering.delete(cluster);
    const rest = await this.#pages(cluster, 'cluster', changed.at(-1)?.next ?? null, 0);
    return { cluster: [...changed, ...rest], webhooks };
  }

  /** Reads until the copy is whole. */
  async #pages(cluster: string, part: CopiedPart, from: string | null, waitS: number): Promise<CopyPage[]> {
    const pages: CopyPage[] = [];
    let after = from;
    do {
      const { value } = await this.#from.call('readCopy', {
        params: { cluster },
        query: { part, after: after ?? undefined, wait: pages.length === 0 ? waitS : 0, standby: this.#options.host },
        headers: { [RELEASE_HEADER]: releaseHeader(VERSION) },
        extraTimeMs: waitS * 1_000,
        signal: this.#options.signal,
      });
      pages.push(value);
      after = value.next;
    } while (pages.at(-1)?.whole !== true);
    return pages;
  }

  async #write(cluster: string, read: Readonly<Record<CopiedPart, CopyPage[]>>): Promise<true> {
    for (const part of COPIED_PARTS) {
      if (read[part].length === 0) continue;
      await this.#to.call('writeCopy', {
        params: { cluster },
        query: { part },
        body: read[part],
        signal: this.#options.signal,
      });
    }
    return true;
  }

  /** @returns undefined on failure. Each error is logged once; an unreachable primary once for all clusters. */
  async #attempt<T>(about: string, act: () => Promise<T>): Promise<T | undefined> {
    const { signal, log } = this.#options;
    try {
      const result = await act();
      if (about === '' && this.#lastError.delete('')) log(`${this.#options.from.url.origin} answers again`);
      return result;
    } catch (error) {
      signal.throwIfAborted();
      const reason = failureText(error);
      this.#failures.set(about, { error, delay: this.#failures.get(about)?.delay ?? new RetryDelay() });
      const isRefused = error instanceof Refused;
      const key = isRefused ? about : '';
      if (this.#lastError.get(key) !== reason) log(isRefused ? refusedText(about, error) : `${reason}; ${ADVICE}`);
      this.#lastError.set(key, reason);
      return undefined;
    }
  }

  #waitS(): number {
    return Math.min(LONGEST_WAIT_S, Math.max(WAIT_S, Math.ceil(this.#followed.size / CLUSTERS_A_SECOND)));
  }

  #retryDelayMs(about: string): number {
    const failure = this.#failures.get(about);
    return failure?.delay.after(failure.error, this.#jitteredMs()) ?? this.#jitteredMs();
  }

  #jitteredMs(): number {
    return RETRY_MS + Math.random() * Math.max(RETRY_MS, this.#followed.size * JITTER_PER_CLUSTER_MS);
  }
}
