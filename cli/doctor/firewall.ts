/** Checks that firewalld admits the ports of the agent and the coordinator. Source: firewalld.zones(5), firewall-cmd(1). */
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { basename } from 'node:path';
import ipaddr from 'ipaddr.js';
import { Addresses, run, SCRIPT_ENVIRONMENT, type SeenProcess } from '../../node-agent/system/index.ts';
import { bare, hostsOf, isLoopback } from '../machine/own-addresses.ts';
import { type Finding, findingMaker } from './finding.ts';

const FIREWALL_CMD = '/usr/bin/firewall-cmd';
const COMMAND_MS = 30_000;
const OUTPUT_BYTES = 4 << 20;

export interface Listener {
  readonly program: 'agent' | 'coordinator';
  readonly protocol: 'udp' | 'tcp';
  readonly port: number;
  /** As in a URL; `*` for every address. */
  readonly host: string;
  /** The addresses of its clients, if they are known. */
  readonly clients: readonly string[];
}

/** The settings of a zone or a service, by firewall-cmd's keys: `ports`, `rich rules`. */
type Settings = ReadonlyMap<string, readonly string[]>;
type Sections = ReadonlyMap<string, Settings>;

export interface FirewallFacts {
  readonly listener: Listener;
  /** The paths by which clients arrive. */
  readonly ingress: readonly { readonly source?: string; readonly interface: string | undefined }[];
  readonly defaultZone: string;
  readonly zones: Sections;
  /** The zones after the next reload or boot. */
  readonly permanentZones: Sections;
  /** The services that the clients' zones admit. */
  readonly services: Sections;
}

/** Parses `--list-all-zones` and `--info-service`. A rich rule has a line of its own, which begins with a tab. */
export function parseSections(text: string): Sections {
  const sections = new Map<string, Map<string, string[]>>();
  let settings = new Map<string, string[]>();
  let values: string[] = [];
  for (const line of text.split('\n')) {
    const name = /^\S+/.exec(line)?.[0];
    const [, key, words = ''] = /^ {2}([a-z -]+):(.*)/.exec(line) ?? [];
    if (name !== undefined) {
      settings = new Map();
      sections.set(name, settings);
    } else if (key !== undefined) {
      values = words.match(/\S+/g) ?? [];
      settings.set(key, values);
    } else if (line.trim() !== '') values.push(line.trim());
  }
  return sections;
}

const hasSources = (zone: Settings) => (zone.get('sources')?.length ?? 0) > 0;
const serviceOfRule = (rule: string) => / service name="([^"]+)"/.exec(rule)?.[1];

function servicesOf(zone: Settings | undefined): string[] {
  return [
    ...(zone?.get('services') ?? []),
    ...(zone?.get('rich rules') ?? []).flatMap((rule) => serviceOfRule(rule) ?? []),
  ];
}

async function firewallCmd(...args: string[]): Promise<string> {
  const limits = { timeoutMs: COMMAND_MS, stdoutLimit: OUTPUT_BYTES };
  const { code, stdout, output } = await run([FIREWALL_CMD, ...args], { env: SCRIPT_ENVIRONMENT, ...limits });
  if (code !== 0) throw new Error(`firewall-cmd ${args.join(' ')}: ${(output || stdout).trim() || 'no answer'}`);
  return stdout;
}

