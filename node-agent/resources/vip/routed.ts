import { type DeclarationOf, type Route, type Rule, routeText, ruleText } from '../../../schemas/resources/index.ts';
import { fullLength, linkNamed, type Way, type WaysOfAddress } from '../../system/index.ts';
import {
  type Created,
  fail,
  failedProbe,
  failure,
  type Obstacle,
  type Outcome,
  type Probe,
  type ProbeOptions,
  type Resource,
  type ResourceContext,
} from '../resource.ts';
import { choosePlace, isInSubnet, parseVipAddress } from './place.ts';
import { VipResource } from './vip.ts';

/** An address, with what belongs to it. */
export async function createVip(declaration: DeclarationOf<'vip'>, context: ResourceContext): Promise<Created> {
  const vip = await VipResource.create(declaration, context);
  const isBare = declaration.routes === undefined && declaration.rules === undefined;
  return 'problem' in vip || isBare ? vip : new RoutedVip(vip, declaration, context);
}

interface Own extends Way {
  /** As the document has it. */
  readonly text: string;
}

/**
 * An address with routes and rules of its own, which come after it and go before it. What takes the address away by force leaves nothing that harms: in the
 * table `main` the kernel drops routes of IPv4 with their source, but not in other tables, where only rules lead; those of IPv6 end by themselves within a
 * minute; and a rule for what comes from the address meets nothing any more. The agent deletes what is left when it starts.
 */
export class RoutedVip implements Resource {
  readonly id;
  readonly type = 'vip';
  readonly times;
  readonly patienceMs;
  readonly #vip: VipResource;
  readonly #context: ResourceContext;
  readonly #declaration: DeclarationOf<'vip'>;
  readonly #ip: string;
  readonly #routes: readonly Route[];
  readonly #rules: readonly Rule[];
  readonly #ways: WaysOfAddress;
  /** They were put there, or found, since the address was. */
  #known = false;
  /** What an earlier agent or document may have left was looked for. */
  #tidied = false;

  constructor(vip: VipResource, declaration: DeclarationOf<'vip'>, context: ResourceContext) {
    ({ id: this.id, times: this.times, patienceMs: this.patienceMs } = vip);
    this.#vip = vip;
    this.#context = context;
    this.#declaration = declaration;
    this.#ip = declaration.address.slice(0, declaration.address.indexOf('/'));
    this.#routes = declaration.routes ?? [];
    this.#rules = declaration.rules ?? [];
    this.#ways = context.addresses.ways.of(this.#ip);
  }

  /** @param at the interface of the address; undefined: to delete them, wherever they are. */
  #own(at?: string): Own[] {
    const six = this.#ip.includes(':');
    const all = six ? '::/0' : '0.0.0.0/0';
    const routes = this.#routes.map((route): Own => {
      const { to, via, dev = at, table, metric, onlink } = route;
      const words = Object.entries({ via, dev, src: this.#ip, table, metric }).flatMap(([key, value]) =>
        value === undefined ? [] : [key, `${value}`],
      );
      if (onlink === true) words.push('onlink');
      const expires = six && at !== undefined ? ['expires', `${this.#lifetimeSeconds()}`] : [];
      return { kind: 'route', words: [to === 'default' ? all : to, ...words, ...expires], text: routeText(route) };
    });
    const rules = this.#rules.map((rule): Own => {
      const { table, from = all, ...rest } = rule;
      const words = Object.entries({ from, ...rest }).flatMap(([key, value]) => [key, `${value}`]);
      return { kind: 'rule', words: [...words, 'table', `${table}`], text: ruleText(rule) };
    });
    return [...routes, ...rules];
  }

  /** Until the monitor after the next one, and the end of the lease. */
  #lifetimeSeconds(): number {
    return Math.ceil(this.#context.lifetimeSeconds() + (2 * this.times.monitorIntervalMs) / 1_000);
  }

  async #put(signal: AbortSignal): Promise<Outcome> {
    const { cgroups, group, log } = this.#context;
    const own = this.#own(this.#vip.interfaceName);
    const outcomes = await this.#ways.put(own, this.#known, { signal, cgroup: cgroups?.group(group) });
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
    const left = await this.#ways.remove(this.#own(), signal);
    return left === undefined ? { ok: true } : fail(`a route or a rule of ${this.#ip} could not be deleted: ${left}`);
  }

  holdings() {
    return this.#vip.holdings();
  }

  async probe(options: ProbeOptions): Promise<Probe> {
    const { recurring, signal } = options;
    const found = await this.#vip.probe(options);
    try {
      if (!this.#tidied) {
        await this.#ways.tidy(this.#own(), signal);
        if (found.state === 'stopped') await this.#remove(signal);
        this.#tidied = true;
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

  async obstacle(): Promise<Obstacle | undefined> {
    const before = await this.#vip.obstacle();
    if (before !== undefined) return before;
    const found = await this.#ways.obstacle(this.#own());
    if (found !== undefined)
      return { reason: `the ${found.way.kind} “${found.way.text}” cannot be added: ${found.why}` };
    return this.#context.comesLate?.(this.id) === true ? undefined : this.#cutOff();
  }

  /** A route whose interface is not there, or whose gateway cannot be reached by it. */
  async #cutOff(): Promise<Obstacle | undefined> {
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
      // the address brings the route to its subnet along, and so may one before this
      if (
        via === undefined ||
        route.onlink === true ||
        (link.name === own && isInSubnet(vip, via)) ||
        this.#leadsTo(via)
      )
        continue;
      if (await this.#ways.isNeighbour(via, link.name, `${table ?? 'main'}`)) continue;
      const mayPass = !link.up || !link.addresses.some(({ family }) => (family === 6) === via.includes(':'));
      const other = links.find(({ addresses }) => addresses.some((entry) => isInSubnet(entry, via)));
      const fix = other === undefined ? '' : `, but ${other.name} is: write \`dev ${other.name}\``;
      const reason = `${cannot}: ${link.name} is in no subnet with ${via}${fix}`;
      return { reason, ...(mayPass ? { passes: true } : {}) };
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
    this.#tidied = true;
  }

  stranger(): Promise<string | undefined> {
    return this.#vip.stranger();
  }

  prepare(): void {
    this.#vip.prepare();
  }

  /** What is gone of its routes and rules is put back here: it is no failure of the address, and mostly it was that of another one. */
  watch(changed: (what: string) => void, should: 'run' | 'be down' = 'run'): () => void {
    const end = this.#vip.watch(changed, should);
    if (should !== 'run') return end;
    const over = new AbortController();
    let asked = 0;
    const putBack = async () => {
      asked += 1;
      if (asked > 1) return;
      // what cannot be put back the next monitor reports
      for (let done = 0; done < asked && !over.signal.aborted; ) {
        done = asked;
        await this.#put(over.signal).catch(failure);
      }
      asked = 0;
    };
    // those by another interface may also go with its link or its address, of which the kernel tells nothing
    const isElsewhere = this.#routes.some(({ dev }) => dev !== undefined);
    const ends = [
      this.#context.addresses.ways.watch((dev) => {
        if (isElsewhere || dev === undefined || dev === this.#vip.interfaceName) void putBack();
      }),
      ...(isElsewhere ? [this.#context.addresses.watchHost(() => void putBack())] : []),
      end,
    ];
    return () => {
      over.abort();
      for (const one of ends) one();
    };
  }
}
