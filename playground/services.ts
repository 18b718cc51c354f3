/** The manually injected state of a machine's services, and its watchers. */
export class Services {
  /** Names of resources that fail to start here, and texts of unmet conditions. */
  readonly broken = new Set<string>();
  /** Resources that run here without a lease. */
  readonly everywhere = new Set<string>();
  readonly #watchers = new Set<{ readonly name: string; readonly changed: () => void }>();

  /** @returns a function that stops watching. */
  watch(name: string, changed: () => void): () => void {
    const watcher = { name, changed };
    this.#watchers.add(watcher);
    return () => this.#watchers.delete(watcher);
  }

  notify(name: string): void {
    for (const watcher of [...this.#watchers]) if (watcher.name === name) watcher.changed();
  }
}