/** @returns undefined if firewalld is not running, or no other machine can reach the listener. */
export async function readFirewall(
  listener: Listener,
  seen: readonly SeenProcess[],
): Promise<FirewallFacts | undefined> {
  // its interpreter and that one's options come first
  const runs = seen.some(({ argv }) =>
    argv.slice(0, 3).some((word) => word.includes('/') && basename(word) === 'firewalld'),
  );
  if (!runs || !existsSync(FIREWALL_CMD) || isLoopback(listener.host)) return undefined;
  const [ingress, defaultZone, zones, permanentZones] = await Promise.all([
    readIngress(listener),
    firewallCmd('--get-default-zone').then((name) => name.trim()),
    firewallCmd('--list-all-zones').then(parseSections),
    firewallCmd('--permanent', '--list-all-zones').then(parseSections),
  ]);
  const facts = { listener, ingress, defaultZone, zones, permanentZones };
  const used = [
    ...ingressByZone(facts).keys(),
    ...[...zones].flatMap(([name, zone]) => (hasSources(zone) ? name : [])),
  ];
  const names = used.flatMap((zone) => [zones, permanentZones].flatMap((all) => servicesOf(all.get(zone))));
  const described = await Promise.all([...new Set(names)].map((name) => firewallCmd(`--info-service=${name}`)));
  return { ...facts, services: parseSections(described.join('\n')) };
}

async function readIngress({ host, clients }: Listener): Promise<FirewallFacts['ingress']> {
  const addresses = new Addresses();
  const routes = await Promise.all(
    clients.map(async (source) => ({ source, interface: await addresses.interfaceTo(source) })),
  );
  const routed = routes.filter((one) => one.interface !== undefined && one.interface !== 'lo');
  if (routed.length > 0) return routed;
  const own = bare(hostsOf(host)[0] ?? '');
  const [label] =
    Object.entries(networkInterfaces()).find(([, all]) => all?.some(({ address }) => address === own)) ?? [];
  return [{ interface: label?.split(':')[0] }];
}

/** False for an ipset or a hardware address, whose members are unknown here. */
const isNetwork = (source: string) => ipaddr.isValidCIDR(source) || ipaddr.isValid(source);

function covers(source: string, address: string): boolean {
  if (!isNetwork(source)) return false;
  const parsed = ipaddr.parse(address);
  const [network, length] = ipaddr.isValidCIDR(source)
    ? ipaddr.parseCIDR(source)
    : [ipaddr.parse(source), parsed.toByteArray().length * 8];
  return parsed.kind() === network.kind() && parsed.match(network, length);
}

/** A packet belongs to the zone of its source, else to that of its interface, else to the default zone. */
function ingressByZone({ ingress, zones, defaultZone }: Omit<FirewallFacts, 'services'>) {
  const zoneWith = (key: string, matches: (value: string) => boolean) =>
    [...zones].find(([, settings]) => settings.get(key)?.some(matches))?.[0];
  return Map.groupBy(
    ingress,
    ({ source, interface: name }) =>
      zoneWith('sources', (one) => source !== undefined && covers(one, source)) ??
      zoneWith('interfaces', (one) => one === name) ??
      defaultZone,
  );
}

/** The clients for which a zone opens the port. Without a family and a source, all clients of the zone. */
interface Opening {
  readonly family?: string | undefined;
  readonly source?: string | undefined;
  readonly isInverted?: boolean;
}

function openingOfRule(rule: string): Opening {
  const [, not, kind, value] = / source (NOT )?(address|mac|ipset)="([^"]+)"/.exec(rule) ?? [];
  return {
    family: / family="(\w+)"/.exec(rule)?.[1],
    source: kind === 'ipset' ? `ipset:${value}` : value,
    isInverted: not !== undefined,
  };
}

/** False if the listener is bound to an address of another family. `[::]` also accepts IPv4. */
function listensOn({ host }: Listener, family: string): boolean {
  return host === '[::]' || !ipaddr.isValid(bare(host)) || ipaddr.parse(bare(host)).kind() === family;
}

/** An opening for a source never admits a client whose address is unknown. */
function admits(
  { family, source, isInverted = false }: Opening,
  client: string | undefined,
  listener: Listener,
): boolean {
  if (client === undefined) return source === undefined && (family === undefined || listensOn(listener, family));
  if (family !== undefined && family !== ipaddr.parse(client).kind()) return false;
  return source === undefined || (isNetwork(source) && covers(source, client) !== isInverted);
}

