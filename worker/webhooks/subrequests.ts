/**
 * Keeps the requests to receivers within Cloudflare's limits for one invocation. Beyond the subrequest limit, fetch
 * throws. Beyond the connection limit, it waits while its timeout runs. Both would count as failures of the receiver.
 */
import { MAX_WEBHOOKS } from '../../schemas/api/webhook.ts';

/** `first`: the webhook was idle. `backlog`: the notice was queued behind another. `retry`: it has failed before. */
export type Priority = 'first' | 'backlog' | 'retry';

interface Limits {
  readonly subrequests: number;
  readonly connections: number;
}

export const UNLIMITED: Limits = { subrequests: Number.POSITIVE_INFINITY, connections: Number.POSITIVE_INFINITY };

interface Ticket {
  readonly priority: Priority;
  readonly start: () => void;
}

export class Subrequests {
  readonly #limits: Limits;
  readonly #onExhausted: () => void;
  readonly #waiting = new Set<Ticket>();
  readonly #open = new Set<Ticket>();
  #used = 0;
  #exhausted = false;

  /** @param onExhausted must cause another invocation. */
  constructor(limits: Limits, onExhausted: () => void) {
    this.#limits = limits;
    this.#onExhausted = onExhausted;
  }

  /** True if requests are waiting for the next invocation. */
  get exhausted(): boolean {
    return this.#exhausted;
  }

  /** Call it when an invocation begins: each one resets a Durable Object's limits, also for work in progress. */
  reset(): void {
    // An open request may not have called fetch yet.
    this.#used = this.#open.size;
    this.#exhausted = false;
    this.#admit();
  }

  /** Calls `request`, which fetches once, as soon as the limits allow it. */
  async run<T>(priority: Priority, request: () => Promise<T>): Promise<T> {
    const { promise: admitted, resolve: start } = Promise.withResolvers<void>();
    const ticket = { priority, start };
    this.#waiting.add(ticket);
    this.#admit();
    await admitted;
    try {
      return await request();
    } finally {
      this.#open.delete(ticket);
      this.#admit();
    }
  }

  #admit(): void {
    const wasExhausted = this.#exhausted;
    const rank = ({ priority }: Ticket) => (priority === 'first' ? 0 : 1);
    for (const ticket of [...this.#waiting].sort((a, b) => rank(a) - rank(b))) {
      if (!this.#hasSubrequest(ticket)) this.#exhausted = true;
      else if (this.#hasConnection(ticket)) {
        this.#waiting.delete(ticket);
        this.#open.add(ticket);
        this.#used += 1;
        ticket.start();
      }
    }
    if (this.#exhausted && !wasExhausted) this.#onExhausted();
  }

  /** One subrequest for each webhook is reserved, so that a new notice need not wait for an alarm. */
  #hasSubrequest({ priority }: Ticket): boolean {
    return this.#used + (priority === 'first' ? 0 : MAX_WEBHOOKS) < this.#limits.subrequests;
  }

  /** Retries get half of the connections, so that unresponsive receivers cannot block the healthy ones. */
  #hasConnection({ priority }: Ticket): boolean {
    const { connections } = this.#limits;
    const retries = [...this.#open].filter((open) => open.priority === 'retry').length;
    return this.#open.size < connections && (priority !== 'retry' || retries < connections / 2);
  }
}
