/**
 * Features that a seed adds to any kind of cluster, to combine them with that kind's constraints, edits and databases:
 * `abstainAfter`, `needs`, watchdogs, and the group `data`, which has DRBD, a check and scripts.
 */
import type { Document, WrittenGroup, WrittenResource } from './document.ts';
import type { Random } from './random.ts';

export const DATA = 'data';
/** The resource ids of `data`: DRBD, and a volume group, which the guard cannot deactivate. */
export const DISK = 'disk';
export const VOLUME = 'volume';
export const VOLUME_AGENT = 'heartbeat:LVM-activate';
/** The OCF agent of a volume that needs no watchdog. */
export const PLAIN_AGENT = 'heartbeat:Dummy';
export const DRBD_RESOURCE = 'r0';
export const SCRIPTS = ['ready', 'primary', 'attach', 'detach'];

type Need = NonNullable<WrittenGroup['needs']>[number];

const NEEDS: readonly Need[] = [
  { interface: 'eth1' },
  { service: 'haproxy', fall: 1, rise: 1 },
  { tcp: '127.0.0.1:5432', every: '3s', timeout: '2s' },
  { http: 'http://127.0.0.1:8404/healthz', every: '5s' },
  { ping: '192.0.2.1', every: '2s' },
  { script: 'ready', every: '2s' },
];

const CHECKS: readonly WrittenResource['check'][] = [
  { tcp: '127.0.0.1:80' },
  { http: 'http://127.0.0.1/healthz', every: '3s', timeout: '1s', grace: '10s' },
  { script: 'ready', fall: 2, rise: 2, grace: '20s' },
];

export class Features {
  /** The hosts whose guard has a watchdog. */
  readonly watchdogs: readonly string[];
  /** The two hosts with a DRBD replica; empty without DRBD. */
  readonly replicas: readonly string[];
  /** The hosts that may run `data`; empty without that group. */
  readonly dataOn: readonly string[];
  readonly #outage: Pick<Document, 'outage'>;
  /** Additions to the first and the last group of a document. */
  readonly #first: Partial<WrittenGroup>;
  readonly #last: Partial<WrittenGroup>;
  readonly #data: WrittenGroup | undefined;

  /** @param isCurrent whether all agents and guards support these features. */
  constructor(random: Random, hosts: readonly string[], isCurrent: boolean) {
    const draws = (chance: number) => isCurrent && random.chance(chance);
    const abstainAfter = random.pick(['', '', '', '0s', '0s', '6s', 'never']);
    this.#outage = abstainAfter === '' ? {} : { outage: { abstainAfter } };
    this.watchdogs = draws(0.25) ? hosts.slice(random.chance(0.7) ? 0 : 1) : [];
    const isFenced = this.watchdogs.length === hosts.length;
    this.#first = draws(0.25) ? { needs: [random.pick(NEEDS)] } : {};
    this.#last = isFenced && random.chance(0.5) ? { fence: random.pick(['watchdog', 'always'] as const) } : {};
    const first = random.pick([0, hosts.length - 2]);
    this.dataOn = draws(0.4) ? hosts.slice(first, first + 2) : [];
    this.replicas = random.chance(0.7) ? this.dataOn : [];
    this.#data = this.dataOn.length === 0 ? undefined : this.#dataGroup(random, isFenced);
  }

  #dataGroup(random: Random, isFenced: boolean): WrittenGroup {
    const hasVolume = isFenced && random.chance(0.7);
    const times = { timeouts: { start: '4s', stop: '3s', monitor: '2s' }, interval: '5s' };
    const address: WrittenResource = {
      vip: '192.0.2.15/24',
      id: 'data-ip',
      ...(random.chance(0.4) ? { check: random.pick(CHECKS) } : {}),
      ...(random.chance(0.4) ? { ...times, failures: { count: 2, window: '1m' } } : {}),
    };
    const onStop = { script: 'detach', timeout: '3s', ...(hasVolume ? {} : { acceptRisk: 'may-run-twice' as const }) };
    return {
      on: [...this.dataOn],
      resources: [
        ...(this.replicas.length === 0 ? [] : [{ drbd: { resource: DRBD_RESOURCE }, id: DISK }]),
        ...(hasVolume ? [{ ocf: { agent: VOLUME_AGENT, params: { vgname: 'vg0' } }, id: VOLUME }] : []),
        address,
      ],
      ...(hasVolume ? { fence: 'watchdog' } : {}),
      ...(random.chance(0.3) ? { onStart: { script: 'attach', timeout: '4s' }, onStop } : {}),
      ...(random.chance(0.25) ? { needs: [{ script: 'primary', leader: true }] } : {}),
    };
  }

  /** The document with the features added. */
  addTo(document: Document): Document {
    const names = Object.keys(document.groups).filter((name) => document.groups[name]?.everywhere !== true);
    const groups = Object.entries(document.groups).map(([name, group]) => [
      name,
      { ...group, ...(name === names[0] ? this.#first : {}), ...(name === names.at(-1) ? this.#last : {}) },
    ]);
    // these leases are too short for a watchdog
    const isShort = this.watchdogs.length > 0 && (document.lease === 'fast' || document.lease === 'lan');
    return {
      ...document,
      ...this.#outage,
      ...(isShort ? { lease: 'default' } : {}),
      groups: { ...Object.fromEntries(groups), ...(this.#data === undefined ? {} : { [DATA]: this.#data }) },
    };
  }
}
