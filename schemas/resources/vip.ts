import * as z from 'zod';
import { formatDuration } from '../duration.ts';
import {
  LINK_GRACE_MS,
  MAX_OPERATION_MS,
  MAX_RESOURCES_PER_GROUP,
  MAX_ROUTES_OR_RULES,
  OPERATION_TIMES,
} from '../limits.ts';
import { nameSchema } from '../names.ts';
import { readVirtualAddress } from './address.ts';
import { common } from './common.ts';
import { checkInterface, checkInterfaces, interfaceSchema } from './interfaces.ts';
import { type Bare, definedFields, durationSchema, type Kind, line, type ProblemAt } from './kind.ts';
import { type Read, readRoute, readRule, routeDeclaration, ruleDeclaration } from './routing.ts';

const addressLine = line('the address').describe('`address/prefix`');
const several = z.array(addressLine).min(1, 'name at least one address').max(MAX_RESOURCES_PER_GROUP);
const routingLines = (what: string) => {
  const one = line(what);
  return z
    .union([one.transform((text) => [text]), z.array(one).max(MAX_ROUTES_OR_RULES, `at most ${MAX_ROUTES_OR_RULES}`)])
    .optional();
};

const vipSchema = z
  .union([
    addressLine,
    several.describe('Several addresses, which are added and removed together.'),
    z.strictObject({
      address: z
        .union([addressLine, several])
        .describe(
          '`address/prefix`, IPv4 or IPv6, with the prefix length of its subnet; or a list, whose addresses are added and removed together.',
        ),
      interface: interfaceSchema
        .optional()
        .describe(
          'Name or alternative name of the network interface on every node; or a name for each node of the group (`{ alice: eth0, bob: enp1s0 }`). Default: the interface that has another address in the subnet.',
        ),
      patience: durationSchema
        .optional()
        .describe(
          `Grace period for a link that is down, after which the node releases the group. Default: ${formatDuration(LINK_GRACE_MS)}. \`0s\`: no grace period.`,
        ),
      route: routingLines('the route').describe(
        'Routes that are added and removed with the address, in the syntax of `ip route`: `[192.0.2.0/24 table 100, default via 192.0.2.254 table 100]`. The supported keywords are `via`, `dev`, `table`, `metric` and `onlink`. The routes use the address as their source. See docs/configuration.md#routes-and-rules. Default: none.',
      ),
      rule: routingLines('the rule').describe(
        'Rules that are added and removed with the address, in the syntax of `ip rule`: `table 100`, which matches traffic from the address, or `to 198.51.100.0/24 table 100`. The supported keywords are `from`, `to`, `iif`, `oif`, `fwmark`, `priority` and `table`. Default: none.',
      ),
    }),
  ])
  .describe(
    'One or several virtual IPs. The owner adds, announces and monitors each address, unless another machine already answers for it. See docs/configuration.md#virtual-ips.',
  );

const vipDeclaration = z.strictObject({
  type: z.literal('vip'),
  ...common,
  /** With its prefix length: `192.0.2.10/24`, `2001:db8::10/64`. */
  address: z.string(),
  interface: z.string().optional(),
  /** The grace period for a link that is down, sent only to agents that support it. The default is in limits.ts. */
  patienceMs: z.int().nonnegative().max(MAX_OPERATION_MS).optional(),
  /** Per-node interface names. `onNode` resolves them to `interface`. */
  interfaces: z.record(nameSchema, z.string()).optional(),
  /** Added and removed with the address. Only agents with the capability `ROUTES` may run such an address. */
  routes: z.array(routeDeclaration).max(MAX_ROUTES_OR_RULES).optional(),
  rules: z.array(ruleDeclaration).max(MAX_ROUTES_OR_RULES).optional(),
});

type Vip = Bare<typeof vipDeclaration>;

/** An address followed by options of keepalived or `ip address`. */
const WITH_OPTIONS = /^(\S+) +((?:dev|brd|broadcast|scope|label|noprefixroute|-?nodad|home|preferred_lft)\b.*)$/;

