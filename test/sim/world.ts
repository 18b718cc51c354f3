/**
 * The simulated world: true time, the event queue, the random generator and the referee.
 *
 * Hosts and the coordinator read only their own clocks. The referee alone uses true time.
 */
import { runMicrotasks } from './microtasks.ts';
import { OwnershipReferee } from './ownership.ts';
import type { Rack } from './power/rack.ts';
import { PRODUCT, type Product } from './product.ts';
import { Random } from './random.ts';
import { Referee, Violation } from './referee.ts';
import { StartOrder } from './start-order.ts';

interface Scheduled {
  readonly at: number;
  readonly order: number;
  readonly act: () => void;
}

/** Lines of the timeline that are kept for the report. */
const TIMELINE_LINES = 400;

export interface WorldOptions {
  readonly seed: number;
  /** Keep a timeline; costs time, so it is done only to explain a seed that failed. */
  readonly record?: boolean;
  /** The decision code under test. Default: the product's own. */
  readonly product?: Product;
}

export class World {
  readonly seed: number;
  readonly random: Random;
  readonly product: Product;
  readonly referee: Referee;
  readonly startOrder = new StartOrder(this);
  readonly ownership = new OwnershipReferee(this);
  readonly counts = new Map<string, number>();
  readonly #timeline: string[] | undefined;
  readonly #heap: Scheduled[] = [];
  #order = 0;
  #ids = 0;
  #violation: Violation | undefined;
  /** Only in a cluster with power fencing. */
  rack: Rack | undefined;
  /** True time, ms. */
  now = 0;
  /** No more faults: everything heals. */
  quiet = false;
  /** By group, the epoch that last lived on promises. */
  readonly continued = new Map<string, number>();

  constructor({ seed, record = false, product = PRODUCT }: WorldOptions) {
    this.seed = seed;
    this.random = new Random(seed);
    this.product = product;
    this.#timeline = record ? [] : undefined;
    this.referee = new Referee(this);
  }

  after(ms: number, act: () => void): void {
    const heap = this.#heap;
    const at = this.now + Math.max(0, ms);
    const order = this.#order++;
    const entry = { at, order, act };
    let index = heap.push(entry) - 1;
    while (index > 0) {
      const above = (index - 1) >> 1;
      const parent = heap[above];
      // at equal times, the entry scheduled later never comes first
      if (parent === undefined || parent.at <= at) break;
      heap[index] = parent;
      index = above;
    }
    heap[index] = entry;
  }

  /** The time of the next event; infinite if there is none. */
  get nextAt(): number {
    return this.#heap[0]?.at ?? Number.POSITIVE_INFINITY;
  }

  /** Runs all events that are due by `until`. @throws Violation. */
  run(until: number): void {
    this.#settle();
    for (;;) {
      const first = this.#heap[0];
      if (first === undefined || first.at > until) break;
      this.#removeFirst();
      this.now = first.at;
      first.act();
      this.#settle();
    }
    this.now = until;
  }

  /** Completes the asynchronous work that an event has triggered before the next event runs. */
  #settle(): void {
    runMicrotasks();
    this.ownership.check();
    if (this.#violation !== undefined) throw this.#violation;
  }

  /** Records a violation, which ends the run even if the error is caught. @returns the error to throw. */
  violated(text: string): Violation {
    this.#violation ??= new Violation(text);
    return this.#violation;
  }

  /** A unique id. */
  newId(): string {
    this.#ids += 1;
    return String(this.#ids);
  }

  /** Counts a situation: a storm that never exercises the protocol proves nothing. */
  count(counter: string, times = 1): void {
    this.counts.set(counter, (this.counts.get(counter) ?? 0) + times);
  }

  note(source: string, text: () => string): void {
    if (this.#timeline === undefined) return;
    this.#timeline.push(`${(this.now / 1_000).toFixed(3).padStart(9)} ${source.padEnd(11)} ${text()}`);
    if (this.#timeline.length > TIMELINE_LINES) this.#timeline.shift();
  }

  get timeline(): string {
    return (this.#timeline ?? []).join('\n');
  }

  #removeFirst(): void {
    const heap = this.#heap;
    const last = heap.pop();
    if (last === undefined || heap.length === 0) return;
    let index = 0;
    for (;;) {
      let child = 2 * index + 1;
      const left = heap[child];
      if (left === undefined) break;
      const right = heap[child + 1];
      let best = left;
      if (right !== undefined && sooner(right, left)) {
        best = right;
        child += 1;
      }
      if (!sooner(best, last)) break;
      heap[index] = best;
      index = child;
    }
    heap[index] = last;
  }
}

function sooner(a: Scheduled, b: Scheduled): boolean {
  return a.at < b.at || (a.at === b.at && a.order < b.order);
}

/**
 * A timer that can be reset cheaply. An event scheduled for an earlier time stays in the queue and only checks the
 * deadline again, because most deadlines move before they are due.
 */
export class Timer {
  readonly #world: World;
  readonly #act: () => void;
  #wanted = Number.POSITIVE_INFINITY;
  #next = Number.POSITIVE_INFINITY;

  constructor(world: World, act: () => void) {
    this.#world = world;
    this.#act = act;
  }

  /** @param at true time; infinite cancels the timer. */
  set(at: number): void {
    this.#wanted = at;
    if (at < this.#next) this.#schedule(at);
  }

  get isSet(): boolean {
    return this.#wanted !== Number.POSITIVE_INFINITY;
  }

  #schedule(at: number): void {
    this.#next = at;
    this.#world.after(at - this.#world.now, () => this.#fire(at));
  }

  #fire(at: number): void {
    if (at !== this.#next) return;
    this.#next = Number.POSITIVE_INFINITY;
    if (this.#world.now < this.#wanted) {
      if (this.isSet) this.#schedule(this.#wanted);
      return;
    }
    this.#wanted = Number.POSITIVE_INFINITY;
    this.#act();
  }
}
