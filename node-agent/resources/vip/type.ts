/** The type `vip`, and which addresses, routes and rules the policy allows. */

import ipaddr from 'ipaddr.js';
import {
  type BareOf,
  type DeclarationOf,
  routeDanger,
  routeText,
  ruleDanger,
  ruleText,
} from '../../../schemas/resources/index.ts';
import { Addresses, networkOf, subnetsOf } from '../../system/index.ts';
import { type AllowList, fixedDefaults, type ListPermission, listPermission } from '../permission.ts';
import type { ResourceType } from '../resource.ts';
import { diagnose } from './diagnose.ts';
import { parseVipAddress } from './place.ts';
import { createVip } from './routed.ts';

export const vip: ResourceType<DeclarationOf<'vip'>> = {
  create: createVip,
  diagnose,
  splitBrainRisk: () => 'traffic',
  allowList: {
    option: { value: 'CIDR', hint: 'addresses of a subnet: vip=192.0.2.0/24' },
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
  },
  permissions: (declared) => [addressPermission(declared.address), ...routePermissions(declared)],
  async alternatives(declared, addresses) {
    const { interface: word } = declared;
    if (word === undefined) return undefined;
    const links = (await addresses.read()).filter(({ loopback }) => !loopback);
    return { word, names: links.map(({ name }) => ({ name, word: name, declared: { ...declared, interface: name } })) };
  },
};

interface Network {
  readonly text: string;
  readonly address: ipaddr.IPv4 | ipaddr.IPv6;
  readonly length: number;
}

/** Reads `192.0.2.0/24`, or a single address. */
function parseNetwork(text: string): Network | { readonly problem: string } {
  const match = /^([0-9a-fA-F.:]+?)(?:\/(\d{1,3}))?$/.exec(text);
  const problem = { problem: `${JSON.stringify(text)} is not a network such as 192.0.2.0/24 or 2001:db8::/64` };
  if (match?.[1] === undefined) return problem;
  const six = match[1].includes(':');
  if (six ? !ipaddr.IPv6.isValid(match[1]) || match[1].includes('.') : !ipaddr.IPv4.isValidFourPartDecimal(match[1]))
    return problem;
  const address = ipaddr.parse(match[1]);
  if (address instanceof ipaddr.IPv6 && address.isIPv4MappedAddress())
    return { problem: `${text} is an IPv4 address written as IPv6; write it as IPv4` };
  const length = match[2] === undefined ? (six ? 128 : 32) : Number(match[2]);
  if (length > (six ? 128 : 32)) return problem;
  return { text, address, length };
}

function addressPermission(address: string): ListPermission {
  const network = parseNetwork(address);
  return {
    list: 'vip',
    entry: 'problem' in network ? address : networkOf(`${network.address}`, network.length),
    find(entries, { vip: subnets = [] }) {
      const found = findNetwork(address, entries, subnets);
      return 'by' in found ? found : { problem: `vip: ${found.problem}` };
    },
  };
}

/**
 * An address must lie in a listed network. Its prefix length may not reach beyond that network or a subnet of the node, because a route may come
 * with the address.
 * @returns the entry that allows the address, or why none does.
 */
function findNetwork(declared: string, entries: readonly string[], ownSubnets: readonly string[]) {
  const vip = parseVipAddress(declared);
  if ('problem' in vip) return vip;
  const address = ipaddr.parse(vip.address);
  const containing = (networks: readonly string[]) =>
    networks
      .map(parseNetwork)
      .filter((network) => 'text' in network)
      .filter((network) => network.address.kind() === address.kind() && address.match(network.address, network.length));
  const found = containing(entries);
  const [first] = found;
  if (first === undefined) return { problem: `${vip.address} is in none of ${entries.join(', ') || 'no networks'}` };
  if ([...found, ...containing(ownSubnets)].every((network) => network.length > vip.prefixLength))
    return { problem: `/${vip.prefixLength} reaches beyond ${first.text} and beyond every subnet of this node` };
  return { by: first.text };
}

/** `own`: traffic from the address. `default`: the host's default route. `rules`: rules for other traffic. */
const ROUTE_ENTRIES = ['own', 'default', 'rules'];
/** A shorter prefix counts as a default route, because a few such routes cover all addresses. */
const WIDEST = 8;

export const ROUTE_LIST: AllowList = {
  option: { value: ROUTE_ENTRIES.join('|') },
  meaning:
    'Routes and rules that come with an address: own (their source is the address), default (also the default route of the host), rules (also for other traffic).',
  example: 'route: [own, default]',
  defaults: fixedDefaults('own', ['own']),
  entryProblem: (entry) =>
    ROUTE_ENTRIES.includes(entry) ? undefined : `${JSON.stringify(entry)} is none of ${ROUTE_ENTRIES.join(', ')}`,
};

function routePermissions({ address, routes = [], rules = [] }: BareOf<'vip'>): ListPermission[] {
  const [ip = ''] = address.split('/');
  const permission = (entry: string, what: string, danger: string | undefined) => ({
    ...listPermission('route', entry, what),
    danger, // mutant: policy/ways
  });
  return [
    ...routes.map((route) => {
      const length = Number(route.to.split('/')[1] ?? WIDEST);
      const isMain = [undefined, 'main', 254, 'default', 253].includes(route.table);
      const isDefault = isMain && (route.to === 'default' || length < WIDEST);
      return permission(isDefault ? 'default' : 'own', `the route ${routeText(route)}`, routeDanger(route, ip));
    }),
    ...rules.map((rule) =>
      permission(rule.from === ip ? 'own' : 'rules', `the rule ${ruleText(rule)}`, ruleDanger(rule, ip)),
    ),
  ];
}
