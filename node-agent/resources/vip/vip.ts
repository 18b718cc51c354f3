import { LINK_GRACE_MS, PREPARE_MS } from '../../../schemas/limits.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { linkNamed, type NetworkInterface } from '../../system/index.ts';
import {
  BaseResource,
  fail,
  failedProbe,
  failure,
  type Holding,
  type Outcome,
  type Probe,
  type ProbeOptions,
  type Refused,
  type Resource,
  type ResourceContext,
  type StartBlocker,
} from '../resource.ts';
import { type AddressEvent, AddressEvents } from './events.ts';
import { Neighbours } from './neighbours.ts';
import {
  choosePlace,
  duplicateFound,
  duplicateOf,
  type Holder,
  holdersOf,
  isDispensable,
  isLeased,
  linkDown,
  linkDownReason,
  misplacedReason,
  mustProvideRoute,
  type NoPlace,
  ownReason,
  type Place,
  parseVipAddress,
  prefixMismatch,
  presentPlace,
  requireLink,
  sameLink,
  type VipAddress,
} from './place.ts';

/** How long a start may reuse the cached list of interfaces. */
const LINK_CACHE_MS = 2 * PREPARE_MS;

/**
 * An address that moves between nodes. It has a finite lifetime, which the guard refreshes, so that the kernel removes it if agent and guard are both gone.
 * It is announced again and again while this node owns it, because switches forget it and others may announce it too.
 */
export class VipResource extends BaseResource<DeclarationOf<'vip'>> implements Resource {
  readonly blockerGraceMs: number;
  readonly #vip: VipAddress;
  /** The name or alternative name that is declared, and what the interface is called now. */
  readonly #named: string | undefined;
  #wanted: string | undefined;
  readonly #context: ResourceContext;
  readonly #events: AddressEvents;
  /** The place that `holdings` last returned. `start` must use it, because the guard holds that place. */
  #planned: Place | NoPlace | undefined;
  /** Where the address is, or was last put. */
  #place: Place | undefined;
  /** Its interface, as it was last seen. */
  #link: NetworkInterface | undefined;
  /** True from a start or a successful monitor until the next stop. */
  #owned = false;
  /** Like `#owned`, but true until the address is verified to be gone. Until then a stop removes duplicates too. */
  #wasOwned = false;
  /** `found`: a duplicate can be removed. `failed`: removing it has failed, so it is only reported. `shape`: the address needs another prefix length. */
  #surplus: 'none' | 'found' | 'failed' | 'shape' = 'none';
  readonly #neighbours: Neighbours;
  /** All interfaces, as they were read for a start. */
  #linkCache: { readonly links: readonly NetworkInterface[]; readonly atMs: number } | undefined;

