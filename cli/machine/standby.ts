/**
 * `holdfast serve --standby-of`: keeps a copy of every cluster of another coordinator, in the coordinator that runs beside it. It asks, and waits at that
 * coordinator for what is new. Whatever it answers instead, nothing, an error or an older state, the copies stay as they are.
 */
import { setTimeout as pause } from 'node:timers/promises';
import { VERSION } from '../../node-agent/version.ts';
import { COPIED_PARTS, type CopiedPart, type CopyPage } from '../../schemas/api/copy.ts';
import { RELEASE_HEADER, releaseHeader } from '../../schemas/api/versions.ts';
import { Client, Refused } from '../client/client.ts';

export interface StandbyOptions {
  /** The coordinator that is copied, and the one that runs here. */
  readonly from: Access;
  readonly to: Access;
  /** By this name the other coordinator tells people of the standby. */
  readonly host: string;
  readonly say: (message: string) => void;
  readonly signal: AbortSignal;
}

interface Access {
  readonly url: URL;
  /** The administrator's. */
  readonly token: string;
  readonly socketPath?: string;
}

/** Between two looks for new clusters. */
const LIST_MS = 5_000;
/** Between two questions about a cluster: what changes meanwhile comes in one answer. */
const PAUSE_MS = 1_000;
/** After a failure: this, and up to as much again, or more where there are many clusters, so that they do not all come back at once. */
const AGAIN_MS = 2_000;
const AGAIN_FOR_EACH_MS = 20;
/** After a copy was refused here: it would be read whole each time. */
const REFUSED_MS = 30_000;
/** How long a question waits for something new. With many clusters longer, so that they stay below the limit of requests. */
const WAIT_S = 10;
const LONGEST_WAIT_S = 25;
/** The same while webhooks are telling something. */
const TELLING_S = 2;
const CLUSTERS_A_SECOND = 40;

const ADVICE =
  'the copies stay as they are. If that coordinator is lost for good: `holdfast coordinator adopt URL`, on a node, with the URL of this one';

const TAKE_OUT =
  'take --standby-of (HOLDFAST_STANDBY_OF) out; or, if it is to stand by again, start it with an empty data directory';

function refusedText(cluster: string, { message, problem }: Refused): string {
  const whose = problem.code === 'unauthorized' ? ': a standby needs the administrator’s of that coordinator' : '';
  return `${cluster === '' ? 'nothing is copied' : `${cluster} is not copied`}: ${message}${whose}`;
}

/** Runs until `signal` is aborted, or this coordinator has taken over everything. */
export async function standBy(options: StandbyOptions): Promise<void> {
  const following: Promise<void>[] = [];
  await untilAborted(new Standby(options).run(following), options.signal);
  await Promise.all(following);
}

/** Whatever runs ends with an error when it is called off. */
async function untilAborted(running: Promise<void>, signal: AbortSignal): Promise<void> {
  await running.catch((error: unknown) => {
    if (!signal.aborted) throw error;
  });
}

const hasNews = (pages: readonly CopyPage[]) => pages.some(({ anew, changes }) => anew || changes.length > 0);

class Standby {
  readonly #options: StandbyOptions;
  readonly #from: Client;
  readonly #to: Client;
  /** By cluster, or '' for their list, what was said last: a trouble is told once. */
  readonly #said = new Map<string, string>();
  readonly #followed = new Set<string>();
  /** Clusters that had something new when they were asked last: their webhooks may still have to tell it. */
  readonly #telling = new Set<string>();
  #isEmptySaid = false;

  constructor(options: StandbyOptions) {
    this.#options = options;
    this.#from = new Client({ ...options.from, cluster: undefined });
    this.#to = new Client({ ...options.to, cluster: undefined });
  }

