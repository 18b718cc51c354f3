/** Keeps a value on disk. Writes are serialized, and each stores the value that is current when it begins. */
import { textOf } from '../system/index.ts';

export interface LatestOnDiskOptions<T> {
  readonly latest: () => T;
  readonly write: (value: T) => Promise<void>;
  readonly onNotWritable: (error: unknown) => void;
}

export class LatestOnDisk<T> {
  readonly #options: LatestOnDiskOptions<T>;
  #stored: T;
  /** The value of the write in progress. */
  #writing: { readonly value: T } | undefined;
  #last: Promise<unknown> = Promise.resolve();
  /** The queued write, shared by all callers until it begins. */
  #next: Promise<string | undefined> | undefined;

  constructor(stored: T, options: LatestOnDiskOptions<T>) {
    this.#stored = stored;
    this.#options = options;
  }

  get stored(): T {
    return this.#stored;
  }

  /** Records a value that was read from disk. */
  found(value: T): void {
    this.#stored = value;
  }

  /** Never rejects. @returns the reason if the latest value could not be written. */
  save(): Promise<string | undefined> {
    if (this.#next !== undefined) return this.#next;
    this.#next = this.#last.then(() => this.#write());
    this.#last = this.#next;
    return this.#next;
  }

  /** As `save`, but skips the write if the condition holds for the stored value and for any being written. */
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
