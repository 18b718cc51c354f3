/**
 * The coordinator's disk: the product's own tables on Node's SQLite. A write takes time, may fail, and may be lost with
 * its writer. The data may be restored from an older snapshot.
 */
import { isDeepStrictEqual } from 'node:util';
import type { CopyPage } from '../../schemas/api/copy.ts';
import type { Config } from '../../schemas/document/config.ts';
import { CopySource } from '../../worker/cluster/copy/source.ts';
import type { EngineDeps } from '../../worker/cluster/engine.ts';
import type { Database } from '../../worker/cluster/sql.ts';
import { type Change, ClusterStorage } from '../../worker/cluster/storage.ts';
import { newDatabase, store } from '../../worker/cluster/testing/storage.ts';
import type { Durable } from '../../worker/decide/index.ts';
import type { World } from './world.ts';

/** The number of snapshots kept for restores. */
const MAX_SNAPSHOTS = 64;

/** A stand-in for a document's text that can be read back without the document parser. */
export const textOf = (config: Config | null) => JSON.stringify(config);

/** Compares documents as they are stored. */
export const isSameConfig = (a: Config | null, b: Config | null) =>
  isDeepStrictEqual(JSON.parse(textOf(a)), JSON.parse(textOf(b)));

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
  /** Messages to send once the write is on disk. */
  readonly messages: (() => void)[];
}

export class CoordinatorDisk {
  readonly #world: World;
  #database = newDatabase();
  #rows = new ClusterStorage(this.#database);
  #durable: Durable | undefined;
  #snapshots: { readonly at: number; readonly durable: Durable }[] = [];
  #writer: Writer | undefined;
  #writing: Write[] = [];
  #lastWriteAt = 0;
  slowMs = 0;
  /** The next write fails, and the writer cannot know whether it was stored. */
  failsNext = false;
  /** Called with the number of rows that each write has changed, excluding indexes. */
  onRows: ((rows: number) => void) | undefined;

  /** Creates an empty disk. */
  constructor(world: World) {
    this.#world = world;
  }

  /** For the Durable Object's reads and writes that bypass the engine. */
  get database(): Database {
    return this.#database;
  }

  /** The last stored state. */
  get durable(): Durable | undefined {
    return this.#durable;
  }

  get rows(): ClusterStorage {
    return this.#rows;
  }

  /** True if no write is in flight, so the tables match the engine's state. */
  get isSettled(): boolean {
    return this.#writing.length === 0;
  }

  /** Replaces the disk's contents with this cluster. */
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

  /** Makes this instance the only writer. @returns the stored state. */
  open(writer: Writer): Durable {
    this.#writer = writer;
    const opened = this.#rows.open();
    if (opened.kind !== 'open') throw new Error(`the coordinator finds its data ${opened.kind}`);
    return opened.durable;
  }

  heldAt(): number | undefined {
    return this.#rows.heldAt();
  }

  /** Completes all writes in flight. */
  flush(): void {
    for (const write of this.#writing) this.#end(write);
  }

  /** The writer has ended: a random prefix of its pending writes is stored. */
  close(): void {
    for (const { by, change } of this.#writing) {
      if (this.#world.random.chance(0.5)) break;
      if (by === this.#writer) this.#store(change);
    }
    this.#writing = [];
    this.#writer = undefined;
  }

  /** Restores an older snapshot; later writes are lost. @returns the snapshot's time. */
  restore(agoMs: number): number | undefined {
    // data from before an adoption is not a snapshot of this cluster
    const snapshots = this.#snapshots.filter(({ durable }) => durable.history === this.durable?.history);
    const older = snapshots.findLast(({ at }) => at <= this.#world.now - agoMs) ?? snapshots[0];
    if (older === undefined) return undefined;
    this.fill(older.durable);
    this.#snapshots = this.#snapshots.filter(({ at }) => at <= older.at);
    return older.at;
  }

  /** The storage interface for this instance's engine. */
  storageFor(by: Writer): EngineDeps['storage'] {
    return { transaction: (body) => body(), save: (change) => this.#begin({ by, change, messages: [] }) };
  }

  /** The output gate: a message is sent once all earlier writes of its sender are on disk. */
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
    // writes complete in order
    const takesMs = random.between(1, 8) + (this.slowMs === 0 ? 0 : this.slowMs * random.next());
    this.#lastWriteAt = Math.max(this.#lastWriteAt, now + takesMs);
    this.#world.after(this.#lastWriteAt - now, () => this.#end(write));
  }

  #end(write: Write): void {
    const { by, change, messages } = write;
    if (by.ended || !this.#writing.includes(write)) return;
    const isStale = by !== this.#writer;
    // C5: a replaced instance learns of its replacement when its write fails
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
    // a snapshot has one revision, and a trial needs two
    if (after.fallback === undefined) this.#snapshots.push({ at: this.#world.now, durable: after });
    if (this.#snapshots.length > MAX_SNAPSHOTS) this.#snapshots.shift();
    if (after.groups === groups) return;
    for (const { name, id = name, lease } of Object.values(after.groups))
      if (lease !== null) this.#world.referee.granted(id, lease.epoch, lease.owner);
  }
}
