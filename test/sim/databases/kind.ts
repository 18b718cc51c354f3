/** A cluster with a replicated database: `store` runs its instances, `db` promotes one and has the address, and `log` is any other group. */
import type { ClusterKind } from '../clusters.ts';
import { type Document, LEASES, type WrittenGroup, type WrittenLease } from '../document.ts';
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

const REDIS_VARIANTS = [true, false].flatMap((waits) => [true, false, false].map((isOld) => [waits, isOld] as const));

const PREFERRED = 'b';

const RULES: Readonly<Record<string, { db?: Partial<WrittenGroup>; log?: Partial<WrittenGroup> }>> = {
  '': {},
  'manual failover': { db: { failover: 'manual' } },
  failback: { db: { prefer: [PREFERRED], failback: '5s' } },
  'log after and with db': { log: { with: ['db'], after: ['db'] } },
  'log with store': { log: { with: ['store'] } },
};

/** The parts of the document that change during a run. */
export interface Variant {
  readonly lease?: WrittenLease;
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
  readonly hosts: readonly string[];
  readonly lease: WrittenLease;
  readonly ruleName: string;
  readonly store: Store;
  /** `wait_last_known_master` of heartbeat:redis. */
  readonly waitsForLastPrimary: boolean;
  /** A server that starts from a snapshot has lost its timeline. */
  readonly isRedis6: boolean;

  /** The instances get another name or other parameters. With both at once they would be another group (docs/recipes.md). */
  readonly #storeChanges: 'name' | 'parameters';

  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    this.hosts = random.chance(0.5) ? ['a', 'b'] : ['a', 'b', 'c'];
    this.lease = random.pick(LEASES);
    this.ruleName = random.chance(0.5) ? '' : random.pick(Object.keys(RULES));
    this.store = random.pick(STORES);
    [this.waitsForLastPrimary, this.isRedis6] = random.pick(REDIS_VARIANTS);
    this.#storeChanges = random.chance(0.3) ? 'name' : 'parameters';
  }

  /** For the timeline. */
  get text(): string {
    return `${JSON.stringify(this.store)} on ${this.hosts}, lease ${JSON.stringify(this.lease)} ${this.ruleName}${this.isRedis6 ? ', Redis 6' : ''}`;
  }

  versionOf(): Version {
    return 'new';
  }

  otherDocument(): Document {
    return this.document(this.anyChange());
  }

  anyChange(): Variant {
    const random = this.#random;
    const node = random.pick(this.hosts);
    return random.pick<Variant>([
      { tuned: true },
      { tuned: true, lease: random.pick(LEASES) },
      { barred: node },
      this.hosts.length > 2 ? { without: node } : { barred: node },
    ]);
  }

  document({ lease = this.lease, tuned, without, barred, renamed, removed }: Variant = {}): Document {
    const nameOf = (name: string) =>
      name === renamed && (name === 'db' || this.#storeChanges === 'name') ? `${name}-2` : name;
    const rules = RULES[this.ruleName];
    const on = this.hosts.filter((host) => host !== without);
    const params = tuned === true && this.#storeChanges === 'parameters' ? { tuned: 'true' } : {};
    const server = { ocf: { agent: `heartbeat:${this.store.agent}`, params, promotable: true }, id: INSTANCE };
    const vip = (id: string, last: number) => ({ vip: `192.0.2.${last}/24`, id });
    const all: Record<string, WrittenGroup> = {
      store: { on, resources: [server], everywhere: true },
      db: {
        ...rules?.db,
        resources: [{ promote: nameOf('store'), id: 'primary' }, vip(ADDRESS, 10)],
        on: on.filter((host) => host !== barred),
        ...((without ?? barred) === PREFERRED ? { prefer: [] } : {}),
      },
      log: { ...rules?.log, resources: [vip('mail', 11)] },
    };
    const named = (names: unknown) =>
      (Array.isArray(names) ? names : []).filter((name) => name !== removed).map(nameOf);
    const groups = Object.entries(all)
      .filter(([name]) => name !== removed)
      .map(([name, group]) => [
        nameOf(name),
        name === 'log' ? { ...group, with: named(group.with), after: named(group.after) } : group,
      ]);
    return { cluster: 'storm', nodes: [...this.hosts], lease, groups: Object.fromEntries(groups) };
  }
}
