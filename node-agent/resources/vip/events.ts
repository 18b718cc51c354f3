import type { Addresses } from '../../system/index.ts';

export type AddressEvent = Parameters<Parameters<Addresses['watch']>[0]['notify']>[0];

interface Options {
  readonly addresses: Pick<Addresses, 'watch'>;
  readonly address: string;
  /** It is to be here, so its events count also while nobody watches. */
  readonly isOwned: () => boolean;
  /** Where it is expected. */
  readonly interface: () => string;
  readonly index: () => number | undefined;
  /** @returns what the event means to those who watch; undefined: nothing yet. */
  readonly meaning: (event: AddressEvent, prefixLength: number | undefined) => string | undefined;
}

/** What the kernel tells of one address, for the resource and for those who watch it. */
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

  /** Begins or ends to listen, by whether anybody wants to know. */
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
        if (what !== undefined) this.tell(what);
      },
    });
  }

  tell(what: string): void {
    for (const watcher of [...this.#watchers]) watcher(what);
  }
}
