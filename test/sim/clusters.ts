/** What clusters the simulator runs: each seed draws its hosts, its timing, its groups with their rules, and their failure policies. */
import { type Config, type GroupConfig, NO_RULES } from '../../schemas/document/config.ts';
import { customTiming, LEASE_PROFILES, type LeaseTiming } from '../../schemas/limits.ts';
import { DEFAULT_POLICY, type FailurePolicy, ON_FAIL } from '../../schemas/resources/index.ts';
import type { Version } from './host.ts';
import type { Random } from './random.ts';

const GROUPS = ['db', 'log'] as const;
type Rules = Readonly<Record<(typeof GROUPS)[number], Partial<GroupConfig>>>;

const NONE: Rules = { db: {}, log: {} };
/** What the two groups may have to do with each other. `log` may not run everywhere, so `db` can follow it and not the reverse. */
const RULES: Readonly<Record<string, Rules>> = {
  'log after db': { db: {}, log: { after: ['db'] } },
  'db with log': { db: { with: ['log'] }, log: {} },
  'db after and with log': { db: { with: ['log'], after: ['log'] }, log: { failbackMs: 5_000 } },
  'log apart from db': { db: {}, log: { apart: ['db'] } },
  'db apart from log, log after db': { db: { apart: ['log'], prefer: ['fast=yes'] }, log: { after: ['db'] } },
  failback: { db: { prefer: ['fast=yes', 'b'], failbackMs: 3_000 }, log: { failbackMs: 5_000, after: ['db'] } },
  'manual failover': { db: { failover: 'manual' }, log: { failover: 'manual', after: ['db'] } },
  'log optionally after db': { db: {}, log: { looselyAfter: [{ group: 'db', optional: true }] } },
  'log apart from db, giving way': { db: { prefer: ['b'] }, log: { apart: ['db'], givesWayTo: ['db'] } },
  'db apart from log, giving way; log after db': {
    db: { apart: ['log'], givesWayTo: ['log'], prefer: ['b'] },
    log: { looselyAfter: [{ group: 'db', only: 'start' }], failbackMs: 5_000 },
  },
  'near each other': {
    db: { near: [{ group: 'log' }], failbackMs: 3_000 },
    log: { near: [{ group: 'db' }], failbackMs: 3_000 },
  },
};
/** By how often they are drawn. The seeds of seeds.ts depend on these places. */
const RULES_DRAWN: readonly string[] = [
  ...['log after db', 'log optionally after db'],
  ...['db with log', 'db with log'],
  ...['db after and with log', 'db after and with log'],
  ...['log apart from db', 'log apart from db, giving way'],
  ...['db apart from log, log after db', 'db apart from log, giving way; log after db'],
  ...['near each other', 'failback'],
  ...['manual failover', 'manual failover'],
];

const { fast, lan, wan } = LEASE_PROFILES;
const slow = customTiming(30_000, 6_000);
/** By how often they are drawn. A storm is as many leases long with each, and its faults as many leases apart. */
export const TIMINGS: readonly LeaseTiming[] = [
  ...new Array<LeaseTiming>(8).fill(LEASE_PROFILES.default),
  ...new Array<LeaseTiming>(7).fill(wan),
  ...new Array<LeaseTiming>(3).fill(slow),
  fast,
  lan,
];

/** What a seed draws of a cluster before anything runs, and what its document says by now. */
export interface ClusterKind {
  readonly hosts: readonly string[];
  readonly timing: LeaseTiming;
  /** '' for none. */
  readonly ruleName: string;
  /** Their names in the document that is wanted. */
  readonly groups: readonly string[];
  versionOf(host: string): Version;
  /** The document that is wanted. */
  config(): Config;
  /** Whether somebody applies it when the faults end. */
  isToApply(inForce: Config | null): boolean;
  /** Two others, one after the other. */
  changes(): readonly [Config, Config];
}

/** What of its configuration changes while a cluster runs. */
export interface Variant {
  readonly timing: LeaseTiming;
  /** `db` has other resources. */
  readonly other: boolean;
  readonly withoutLog: boolean;
  readonly requiresUplink: boolean;
  /** `on` without the last node. */
  readonly fewer: boolean;
  /** What `db` has beside its address belongs to `log`. */
  readonly moved: boolean;
  /** `log` is called otherwise. */
  readonly renamed: boolean;
}

