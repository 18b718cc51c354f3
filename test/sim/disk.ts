/** A host's disk, which survives agent crashes and power loss. node-agent/state/state-file.ts writes to it. */
import { type Disk, type Epochs, epochsIn } from '../../node-agent/state/index.ts';
import { FileWriteError } from '../../node-agent/system/index.ts';
import type { Process } from './process.ts';

const FULL = Object.assign(new Error('no space left on device'), { code: 'ENOSPC' });

export class HostDisk {
  #files = new Map<string, string>();
  #epochs: { readonly text: string | undefined; readonly epochs: Epochs['epochs'] } = { text: '', epochs: {} };

  read(path: string): string | undefined {
    return this.#files.get(path);
  }

  write(path: string, text: string): void {
    this.#files.set(path, text);
  }

  remove(path: string): void {
    this.#files.delete(path);
  }

  /** A snapshot of the disk. */
  copy(): HostDisk {
    const copy = new HostDisk();
    copy.#files = new Map(this.#files);
    return copy;
  }

  /** Replaces the contents, to simulate a lost or rolled-back disk. */
  restoreFrom(other: HostDisk): void {
    this.#files = new Map(other.#files);
  }

  /** The group's highest stored epoch. */
  epochOf(group: string): number {
    const text = this.#files.get('epochs.json');
    if (text !== this.#epochs.text)
      this.#epochs = { text, epochs: text === undefined ? {} : (epochsIn(text)?.epochs ?? {}) };
    return this.#epochs.epochs[group] ?? 0;
  }
}

interface DiskFaults {
  /** The maximum duration of a write. */
  readonly persistMs: number;
  /** The disk is full: writes fail, removals succeed. */
  readonly diskFails: boolean;
}

/** The disk as one process sees it. */
export class ProcessDisk implements Disk {
  readonly #disk: HostDisk;
  readonly #process: Process;
  readonly #faults: DiskFaults;
  readonly #writing = new Set<() => void>();

  constructor(disk: HostDisk, process: Process, faults: DiskFaults) {
    this.#disk = disk;
    this.#process = process;
    this.#faults = faults;
  }

  read(path: string): Promise<string | undefined> {
    return this.#process.answer(() => this.#disk.read(path));
  }

  write(path: string, text: string): Promise<void> {
    const store = () => this.#disk.write(path, text);
    this.#writing.add(store);
    return new Promise((resolve, reject) =>
      this.#process.later(this.#process.random.between(1, this.#faults.persistMs), () => {
        this.#writing.delete(store);
        if (this.#faults.diskFails) return reject(new FileWriteError(path, FULL));
        store();
        resolve();
      }),
    );
  }

  /** The process has ended: each pending write may or may not be stored. */
  abandon(): void {
    for (const store of this.#writing) if (this.#process.random.chance(0.5)) store();
    this.#writing.clear();
  }
}