function readAddress(address: string, isShort: boolean, problem: (detail: string, suggestion?: string) => undefined) {
  const [, alone, more = ''] = WITH_OPTIONS.exec(address) ?? [];
  const read = alone === undefined ? undefined : readVirtualAddress(alone);
  const bare = read?.ok === false ? read.suggestion : alone;
  if (bare !== undefined) {
    const [, device] = /(?:^|\s)dev +(\S+)/.exec(more) ?? [];
    if (device === undefined) return problem(`“${address}”: write only the address`, bare);
    const suggestion = isShort ? `{ address: ${bare}, interface: ${device} }` : bare;
    return problem(`“${address}”: the interface has a key of its own`, suggestion);
  }
  const verdict = readVirtualAddress(address);
  return verdict.ok ? verdict.address : problem(verdict.detail, verdict.suggestion);
}

/** @returns the parsed routes or rules, by the address that they belong to. */
function readRouting<Fields>(
  written: readonly string[] | undefined,
  part: 'route' | 'rule',
  read: (text: string) => Read<Fields>,
  hasAddress: boolean,
  problem: ProblemAt,
): ReadonlyMap<string, Fields[]> {
  const byAddress = new Map<string, Fields[]>();
  for (const [index, text] of hasAddress ? (written ?? []).entries() : []) {
    const parsed = read(text);
    if (parsed.ok) byAddress.set(parsed.source, [...(byAddress.get(parsed.source) ?? []), parsed.fields]);
    else problem(written?.length === 1 ? part : [part, index], parsed.detail, parsed.suggestion);
  }
  return byAddress;
}

const ipOf = ({ address }: Vip) => address.slice(0, address.indexOf('/'));

type Written = z.output<typeof vipSchema>;
type Long = Exclude<Written, string | readonly string[]>;

/** The agent supports `patience`, the grace period for a link that is down. */
export const SUPPORTS_LINK_GRACE = 'knows-patience';
/** The agent supports routes and rules of an address. */
export const ROUTES = 'routes';

export const vip: Kind<typeof vipSchema, typeof vipDeclaration> = {
  schema: vipSchema,
  declaration: vipDeclaration,
  times: OPERATION_TIMES.vip,
  capabilities: [
    { name: SUPPORTS_LINK_GRACE, keys: ['patienceMs'], omit: 'keys' },
    { name: ROUTES, keys: ['routes', 'rules'], omit: 'keys', refusal: 'no routes and rules of an address' },
  ],
  read(written, problem, on) {
    const long: Long = typeof written === 'string' || Array.isArray(written) ? { address: written } : written;
    const { patience, interface: where } = long;
    if (patience !== undefined && patience > MAX_OPERATION_MS)
      problem('patience', `must be at most ${formatDuration(MAX_OPERATION_MS)}`);
    if (typeof where === 'string') checkInterface(where, 'interface', problem);
    else if (where !== undefined) checkInterfaces(where, on, problem);
    const addresses = [long.address].flat().map((address, index) => {
      const part = Array.isArray(long.address) ? ['address', index] : 'address';
      return readAddress(address, typeof written === 'string', (...message) => problem(part, ...message));
    });
    const ips = addresses.flatMap((address) => (address === undefined ? [] : [address.ip]));
    const routes = readRouting(long.route, 'route', (text) => readRoute(text, ips), ips.length > 0, problem);
    const rules = readRouting(long.rule, 'rule', (text) => readRule(text, ips), ips.length > 0, problem);
    return addresses.map((address) => {
      if (address === undefined) return undefined;
      const { ip, prefix } = address;
      const [ownRoutes, ownRules] = [routes.get(ip), rules.get(ip)];
      return {
        type: 'vip',
        address: `${ip}/${prefix}`,
        ...(typeof where === 'string' ? { interface: where } : where === undefined ? {} : { interfaces: where }),
        ...definedFields({ patienceMs: patience, routes: ownRoutes, rules: ownRules }),
      };
    });
  },
  /** `vip-192.0.2.10`, `vip-2001-db8--10` */
  defaultId(declared) {
    const name = `vip-${ipOf(declared).replaceAll(':', '-')}`;
    return name.endsWith('-') ? `${name}0` : name;
  },
  exclusiveKeys: (declared) => [{ what: 'address', name: ipOf(declared), part: 'address' }],
  addresses: (declared) => [ipOf(declared)],
  dependence: () => 'independent',
  exclusive: () => 'an address',
  teardowns: [
    {
      proof: 'no interface has the address, except as the host’s own',
      by: 'the guard, or the expiry of the address lifetime',
      needs: 'a running kernel',
      stuck: 'reset the machine',
    },
  ],
  remainder: () => 'nothing',
};
