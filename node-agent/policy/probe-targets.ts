/** The allow list `check`: the local addresses, ports and paths that a check or a need may probe. */
import ipaddr from 'ipaddr.js';
import { type BareDeclaration, type Condition, dependenceOf, exclusiveKeysOf } from '../../schemas/resources/index.ts';
import { type AllowList, fixedDefaults, listPermission, type Permission } from '../resources/index.ts';

export type Target = Extract<Condition, { kind: 'http' | 'tcp' }>;

/** As a whole entry, each allows every port and path. Each can also be the host of a URL entry. */
const LOOPBACK = 'localhost';
const GROUP_ADDRESSES = 'vip';
const DEFAULT_ENTRIES = [LOOPBACK, GROUP_ADDRESSES];

interface Endpoint {
  readonly scheme: string;
  readonly host: string;
  readonly port: string;
  readonly path: string;
}

const PORTS: Readonly<Record<string, string>> = { http: '80', https: '443', tcp: '' };

function endpointOf(target: Target): Endpoint {
  if (target.kind === 'tcp') return { scheme: 'tcp', host: target.address, port: `${target.port}`, path: '' };
  const { protocol, hostname, port, pathname } = new URL(target.url);
  const scheme = protocol.slice(0, -1);
  return { scheme, host: hostname.replace(/^\[(.*)\]$/, '$1'), port: port || (PORTS[scheme] ?? ''), path: pathname };
}

/** Parses `http://HOST:PORT/PATH` or `tcp://HOST:PORT`. An entry without a path allows every path. */
function readEntry(entry: string): Endpoint | undefined {
  const [, word = '', written = '', port, path = ''] =
    /^(https?|tcp):\/\/(\[[^\]]+\]|[^[\]:/?#@\s]+)(?::(\d{1,5}|\*))?(\/[^?#\s]*)?$/i.exec(entry) ?? [];
  const scheme = word.toLowerCase();
  const bare = written.replace(/^\[(.*)\]$/, '$1').toLowerCase();
  const isAddress = ipaddr.IPv4.isValidFourPartDecimal(bare) || (bare.includes(':') && ipaddr.IPv6.isValid(bare));
  if (!isAddress && ![LOOPBACK, GROUP_ADDRESSES, '*'].includes(bare)) return undefined;
  if (scheme === 'tcp' && (port === undefined || path.length > 1)) return undefined;
  const host = isAddress ? ipaddr.parse(bare).toString() : bare;
  return { scheme, host, port: port ?? PORTS[scheme] ?? '', path: scheme === 'tcp' ? '' : path };
}

export const CHECK_LIST: AllowList = {
  option: { value: 'URL' },
  meaning:
    'Local targets that a `check` or `needs` may probe: localhost, vip (the addresses of the group), or URLs; * matches any port, one path segment, or the rest of the path.',
  example: 'check: [localhost, vip, "http://192.0.2.11:8080/status/*", "tcp://192.0.2.11:3306"]',
  defaults: fixedDefaults('every port and path of localhost and of the addresses of the group', DEFAULT_ENTRIES),
  entryProblem(entry) {
    if (DEFAULT_ENTRIES.includes(entry) || readEntry(entry) !== undefined) return undefined;
    return `${JSON.stringify(entry)} is not a probe target; write http://127.0.0.1:8080/healthz, tcp://127.0.0.1:3306, ${DEFAULT_ENTRIES.join(' or ')}`;
  },
};

/** Units, links and pings need no permission: they reveal nothing that other machines cannot see. */
export function conditionPermissions(condition: Condition, group: readonly BareDeclaration[]): Permission[] {
  if (condition.kind === 'script') return [{ script: condition.name }];
  if (condition.kind !== 'http' && condition.kind !== 'tcp') return [];
  const entry = entryFor(condition);
  const own = addressesOf(group);
  return [listPermission('check', entry, `the check of ${entry}`, (one) => mayProbe(one, condition, own))];
}

function entryFor(target: Target): string {
  const { scheme, host, port, path } = endpointOf(target);
  const isUsual = port === PORTS[scheme];
  return `${scheme}://${host.includes(':') ? `[${host}]` : host}${isUsual ? '' : `:${port}`}${path}`;
}

export function mayProbe(entry: string, target: Target, own: readonly string[]): boolean {
  const probed = endpointOf(target);
  if (DEFAULT_ENTRIES.includes(entry)) return hostMatches(entry, probed.host, own);
  const allowed = readEntry(entry);
  return (
    allowed !== undefined &&
    allowed.scheme === probed.scheme &&
    hostMatches(allowed.host, probed.host, own) &&
    (allowed.port === '*' || allowed.port === probed.port) &&
    (allowed.path === '' || pathMatches(allowed.path, probed.path))
  );
}

function hostMatches(allowed: string, host: string, own: readonly string[]): boolean {
  const isLoopback = host === LOOPBACK || host.startsWith('127.') || host === '::1';
  if (allowed === '*' || allowed === host) return true;
  if (allowed === LOOPBACK) return isLoopback;
  // a probe of `localhost` tries 127.0.0.1 first
  return allowed === GROUP_ADDRESSES ? own.includes(host) : host === LOOPBACK && allowed === '127.0.0.1';
}

/** `*` matches one segment, or at the end the rest of the path. */
function pathMatches(allowed: string, path: string): boolean {
  const parts = allowed.split('*').map((part) => part.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&'));
  const pattern = parts.join('[^/]*').replace(/\/\[\^\/\]\*$/, '/.*');
  return new RegExp(`^${pattern}$`).test(path);
}

/** The addresses that these resources add, without prefix lengths. */
export function addressesOf(resources: readonly BareDeclaration[]): string[] {
  return resources.flatMap((one) => {
    // an agent names its address in one of its parameters
    if (one.type === 'ocf') return dependenceOf(one) === 'independent' ? Object.values(one.params) : [];
    return exclusiveKeysOf(one).flatMap(({ what, name }) => (what === 'address' ? [name] : []));
  });
}
