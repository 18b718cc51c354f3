/** Checks that no other cluster manager controls the declared resources. */
import { existsSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { namesIn, run, type SeenProcess, type Systemd, textAt } from '../../node-agent/system/index.ts';
import { type Declared, wanted } from './declared.ts';
import { type Finding, findingMaker } from './finding.ts';

const MANAGERS = {
  Pacemaker: { unit: 'pacemaker.service', program: 'pacemakerd', files: ['/var/lib/pacemaker/cib/cib.xml'] },
  Heartbeat: { unit: 'heartbeat.service', program: 'heartbeat', files: ['/etc/ha.d/haresources'] },
  keepalived: {
    unit: 'keepalived.service',
    program: 'keepalived',
    files: ['/etc/keepalived/keepalived.conf', '/etc/keepalived/*.conf', '/etc/keepalived/conf.d/*.conf'],
  },
  'drbd-reactor': {
    unit: 'drbd-reactor.service',
    program: 'drbd-reactor',
    files: ['/etc/drbd-reactor.toml', '/etc/drbd-reactor.d/*.toml'],
  },
} as const;

type Manager = keyof typeof MANAGERS;

const CIBADMIN = '/usr/sbin/cibadmin';
const CIBADMIN_MS = 5_000;
const CIB_LIMIT = 10 << 20;

export interface ManagerFacts {
  readonly name: Manager;
  readonly runs: boolean;
  readonly atBoot: boolean;
  /** The manager's configuration text. Empty if it is not at the usual path. */
  readonly configuration: string;
}

/** @returns the managers that run here or start at boot. */
export async function readManagers(
  seen: readonly SeenProcess[],
  systemd: Systemd | undefined,
): Promise<ManagerFacts[]> {
  // Heartbeat calls itself `heartbeat: master control process`
  const programs = new Set(seen.map(({ argv: [first = ''] }) => basename(first.replace(/:.*/, ''))));
  const facts: ManagerFacts[] = [];
  for (const name of Object.keys(MANAGERS) as Manager[]) {
    const { unit, program, files } = MANAGERS[name];
    const runs = programs.has(program);
    const origin = await systemd?.origin(unit);
    const atBoot = origin?.load === 'loaded' && (origin.file === 'enabled' || origin.wantedBy.length > 0);
    if (!runs && !atBoot) continue;
    const live = name === 'Pacemaker' && runs ? await liveCib() : undefined;
    facts.push({ name, runs, atBoot, configuration: live ?? files.flatMap(textsAt).join('\n') });
  }
  return facts;
}

async function liveCib(): Promise<string | undefined> {
  if (!existsSync(CIBADMIN)) return undefined;
  const limits = { timeoutMs: CIBADMIN_MS, stdoutLimit: CIB_LIMIT };
  const result = await run([CIBADMIN, '--query', '--scope', 'configuration'], { env: { LC_ALL: 'C' }, ...limits });
  return result.code === 0 ? result.stdout : undefined;
}

/** @param pattern a path, whose last part may be `*.ending`. */
function textsAt(pattern: string): string[] {
  const [directory, name] = [dirname(pattern), basename(pattern)];
  const names = name.startsWith('*') ? namesIn(directory).filter((one) => one.endsWith(name.slice(1))) : [name];
  return names.flatMap((one) => textAt(join(directory, one)) ?? []);
}

const { ok, warning, error, unknown } = findingMaker('other-managers');

export function managerFindings(facts: readonly ManagerFacts[], declared: Declared | undefined): Finding[] {
  return facts.flatMap(({ name, runs, atBoot, configuration }) => {
    const state = [...(runs ? ['runs'] : []), ...(atBoot ? ['starts at boot'] : [])].join(' and ');
    if (declared === undefined) return unknown(name, `${state}; the resources of this node are not known yet`);
    if (runs && configuration === '')
      return unknown(name, `${state}; its configuration is not in the usual place, and was not checked`);
    const shared = sharedWith(name, configuration, declared);
    if (shared.length === 0) return ok(name, `${state}; its configuration names nothing that Holdfast runs here`);
    const page = name === 'keepalived' ? 'docs/migrate.md#from-keepalived' : 'docs/migrate.md';
    const has = `${state}, and its configuration also has ${shared.join(', ')}`;
    if (name === 'Pacemaker' && isInMaintenance(configuration))
      return warning(
        name,
        `${has}; it is in maintenance mode, and would start them a second time when that ends`,
        'systemctl stop pacemaker corosync && systemctl mask pacemaker corosync',
      );
    return error(
      name,
      `${has}: both would start and stop them`,
      `migrate as described in ${page}; simply stopping ${name} would stop them too`,
    );
  });
}

/** Tests the cluster property, not the resource attribute `maintenance`. */
function isInMaintenance(cib: string): boolean {
  return (cib.match(/<nvpair [^<>]*>/g) ?? []).some(
    (pair) => pair.includes(' name="maintenance-mode"') && / value="(true|on|yes|y|1)"/i.test(pair),
  );
}

/** The declared addresses, mount points, DRBD resources, units and agents that the configuration has as whole words. */
function sharedWith(manager: Manager, configuration: string, declared: Declared): string[] {
  const text = configuration.replaceAll(/^[ \t]*[#!].*$/gm, '');
  const words = new Set(text.split(/[\s"'=,[\]{}<>]+/));
  // `IPaddr::192.0.2.10/24/eth0`; an IPv6 address may contain `::` too
  for (const word of [...words])
    for (const part of [word, ...word.split('::'), word.slice(word.indexOf('::') + 2)])
      words.add(part).add(part.replace(/(?<=.)\/\d+(\/.*)?$/, ''));
  const addresses = wanted(declared, 'vip').map(({ resource }) => resource.address.replace(/\/\d+$/, ''));
  // keepalived manages only addresses. Without VRRP it is a load balancer, whose `virtual_server` also names them.
  if (manager === 'keepalived') return words.has('vrrp_instance') ? addresses.filter((one) => words.has(one)) : [];
  const names = [
    ...addresses,
    ...wanted(declared, 'mount').map(({ resource }) => resource.directory),
    ...wanted(declared, 'drbd').map(({ resource }) => resource.resource),
    ...wanted(declared, 'service').map(({ resource }) => resource.unit),
    ...wanted(declared, 'ocf').map(({ resource }) => resource.agent.replace(/.*:/, '')),
  ];
  const forms = (name: string) => [name, name.replace(/\.service$/, ''), `promoter.resources.${name}`];
  return [...new Set(names)].filter((name) => forms(name).some((form) => words.has(form)));
}
