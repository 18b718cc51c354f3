/**
 * The coordinator's disk: the product's own tables on Node's SQLite. A write takes its time, may fail, and may be lost with whoever wrote it;
 * the data may be put back to an older copy.
 */
import type { CopyPage } from '../../schemas/api/copy.ts';
import type { Config } from '../../schemas/document/config.ts';
import { CopySource } from '../../worker/cluster/copy/source.ts';
import type { Surroundings } from '../../worker/cluster/engine.ts';
import type { Database } from '../../worker/cluster/sql.ts';
import { type Change, ClusterStorage } from '../../worker/cluster/storage.ts';
import { newDatabase, store } from '../../worker/cluster/testing/storage.ts';
import type { Durable } from '../../worker/decide/index.ts';
import type { World } from './world.ts';

/** Copies of the data that a restore may go back to. */
const COPIES = 64;

/** Stands for the text of a document: what reads it again needs no parser. */
export const textOf = (config: Config | null) => JSON.stringify(config);

export class StorageError extends Error {}

/** One instance of the coordinator. */
export interface Writer {
  readonly ended: boolean;
  /** A write failed, or another instance has the disk by now. */
  fails(): void;
}

interface Write {
  readonly by: Writer;
  readonly change: Change;
  /** What leaves when it is on disk. */
  readonly messages: (() => void)[];
}

export class CoordinatorDisk {
  readonly #world: World;
  #database = newDatabase();
  #rows = new ClusterStorage(this.#database);
  #durable: Durable | undefined;
  #copies: { readonly at: number; readonly durable: Durable }[] = [];
  #writer: Writer | undefined;
  #writing: Write[] = [];
  #lastWriteAt = 0;
  slowMs = 0;
  /** The next write fails, and nobody knows whether it is there. */
  failsNext = false;
  /** Told how many rows each write has changed, without those of indexes. */
  onRows: ((rows: number) => void) | undefined;

  /** An empty one. */
  constructor(world: World) {
    this.#world = world;
  }

  /** For what the Durable Object reads and writes past the engine. */
  get database(): Database {
    return this.#database;
  }

  /** As it was last stored. */
  get durable(): Durable | undefined {
    return this.#durable;
  }

  get rows(): ClusterStorage {
    return this.#rows;
  }

  /** No write is under way, so the tables are as the engine has them. */
  get isSettled(): boolean {
    return this.#writing.length === 0;
  }

  /** Puts this cluster in the place of whatever is there. */
  fill(durable: Durable): void {
    this.#durable = durable;
    this.#database = newDatabase();
    this.#rows = store(durable, 0, this.#database, textOf(durable.config));
  }

  /** All rows, as a backup or a standby reads them. */
  pages(): CopyPage[] {
    const source = new CopySource(this.#database);
    const pages = [source.page(null)];
    for (let last = pages[0]; last?.whole === false; last = pages.at(-1)) pages.push(source.page(last.next));
    return pages;
  }

  /** Only this one writes from now on. @returns what it finds. */
  open(writer: Writer): Durable {
    this.#writer = writer;
    const opened = this.#rows.open();
    if (opened.kind !== 'open') throw new Error(`the coordinator finds its data ${opened.kind}`);
    return opened.durable;
  }

  heldAt(): number | undefined {
    return this.#rows.heldAt();
  }

  /** Every write that is under way ends now. */
  flush(): void {
    for (const write of this.#writing) this.#end(write);
  }

  /** The writer is gone: the first of what it was writing are there, the others not. */
  close(): void {
    for (const { by, change } of this.#writing) {
      if (this.#world.random.chance(0.5)) break;
      if (by === this.#writer) this.#store(change);
    }
    this.#writing = [];
    this.#writer = undefined;
  }

  /** Data from before: what was written since is lost. @returns of which time it is. */
  restore(agoMs: number): number | undefined {
    // what a coordinator had before it adopted the cluster is no copy of this cluster's data
    const copies = this.#copies.filter(({ durable }) => durable.history === this.durable?.history);
    const older = copies.findLast(({ at }) => at <= this.#world.now - agoMs) ?? copies[0];
    if (older === undefined) return undefined;
    this.fill(older.durable);
    this.#copies = this.#copies.filter(({ at }) => at <= older.at);
    return older.at;
  }

  /** As the engine of this instance sees the disk. */
  storageFor(by: Writer): Surroundings['storage'] {
    return { transaction: (body) => body(), save: (change) => this.#begin({ by, change, messages: [] }) };
  }

  /** The output gate: a message leaves when all that its sender has written before is on disk. */
  gate(sender: Writer, message: () => void): void {
    const gated = !this.#world.product.without.has('output-gate');
    const write = gated ? this.#writing.findLast(({ by }) => by === sender) : undefined;
    if (write === undefined) message();
    else write.messages.push(message);
  }

  #begin(write: Write): void {
    const { random, now } = this.#world;
    this.#writing.push(write);
    if (this.failsNext && write.by === this.#writer && random.chance(0.5)) {
      this.failsNext = false;
      throw new StorageError('disk I/O error');
    }
    // in the order in which they were begun
    const takesMs = random.between(1, 8) + (this.slowMs === 0 ? 0 : this.slowMs * random.next());
    this.#lastWriteAt = Math.max(this.#lastWriteAt, now + takesMs);
    this.#world.after(this.#lastWriteAt - now, () => this.#end(write));
  }

  #end(write: Write): void {
    const { by, change, messages } = write;
    if (by.ended || !this.#writing.includes(write)) return;
    const isStale = by !== this.#writer;
    // C5: what was replaced writes nothing, and finds out by that
    if (isStale ? !this.#world.product.without.has('one-instance') : this.failsNext) {
      if (!isStale) this.failsNext = false;
      by.fails();
      return;
    }
    this.#writing = this.#writing.filter((other) => other !== write);
    if (!isStale) this.#store(change);
    for (const message of messages) message();
  }

  #changedRows(): number {
    return this.#database.sql.exec<{ n: number }>('SELECT total_changes() AS n').one().n;
  }

  #store(change: Change): void {
    const before = this.onRows === undefined ? 0 : this.#changedRows();
    this.#rows.save(change);
    this.onRows?.(this.#changedRows() - before);
    const { after } = change;
    if (after === this.#durable) return;
    const { groups } = this.#durable ?? {};
    this.#world.startOrder.stored(this.#durable, after);
    this.#durable = after;
    // a copy has one revision, and a trial needs two
    if (after.fallback === undefined) this.#copies.push({ at: this.#world.now, durable: after });
    if (this.#copies.length > COPIES) this.#copies.shift();
    if (after.groups === groups) return;
    for (const { name, id = name, lease } of Object.values(after.groups))
      if (lease !== null) this.#world.referee.granted(id, lease.epoch, lease.owner);
  }
}
