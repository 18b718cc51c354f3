/**
 * The URL at which nodes are to reach this coordinator. It belongs to the coordinator and not to the cluster's data,
 * so it is stored outside the tables, where neither a standby nor a backup copies it.
 */
import { termOf } from '../../schemas/wire/recovery-snapshot.ts';
import type { NodeMove, UrlOrder, UrlProgress, UrlStatus } from '../../schemas/wire/url-order.ts';
import type { Durable } from '../decide/index.ts';

const KEY = 'url-order';

interface Stored extends UrlOrder {
  /** By the coordinator's clock. A node that joins later keeps the URL with which it joined. */
  readonly at: number;
  /** An order expires when the cluster is recreated or adopted. */
  readonly history: string;
  readonly era: number;
}

export class UrlOrders {
  readonly #kv: SyncKvStorage;
  /** Undefined: not read yet. */
  #stored: Stored | null | undefined;
  /** By node, from its newest report to this instance; undefined for an agent that is too old. */
  readonly #statuses = new Map<string, UrlStatus | undefined>();

  constructor(kv: SyncKvStorage) {
    this.#kv = kv;
  }

  issue({ history, generation }: Durable, url: string, now: number): void {
    // the time keeps numbers rising across a restore; the earlier numbers do so when the clock steps back
    const before = [...this.#statuses.values()].map((status) => status?.done ?? 0);
    const number = Math.max(Math.floor(now), ...[this.#read()?.number ?? 0, ...before].map((one) => one + 1));
    this.#stored = { number, url, at: now, history, era: termOf(generation) };
    this.#kv.put(KEY, this.#stored);
  }

  /** Records the node's progress. @returns the order that the node has yet to apply. */
  next(durable: Durable, node: string, status: UrlStatus | undefined): UrlOrder | undefined {
    this.#statuses.set(node, status);
    const order = this.#activeOrder(durable);
    if (order === undefined || (status?.done ?? 0) >= order.number) return undefined;
    return concerns(order, durable.nodes[node]) ? { number: order.number, url: order.url } : undefined;
  }

  progress(durable: Durable): Omit<UrlProgress, 'schema'> {
    const order = this.#activeOrder(durable);
    if (order === undefined) return { url: null, nodes: {} };
    const names = Object.keys(durable.nodes).filter((name) => concerns(order, durable.nodes[name]));
    return { url: order.url, nodes: Object.fromEntries(names.map((name) => [name, this.#moveOf(name, order)])) };
  }

  #moveOf(node: string, { number }: UrlOrder): NodeMove {
    if (!this.#statuses.has(node)) return { state: 'waiting' };
    const status = this.#statuses.get(node);
    if (status === undefined) return { state: 'too-old' };
    if (status.done === number) return { state: 'moved' };
    if (status.done > number)
      return { state: 'stays', problem: 'it has applied a later URL change; run the command again' };
    return status.failed?.number === number ? { state: 'stays', problem: status.failed.problem } : { state: 'waiting' };
  }

  #activeOrder({ history, generation }: Durable): Stored | undefined {
    const order = this.#read();
    return order?.history === history && order.era === termOf(generation) ? order : undefined;
  }

  #read(): Stored | null {
    if (this.#stored === undefined) this.#stored = this.#kv.get<Stored>(KEY) ?? null;
    return this.#stored;
  }
}

function concerns({ at }: Stored, node: Durable['nodes'][string] | undefined): boolean {
  return node !== undefined && !node.removed && node.joinedAt <= at;
}