  private constructor(declaration: DeclarationOf<'vip'>, vip: VipAddress, context: ResourceContext) {
    super(declaration);
    this.blockerGraceMs = declaration.patienceMs ?? LINK_GRACE_MS;
    this.#vip = vip;
    this.#named = this.#wanted = declaration.interface;
    this.#context = context;
    this.#neighbours = new Neighbours(vip.address, context);
    const interfaceName = () => this.#place?.interface ?? this.#wanted ?? '';
    this.#events = new AddressEvents({
      addresses: context.addresses,
      address: vip.address,
      interface: interfaceName,
      isOwned: () => this.#owned,
      index: () => (this.#link?.name === interfaceName() ? this.#link.index : undefined),
      meaning: (event, prefixLength) => this.#onEvent(event, prefixLength),
    });
  }

  /**
   * @returns the resource, or why this node cannot run it. An address that is here without a lease is the node's own; as a virtual one it would be
   * deleted wherever the group does not run.
   */
  static async create(declaration: DeclarationOf<'vip'>, context: ResourceContext): Promise<VipResource | Refused> {
    const vip = parseVipAddress(declaration.address);
    if ('problem' in vip) return vip;
    if (declaration.interface !== undefined && !/^[A-Za-z0-9_][A-Za-z0-9_.-]{0,126}$/.test(declaration.interface))
      return {
        problem: `vip ${vip.address}: ${JSON.stringify(declaration.interface)} cannot be the name of an interface`,
      };
    const resource = new VipResource(declaration, vip, context);
    const found = await resource.#find();
    // beside a leased address, an unleased one is only a duplicate that was added later
    const [own] = found.some(isLeased) ? [] : found; // mutant: own/refused
    return own === undefined ? resource : { problem: `vip ${ownReason(own)}` };
  }

  async #find(signal?: AbortSignal): Promise<Holder[]> {
    const { address } = this.#vip;
    return this.#holders(await this.#read({ only: address, signal }));
  }

  /** Reads the interfaces, and follows that of the address if the host has renamed it. */
  async #read(options: { readonly only?: string; readonly signal?: AbortSignal | undefined } = {}) {
    // a new read invalidates the cache
    this.#linkCache = undefined;
    const links = await this.#context.addresses.read(options);
    const named = this.#named === undefined ? undefined : linkNamed(links, this.#named);
    if (named !== undefined) this.#wanted = named.name;
    const link = sameLink(links, this.#place?.interface, this.#link);
    if (link === undefined) return links;
    this.#link = link;
    const follows = this.#wanted === undefined || this.#wanted !== this.#named;
    if (this.#place !== undefined && follows) this.#place = { ...this.#place, interface: link.name };
    return links;
  }

  /** The interface that has the address, or last had it. */
  get interfaceName(): string | undefined {
    return this.#place?.interface;
  }

  #holders(interfaces: readonly NetworkInterface[]): Holder[] {
    return holdersOf(interfaces, this.#vip.address, this.#wanted);
  }

  /** Whether the address belongs to the lease, even if a DHCP client has removed its mark. */
  #isOurs(holder: Holder): boolean {
    if (isLeased(holder)) return true;
    const place = this.#wasOwned ? this.#place : undefined;
    const { interface: name, entry } = holder;
    return entry.finite && name === place?.interface && entry.prefixLength === place.prefixLength;
  }

  /** The address with its actual or planned prefix length. Empty if no interface fits; a start then reports why. */
  async holdings(): Promise<readonly Holding[]> {
    this.#planned = this.#plan(await this.#readCached());
    if ('problem' in this.#planned) return [];
    const { interface: name, prefixLength } = this.#planned;
    return [{ kind: 'vip', interface: name, address: `${this.#vip.address}/${prefixLength}` }];
  }

  protected async runProbe({ recurring, signal }: ProbeOptions): Promise<Probe> {
    // all interfaces: the host's other addresses decide whether this one needs a route of its own
    const links = recurring ? await this.#read({ signal }) : [];
    const all = recurring ? this.#holders(links) : await this.#find(signal);
    const found = all.filter((holder) => this.#isOurs(holder));
    const [own] = all;
    if (own === undefined) return { state: 'stopped' };
    // not taken over: the guard would remove the host's own address at the end of the lease
    if (found.length === 0) return failedProbe(ownReason(own), 'hard'); // mutant: own/adopted
    const expected = await this.#expectedInterface(signal);
    const duplicate = duplicateOf(all, expected);
    const misplaced = found.find((holder) => expected !== undefined && holder.interface !== expected);
    if (misplaced !== undefined && duplicate === undefined)
      return failedProbe(misplacedReason(this.#vip.address, misplaced.interface, expected), 'hard');
    const holder = duplicate?.leased ?? found[0];
    if (holder === undefined) return { state: 'stopped' };
    if (!holder.up) return failedProbe(linkDownReason(holder.interface));
    this.#place ??= await this.#placeOf(holder, signal);
    if (recurring) {
      if (!this.#owned) this.#announceFromNow();
      const current = this.#placeAt(holder.interface, links);
      if (!('problem' in current) && current.prefixLength === holder.entry.prefixLength) this.#place = current;
      // the route disappears when the link is set down, or with the host's own address in the subnet
      const routed = await this.#context.addresses.route({ ...this.#place, address: this.#vip.address }, signal);
      if (!routed.ok) return failedProbe(routed.reason);
    }
    if (duplicate !== undefined) return this.#withDuplicate(duplicate.own, signal);
    return recurring ? this.#checkPrefix(holder, links) : { state: 'running' };
  }

  /** The prefix length may be stale: set by an older agent, before IPsrcaddr, or while the host was in the subnet. */
  #checkPrefix(holder: Holder, links: readonly NetworkInterface[]): Probe {
    const wanted = this.#placeAt(holder.interface, links);
    if ('problem' in wanted || wanted.prefixLength === holder.entry.prefixLength) return { state: 'running' };
    const surplus = prefixMismatch(this.#vip, holder, wanted, this.#context.isSource(this.#vip.address));
    if (surplus === undefined) return { state: 'running' };
    this.#surplus = 'shape';
    return { state: 'running', surplus };
  }

  #placeAt(name: string | undefined, interfaces: readonly NetworkInterface[]): Place | NoPlace {
    return choosePlace(interfaces, this.#vip, name, this.#context.isSource(this.#vip.address));
  }

  async #withDuplicate(own: Holder, signal: AbortSignal): Promise<Probe> {
    const links = await this.#read({ signal });
    const others = links.find((link) => link.name === own.interface)?.addresses ?? [];
    const found = duplicateFound(own, others, this.#surplus !== 'failed');
    if (found.surplus !== undefined) this.#surplus = 'found';
    return { state: 'running', ...found };
  }

  async blocker(): Promise<StartBlocker | undefined> {
    const links = await this.#read();
    const cut = links.find(({ name, up }) => !up && name === this.#place?.interface);
    const place = cut === undefined ? requireLink(this.#plan(links), links) : linkDown(cut.name);
    if (!('problem' in place)) return undefined;
    // an interface whose link is down already exists, so no earlier resource will provide it
    const isThere = !('problem' in this.#plan(links.map((link) => ({ ...link, up: true }))));
    if (isThere) return { reason: place.problem, passes: true };
    if (this.#context.mayBeProvided?.(this.id) === true) return undefined;
    // many network daemons remove the addresses while the link is down
    const isBare = ({ up, loopback, addresses }: NetworkInterface) => !up && !loopback && addresses.length === 0;
    const isTransient = this.#wanted === undefined && links.some(isBare);
    return { reason: place.problem, ...(isTransient ? { passes: true } : {}) };
  }

  async findConflict(): Promise<string | undefined> {
    const links = await this.#read();
    return this.#holders(links).length > 0
      ? undefined
      : this.#neighbours.findConflict(requireLink(this.#plan(links), links));
  }

  prepare(): void {
    this.#readCached().then(
      (links) => this.#neighbours.probeAhead(requireLink(this.#plan(links), links)),
      () => undefined, // the start reports the error
    );
  }

  /** `prepare`, `holdings` and `start` run in quick succession and share one read. */
  async #readCached(signal?: AbortSignal): Promise<readonly NetworkInterface[]> {
    if (this.#linkCache !== undefined && performance.now() - this.#linkCache.atMs <= LINK_CACHE_MS)
      return this.#linkCache.links;
    const atMs = performance.now();
    const links = await this.#read({ signal });
    this.#linkCache = { links, atMs };
    return links;
  }

  protected async runStart(signal: AbortSignal): Promise<Outcome> {
    const { addresses } = this.#context;
    const interfaces = await this.#readCached(signal);
    this.#linkCache = undefined;
    const place = requireLink(this.#planned ?? this.#plan(interfaces), interfaces);
    if ('problem' in place) return fail(place.problem, place.severity);
    const found = this.#holders(interfaces).filter((holder) => this.#isOurs(holder));
    const misplaced = found.find((holder) => holder.interface !== place.interface);
    if (misplaced !== undefined)
      return fail(misplacedReason(this.#vip.address, misplaced.interface, place.interface), 'hard');
    const here = found[0]?.entry;
    if (here !== undefined) {
      this.#place = { ...place, prefixLength: here.prefixLength };
      this.#announceFromNow();
      const routed = await addresses.route({ ...place, address: this.#vip.address }, signal);
      return routed.ok ? routed : fail(routed.reason);
    }

    const conflict = await this.#neighbours.findConflict(place);
    if (conflict !== undefined) return fail(`${conflict}; it was not added`);
    // the lease may have ended meanwhile
    if (signal.aborted) return fail(`${this.#vip.address} was not added: the start was cancelled`);
    return this.#put(place, signal);
  }

  /** Adds the address, announces it, and verifies that it is present. */
  async #put(place: Place, signal: AbortSignal): Promise<Outcome> {
    const { addresses, cgroups, group } = this.#context;
    const lifetimeSeconds = this.#context.lifetimeSeconds();
    const cgroup = cgroups?.group(group);
    const added = await addresses.add({ ...place, address: this.#vip.address, lifetimeSeconds, cgroup }, signal);
    if (added.ok) {
      this.#place = place;
      this.#announceFromNow();
    }
    const there = (await this.#find()).filter((holder) => holder.interface === place.interface && this.#isOurs(holder));
    const entry = (there.find((holder) => holder.entry.prefixLength === place.prefixLength) ?? there[0])?.entry;
    if (entry === undefined) {
      this.#disown();
      return fail(
        `${this.#vip.address} could not be added to ${place.interface}: ${added.ok ? 'it is not there' : added.reason}`,
      );
    }
    if (!added.ok) {
      this.#place = { ...place, prefixLength: entry.prefixLength };
      this.#announceFromNow();
    }
    return { ok: true };
  }

  protected runStop(signal: AbortSignal): Promise<Outcome> {
    this.#disown();
    return this.#remove(signal, false);
  }

  /** As `stop`, but on every interface where the address belongs to a lease. */
  protected runForceStop(signal: AbortSignal): Promise<Outcome> {
    this.#disown();
    return this.#remove(signal, true);
  }

  async #remove(signal: AbortSignal, everywhere: boolean): Promise<Outcome> {
    const { addresses } = this.#context;
    const found = await this.#find(signal);
    const expected = everywhere || found.length === 0 ? undefined : await this.#expectedInterface(signal);
    const kept = await this.#holdersToKeep(found, signal);
    let problem = '';
    for (const holder of found) {
      const { interface: name, entry } = holder;
      if (kept.includes(holder) || (expected !== undefined && name !== expected)) continue; // mutant: own/deleted
      const deleted = await addresses.delete(name, this.#vip.address, entry.prefixLength, signal);
      if (!deleted.ok) problem = `: ${deleted.reason}`;
    }
    const isKept = ({ interface: name, entry }: Holder) =>
      kept.some((one) => one.interface === name && one.entry.prefixLength === entry.prefixLength);
    const [left] = found.length === 0 ? found : (await this.#find(signal)).filter((holder) => !isKept(holder));
    if (left === undefined) {
      const [own] = this.#wasOwned ? [] : kept;
      this.#place = undefined;
      this.#wasOwned = false;
      return own === undefined ? { ok: true } : fail(`not deleted: ${ownReason(own)}`);
    }
    if (expected !== undefined && left.interface !== expected)
      return fail(misplacedReason(this.#vip.address, left.interface, expected));
    return fail(`${this.#vip.address} is still on ${left.interface} after it was deleted${problem}`);
  }

  /** Removes a duplicate beside the address of the lease. If that fails, the next monitor reports it. */
  async #removeDuplicate(signal: AbortSignal): Promise<Outcome> {
    this.#surplus = 'none';
    const own = duplicateOf(await this.#find(signal), await this.#expectedInterface(signal))?.own;
    if (own === undefined || own.entry.finite) return { ok: true };
    const { interface: name, entry } = own;
    const deleted = await this.#context.addresses.delete(name, this.#vip.address, entry.prefixLength, signal);
    if (!deleted.ok) this.#surplus = 'failed';
    return deleted.ok ? deleted : fail(deleted.reason);
  }

  /**
   * The holders that are the host's own, and stay: an address from DHCP or a router; and a permanent one that brings the route of its subnet, without
   * which the host might become unreachable. It may have been configured after this agent started.
   */
  async #holdersToKeep(found: readonly Holder[], signal: AbortSignal): Promise<readonly Holder[]> {
    const own = found.filter((holder) => !this.#isOurs(holder));
    if (own.length === 0) return own;
    const links = await this.#read({ signal });
    const besides = (name: string) => links.find((link) => link.name === name)?.addresses ?? [];
    return own.filter(
      ({ interface: name, entry }) => entry.finite || !(this.#wasOwned || isDispensable(entry, besides(name))),
    );
  }

  /** Restores a deleted address, without a conflict probe because the lease is valid. Then removes any duplicate. */
  async repair(signal: AbortSignal): Promise<Outcome> {
    if (this.#surplus === 'shape' && this.#place !== undefined)
      return this.#changePrefix(this.#place, signal).catch(failure);
    const repaired = await this.#restore(signal);
    return repaired.ok && this.#surplus === 'found' ? this.#removeDuplicate(signal).catch(failure) : repaired;
  }

  async #restore(signal: AbortSignal): Promise<Outcome> {
    if (signal.aborted) return fail('the repair was cancelled');
    const before = this.#place;
    if (before === undefined) return this.start(signal);
    const links = await this.#read({ signal });
    const place = this.#place ?? before;
    const link = links.find((candidate) => candidate.name === place.interface);
    if (link?.up !== true) return fail(linkDownReason(place.interface));
    // the host's own address that brought the route may be gone, too
    const current = this.#placeAt(place.interface, links);
    return this.#put('problem' in current ? place : current, signal).catch(failure);
  }

  /** Changes the prefix length. The new address is added first, so that its users notice nothing; but IPv6 allows an address only once. */
  async #changePrefix(before: Place, signal: AbortSignal): Promise<Outcome> {
    this.#surplus = 'none';
    const leave = () =>
      this.#context.addresses.delete(before.interface, this.#vip.address, before.prefixLength, signal);
    if (this.#vip.address.includes(':')) {
      // so that the deletion does not count as a loss
      this.#place = { ...before, prefixLength: this.#vip.prefixLength };
      await leave();
      return this.#restore(signal);
    }
    const added = await this.#restore(signal);
    const place = this.#place;
    if (!added.ok || place === undefined || place.prefixLength === before.prefixLength) return added;
    const left = await leave();
    // deleting the old address also removed the route
    const done = left.ok ? await this.#context.addresses.route({ ...place, address: this.#vip.address }) : left;
    return done.ok ? done : fail(done.reason);
  }

  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    return this.#events.watch(changed, should);
  }

  #onEvent(event: AddressEvent, prefixLength: number | undefined): string | undefined {
    const name = this.#place?.interface ?? this.#wanted ?? '';
    switch (event) {
      case 'deleted':
        // with another length it was a duplicate
        return this.#owned && (prefixLength ?? this.#place?.prefixLength) === this.#place?.prefixLength
          ? 'address deleted'
          : undefined;
      case 'other deleted':
        this.#restoreRoute().catch(() => undefined);
        return undefined;
      case 'link up':
        if (this.#owned) this.#announceFromNow();
        return `link of ${name} is up`;
      case 'link down':
        return `link of ${name} is down`;
      case 'other link':
        this.#followUplink().catch(() => undefined);
        return undefined;
      case 'lost':
        return 'address events may have been missed';
    }
  }

  /** A bridge with virtual machines keeps its carrier without a cable, so its uplink counts. If this fails, the next monitor finds out. */
  async #followUplink(): Promise<void> {
    const before = this.#link;
    await this.#read();
    const now = this.#link;
    if (before === undefined || now === undefined || now.up === before.up) return;
    if (now.up && this.#owned) this.#announceFromNow();
    this.#events.emit(`link of ${now.name} is ${now.up ? 'up' : 'down'}`);
  }

  /** Restores the route of the subnet, which may have gone with the host's own address. If this fails, the next monitor finds out. */
  async #restoreRoute(): Promise<void> {
    const { addresses } = this.#context;
    const links = await this.#read();
    const place = this.#place;
    const current = place && this.#placeAt(place.interface, links);
    if (!this.#owned || !current || 'problem' in current) return;
    if (current.prefixLength === place.prefixLength) await addresses.route({ ...current, address: this.#vip.address });
    else if (mustProvideRoute(this.#vip, place, current)) {
      this.#surplus = 'shape';
      this.#events.emit('the host has lost its own address in the subnet');
    }
  }

  inherit(before: Resource): void {
    if (!(before instanceof VipResource)) return;
    this.#place = before.#place;
    this.#wasOwned = true;
    before.#disown();
  }

  #disown(): void {
    this.#owned = false;
    this.#neighbours.endAnnouncing();
    this.#events.listen();
  }

  #announceFromNow(): void {
    this.#owned = true;
    this.#wasOwned = true;
    this.#events.listen();
    this.#neighbours.beginAnnouncing(() => this.#place);
  }

  async #placeOf({ interface: name, entry, neighbours }: Holder, signal: AbortSignal): Promise<Place> {
    const chosen = this.#choose(await this.#read({ signal }));
    const isHere = !('problem' in chosen) && chosen.interface === name;
    return isHere ? chosen : { interface: name, prefixLength: entry.prefixLength, neighbours };
  }

  /** Where to put the address; nowhere if the host has it as its own. */
  #plan(interfaces: readonly NetworkInterface[]): Place | NoPlace {
    const found = this.#holders(interfaces);
    const [own] = found.some((holder) => this.#isOurs(holder)) ? [] : found;
    return own === undefined ? this.#choose(interfaces) : { severity: 'hard', problem: ownReason(own) };
  }

  #choose(interfaces: readonly NetworkInterface[]): Place | NoPlace {
    const all = this.#holders(interfaces);
    const holders = { all, ours: all.filter((holder) => this.#isOurs(holder)) };
    const chosen = this.#placeAt(this.#wanted, interfaces);
    return presentPlace(chosen, holders, interfaces, this.#wanted, this.#place?.interface);
  }

  async #expectedInterface(signal: AbortSignal): Promise<string | undefined> {
    const known = this.#wanted ?? this.#place?.interface;
    if (known !== undefined) return known;
    const chosen = this.#choose(await this.#read({ signal }));
    return 'problem' in chosen ? undefined : chosen.interface;
  }
}
