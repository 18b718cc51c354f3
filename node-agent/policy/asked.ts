/** Entries of the list `check`: which addresses, ports and paths of this machine a check or a need may ask. */
import ipaddr from 'ipaddr.js';
import { type BareDeclaration, type Condition, dependenceOf, thingsOf } from '../../schemas/resources/index.ts';
import { type AllowList, fixedDefaults, listPermission, type Permission } from '../resources/index.ts';

export type Target = Extract<Condition, { kind: 'http' | 'tcp' }>;

/** Whole entries, which stand for every port and path. As the host of another entry they mean the same addresses. */
const LOOPBACK = 'localhost';
const OF_THE_GROUP = 'vip';
const ASKED_BY_DEFAULT = [LOOPBACK, OF_THE_GROUP];

interface Place {
  readonly scheme: string;
  readonly host: string;
  readonly port: string;
  readonly path: string;
}

const PORTS: Readonly<Record<string, string>> = { http: '80', https: '443', tcp: '' };

function placeOf(target: Target): Place {
  if (target.kind === 'tcp') return { scheme: 'tcp', host: target.address, port: `${target.port}`, path: '' };
  const { protocol, hostname, port, pathname } = new URL(target.url);
  const scheme = protocol.slice(0, -1);
  return { scheme, host: hostname.replace(/^\[(.*)\]$/, '$1'), port: port || (PORTS[scheme] ?? ''), path: pathname };
}

/** Reads `http://HOST:PORT/PATH` or `tcp://HOST:PORT`; without a path it is about every path. */
function readEntry(entry: string): Place | undefined {
  const [, word = '', written = '', port, path = ''] =
    /^(https?|tcp):\/\/(\[[^\]]+\]|[^[\]:/?#@\s]+)(?::(\d{1,5}|\*))?(\/[^?#\s]*)?$/i.exec(entry) ?? [];
  const scheme = word.toLowerCase();
  const bare = written.replace(/^\[(.*)\]$/, '$1').toLowerCase();
  const isAddress = ipaddr.IPv4.isValidFourPartDecimal(bare) || (bare.includes(':') && ipaddr.IPv6.isValid(bare));
  if (!isAddress && ![LOOPBACK, OF_THE_GROUP, '*'].includes(bare)) return undefined;
  if (scheme === 'tcp' && (port === undefined || path.length > 1)) return undefined;
  const host = isAddress ? ipaddr.parse(bare).toString() : bare;
  return { scheme, host, port: port ?? PORTS[scheme] ?? '', path: scheme === 'tcp' ? '' : path };
}

export const CHECK_LIST: AllowList = {
  option: { value: 'URL' },
  meaning:
    'What a `check` or `needs` may ask on this machine: localhost, vip (the addresses of the group), or URLs; * stands for a port, or one segment of a path, or all that follows.',
  example: 'check: [localhost, vip, "http://192.0.2.11:8080/status/*", "tcp://192.0.2.11:3306"]',
  defaults: fixedDefaults('every port and path of localhost and of the addresses of the group', ASKED_BY_DEFAULT),
  entryProblem(entry) {
    if (ASKED_BY_DEFAULT.includes(entry) || readEntry(entry) !== undefined) return undefined;
    return `${JSON.stringify(entry)} is nothing that can be asked; write http://127.0.0.1:8080/healthz, tcp://127.0.0.1:3306, ${ASKED_BY_DEFAULT.join(' or ')}`;
  },
};

/** Units, links and pings need no permission: they reveal nothing that other machines cannot see. */
export function conditionPermissions(condition: Condition, group: readonly BareDeclaration[]): Permission[] {
  if (condition.kind === 'script') return [{ script: condition.name }];
  if (condition.kind !== 'http' && condition.kind !== 'tcp') return [];
  const entry = askedEntryFor(condition);
  const own = addressesOf(group);
  return [listPermission('check', entry, `the check of ${entry}`, (one) => mayAsk(one, condition, own))];
}

function askedEntryFor(target: Target): string {
  const { scheme, host, port, path } = placeOf(target);
  const isUsual = port === PORTS[scheme];
  return `${scheme}://${host.includes(':') ? `[${host}]` : host}${isUsual ? '' : `:${port}`}${path}`;
}

export function mayAsk(entry: string, target: Target, own: readonly string[]): boolean {
  const asked = placeOf(target);
  if (ASKED_BY_DEFAULT.includes(entry)) return hostFits(entry, asked.host, own);
  const allowed = readEntry(entry);
  return (
    allowed !== undefined &&
    allowed.scheme === asked.scheme &&
    hostFits(allowed.host, asked.host, own) &&
    (allowed.port === '*' || allowed.port === asked.port) &&
    (allowed.path === '' || pathFits(allowed.path, asked.path))
  );
}

function hostFits(allowed: string, host: string, own: readonly string[]): boolean {
  const isLoopback = host === LOOPBACK || host.startsWith('127.') || host === '::1';
  if (allowed === '*' || allowed === host) return true;
  if (allowed === LOOPBACK) return isLoopback;
  // `localhost` is asked at 127.0.0.1 first
  return allowed === OF_THE_GROUP ? own.includes(host) : host === LOOPBACK && allowed === '127.0.0.1';
}

/** `*` stands for one segment, at the end for all that follows. */
function pathFits(allowed: string, path: string): boolean {
  const parts = allowed.split('*').map((part) => part.replace(/[.*+?^${}()|[\]\\/]/g, '\\$&'));
  const pattern = parts.join('[^/]*').replace(/\/\[\^\/\]\*$/, '/.*');
  return new RegExp(`^${pattern}$`).test(path);
}

/** Addresses, without prefix, that these resources bring. */
export function addressesOf(resources: readonly BareDeclaration[]): string[] {
  return resources.flatMap((one) => {
    // an agent names its address in one of its parameters
    if (one.type === 'ocf') return dependenceOf(one) === 'independent' ? Object.values(one.params) : [];
    return thingsOf(one).flatMap(({ what, name }) => (what === 'address' ? [name] : []));
  });
}