  /** @param following gets a promise for each cluster that is copied. */
  async run(following: Promise<void>[]): Promise<void> {
    for (;;) {
      const names = await this.#attempt('', () => this.#clusters(this.#from));
      if (names?.length === 0) this.#sayEmpty();
      // the other one may be gone for good, and this one have taken over before it was restarted
      if (names === undefined && (await this.#hasTakenOver().catch(() => false))) {
        this.#options.say(`this is the coordinator itself now, and stands by no more: ${TAKE_OUT}`);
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
      await this.#pause(names === undefined ? this.#again() : LIST_MS);
    }
  }

  async #clusters(of: Client): Promise<string[]> {
    const { value } = await of.call('listClusters', this.#ends());
    return value.clusters.map(({ name }) => name);
  }

  /** A wrong URL, that of this standby perhaps, may lead to a coordinator that answers and has nothing. */
  #sayEmpty(): void {
    const { say, from } = this.#options;
    if (this.#isEmptySaid) return;
    this.#isEmptySaid = true;
    say(`${from.url.origin} has no cluster: nothing is copied yet. If it should have one, look at the URL`);
  }

  /** Has this coordinator clusters, and a copy of none? */
  async #hasTakenOver(): Promise<boolean> {
    const names = await this.#clusters(this.#to);
    for (const name of names) if (!(await this.#isOwn(name))) return false;
    return names.length > 0;
  }

  /** Copies a cluster until this coordinator has it itself. @param begun called after the first attempt. */
  async #follow(cluster: string, begun: () => void): Promise<void> {
    const { say, from } = this.#options;
    const after: Record<CopiedPart, string | null> = { cluster: null, webhooks: null };
    while (!this.#options.signal.aborted) {
      const isOwn = await this.#attempt(cluster, () => this.#isOwn(cluster));
      if (isOwn === true) {
        say(`this is the coordinator of ${cluster} now, and copies it no more from ${from.url.origin}: ${TAKE_OUT}`);
        return;
      }
      const read = isOwn === undefined ? undefined : await this.#attempt(cluster, () => this.#read(cluster, after));
      const isWritten = read !== undefined && (await this.#attempt(cluster, () => this.#write(cluster, read))) === true;
      const wasRefused = this.#said.has(cluster);
      if (isWritten && (after.cluster === null || wasRefused)) say(`has a copy of ${cluster}`);
      if (isWritten) this.#said.delete(cluster);
      // what was refused here is read anew
      if (read !== undefined)
        for (const part of COPIED_PARTS) after[part] = isWritten ? (read[part].at(-1)?.next ?? after[part]) : null;
      begun();
      const failedMs = read === undefined ? this.#again() : REFUSED_MS;
      await this.#pause(isWritten ? PAUSE_MS : failedMs);
    }
  }

  /** Has somebody made this the coordinator of the cluster? */
  async #isOwn(cluster: string): Promise<boolean> {
    try {
      await this.#to.call('getStatus', { params: { cluster }, ...this.#ends() });
      return true;
    } catch (error) {
      if (error instanceof Refused && ['standby', 'cluster-unknown'].includes(error.problem.code)) return false;
      throw error;
    }
  }

  /**
   * Waits for what is new. The webhooks are asked only after a change, so that they can sleep. They are read before the end of the cluster's events, of which
   * they know how many they have told.
   */
  async #read(
    cluster: string,
    after: Readonly<Record<CopiedPart, string | null>>,
  ): Promise<Record<CopiedPart, CopyPage[]>> {
    const isTelling = this.#telling.has(cluster);
    const waitS = isTelling ? TELLING_S : this.#waitS();
    const news = await this.#pages(cluster, 'cluster', after.cluster, after.cluster === null ? 0 : waitS);
    if (!isTelling && !hasNews(news)) return { cluster: news, webhooks: [] };
    const webhooks = await this.#pages(cluster, 'webhooks', after.webhooks, 0);
    // they are told of an event a moment after the copy is
    if (hasNews(news) || hasNews(webhooks)) this.#telling.add(cluster);
    else this.#telling.delete(cluster);
    const rest = await this.#pages(cluster, 'cluster', news.at(-1)?.next ?? null, 0);
    return { cluster: [...news, ...rest], webhooks };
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
        ...this.#ends(),
      });
      pages.push(value);
      after = value.next;
    } while (pages.at(-1)?.whole !== true);
    return pages;
  }

  async #write(cluster: string, read: Readonly<Record<CopiedPart, CopyPage[]>>): Promise<true> {
    for (const part of COPIED_PARTS) {
      if (read[part].length === 0) continue;
      await this.#to.call('writeCopy', { params: { cluster }, query: { part }, body: read[part], ...this.#ends() });
    }
    return true;
  }

  /** @returns undefined if it failed, which is said once; that the other coordinator does not answer, once for all clusters. */
  async #attempt<T>(about: string, act: () => Promise<T>): Promise<T | undefined> {
    const { signal, say } = this.#options;
    try {
      const result = await act();
      if (about === '' && this.#said.delete('')) say(`${this.#options.from.url.origin} answers again`);
      return result;
    } catch (error) {
      signal.throwIfAborted();
      const reason = error instanceof Error ? error.message : String(error);
      const isRefused = error instanceof Refused;
      const key = isRefused ? about : '';
      if (this.#said.get(key) !== reason) say(isRefused ? refusedText(about, error) : `${reason}; ${ADVICE}`);
      this.#said.set(key, reason);
      return undefined;
    }
  }

  #ends(): { readonly signal: AbortSignal } {
    return { signal: this.#options.signal };
  }

  #waitS(): number {
    return Math.min(LONGEST_WAIT_S, Math.max(WAIT_S, Math.ceil(this.#followed.size / CLUSTERS_A_SECOND)));
  }

  #again(): number {
    return AGAIN_MS + Math.random() * Math.max(AGAIN_MS, this.#followed.size * AGAIN_FOR_EACH_MS);
  }

  async #pause(ms: number): Promise<void> {
    await pause(ms, undefined, this.#ends());
  }
}
