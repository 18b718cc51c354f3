/** The other machines on the segment of an address: announcements to them, and probes for a conflict. */

import { ANNOUNCE_AFTER_MS, ANNOUNCE_EVERY_MS, CONFLICT_FRESH_MS, CONFLICT_PROBE_MS } from '../../../schemas/limits.ts';
import { textOf } from '../../system/index.ts';
import type { ResourceContext } from '../resource.ts';
import type { NoPlace, Place } from './place.ts';

export class Neighbours {
  readonly #address: string;
  readonly #context: Pick<ResourceContext, 'announcer' | 'addresses' | 'log'>;
  #timer: NodeJS.Timeout | undefined;
  #ahead: { readonly interface: string; readonly askedMs: number; readonly free: Promise<boolean> } | undefined;

  constructor(address: string, context: Pick<ResourceContext, 'announcer' | 'addresses' | 'log'>) {
    this.#address = address;
    this.#context = context;
  }

  /**
   * Probes for an address conflict in advance, while this node waits for the lease. Only a recent "free" result is
   * reused. Any other result is probed again, because the previous owner may still have replied.
   */
  probeAhead(place: Place | NoPlace): void {
    if ('problem' in place || !place.neighbours) return;
    const free = this.#probe(place.interface).then(
      ({ taken }) => !taken,
      () => false,
    );
    this.#ahead = { interface: place.interface, askedMs: performance.now(), free };
  }

  /** @returns a message that names the host with the address; undefined if it is free or there are no neighbours. */
  async findConflict(place: Place | NoPlace): Promise<string | undefined> {
    if ('problem' in place || !place.neighbours) return undefined;
    const { interface: interfaceName } = place;
    const ahead = this.#ahead;
    this.#ahead = undefined;
    const isFresh = ahead?.interface === interfaceName && performance.now() - ahead.askedMs <= CONFLICT_FRESH_MS;
    if (isFresh && (await ahead.free)) return undefined;
    const reply = await this.#probe(interfaceName);
    if (!reply.taken) return undefined;
    const { mac } = reply;
    const known = await this.#context.addresses.addressesOf(mac, interfaceName).catch(() => []);
    const other = known.find((one) => one !== this.#address);
    const who = other === undefined ? mac : `${mac}, which is ${other}`;
    return `${this.#address} is in use on the segment of ${interfaceName} by ${who}`;
  }

  #probe(interfaceName: string) {
    return this.#context.announcer.probe(interfaceName, this.#address, CONFLICT_PROBE_MS);
  }

  /** Announces the address now, and restarts the schedule of repeats. */
  beginAnnouncing(place: () => Place | undefined): void {
    this.endAnnouncing();
    this.#announce(0, place);
  }

  endAnnouncing(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  /** Announcement number n; each one sets the timer of the next. */
  #announce(n: number, currentPlace: () => Place | undefined): void {
    const place = currentPlace();
    if (place === undefined) return;
    const at = ANNOUNCE_AFTER_MS[n] ?? 0;
    const next = ANNOUNCE_AFTER_MS[n + 1];
    this.#timer = setTimeout(
      () => this.#announce(n + 1, currentPlace),
      next === undefined ? ANNOUNCE_EVERY_MS : next - at,
    );
    this.#timer.unref();
    if (!place.neighbours) return;
    this.#context.announcer.announce(place.interface, this.#address).catch((error: unknown) => {
      this.#context.log.warn(`${this.#address} could not be announced on ${place.interface}: ${textOf(error)}`);
    });
  }
}
