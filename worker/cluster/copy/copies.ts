/** The RPC interface (`cluster.copies`) by which standbys and backups read an object, and a standby writes its own. */

import { RpcTarget } from 'cloudflare:workers';
import { type CopyPage, takenPagesSchema } from '../../../schemas/api/copy.ts';
import type { Release } from '../../../schemas/api/versions.ts';
import type { Time } from '../clock.ts';
import { done, mapResult, type Result, refuse } from '../result.ts';
import { FIRST_ISSUE_ONLY, receiveJson } from '../upload.ts';
import type { KnownStandbys } from './known-standbys.ts';
import type { CopySource } from './source.ts';

interface CopiesOptions {
  readonly time?: Time;
  /** Fails if there is no data to copy. */
  readonly readable: () => Result<unknown>;
  /** Writes the pages received from the primary coordinator. */
  readonly write: (pages: readonly CopyPage[]) => Result<null>;
  /** Absent if the lag of the standbys is not reported. */
  readonly standbys?: KnownStandbys;
}

export class Copies extends RpcTarget {
  readonly #source: CopySource;
  readonly #options: CopiesOptions;

  constructor(source: CopySource, options: CopiesOptions) {
    super();
    this.#source = source;
    this.#options = options;
  }

  /**
   * Long-polls the next page for the standby at `host`, as JSON.
   * @param after the `next` cursor of the previous page.
   */
  async page(after: string | null, waitMs: number, host: string, release: Release | null): Promise<Result<string>> {
    const { readable, standbys } = this.#options;
    const before = readable();
    if (!before.ok) return before;
    standbys?.recordPoll(host, release);
    if (this.#source.isCurrent(after)) {
      const change = this.#source.changed(waitMs);
      await (standbys?.waits(host, change) ?? change);
    }
    return await this.pageNow(after);
  }

  /** The next page without a wait, for a backup. */
  async pageNow(after: string | null): Promise<Result<string>> {
    return mapResult(this.#options.readable(), () => JSON.stringify(this.#source.page(after)));
  }

  /** Writes pages of a copy. */
  async take(body: ReadableStream): Promise<Result<null>> {
    const received = await receiveJson(body, { maxBytes: Number.POSITIVE_INFINITY, time: this.#options.time });
    if (!received.ok) return received;
    const read = takenPagesSchema.safeParse(received.value, FIRST_ISSUE_ONLY);
    if (!read.success) return refuse('malformed-body', 'the body does not contain snapshot pages');
    try {
      return this.#options.write(read.data);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      return refuse('internal', `the copy could not be written, and is unchanged: ${reason}`);
    }
  }

  /** Forgets a decommissioned standby. */
  async forget(host: string): Promise<Result<null>> {
    const isKnown = this.#options.standbys?.forget(host) === true;
    return isKnown ? done(null) : refuse('not-found', `no standby at ${host} has asked for a copy of this cluster`);
  }
}
