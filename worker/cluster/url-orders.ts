import { eraOf } from '../../schemas/wire/spare.ts';
import type { NodeMove, UrlOrder, UrlProgress, UrlStanding } from '../../schemas/wire/url-order.ts';
import type { Durable } from '../decide/index.ts';

const KEY = 'url-order';

interface Stored extends UrlOrder {
  /** By the coordinator's clock. A node that joins later keeps the URL with which it joined. */
  readonly at: number;
  /** An order ends when the cluster is made anew or adopted. */
  readonly history: string;
  readonly era: number;
}

export class UrlOrders {
  readonly #kv: SyncKvStorage;
  /** Undefined: not read yet. */
  #stored: Stored | null | undefined;
  /** By node, from its newest report to this instance; undefined for an agent that is too old. */
  readonly #standings = new Map<string, UrlStanding | undefined>();

  constructor(kv: SyncKvStorage) {
    this.#kv = kv;
  }

  give({ history, generation }: Durable, url: string, now: number): void {
    // the time keeps numbers rising across a restore; the others do so when the clock goes back
    const before = [...this.#standings.values()].map((standing) => standing?.done ?? 0);
    const number = Math.max(Math.floor(now), ...[this.#read()?.number ?? 0, ...before].map((one) => one + 1));
    this.#stored = { number, url, at: now, history, era: eraOf(generation) };
    this.#kv.put(KEY, this.#stored);
  }

  /** Notes how the sender stands. @returns the order that it has still to carry out. */
  next(durable: Durable, node: string, standing: UrlStanding | undefined): UrlOrder | undefined {
    this.#standings.set(node, standing);
    const order = this.#inForce(durable);
    if (order === undefined || (standing?.done ?? 0) >= order.number) return undefined;
    return concerns(order, durable.nodes[node]) ? { number: order.number, url: order.url } : undefined;
  }

  progress(durable: Durable): Omit<UrlProgress, 'schema'> {
    const order = this.#inForce(durable);
    if (order === undefined) return { url: null, nodes: {} };
    const names = Object.keys(durable.nodes).filter((name) => concerns(order, durable.nodes[name]));
    return { url: order.url, nodes: Object.fromEntries(names.map((name) => [name, this.#moveOf(name, order)])) };
  }

  #moveOf(node: string, { number }: UrlOrder): NodeMove {
    if (!this.#standings.has(node)) return { state: 'waiting' };
    const standing = this.#standings.get(node);
    if (standing === undefined) return { state: 'too-old' };
    if (standing.done === number) return { state: 'moved' };
    if (standing.done > number)
      return { state: 'stays', problem: 'it has applied a later URL change; run the command again' };
    return standing.failed?.number === number
      ? { state: 'stays', problem: standing.failed.problem }
      : { state: 'waiting' };
  }

  #inForce({ history, generation }: Durable): Stored | undefined {
    const order = this.#read();
    return order?.history === history && order.era === eraOf(generation) ? order : undefined;
  }

  #read(): Stored | null {
    if (this.#stored === undefined) this.#stored = this.#kv.get<Stored>(KEY) ?? null;
    return this.#stored;
  }
}

function concerns({ at }: Stored, node: Durable['nodes'][string] | undefined): boolean {
  return node !== undefined && !node.removed && node.joinedAt <= at;
}
