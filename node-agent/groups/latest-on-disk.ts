/** A value that is kept on disk: one write at a time, of what the value is when the write begins. */
import { textOf } from '../system/index.ts';

export interface LatestOnDiskOptions<T> {
  readonly latest: () => T;
  readonly write: (value: T) => Promise<void>;
  readonly onNotWritable: (error: unknown) => void;
}

export class LatestOnDisk<T> {
  readonly #options: LatestOnDiskOptions<T>;
  #stored: T;
  /** What the write under way will store. */
  #writing: { readonly value: T } | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** The write that has not begun yet; it serves all who ask meanwhile. */
  #next: Promise<string | undefined> | undefined;

  constructor(stored: T, options: LatestOnDiskOptions<T>) {
    this.#stored = stored;
    this.#options = options;
  }

  get stored(): T {
    return this.#stored;
  }

  /** This was read from the disk. */
  found(value: T): void {
    this.#stored = value;
  }

  /** Never rejects. @returns why the latest value is not on disk; undefined: it is. */
  save(): Promise<string | undefined> {
    if (this.#next !== undefined) return this.#next;
    this.#next = this.#last.then(() => this.#write());
    this.#last = this.#next;
    return this.#next;
  }

  /** As `save`, but writes only if the condition does not hold for what is on disk, or on its way there. */
  async ensure(holds: (value: T) => boolean): Promise<string | undefined> {
    if (holds(this.#stored) && (this.#writing === undefined || holds(this.#writing.value))) return undefined;
    return (await this.save()) ?? (holds(this.#stored) ? undefined : 'it was changed meanwhile');
  }

  async #write(): Promise<string | undefined> {
    const { latest, write, onNotWritable } = this.#options;
    this.#next = undefined;
    try {
      const value = latest();
      this.#writing = { value };
      if (JSON.stringify(value) !== JSON.stringify(this.#stored)) await write(value);
      this.#stored = value;
      return undefined;
    } catch (error) {
      onNotWritable(error);
      return textOf(error);
    } finally {
      this.#writing = undefined;
    }
  }
}
