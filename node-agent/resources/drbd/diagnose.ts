/** Checks that DRBD never promotes itself, asks before writing alone, and detects a lost peer within the lease. */

import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { type Finding, findingMaker, orHealthy } from '../../../schemas/doctor.ts';
import type { LeaseTiming } from '../../../schemas/lease-timing.ts';
import type { DrbdReplica } from '../../../schemas/wire/replicas.ts';
import { installCommand } from '../../system/index.ts';
import type { DiagnosedOf, Diagnosis, DiagnosisContext } from '../diagnosis.ts';
import { type ConfigProblem, Drbd } from './command.ts';
import { type DrbdConfig, optionOf } from './config.ts';
import { isOurHandler } from './monitor.ts';
import { replicaFrom } from './state.ts';

export function diagnose(resources: readonly DiagnosedOf<'drbd'>[], { timing }: DiagnosisContext): Diagnosis {
  return { drbd: async () => drbdFindings(await readDrbd(resources), timing) };
}

async function readDrbd(resources: readonly DiagnosedOf<'drbd'>[]): Promise<DrbdFacts[]> {
  const drbd = new Drbd();
  const read = await drbd.config();
  const version = drbd.version();
  const snapshot = await drbd.snapshot();
  return await Promise.all(
    resources.map(async (one): Promise<DrbdFacts> => {
      const { resource: name } = one.resource;
      const config =
        'problem' in read
          ? read
          : (read.resources.get(name) ?? { problem: `the DRBD configuration has no resource ${name}` });
      const known = 'state' in snapshot ? snapshot.state.resources[name] : undefined;
      const kernel =
        known === undefined || 'problem' in config
          ? undefined
          : { freezes: (await drbd.freezesWithoutPeer(name)) ?? false, copy: replicaFrom(known, config, hostname()) };
      return { wanted: one, config, version, kernel, host: hostname(), exists: existsSync };
    }),
  );
}

export interface DrbdFacts {
  readonly wanted: DiagnosedOf<'drbd'>;
  /** Or why it cannot be read: no drbd-utils, no such resource, no access to a file. */
  readonly config: DrbdConfig | ConfigProblem;
  /** The kernel module's version. Undefined if the module is not loaded. */
  readonly version: { readonly text: string; readonly major: number } | undefined;
  /** The settings in the kernel; undefined where it does not know the resource. */
  readonly kernel:
    | { readonly freezes: boolean; readonly copy: Pick<DrbdReplica, 'disk' | 'frozen' | 'peers'> }
    | undefined;
  /** `uname -n` */
  readonly host: string;
  /** True if the program exists. */
  readonly exists: (path: string) => boolean;
}

const { ok, warning, error } = findingMaker('drbd');

export function drbdFindings(facts: readonly DrbdFacts[], timing: LeaseTiming): Finding[] {
  return facts.flatMap((one) => {
    const { subject, resource } = one.wanted;
    const { config } = one;
    if ('problem' in config) return error(subject, config.problem, fixOf(config, resource.resource));
    const found = [
      ...hostFindings(one, config),
      ...promotionFindings(subject, config, one.version),
      ...fencingFindings(one, config),
      ...dataFindings(subject, config),
      ...timeFindings(subject, config, timing),
      ...stateFindings(one),
    ];
    return orHealthy(
      found,
      ok(subject, `${resource.resource} is never promoted automatically, and asks before it continues without a peer`),
    );
  });
}

function fixOf({ missing, unreadable }: ConfigProblem, name: string): string {
  if (missing) return installCommand('drbd-utils');
  return unreadable ? 'drbdadm dump shows where' : `write /etc/drbd.d/${name}.res, the same on every node of the group`;
}

function* hostFindings({ wanted: { subject }, host, version }: DrbdFacts, { name, hosts }: DrbdConfig) {
  const load = 'modprobe drbd && echo drbd > /etc/modules-load.d/drbd.conf';
  if (version === undefined)
    yield* error(
      subject,
      'the kernel has no drbd module loaded',
      `${load}   # if there is none: docs/distributions.md#packages`,
    );
  const names = hosts.map((one) => one.name);
  if (!names.includes(host))
    yield* error(
      subject,
      `${name} names ${names.join(', ')}, and this machine is ${host}`,
      'in its file `on` takes what uname -n prints, on every machine',
    );
}

function* promotionFindings(subject: string, config: DrbdConfig, version: DrbdFacts['version']) {
  const { name } = config;
  if (version !== undefined && version.major >= 9 && optionOf(config, 'auto-promote', 'options') !== 'no')
    yield* error(
      subject,
      `${name} becomes Primary on whatever machine opens its device (auto-promote)`,
      `options { auto-promote no; } in its file, then: drbdadm adjust ${name}`,
    );
  const atBoot = optionOf(config, 'become-primary-on', 'startup');
  if (atBoot !== undefined)
    yield* error(
      subject,
      `${name} becomes Primary at boot, without a lease (become-primary-on ${atBoot})`,
      'take become-primary-on out of its `startup`',
    );
  const two = optionOf(config, 'allow-two-primaries', 'net');
  if (two !== undefined && two !== 'no')
    yield* error(
      subject,
      `${name} may be Primary on two machines at once (allow-two-primaries)`,
      `take allow-two-primaries out of its \`net\`, then: drbdadm adjust ${name}`,
    );
}

