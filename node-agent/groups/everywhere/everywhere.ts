/**
 * This node's everywhere groups, and the switch between everywhere and leased: a group is stopped before the node may
 * claim its lease, and the lease is released before the node runs the group without one.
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

export interface EverywhereOptions extends Pick<MemberOptions, 'clock' | 'run' | 'log' | 'idleProbes' | 'onBroken'> {
  readonly plan: (groups: readonly NodeGroup[]) => Promise<ReadonlyMap<string, GroupPlan>>;
  /** The state of the leased group with this name, including a group that is still stopping. */
  readonly underLease: (group: string) => 'nothing' | 'down' | 'something';
  readonly ownership: (group: string) => Ownership;
  readonly onEvent: (group: string, event: ResourceEvent) => void;
  readonly onChange: (group: string) => void;
  /** A group that is now leased, or no longer configured, has finished stopping here. */
  readonly onGone: () => void;
  readonly save: (groups: readonly KeptGroup[]) => Promise<void>;
  readonly onStateNotWritable: (error: unknown) => void;
}

/** A request to the coordinator; the numbers increase. */
export interface SentRequest {
  readonly number: number;
  readonly sentMs: number;
}

/** Resource types whose stop commands only the agent knows. */
const AGENT_STOPPED_TYPES: readonly ResourceDeclaration['type'][] = ['ocf', 'script'];

/** Applies until the first order arrives: the agent has just started, or the group is new. */
const DEFAULT_ORDERS: Orders = { order: 'run', turn: false, cleanups: undefined };

export class Everywhere {
  readonly #options: EverywhereOptions;
  readonly #members = new Map<string, Member>();
  #orders: ReadonlyMap<string, Orders> = new Map();
  #orderedBy = 0;
  /** Groups that are gone here, until the coordinator knows; each with the request that first reported this. */
  readonly #gone = new Map<string, number | undefined>();
  /** The revision of the configuration in force. */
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

  /** Restores the groups that the previous agent ran, with their declarations of that time. */
  async restore(kept: readonly KeptGroup[]): Promise<void> {
    if (kept.length === 0) return;
    this.#file.found(kept);
    const plans = await this.#options.plan(kept.map(({ group }) => group));
    for (const one of kept) {
      const plan = plans.get(one.group.name);
      if (plan === undefined) continue;
      const orders = { ...DEFAULT_ORDERS, order: one.order };
      this.#add({ declared: one.group, plan, revision: one.revision }, orders, one);
    }
  }

  /**
   * Applies a configuration.
   * @param revision the number under which the coordinator knows the configuration.
   * @returns the plans of leased groups, except those that still run here as everywhere groups.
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

  /** Applies one group's declaration, from a configuration or after a review of its refusals. */
  async take(declaration: Declaration): Promise<void> {
    const { declared, plan } = declaration;
    const member = this.#members.get(declared.name);
    this.#gone.delete(declared.name);
    if (member === undefined) {
      this.#add(declaration, this.#orders.get(declared.name) ?? DEFAULT_ORDERS);
      return;
    }
    member.declare(declaration);
    if (plan.refusals.length === 0 || isDeepStrictEqual(member.inForce.resources, declared.resources)) return;
    const before = await this.#options.plan([member.inForce]);
    if (before.get(declared.name)?.isForbidden !== false) member.forbid();
  }

  /** Ignores further orders, such as the stop caused by this shutdown. No agent follows before the next boot. */
  end(): void {
    this.#isEnding = true;
  }

  /** After `end`: gracefully stops the groups that only this agent can stop completely. systemd stops the others. */
  stopOwn(): void {
    for (const member of this.#own) member.end();
  }

  get isOwnDown(): boolean {
    return this.#own.every(({ group }) => group.isDown);
  }

  get #own(): Member[] {
    return this.all().filter(({ inForce }) => inForce.resources.some(({ type }) => AGENT_STOPPED_TYPES.includes(type)));
  }

  /** From now on groups are started, stopped and repaired. */
  begin(): void {
    this.#begun = true;
    for (const member of this.#members.values()) member.begin();
  }

  /** Applies the orders in the coordinator's reply to a request. A stale reply is ignored. */
  onOrders(orders: readonly EverywhereOrder[], { number, sentMs }: SentRequest): void {
    if (number < this.#orderedBy || this.#isEnding) return;
    this.#orderedBy = number;
    this.#orders = new Map(orders.map(({ group, ...order }) => [group, order]));
    for (const [name, order] of this.#orders) this.#members.get(name)?.obey(order, sentMs);
    for (const [name, reportedBy] of this.#gone)
      if (reportedBy !== undefined && number >= reportedBy && !this.#orders.has(name)) this.#gone.delete(name);
    void this.#file.save();
  }

  /** True if the coordinator awaits confirmation that the group is down here, so that no orphan is tolerated. */
  mustBeDown(group: string): boolean {
    return this.#orders.get(group)?.order === 'stop';
  }

  has(group: string): boolean {
    return this.#members.has(group);
  }

  get(group: string): Member | undefined {
    return this.#members.get(group);
  }

  /** The declarations in force here, which may be older than the newest configuration. */
  get inForce(): NodeGroup[] {
    return this.all().map((member) => member.inForce);
  }

  all(): Member[] {
    return [...this.#members.values()];
  }

  /** True if the group is gone here and this has not been reported yet. */
  mustReportGone(group: string): boolean {
    return this.#gone.has(group) && this.#gone.get(group) === undefined;
  }

  /** @param request the number of the request that will carry the reports. */
  reports(request: number): GroupReport[] {
    for (const [name, { order }] of this.#orders)
      if (order === 'stop' && !this.#members.has(name) && !this.#gone.has(name) && this.#revision > 0)
        if (this.#options.underLease(name) !== 'something') this.#gone.set(name, undefined);
    // a lease here shows that the coordinator already knows
    for (const name of this.#gone.keys()) if (this.#options.underLease(name) === 'something') this.#gone.delete(name);
    const gone = [...this.#gone].map(([group, reportedBy = request]): GroupReport => {
      this.#gone.set(group, reportedBy);
      return { group, epoch: 0, state: 'stopped', forMs: 0, resources: [], revision: this.#revision };
    });
    return [...this.all().flatMap((member) => member.report() ?? []), ...gone];
  }

  /** Leaves all resources running. */
  dispose(): void {
    for (const member of this.#members.values()) member.dispose();
  }

  #add(declaration: Declaration, orders: Orders, kept?: KeptGroup): void {
    const { onEvent, onChange, ownership, ...common } = this.#options;
    const { name } = declaration.declared;
    const member = new Member(
      {
        ...common,
        ...ownership(name),
        record: (key) =>
          this.#file.ensure((kept) =>
            kept.some(({ group }) => group.name === name && group.resources.some((one) => keyOf(one) === key)),
          ),
        onEvent: (event) => onEvent(name, event),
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
