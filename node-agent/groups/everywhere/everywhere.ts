/**
 * The groups of this node that run everywhere, beside those with a lease. Also how a group comes from one to the other: what runs here without a lease is
 * stopped before the node may claim one, and a lease is given back before the node runs the group without it.
 */
import { isDeepStrictEqual } from 'node:util';
import type { ResourceDeclaration } from '../../../schemas/resources/index.ts';
import type { EverywhereOrder, NodeConfig, NodeGroup } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import type { KeptGroup } from '../../state/index.ts';
import { LatestOnDisk } from '../latest-on-disk.ts';
import { type GroupPlan, keyOf } from '../plan.ts';
import type { Ownership } from '../regroup.ts';
import type { ResourceEvent } from '../runner/runner.ts';
import { type Declaration, Member, type MemberOptions, type Orders } from './member.ts';

export interface EverywhereOptions extends Pick<MemberOptions, 'clock' | 'run' | 'log' | 'idleLooks' | 'onBroken'> {
  readonly plan: (groups: readonly NodeGroup[]) => Promise<ReadonlyMap<string, GroupPlan>>;
  /** What of the group is here with a lease, or was and is being stopped. */
  readonly underLease: (group: string) => 'nothing' | 'down' | 'something';
  readonly ownership: (group: string) => Ownership;
  readonly onNews: (group: string, news: ResourceEvent) => void;
  readonly onChange: (group: string) => void;
  /** Nothing of the group runs here any more, which the configuration gives a lease or does not name. */
  readonly onGone: () => void;
  readonly save: (groups: readonly KeptGroup[]) => Promise<void>;
  readonly onStateNotWritable: (error: unknown) => void;
}

/** A request to the coordinator; the numbers rise. */
export interface Asked {
  readonly number: number;
  readonly sentMs: number;
}

/** What is stopped by commands that only the agent knows. */
const OWN: readonly ResourceDeclaration['type'][] = ['ocf', 'script'];

/** Before any is heard: the agent has just started, or the group has just come. */
const UNHEARD: Orders = { order: 'run', turn: false, cleanups: undefined };

export class Everywhere {
  readonly #options: EverywhereOptions;
  readonly #members = new Map<string, Member>();
  #orders: ReadonlyMap<string, Orders> = new Map();
  #orderedBy = 0;
  /** Groups of which nothing is left, until the coordinator knows: with the request that has first said it. */
  readonly #gone = new Map<string, number | undefined>();
  /** Of the configuration in force. */
  #revision = 0;
  #begun = false;
  #isEnding = false;
  readonly #file: LatestOnDisk<readonly KeptGroup[]>;

