import { type DeclarationOf, type Route, type Rule, routeText, ruleText } from '../../../schemas/resources/index.ts';
import { type AddressRouting, fullLength, linkNamed, type RoutingEntry } from '../../system/index.ts';
import {
  type Created,
  fail,
  failedProbe,
  failure,
  type Outcome,
  type Probe,
  type ProbeOptions,
  type Resource,
  type ResourceContext,
  type StartBlocker,
} from '../resource.ts';
import { choosePlace, isInSubnet, parseVipAddress } from './place.ts';
import { VipResource } from './vip.ts';

/** Creates a virtual address, with its routes and rules if it has any. */
export async function createVip(declaration: DeclarationOf<'vip'>, context: ResourceContext): Promise<Created> {
  const vip = await VipResource.create(declaration, context);
  const isBare = declaration.routes === undefined && declaration.rules === undefined;
  return 'problem' in vip || isBare ? vip : new RoutedVip(vip, declaration, context);
}

interface Entry extends RoutingEntry {
  /** As written in the document. */
  readonly text: string;
}

/**
 * An address with routes and rules, which are added after it and removed before it. Fencing leaves only harmless
 * orphans, which the agent deletes at startup: the kernel drops IPv4 routes in `main` with their source; only rules
 * lead to other tables; a rule for traffic from the address matches nothing; IPv6 routes expire unless renewed.
 */
export class RoutedVip implements Resource {
  readonly id;
  readonly type = 'vip';
  times;
  readonly blockerGraceMs;
  readonly #vip: VipResource;
  readonly #context: ResourceContext;
  readonly #declaration: DeclarationOf<'vip'>;
  readonly #ip: string;
  readonly #routes: readonly Route[];
  readonly #rules: readonly Rule[];
  readonly #routing: AddressRouting;
  /** True once the routes and rules have been added or found for the current start. */
  #known = false;
  /** True once the orphans of an earlier agent or document have been removed. */
  #orphansRemoved = false;

  constructor(vip: VipResource, declaration: DeclarationOf<'vip'>, context: ResourceContext) {
    ({ id: this.id, times: this.times, blockerGraceMs: this.blockerGraceMs } = vip);
    this.#vip = vip;
    this.#context = context;
    this.#declaration = declaration;
    this.#ip = declaration.address.slice(0, declaration.address.indexOf('/'));
    this.#routes = declaration.routes ?? [];
    this.#rules = declaration.rules ?? [];
    this.#routing = context.addresses.routing.of(this.#ip);
  }

