import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/**
 * The resources whose disk a forced stop has detached; they have to be taken down and up again. DRBD shows a broken disk in the same way, and
 * that one stays detached. The marks are files below /run: like the kernel's state they outlive the agent, and not a reboot.
 */
export class DetachMarks {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  has(name: string): boolean {
    return existsSync(this.#path(name));
  }

  add(name: string): void {
    mkdirSync(this.#directory, { recursive: true });
    writeFileSync(this.#path(name), '');
  }

  delete(name: string): void {
    rmSync(this.#path(name), { force: true });
  }

  #path(name: string): string {
    return join(this.#directory, `${encodeURIComponent(name)}.detached`);
  }
}