function* fencingFindings({ wanted, kernel, version, exists }: DrbdFacts, config: DrbdConfig) {
  const { subject } = wanted;
  const { name } = config;
  const policy = optionOf(config, 'fencing', 'net', 'disk') ?? 'dont-care';
  const section = version !== undefined && version.major < 9 ? 'disk' : 'net';
  if (policy !== 'resource-and-stonith')
    yield* error(
      subject,
      `a Primary of ${name} that loses its peer keeps writing before the coordinator knows (fencing ${policy}); should it die then, older data may be served`,
      `${section} { fencing resource-and-stonith; } in its file, then: drbdadm adjust ${name}`,
    );
  else if (kernel !== undefined && !kernel.freezes)
    yield* error(
      subject,
      `the fencing policy of ${name} in the kernel differs from its file`,
      `drbdadm adjust ${name}`,
    );
  for (const handler of ['fence-peer', 'unfence-peer'] as const) {
    const command = optionOf(config, handler, 'handlers');
    const [program = ''] = command?.split(/\s+/) ?? [];
    const fix = `handlers { ${handler} "/usr/lib/holdfast/holdfast-drbd ${handler}"; } in its file, or in /etc/drbd.d/global_common.conf`;
    if (!isOurHandler(command)) {
      const report = handler === 'fence-peer' ? error : warning;
      yield* report(
        subject,
        `the handler ${handler} of ${name} is ${command === undefined ? 'not set' : `“${command}”`}, so DRBD does not ask the coordinator`,
        fix,
      );
    } else if (!exists(program))
      yield* error(subject, `the handler ${handler} of ${name} runs ${program}, which is not there`, fix);
  }
  const suspended = optionOf(config, 'on-suspended-primary-outdated', 'options');
  if (version !== undefined && version.major >= 9 && suspended !== 'force-secondary')
    yield* warning(
      subject,
      `a Primary of ${name} that was cut off stays frozen when it comes back to a newer one`,
      `options { on-suspended-primary-outdated force-secondary; } in its file (DRBD 9.1.7 and newer), then: drbdadm adjust ${name}`,
    );
}

function* dataFindings(subject: string, config: DrbdConfig) {
  const { name } = config;
  const protocol = optionOf(config, 'protocol', 'net') ?? 'C';
  if (protocol !== 'C')
    yield* error(
      subject,
      `${name} acknowledges a write before its peer has it (protocol ${protocol}): a failover loses that`,
      'net { protocol C; } in its file',
    );
  for (const [option, harmless] of [
    ['after-sb-0pri', ['disconnect', 'discard-zero-changes']],
    ['after-sb-1pri', ['disconnect']],
    ['after-sb-2pri', ['disconnect']],
  ] as const) {
    const value = optionOf(config, option, 'net');
    if (value === undefined || (harmless as readonly string[]).includes(value)) continue;
    yield* warning(
      subject,
      `after a split brain ${name} discards one side automatically (${option} ${value})`,
      `take ${option} out of its \`net\``,
    );
  }
}

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;

/** The next owner cannot become Primary before its DRBD has noticed that the old one is gone. */
function timeFindings(subject: string, config: DrbdConfig, { takeoverMs }: LeaseTiming): Finding[] {
  const number = (option: string, otherwise: number) => Number(optionOf(config, option, 'net') ?? otherwise);
  // drbd.conf(5): tenths of a second, and seconds for ping-int
  const idleMs = number('ping-int', 10) * 1_000 + number('ping-timeout', 5) * 100;
  const writingMs = number('timeout', 60) * 100;
  const slowest = Math.max(idleMs, writingMs);
  if (!Number.isFinite(slowest) || slowest <= takeoverMs) return [];
  return warning(
    subject,
    `${config.name} notices after up to ${seconds(slowest)} that a peer is gone, the lease is free after ${seconds(takeoverMs)}: a failover waits for DRBD`,
    `net { timeout 25; ping-int 3; ping-timeout 5; } in its file (tenths of a second, and seconds for ping-int), then: drbdadm adjust ${config.name}`,
  );
}

function* stateFindings({ wanted, kernel, version }: DrbdFacts) {
  const { subject, resource } = wanted;
  const name = resource.resource;
  if (version === undefined) return;
  if (kernel === undefined)
    return yield* warning(subject, `${name} is not up`, `its agent brings it up; by hand: drbdadm up ${name}`);
  const { disk, frozen, peers } = kernel.copy;
  if (disk !== 'UpToDate') yield* warning(subject, `the local replica of ${name} is ${disk}`, `drbdadm status ${name}`);
  if (frozen === true)
    yield* error(
      subject,
      `writes of ${name} are frozen`,
      `drbdadm status ${name}; they resume when the coordinator or the peer is back`,
    );
  if (peers.length === 0)
    yield* error(subject, `${name} has no peer and is not trying to connect`, `drbdadm connect ${name}`);
  for (const { host, connection, splitBrain } of peers) {
    if (connection === 'Connected') continue;
    const alone = connection === 'StandAlone';
    yield* (alone ? error : warning)(
      subject,
      `${name} is not connected to ${host}: ${connection}${splitBrain === true ? ', split brain' : ''}`,
      alone
        ? `if they have diverged: holdfast drbd resolve-split-brain ${name}; else drbdadm connect ${name}`
        : `is ${host} up, and its port for ${name} open?`,
    );
  }
}
