/** A cluster with a replicated database: `store` runs its instances, `db` promotes one and has the address, and `log` is any other group. */
import { isDeepStrictEqual } from 'node:util';
import { type Config, type GroupConfig, NO_RULES } from '../../../schemas/document/config.ts';
import type { LeaseTiming } from '../../../schemas/limits.ts';
import { declarationSchema, declare } from '../../../schemas/resources/index.ts';
import { type ClusterKind, TIMINGS } from '../clusters.ts';
import type { Version } from '../host.ts';
import type { Random } from '../random.ts';

export interface Store {
  readonly agent: 'pgsql' | 'redis';
  readonly isSynchronous: boolean;
  /** `snapshot`: written now and then, and at an orderly stop. `journal`: a second behind, and without the timeline. `log`: every write. */
  readonly disk: 'none' | 'snapshot' | 'journal' | 'log';
}

const STORES: readonly Store[] = [
  { agent: 'pgsql', isSynchronous: true, disk: 'log' },
  { agent: 'pgsql', isSynchronous: true, disk: 'log' },
  { agent: 'pgsql', isSynchronous: false, disk: 'log' },
  { agent: 'redis', isSynchronous: false, disk: 'none' },
  { agent: 'redis', isSynchronous: false, disk: 'snapshot' },
  { agent: 'redis', isSynchronous: false, disk: 'journal' },
  { agent: 'redis', isSynchronous: true, disk: 'none' },
  { agent: 'redis', isSynchronous: true, disk: 'snapshot' },
];

const RULES: Readonly<Record<string, { db?: Partial<GroupConfig>; log?: Partial<GroupConfig> }>> = {
  '': {},
  'manual failover': { db: { failover: 'manual' } },
  failback: { db: { prefer: ['b'], failbackMs: 5_000 } },
  'log after and with db': { log: { with: ['db'], after: ['db'] } },
  'log with store': { log: { with: ['store'] } },
};

/** What of the document changes while the cluster runs. */
export interface Variant {
  readonly timing?: LeaseTiming;
  /** The instances have another parameter, so they restart one after the other. */
  readonly tuned?: boolean;
  /** This node is in neither `on`. */
  readonly without?: string;
  /** `db` may not run on this node. */
  readonly barred?: string;
  readonly renamed?: 'db' | 'store';
  readonly removed?: 'db' | 'log';
}

/** The id of the promotable resource, and of the address that clients write to. */
export const INSTANCE = 'server';
export const ADDRESS = 'ip';

export class DatabaseKind implements ClusterKind {
  readonly groups = ['store', 'db', 'log'];
  readonly hosts: readonly string[];
  readonly timing: LeaseTiming;
  readonly ruleName: string;
  readonly store: Store;
  /** `wait_last_known_master` of heartbeat:redis. */
  readonly waitsForLastPrimary: boolean;

  /** The instances get another name or other parameters. With both at once they would be another group (docs/replicated.md). */
  readonly #storeChanges: 'name' | 'parameters';

  constructor(random: Random) {
    this.hosts = random.chance(0.5) ? ['a', 'b'] : ['a', 'b', 'c'];
    this.timing = random.pick(TIMINGS);
    this.ruleName = random.chance(0.5) ? '' : random.pick(Object.keys(RULES));
    this.store = random.pick(STORES);
    this.waitsForLastPrimary = random.chance(0.5);
    this.#storeChanges = random.chance(0.3) ? 'name' : 'parameters';
  }

  /** For the timeline. */
  get text(): string {
    return `${JSON.stringify(this.store)} on ${this.hosts}, lease ${this.timing.leaseMs} ms ${this.ruleName}`;
  }

  versionOf(): Version {
    return 'new';
  }

  isToApply(inForce: Config | null): boolean {
    return !isDeepStrictEqual(inForce, this.config());
  }

  changes(): readonly [Config, Config] {
    return [this.config({ removed: 'log' }), this.config({ tuned: true })];
  }

  config({ timing = this.timing, tuned, without, barred, renamed, removed }: Variant = {}): Config {
    const called = (name: string) =>
      name === renamed && (name === 'db' || this.#storeChanges === 'name') ? `${name}-2` : name;
    const rules = RULES[this.ruleName];
    const on = this.hosts.filter((host) => host !== without);
    const params = tuned === true && this.#storeChanges === 'parameters' ? { tuned: 'true' } : {};
    const server = declare({
      type: 'ocf',
      id: INSTANCE,
      agent: `heartbeat:${this.store.agent}`,
      params,
      promotable: true,
    });
    const vip = (id: string, last: number) => declare({ type: 'vip', id, address: `192.0.2.${last}/24` });
    const promote = declare({ type: 'promote', id: 'primary', group: called('store') });
    // with their keys in the order of the wire, as an agent that has restarted reads them from its disk
    const parsed = (resources: readonly unknown[]) => resources.map((one) => declarationSchema.parse(one));
    const all: GroupConfig[] = [
      { name: 'store', on, ...NO_RULES, resources: parsed([server]), everywhere: true },
      {
        ...{ name: 'db', ...NO_RULES, ...rules?.db, with: ['store'], resources: parsed([promote, vip(ADDRESS, 10)]) },
        on: on.filter((host) => host !== barred),
      },
      { name: 'log', on: this.hosts, ...NO_RULES, ...rules?.log, resources: parsed([vip('mail', 11)]) },
    ];
    const named = (names: readonly string[]) => names.filter((name) => name !== removed).map(called);
    const groups = all
      .filter(({ name }) => name !== removed)
      .map((group) => ({ ...group, name: called(group.name), with: named(group.with), after: named(group.after) }));
    return {
      ...{ cluster: 'storm', nodes: this.hosts, labels: {}, timing },
      groups: Object.fromEntries(groups.map((group) => [group.name, group])),
    };
  }
}
