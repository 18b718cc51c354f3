/** The simulated clusters: each seed draws hosts, timing, groups, their constraints and their failure policies. */
import { ON_FAIL } from '../../schemas/resources/index.ts';
import { type Document, LEASES, type WrittenGroup, type WrittenLease, type WrittenResource } from './document.ts';
import type { Version } from './host.ts';
import type { Random } from './random.ts';

const GROUPS = ['db', 'log'] as const;
type Rules = Readonly<Record<(typeof GROUPS)[number], Partial<WrittenGroup>>>;

const NONE: Rules = { db: {}, log: {} };
/** Constraints between the two groups. `log` may not run everywhere, so `db` can follow it but not the reverse. */
const RULES: Readonly<Record<string, Rules>> = {
  'log after db': { db: {}, log: { after: ['db'] } },
  'db with log': { db: { with: ['log'] }, log: {} },
  'db after and with log': { db: { with: ['log'], after: ['log'] }, log: { failback: '5s' } },
  'log apart from db': { db: {}, log: { apart: ['db'] } },
  'db apart from log, log after db': { db: { apart: ['log'], prefer: ['fast=yes'] }, log: { after: ['db'] } },
  failback: { db: { prefer: ['fast=yes', 'b'], failback: '3s' }, log: { failback: '5s', after: ['db'] } },
  'manual failover': { db: { failover: 'manual' }, log: { failover: 'manual', after: ['db'] } },
  'log optionally after db': { db: {}, log: { after: [{ group: 'db', optional: true }] } },
  'log apart from db, giving way': { db: { prefer: ['b'] }, log: { apart: [{ group: 'db', givesWay: true }] } },
  'db apart from log, giving way; log after db': {
    db: { apart: [{ group: 'log', givesWay: true }], prefer: ['b'] },
    log: { after: [{ group: 'db', only: 'start' }], failback: '5s' },
  },
  'near each other': { db: { near: ['log'], failback: '3s' }, log: { near: ['db'], failback: '3s' } },
  'db avoids log': { db: { near: [{ not: 'log' }], failback: '3s' }, log: {} },
};
/** Repeats act as weights. The seeds in seeds.ts depend on this order. */
const RULES_DRAWN: readonly string[] = [
  ...['log after db', 'log optionally after db'],
  ...['db with log', 'db with log'],
  ...['db after and with log', 'db avoids log'],
  ...['log apart from db', 'log apart from db, giving way'],
  ...['db apart from log, log after db', 'db apart from log, giving way; log after db'],
  ...['near each other', 'failback'],
  ...['manual failover', 'db after and with log'],
];

/** The cluster layout that a seed draws before the run, and its current document. */
export interface ClusterKind {
  readonly hosts: readonly string[];
  /** '' for none. */
  readonly ruleName: string;
  versionOf(host: string): Version;
  /** The desired document. */
  document(): Document;
  /** A different document, to apply temporarily. */
  otherDocument(): Document;
}

/** The parts of the configuration that change during a run. */
export interface Variant {
  readonly lease: WrittenLease;
  /** `db` has other resources. */
  readonly other: boolean;
  readonly withoutLog: boolean;
  readonly requiresUplink: boolean;
  /** `on` without the last node. */
  readonly fewer: boolean;
  /** The resource `web` belongs to `log` instead of `db`. */
  readonly moved: boolean;
  /** `log` has another name. */
  readonly renamed: boolean;
}

/** Each resource has its own address, because a group is recognised by its resources. */
const ADDRESSES: Readonly<Record<string, string>> = {
  'db/ip': '192.0.2.10/24',
  'log/ip': '192.0.2.11/24',
  web: '192.0.2.12/24',
  mail: '192.0.2.13/24',
};
/** The resources of a randomly edited document (editor.ts). */
export const LOOSE: readonly string[] = ['r1', 'r2', 'r3', 'r4', 'r5', 'r6'];
/** Resources that move between groups. */
export const MOVING: readonly string[] = ['web', ...LOOSE];

type Policy = Pick<WrittenResource, 'onFail' | 'critical' | 'fall' | 'rise'>;

/** Two groups, whose document has a few variants. */
export class VariedKind implements ClusterKind {
  readonly hosts: readonly string[];
  readonly ruleName: string;
  readonly first: Variant;
  readonly #policies = new Map<string, Policy>();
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
      lease: random.pick(LEASES),
      other: false,
      withoutLog: false,
      requiresUplink: random.chance(0.1),
      fewer: false,
      moved: false,
      renamed: false,
    };
  }

  versionOf(host: string): Version {
    return host === 'b' ? 'older guard' : host === 'd' ? 'second release' : 'new';
  }

  otherDocument(): Document {
    const { first } = this;
    const changes = [{ requiresUplink: !first.requiresUplink }, { moved: true }, { other: true }];
    return this.document({ ...first, ...this.#random.pick(changes) });
  }

  document(variant: Variant = this.first): Document {
    const { lease, other, withoutLog, requiresUplink, fewer, moved, renamed } = variant;
    const rules = RULES[this.ruleName] ?? NONE;
    const vip = (id: string, address = ADDRESSES[id] ?? '') => ({ vip: address, id, ...this.#policyOf(id) });
    const ip = (group: string) => vip('ip', ADDRESSES[`${group}/ip`]);
    const hosts = [...this.hosts];
    const log: WrittenGroup = {
      on: hosts.length > 2 ? hosts.slice(1, 3) : hosts,
      resources: [ip('log'), ...(moved ? [vip('web')] : [])],
      ...rules.log,
    };
    const db: WrittenGroup = {
      on: fewer && rules.db.prefer === undefined ? hosts.slice(0, -1) : hosts,
      resources: [ip('db'), ...(moved ? [] : [vip(other ? 'mail' : 'web')])],
      ...rules.db,
      ...(requiresUplink ? { requires: 'uplink' } : {}),
    };
    const { after: _after, with: _with, apart: _apart, near: _near, ...unrelated } = db;
    return {
      cluster: 'storm',
      nodes: Object.fromEntries(hosts.map((host) => [host, host === 'c' ? { labels: ['fast=yes'] } : null])),
      lease,
      groups: withoutLog ? { db: unrelated } : renamed ? { db: unrelated, logs: log } : { db, log },
    };
  }

  /** The failure policy of a resource, drawn once: the default in half of the cases. */
  #policyOf(id: string): Policy {
    const random = this.#random;
    const known = this.#policies.get(id);
    if (known !== undefined) return known;
    const critical = !random.chance(0.2);
    const onFail = random.chance(0.5) ? 'restart' : random.pick(critical ? ON_FAIL : (['restart', 'ignore'] as const));
    const inARow = () => (random.chance(0.5) ? 1 : 3);
    const policy = random.chance(0.5) ? {} : { onFail, critical, fall: inARow(), rise: inARow() };
    this.#policies.set(id, policy);
    return policy;
  }
}
