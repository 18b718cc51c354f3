import type { Addresses } from '../../system/index.ts';

export type AddressEvent = Parameters<Parameters<Addresses['watch']>[0]['notify']>[0];

interface Options {
  readonly addresses: Pick<Addresses, 'watch'>;
  readonly address: string;
  /** True while this node owns the address. Its events are then handled even without watchers. */
  readonly isOwned: () => boolean;
  /** The interface on which the address is expected. */
  readonly interface: () => string;
  readonly index: () => number | undefined;
  /** @returns the description of the event for watchers; undefined if they need not be notified yet. */
  readonly meaning: (event: AddressEvent, prefixLength: number | undefined) => string | undefined;
}

/** The kernel's events for one address, delivered to the resource and its watchers. */
export class AddressEvents {
  readonly #options: Options;
  readonly #watchers = new Set<(what: string) => void>();
  #end: (() => void) | undefined;

  constructor(options: Options) {
    this.#options = options;
  }

  watch(changed: (what: string) => void, should: 'run' | 'be down'): () => void {
    const { addresses, address } = this.#options;
    if (should === 'be down')
      return addresses.watch({
        address,
        interface: '',
        notify: (event) => {
          if (event === 'lost') changed('address events may have been missed');
        },
        present: (name) => changed(`${address} is on ${name}`),
      });
    const watcher = (what: string) => changed(what);
    this.#watchers.add(watcher);
    this.listen();
    return () => {
      this.#watchers.delete(watcher);
      this.listen();
    };
  }

  /** Subscribes while the address is owned or watched, and unsubscribes otherwise. */
  listen(): void {
    const { addresses, address, isOwned, meaning, ...where } = this.#options;
    if (!isOwned() && this.#watchers.size === 0) {
      this.#end?.();
      this.#end = undefined;
      return;
    }
    this.#end ??= addresses.watch({
      address,
      get interface() {
        return where.interface();
      },
      get index() {
        return where.index();
      },
      notify: (event, prefixLength) => {
        const what = meaning(event, prefixLength);
        if (what !== undefined) this.emit(what);
      },
    });
  }

  emit(what: string): void {
    for (const watcher of [...this.#watchers]) watcher(what);
  }
}
