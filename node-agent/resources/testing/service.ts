/** For scenarios of services: units on a host whose first process is systemd. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type DeclarationOf, declare } from '../../../schemas/resources/index.ts';
import { Addresses, Cgroups, DbusError, type Log, Systemd } from '../../system/index.ts';
import type { Outcome, Probe, ResourceContext } from '../resource.ts';
import { ServiceResource } from '../service/service.ts';

const located = Cgroups.locate();
if ('problem' in located) throw new Error(located.problem);
export const warnings: string[] = [];
export const log: Log = { info: () => undefined, warn: (message) => warnings.push(message) };
export const context: ResourceContext = {
  group: 'g',
  announcer: { announce: async () => undefined, probe: async () => ({ taken: false }) },
  addresses: new Addresses(log),
  cgroups: located,
  keeper: '/nowhere',
  isSource: () => false,
  lifetimeSeconds: () => 30,
  log,
};
export const signal = (ms = 60_000) => AbortSignal.timeout(ms);
let units = 0;

export function systemctl(...args: string[]): string {
  return execFileSync('systemctl', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });
}
export const property = (unit: string, name: string) => systemctl('show', '--value', '-p', name, unit).trim();

/** A unit of its own for each scenario; `[Service]` is implied. */
export function install(body: string, name = `t${process.pid}-${++units}.service`): string {
  writeFileSync(`/etc/systemd/system/${name}`, `[Unit]\nDescription=Test\n[Service]\n${body}\n`);
  systemctl('daemon-reload');
  return name;
}

export async function service(
  unit: string,
  more: Partial<DeclarationOf<'service'>> = {},
  systemd = new Systemd({ log }),
): Promise<ServiceResource> {
  const resource = await ServiceResource.create(declare({ type: 'service', unit, ...more }), context, { systemd });
  if ('problem' in resource) throw new Error(resource.problem);
  return resource;
}

export async function problemOf(unit: string): Promise<string> {
  const resource = await ServiceResource.create(declare({ type: 'service', unit }), context, {
    systemd: new Systemd({ log }),
  });
  return 'problem' in resource ? resource.problem : assert.fail(`${unit} was taken`);
}

/** Probes the unit and drops the instance id, which no test can predict. */
export async function probe(resource: ServiceResource, recurring = true): Promise<Probe> {
  const found = await resource.probe({ recurring, signal: signal() });
  if (found.state !== 'running') return found;
  const { life: _since, ...rest } = found;
  return rest;
}

export async function refusedWith(outcome: Promise<Outcome | Probe>, reason: RegExp, severity = 'soft'): Promise<void> {
  const found = await outcome;
  if (!('reason' in found)) assert.fail(`expected a failure, got ${JSON.stringify(found)}`);
  assert.match(found.reason, reason);
  assert.equal(found.severity, severity);
}

/** Since the machine was started, as systemd counts. */
export const uptimeUs = () => Number(readFileSync('/proc/uptime', 'utf8').split(' ')[0]) * 1e6;

/** Starts journald, which does not run on laboratory hosts. */
export function startJournal(): void {
  for (const name of readdirSync('/etc/systemd/system').filter((file) => file.startsWith('systemd-journald')))
    rmSync(`/etc/systemd/system/${name}`);
  systemctl('daemon-reload');
  systemctl('start', 'systemd-journald.service');
}

export const SLEEP = 'ExecStart=/bin/sleep 1000';
export const cgroupOf = async (resource: ServiceResource) => {
  const [holding, ...more] = await resource.holdings();
  assert.deepEqual(more, []);
  return holding?.kind === 'cgroup' ? holding.path : assert.fail('no cgroup');
};

/** Stops answering at some point, as one that is stuck would. */
export class AbsentSystemd extends Systemd {
  absent = false;
  override unit(name: string) {
    return this.absent ? Promise.reject(new DbusError('timeout', 'it is away')) : super.unit(name);
  }
}

/** Counts daemon-reloads, which are expensive. */
export class CountingSystemd extends Systemd {
  reloads = 0;
  override reload(): Promise<void> {
    this.reloads += 1;
    return super.reload();
  }
}
