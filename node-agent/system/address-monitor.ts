import { IpMonitor } from './ip-read.ts';
import type { Log } from './log.ts';

/**
 * The metric of every address that belongs to a lease. Agent and guard know these addresses by it, also after a restart. Of two routes to a
 * subnet, the host's own comes first.
 */
export const LEASE_METRIC = 7480;
const LEASED = ` metric ${LEASE_METRIC} `;

/** The index stays the same when an interface is renamed; `ip` goes on printing the old name beside addresses. */
interface Where {
  readonly index: number;
  readonly interface: string;
}

/** True if the flags that `ip` prints show a link that is administratively up and has a carrier. */
export function linkIsUp(flags: readonly string[]): boolean {
  return flags.includes('UP') && !flags.includes('NO-CARRIER');
}

export interface AddressListener {
  readonly interface: string;
  /** Undefined until it is known. */
  readonly index?: number | undefined;
  readonly address: string;
  /**
   * `lost`: events may have been missed, so read the state again. `other deleted`: another address was deleted from the interface, and the route
   * of its subnet with it. `other link`: the link of another interface has changed, which may be the uplink of this one.
   */
  readonly notify: (
    event: 'deleted' | 'other deleted' | 'link up' | 'link down' | 'other link' | 'lost',
    /** The prefix length of the deleted address: an interface may have one address with several lengths. */
    prefixLength?: number | undefined,
  ) => void;
  /** Called when the address appears on any interface, for a listener that expects it to be absent. */
  readonly present?: (interfaceName: string) => void;
}

/** Also matches by name, because the host may have recreated the interface. */
const isAt = (listener: AddressListener, where: Where): boolean =>
  listener.index === where.index || listener.interface === where.interface;

/** Dispatches address and link events from one shared `ip monitor` process. */
export class AddressMonitor {
  readonly #listeners = new Set<AddressListener>();
  /** By address, the listeners that expect it to be absent. */
  readonly #unexpected = new Map<string, Set<AddressListener>>();
  readonly #hostListeners = new Set<() => void>();
  readonly #linkUp = new Map<string, boolean>();
  readonly process: IpMonitor;

  constructor(ip: string, log: Log) {
    this.process = new IpMonitor(ip, ['address', 'link'], log, {
      onLine: (line) => this.#onLine(line),
      onGap: () => {
        this.#notify(() => true, 'lost');
        this.#notifyHostListeners();
      },
    });
  }

  listen(listener: AddressListener): () => void {
    this.#listeners.add(listener);
    const { address, present } = listener;
    if (present !== undefined)
      this.#unexpected.set(address, (this.#unexpected.get(address) ?? new Set()).add(listener));
    this.#updateProcess();
    return () => {
      this.#listeners.delete(listener);
      this.#unexpected.get(address)?.delete(listener);
      if (this.#unexpected.get(address)?.size === 0) this.#unexpected.delete(address);
      this.#updateProcess();
    };
  }

  /** @param changed called for each event of a link, or of an address without a lease. */
  listenToHost(changed: () => void): () => void {
    const listener = () => changed();
    this.#hostListeners.add(listener);
    this.#updateProcess();
    return () => {
      this.#hostListeners.delete(listener);
      this.#updateProcess();
    };
  }

  #updateProcess(): void {
    const isWatched = this.#listeners.size > 0 || this.#hostListeners.size > 0;
    this.process.setRunning(isWatched);
    if (!isWatched) this.#linkUp.clear();
  }

  /** Parses plain text, because the monitor of iproute2 6.1 ignores `-j`. */
  #onLine(line: string): void {
    if (this.#hostListeners.size > 0 && !line.includes(LEASED)) this.#notifyHostListeners();
    const deleted = line.startsWith('Deleted ');
    if (line.includes(': <')) this.#onLink(line, deleted);
    // Each address has a lifetime refresh every second, which looks like an addition. Parse those only if needed.
    else if (deleted || this.#unexpected.size > 0) this.#onAddress(line, deleted);
  }

  #onLink(line: string, deleted: boolean): void {
    const [, index, name, flags = ''] = /^(?:Deleted )?(\d+): ([^\s@:]+)(?:@\S+)?: <([^>]*)>/.exec(line) ?? [];
    const up = !deleted && linkIsUp(flags.split(','));
    if (name === undefined || (this.#linkUp.get(name) ?? true) === up) return;
    this.#linkUp.set(name, up);
    const where = { index: Number(index), interface: name };
    this.#notify((listener) => isAt(listener, where), up ? 'link up' : 'link down');
    this.#notify((listener) => !isAt(listener, where), 'other link');
  }

  #onAddress(line: string, deleted: boolean): void {
    const match = /^(?:Deleted )?(\d+): (\S+)\s+inet6? ([0-9a-fA-F.:]+)(?:\/(\d+))?/.exec(line);
    const [, index, name, address, length] = match ?? [];
    if (name === undefined || address === undefined) return;
    if (!deleted) {
      for (const listener of [...(this.#unexpected.get(address) ?? [])]) listener.present?.(name);
      return;
    }
    const prefixLength = Number(length) || undefined;
    const six = address.includes(':');
    const hadSubnetRoute = prefixLength !== undefined && prefixLength < (six ? 128 : 32);
    for (const listener of [...this.#listeners]) {
      if (!isAt(listener, { index: Number(index), interface: name })) continue;
      if (listener.address === address) listener.notify('deleted', prefixLength);
      else if (hadSubnetRoute && listener.address.includes(':') === six) listener.notify('other deleted');
    }
  }

  #notifyHostListeners(): void {
    for (const listener of [...this.#hostListeners]) listener();
  }

  #notify(matches: (listener: AddressListener) => boolean, what: Parameters<AddressListener['notify']>[0]): void {
    for (const listener of [...this.#listeners]) if (matches(listener)) listener.notify(what);
  }
}