/** An address for each resource: by what it consists of, a group is known again. */
const ADDRESSES: Readonly<Record<string, string>> = {
  'db/ip': '192.0.2.10/24',
  'log/ip': '192.0.2.11/24',
  web: '192.0.2.12/24',
  mail: '192.0.2.13/24',
};
/** Those of a document that is edited at random (editor.ts). */
export const LOOSE: readonly string[] = ['r1', 'r2', 'r3', 'r4', 'r5', 'r6'];
/** Resources that go from one group to another. */
export const MOVING: readonly string[] = ['web', ...LOOSE];

/** Two groups, whose document has a few variants. */
export class VariedKind implements ClusterKind {
  readonly hosts: readonly string[];
  readonly ruleName: string;
  readonly first: Variant;
  readonly #policies = new Map<string, FailurePolicy>();
  readonly #random: Random;

  constructor(random: Random) {
    this.#random = random;
    this.hosts = random.pick([
      ['a', 'b'],
      ['a', 'b', 'c'],
      ['a', 'b', 'c'],
      ['a', 'b', 'c'],
      ['a', 'b', 'c', 'd'],
    ]);
    this.ruleName = this.hosts.length > 2 && random.chance(0.4) ? random.pick(RULES_DRAWN) : '';
    this.first = {
      timing: random.pick(TIMINGS),
      other: false,
      withoutLog: false,
      requiresUplink: random.chance(0.1),
      fewer: false,
      moved: false,
      renamed: false,
    };
  }

  get groups(): readonly string[] {
    return GROUPS;
  }

  get timing(): LeaseTiming {
    return this.first.timing;
  }

  versionOf(host: string): Version {
    return host === 'b' ? 'older guard' : 'new';
  }

  isToApply(): boolean {
    return true;
  }

  changes(): readonly [Config, Config] {
    const { first } = this;
    return [this.config({ ...first, requiresUplink: !first.requiresUplink }), this.config({ ...first, moved: true })];
  }

  config(variant: Variant = this.first): Config {
    const { timing, other, withoutLog, requiresUplink, fewer, moved, renamed } = variant;
    const rules = RULES[this.ruleName] ?? NONE;
    const vip = (id: string, address = ADDRESSES[id] ?? '') =>
      ({ type: 'vip', id, address, times: {}, policy: this.#policyOf(id) }) as const;
    const ip = (group: string) => vip('ip', ADDRESSES[`${group}/ip`]);
    const { hosts } = this;
    const logOn = hosts.length > 2 ? hosts.slice(1, 3) : hosts;
    const log: GroupConfig = {
      name: 'log',
      on: logOn,
      resources: [ip('log'), ...(moved ? [vip('web')] : [])],
      ...NO_RULES,
      ...rules.log,
    };
    const db: GroupConfig = {
      name: 'db',
      on: fewer ? hosts.slice(0, -1) : hosts,
      resources: [ip('db'), ...(moved ? [] : [vip(other ? 'mail' : 'web')])],
      ...NO_RULES,
      ...rules.db,
      requires: requiresUplink ? 'uplink' : null,
    };
    return {
      cluster: 'storm',
      nodes: hosts,
      labels: { c: ['fast=yes'] },
      timing,
      groups: withoutLog
        ? { db: withoutNames(db, 'log') }
        : renamed
          ? { db: withoutNames(db, 'log'), logs: { ...log, name: 'logs' } }
          : { db, log },
    };
  }

  /** Most often the default, else one drawn for each resource. */
  #policyOf(id: string): FailurePolicy {
    const random = this.#random;
    const known = this.#policies.get(id);
    if (known !== undefined) return known;
    const critical = !random.chance(0.2);
    const onFail = random.chance(0.5) ? 'restart' : random.pick(critical ? ON_FAIL : (['restart', 'ignore'] as const));
    const inARow = () => (random.chance(0.5) ? 1 : 3);
    const policy = random.chance(0.5)
      ? DEFAULT_POLICY
      : { ...DEFAULT_POLICY, onFail, critical, fall: inARow(), rise: inARow() };
    this.#policies.set(id, policy);
    return policy;
  }
}

function withoutNames(group: GroupConfig, name: string): GroupConfig {
  const others = (names: readonly string[]) => names.filter((other) => other !== name);
  const { near = [], ...rest } = group;
  const kept = near.filter((entry) => entry.group !== name);
  const lists = { after: others(group.after), with: others(group.with), apart: others(group.apart) };
  return { ...rest, ...lists, ...(kept.length === 0 ? {} : { near: kept }) };
}
