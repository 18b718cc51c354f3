/** The API's long polls. Each ends as soon as its token is revoked or expires. */
import { AccessTokens } from './access-tokens.ts';
import type { Time } from './clock.ts';
import { done, type Result, refuse } from './result.ts';
import type { Sql } from './sql.ts';
import { Waiters } from './waiters.ts';

/** One more poll ends the oldest early. */
const MAX_POLLS = 64;
const TOPIC = 'changed';

export class LongPolls {
  readonly #waiters: Waiters;
  readonly #time: Time;
  readonly #tokens: AccessTokens;

  constructor(sql: Sql, time: Time) {
    this.#waiters = new Waiters(MAX_POLLS, time);
    this.#time = time;
    this.#tokens = new AccessTokens(sql);
  }

  /** Call it when events, operations or tokens have changed. */
  wake(): void {
    this.#waiters.wake(TOPIC);
  }

  /**
   * Reads again after each change, until the value is final or the time is up.
   * @param tokenId undefined for the administrator and for nodes.
   */
  async poll<T>(
    waitMs: number,
    tokenId: string | undefined,
    read: () => T,
    isFinal: (value: T) => boolean,
  ): Promise<Result<T>> {
    const until = this.#time.elapsed() + waitMs;
    for (let woken = true; ;) {
      const validMs =
        tokenId === undefined ? Number.POSITIVE_INFINITY : this.#tokens.validForMs(tokenId, this.#time.now());
      if (validMs === 0) return refuse('unauthorized', 'the token was revoked or has expired');
      const value = read();
      const leftMs = until - this.#time.elapsed();
      if (isFinal(value) || leftMs <= 0 || !woken) return done(value);
      woken = await this.#waiters.wait(TOPIC, Math.min(leftMs, validMs));
    }
  }
}