function openingsOf(zone: Settings | undefined, { listener: { protocol, port }, services }: FirewallFacts): Opening[] {
  const matches = (entry: string) => {
    const [, first, last = first, kind] = /^(\d+)(?:-(\d+))?\/(\w+)$/.exec(entry) ?? [];
    return kind === protocol && Number(first) <= port && port <= Number(last);
  };
  const opens = (settings: Settings | undefined) =>
    settings?.get('ports')?.some(matches) === true || settings?.get('protocols')?.includes(protocol) === true;
  const accepts = (rule: string) => {
    const [, ports, kind] = / port port="([^"]+)" protocol="(\w+)"/.exec(rule) ?? [];
    const service = serviceOfRule(rule);
    if (!/ accept\b/.test(rule)) return false;
    if (service !== undefined) return opens(services.get(service));
    return ports === undefined ? !/ (?:protocol|icmp-type|source-port) /.test(rule) : matches(`${ports}/${kind}`);
  };
  const isOpenForAll =
    zone?.get('target')?.[0] === 'ACCEPT' ||
    [zone, ...(zone?.get('services') ?? []).map((name) => services.get(name))].some(opens);
  return isOpenForAll ? [{}] : (zone?.get('rich rules') ?? []).filter(accepts).map(openingOfRule);
}

/** The sources for which the port is open, by a rich rule of this zone or by a zone that has sources. */
function admittedSources(zone: string, facts: FirewallFacts) {
  return [...facts.zones].flatMap(([name, settings]) => {
    if (name !== zone && !hasSources(settings)) return [];
    return openingsOf(settings, facts).flatMap(({ source, isInverted = false }) =>
      (source === undefined ? (settings.get('sources') ?? []) : [source]).map((one) => ({ source: one, isInverted })),
    );
  });
}

const IMPACT = {
  agent: 'without the promises of other nodes, groups stop during an outage of the coordinator',
  coordinator: 'nodes cannot reach the coordinator',
} as const;

const { ok, warning } = findingMaker('firewall');

export function firewallFindings(facts: FirewallFacts | undefined): Finding[] {
  if (facts === undefined) return [];
  const { listener, zones, permanentZones } = facts;
  const { program, protocol, port } = listener;
  const subject = `${protocol.toUpperCase()} port ${port}`;
  return [...ingressByZone(facts)].flatMap(([zone, ingress]) => {
    const add = `--zone=${zone} --add-port=${port}/${protocol}`;
    const permanently = `firewall-cmd --permanent ${add}`;
    const blockedIn = (all: Sections) => {
      const openings = openingsOf(all.get(zone), facts);
      return ingress
        .map(({ source }) => source)
        .filter((client) => !openings.some((one) => admits(one, client, listener)));
    };
    const blocked = blockedIn(zones);
    if (blocked.length === 0)
      return blockedIn(permanentZones).length === 0
        ? ok(subject, `is open in firewalld’s zone ${zone}`)
        : warning(subject, `is open in firewalld’s zone ${zone} only until the next reload or boot`, permanently);
    const fix = `firewall-cmd ${add} && ${permanently}`;
    const isUnknown = blocked.includes(undefined);
    const closed = `closed in firewalld’s zone ${zone}`;
    // the sources that may include a blocked client
    const sources = admittedSources(zone, facts)
      .filter(({ source }) => isUnknown || !isNetwork(source))
      .map(({ source, isInverted }) => (isInverted ? `sources outside ${source}` : source));
    if (sources.length > 0)
      return warning(
        subject,
        `is open only for ${[...new Set(sources)].join(', ')}, and otherwise ${closed}`,
        `unless that includes every node: ${fix}`,
      );
    // a node may have both blocked and admitted addresses
    if (blocked.length < ingress.length)
      return warning(subject, `is ${closed} for some addresses of other nodes: ${blocked.join(', ')}`, fix);
    return warning(subject, `is ${closed}: ${IMPACT[program]}`, fix);
  });
}