  constructor(options: EverywhereOptions) {
    this.#options = options;
    this.#file = new LatestOnDisk<readonly KeptGroup[]>([], {
      latest: () => this.all().map(({ kept }) => kept),
      write: options.save,
      onNotWritable: options.onStateNotWritable,
    });
  }

  /** What ran here when the last agent ended, as it was declared then. */
  async restore(kept: readonly KeptGroup[]): Promise<void> {
    if (kept.length === 0) return;
    this.#file.found(kept);
    const plans = await this.#options.plan(kept.map(({ group }) => group));
    for (const one of kept) {
      const plan = plans.get(one.group.name);
      if (plan === undefined) continue;
      const orders = { ...UNHEARD, order: one.order };
      this.#add({ declared: one.group, plan, revision: one.revision }, orders, one);
    }
  }

  /**
   * Puts a configuration in force.
   * @param revision under which the coordinator knows it.
   * @returns the plans of groups with a lease, without those of which something runs here without one.
   */
  async follow(
    { groups }: Pick<NodeConfig, 'groups'>,
    plans: ReadonlyMap<string, GroupPlan>,
    revision: number,
  ): Promise<Map<string, GroupPlan>> {
    this.#revision = revision;
    const leased = new Map(plans);
    const named = new Set<string>();
    for (const declared of groups) {
      const { name } = declared;
      const plan = plans.get(name);
      if (declared.everywhere !== true) continue;
      leased.delete(name);
      named.add(name);
      if (plan !== undefined && this.#options.underLease(name) === 'nothing')
        await this.take({ declared, plan, revision });
    }
    for (const [name, member] of this.#members) {
      leased.delete(name);
      if (!named.has(name)) member.leave();
    }
    return leased;
  }

  /** One group, by a configuration or after its refusals were reviewed. */
  async take(declaration: Declaration): Promise<void> {
    const { declared, plan } = declaration;
    const member = this.#members.get(declared.name);
    this.#gone.delete(declared.name);
    if (member === undefined) {
      this.#add(declaration, this.#orders.get(declared.name) ?? UNHEARD);
      return;
    }
    member.declare(declaration);
    if (plan.refusals.length === 0 || isDeepStrictEqual(member.inForce.resources, declared.resources)) return;
    const before = await this.#options.plan([member.inForce]);
    if (before.get(declared.name)?.isForbidden !== false) member.forbid();
  }

  /** No agent follows this one on this host, or none before the next boot: what it is told to stop for that is not for it to stop. */
  end(): void {
    this.#isEnding = true;
  }

  /** After `end`: stops in order the groups of which nobody but this agent can stop everything. The others are systemd's. */
  stopOwn(): void {
    for (const member of this.#own) member.end();
  }

  get isOwnDown(): boolean {
    return this.#own.every(({ group }) => group.isDown);
  }

  get #own(): Member[] {
    return this.all().filter(({ inForce }) => inForce.resources.some(({ type }) => OWN.includes(type)));
  }

  /** From now on groups are started, stopped and mended. */
  begin(): void {
    this.#begun = true;
    for (const member of this.#members.values()) member.begin();
  }

  /** The coordinator's answer to this request; one that was overtaken says nothing. */
  heard(orders: readonly EverywhereOrder[], { number, sentMs }: Asked): void {
    if (number < this.#orderedBy || this.#isEnding) return;
    this.#orderedBy = number;
    this.#orders = new Map(orders.map(({ group, ...order }) => [group, order]));
    for (const [name, order] of this.#orders) this.#members.get(name)?.obey(order, sentMs);
    for (const [name, toldBy] of this.#gone)
      if (toldBy !== undefined && number >= toldBy && !this.#orders.has(name)) this.#gone.delete(name);
    void this.#file.save();
  }

  /** The coordinator waits for the word that nothing of the group runs here: nothing may. */
  mustBeDown(group: string): boolean {
    return this.#orders.get(group)?.order === 'stop';
  }

  has(group: string): boolean {
    return this.#members.has(group);
  }

  get(group: string): Member | undefined {
    return this.#members.get(group);
  }

  /** As they run here, which may be by an earlier configuration than the newest. */
  get inForce(): NodeGroup[] {
    return this.all().map((member) => member.inForce);
  }

  all(): Member[] {
    return [...this.#members.values()];
  }

  /** Nothing of it is left here, and no report has said so. */
  mustTellGone(group: string): boolean {
    return this.#gone.has(group) && this.#gone.get(group) === undefined;
  }

  /** @param request the number of the one that will bear them. */
  reports(request: number): GroupReport[] {
    for (const [name, { order }] of this.#orders)
      if (order === 'stop' && !this.#members.has(name) && !this.#gone.has(name) && this.#revision > 0)
        if (this.#options.underLease(name) !== 'something') this.#gone.set(name, undefined);
    // with a lease of it here the coordinator has known
    for (const name of this.#gone.keys()) if (this.#options.underLease(name) === 'something') this.#gone.delete(name);
    const gone = [...this.#gone].map(([group, toldBy = request]): GroupReport => {
      this.#gone.set(group, toldBy);
      return { group, epoch: 0, state: 'stopped', forMs: 0, resources: [], revision: this.#revision };
    });
    return [...this.all().flatMap((member) => member.report() ?? []), ...gone];
  }

  /** Everything goes on. */
  dispose(): void {
    for (const member of this.#members.values()) member.dispose();
  }

  #add(declaration: Declaration, orders: Orders, kept?: KeptGroup): void {
    const { onNews, onChange, ownership, ...common } = this.#options;
    const { name } = declaration.declared;
    const member = new Member(
      {
        ...common,
        ...ownership(name),
        record: (key) =>
          this.#file.ensure((kept) =>
            kept.some(({ group }) => group.name === name && group.resources.some((one) => keyOf(one) === key)),
          ),
        onNews: (news) => onNews(name, news),
        onChange: () => {
          void this.#file.save();
          onChange(name);
        },
        onGone: () => this.#onGone(name),
      },
      declaration,
      orders,
      kept,
    );
    this.#members.set(name, member);
    if (this.#begun) member.begin();
    void this.#file.save();
  }

  #onGone(name: string): void {
    this.#members.get(name)?.dispose();
    this.#members.delete(name);
    this.#gone.set(name, undefined);
    void this.#file.save();
    this.#options.onChange(name);
    this.#options.onGone();
  }
}
