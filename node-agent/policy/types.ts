/** What an administrator can allow of each type of resource: a list of policy.yaml each, and what its entries mean. */
import type { BareDeclaration, ResourceKind } from '../../schemas/resources/index.ts';
import { drbdResources } from '../resources/index.ts';
import { Addresses, subnetsOf } from '../system/index.ts';
import { ASKED_BY_DEFAULT, type Asked, askedEntryFor, askedEntryProblem, mayAsk } from './asked.ts';
import {
  findNetwork,
  isPlainPath,
  matches,
  mountDanger,
  networkOf,
  parseNetwork,
  patternProblem,
  unitEntryProblem,
  unitMatches,
  unitName,
} from './rules.ts';
import { WAYS_BY_DEFAULT, type Way, wayEntryProblem } from './ways.ts';

/** `by`: the entry that allows a declaration. */
export type Found = { readonly by: string } | { readonly problem: string };

export interface ListType<Declared> {
  /** Both for the commented file that `holdfast join` writes. */
  readonly meaning: string;
  readonly example: string;
  /** What this node has, which is allowed while the policy does not have the list. Absent: nothing is. */
  readonly defaults?: { readonly are: string; read(): Promise<readonly string[]> };
  /** @returns why the policy cannot have such an entry. */
  entryProblem(entry: string): string | undefined;
  /** The narrowest entry that allows the declaration. */
  entryFor(declared: Declared): string;
  /** @returns why the declaration is refused whatever the policy lists. */
  danger?(declared: Declared): string | undefined;
  find(declared: Declared, entries: readonly string[], node: NodeDefaults): Found;
}

/** By list, what the node has, and may be asked for where the policy does not have the list. */
export type NodeDefaults = Readonly<Partial<Record<ListName, readonly string[]>>>;

/** `ocf` has no list: it names the values of each parameter (policy.ts). Nor have scripts: the policy has their commands. */
export type ListName = Exclude<ResourceKind, 'ocf' | 'promote' | 'script'> | 'check' | 'route';

/** What a list decides about: a resource, what a check or a need asks, or what comes with an address. */
export type Listed = Exclude<BareDeclaration, { type: 'ocf' | 'promote' | 'script' }> | Asked | Way;

export const LIST_TYPES: { readonly [Type in ListName]: ListType<Extract<Listed, { type: Type }>> } = {
  vip: {
    meaning: 'Addresses by network.',
    example: 'vip: ["192.0.2.0/24"]',
    defaults: {
      are: 'the subnets of the interfaces of this node',
      read: async () => subnetsOf(await new Addresses().read()),
    },
    entryProblem(entry) {
      const network = parseNetwork(entry);
      return 'problem' in network ? network.problem : undefined;
    },
    entryFor({ address }) {
      const network = parseNetwork(address);
      return 'problem' in network ? address : networkOf(network);
    },
    find({ address }, entries, { vip: subnets = [] }) {
      const found = findNetwork(address, entries, subnets);
      return 'by' in found ? found : { problem: `vip: ${found.problem}` };
    },
  },
  drbd: {
    meaning: 'DRBD resources by name.',
    example: 'drbd: [r0]',
    defaults: { are: 'those of the DRBD configuration of this node', read: drbdResources },
    entryProblem: (entry) =>
      /^[A-Za-z0-9][A-Za-z0-9_.-]*$/.test(entry)
        ? undefined
        : `${JSON.stringify(entry)} is not the name of a DRBD resource`,
    entryFor: ({ resource }) => resource,
    find: ({ resource }, entries) =>
      findEntry(entries, (entry) => entry === resource, `DRBD resource ${resource}`, 'drbd'),
  },
  mount: {
    meaning: 'Mount points; * stands for one segment of a path. Devices are only taken from /dev.',
    example: 'mount: ["/srv/*"]',
    entryProblem: (entry) =>
      isPlainPath(entry.replaceAll('*', 'x'))
        ? patternProblem(entry)
        : `${JSON.stringify(entry)} is not a plain absolute path`,
    entryFor: ({ directory }) => directory,
    danger: mountDanger,
    find: ({ directory }, entries) =>
      findEntry(entries, (entry) => matches(entry, directory), `mount point ${directory}`, 'mount'),
  },
  service: {
    meaning: 'systemd units by exact name, or all instances of a template: "app@*.service".',
    example: 'service: [mariadb.service]',
    entryProblem: unitEntryProblem,
    entryFor: ({ unit }) => unitName(unit),
    find: ({ unit }, entries) =>
      findEntry(entries, (entry) => unitMatches(entry, unit), `unit ${JSON.stringify(unit)}`, 'service'),
  },
  check: {
    meaning:
      'What a `check` or `needs` may ask on this machine: localhost, vip (the addresses of the group), or URLs; * stands for a port, or one segment of a path, or all that follows.',
    example: 'check: [localhost, vip, "http://192.0.2.11:8080/status/*", "tcp://192.0.2.11:3306"]',
    defaults: {
      are: 'every port and path of localhost and of the addresses of the group',
      read: async () => ASKED_BY_DEFAULT,
    },
    entryProblem: askedEntryProblem,
    entryFor: ({ target }) => askedEntryFor(target),
    find: (asked, entries) =>
      findEntry(entries, (entry) => mayAsk(entry, asked), `the check of ${askedEntryFor(asked.target)}`, 'check'),
  },
  route: {
    meaning:
      'Routes and rules that come with an address: own (their source is the address), default (also the default route of the host), rules (also for other traffic).',
    example: 'route: [own, default]',
    defaults: { are: 'own', read: async () => WAYS_BY_DEFAULT },
    entryProblem: wayEntryProblem,
    entryFor: ({ entry }) => entry,
    danger: ({ danger }) => danger, // mutant: policy/ways
    find: ({ entry, text }, entries) => findEntry(entries, (one) => one === entry, text, 'route'),
  },
};

export const LISTS = Object.keys(LIST_TYPES) as readonly ListName[];

function findEntry(entries: readonly string[], fits: (entry: string) => boolean, what: string, list: ListName): Found {
  const by = entries.find(fits);
  if (by !== undefined) return { by };
  return { problem: `${what} is not allowed on this node: ${list} allows ${entries.join(', ') || 'nothing'}` };
}