  /** @param at the interface of the address; undefined: to delete them, wherever they are. */
  #entries(at?: string): Entry[] {
    const isIpv6 = this.#ip.includes(':');
    const all = isIpv6 ? '::/0' : '0.0.0.0/0';
    const routes = this.#routes.map((route): Entry => {
      const { to, via, dev = at, table, metric, onlink } = route;
      const words = Object.entries({ via, dev, src: this.#ip, table, metric }).flatMap(([key, value]) =>
        value === undefined ? [] : [key, `${value}`],
      );
      if (onlink === true) words.push('onlink');
      const expires = isIpv6 && at !== undefined ? ['expires', `${this.#lifetimeSeconds()}`] : [];
      return { kind: 'route', words: [to === 'default' ? all : to, ...words, ...expires], text: routeText(route) };
    });
    const rules = this.#rules.map((rule): Entry => {
      const { table, from = all, ...rest } = rule;
      const words = Object.entries({ from, ...rest }).flatMap(([key, value]) => [key, `${value}`]);
      return { kind: 'rule', words: [...words, 'table', `${table}`], text: ruleText(rule) };
    });
    return [...routes, ...rules];
  }

  redeclare(newer: Resource): void {
    this.#vip.redeclare(newer);
    this.times = newer.times;
  }

  /** The remaining lease time plus two monitor intervals. */
  #lifetimeSeconds(): number {
    return Math.ceil(this.#context.lifetimeSeconds() + (2 * this.times.monitorIntervalMs) / 1_000);
  }

  async #put(signal: AbortSignal): Promise<Outcome> {
    const { cgroups, group, log } = this.#context;
    const own = this.#entries(this.#vip.interfaceName);
    const outcomes = await this.#routing.put(own, this.#known, { signal, cgroup: cgroups?.group(group) });
    for (const [index, outcome] of outcomes.entries()) {
      const { kind, text = '' } = own[index] ?? {};
      if (!outcome.ok) return fail(`the ${kind} “${text}” could not be added: ${outcome.reason}`);
      if (this.#known && outcome.added === true)
        log.warn(`${group}: ${this.id}: the ${kind} “${text}” was gone, and is back`);
    }
    this.#known = true;
    return { ok: true };
  }

  async #remove(signal: AbortSignal): Promise<Outcome> {
    this.#known = false;
    const left = await this.#routing.remove(this.#entries(), signal);
    return left === undefined ? { ok: true } : fail(`a route or a rule of ${this.#ip} could not be deleted: ${left}`);
  }

  holdings() {
    return this.#vip.holdings();
  }

  async probe(options: ProbeOptions): Promise<Probe> {
    const { recurring, signal } = options;
    const found = await this.#vip.probe(options);
    try {
      if (!this.#orphansRemoved) {
        await this.#routing.removeOrphans(this.#entries(), signal);
        if (found.state === 'stopped') await this.#remove(signal);
        this.#orphansRemoved = true;
      }
      if (!recurring || found.state !== 'running') return found;
      const put = await this.#put(signal);
      return put.ok ? found : failedProbe(put.reason);
    } catch (error) {
      return failedProbe(String(error));
    }
  }

  async start(signal: AbortSignal): Promise<Outcome> {
    const started = await this.#vip.start(signal);
    return started.ok ? this.#put(signal).catch(failure) : started;
  }

  async stop(signal: AbortSignal): Promise<Outcome> {
    const removed = await this.#remove(signal).catch(failure);
    const stopped = await this.#vip.stop(signal);
    return stopped.ok ? removed : stopped;
  }

  async forceStop(signal: AbortSignal): Promise<Outcome> {
    const [stopped] = await Promise.all([this.#vip.forceStop(signal), this.#remove(signal).catch(failure)]);
    return stopped;
  }

  async repair(signal: AbortSignal): Promise<Outcome> {
    const repaired = await this.#vip.repair(signal);
    return repaired.ok ? this.#put(signal).catch(failure) : repaired;
  }

  async blocker(): Promise<StartBlocker | undefined> {
    const before = await this.#vip.blocker();
    if (before !== undefined) return before;
    const found = await this.#routing.firstConflict(this.#entries());
    if (found !== undefined)
      return { reason: `the ${found.entry.kind} “${found.entry.text}” cannot be added: ${found.why}` };
    return this.#context.mayBeProvided?.(this.id) === true ? undefined : this.#unreachableRoute();
  }

  /** Finds a route whose interface is missing or cannot reach the gateway. */
  async #unreachableRoute(): Promise<StartBlocker | undefined> {
    const vip = parseVipAddress(this.#declaration.address);
    if ('problem' in vip) return undefined;
    const links = await this.#context.addresses.read();
    const place = choosePlace(links, vip, this.#declaration.interface);
    const own = 'problem' in place ? undefined : place.interface;
    for (const route of this.#routes) {
      const { via, dev = own, table } = route;
      if (dev === undefined) continue;
      const cannot = `the route “${routeText(route)}” cannot be added`;
      const link = linkNamed(links, dev);
      if (link === undefined) return { reason: `${cannot}: there is no interface ${dev}` };
      // the gateway may be reachable through the address's own subnet, or through another declared route
      if (
        via === undefined ||
        route.onlink === true ||
        (link.name === own && isInSubnet(vip, via)) ||
        this.#leadsTo(via)
      )
        continue;
      if (await this.#routing.isNeighbour(via, link.name, `${table ?? 'main'}`)) continue;
      const isTransient = !link.up || !link.addresses.some(({ family }) => (family === 6) === via.includes(':'));
      const other = links.find(({ addresses }) => addresses.some((entry) => isInSubnet(entry, via)));
      const fix = other === undefined ? '' : `, but ${other.name} is: write \`dev ${other.name}\``;
      const reason = `${cannot}: ${link.name} is in no subnet with ${via}${fix}`;
      return { reason, ...(isTransient ? { passes: true } : {}) };
    }
    return undefined;
  }

  #leadsTo(gateway: string): boolean {
    return this.#routes.some(({ to, via }) => {
      const network =
        via === undefined ? parseVipAddress(to.includes('/') ? to : `${to}/${fullLength(to)}`) : undefined;
      return network !== undefined && !('problem' in network) && isInSubnet(network, gateway);
    });
  }

  inherit(before: Resource): void {
    if (!(before instanceof RoutedVip)) return;
    this.#vip.inherit(before.#vip);
    this.#known = before.#known;
    this.#orphansRemoved = true;
  }

  findConflict(): Promise<string | undefined> {
    return this.#vip.findConflict();
  }

  prepare(): void {
    this.#vip.prepare();
  }

  /** Restores deleted routes and rules. Their loss is no failure of this address; usually another one caused it. */
  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    const end = this.#vip.watch(changed, should);
    if (should !== 'run') return end;
    const over = new AbortController();
    let requested = 0;
    const restore = async () => {
      requested += 1;
      if (requested > 1) return;
      // the next monitor reports any that cannot be restored
      for (let done = 0; done < requested && !over.signal.aborted;) {
        done = requested;
        await this.#put(over.signal).catch(failure);
      }
      requested = 0;
    };
    // the kernel silently drops routes through another interface when that loses its link or address
    const isElsewhere = this.#routes.some(({ dev }) => dev !== undefined);
    const ends = [
      this.#context.addresses.routing.watch((dev) => {
        if (isElsewhere || dev === undefined || dev === this.#vip.interfaceName) void restore();
      }),
      ...(isElsewhere ? [this.#context.addresses.watchHost(() => void restore())] : []),
      end,
    ];
    return () => {
      over.abort();
      for (const one of ends) one();
    };
  }
}
