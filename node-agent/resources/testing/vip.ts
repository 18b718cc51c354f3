/** For scenarios of virtual addresses: an interface `lan0` of this namespace, and its neighbour. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type DeclarationOf, declare } from '../../../schemas/resources/index.ts';
import { Addresses, Cgroups, type Log } from '../../system/index.ts';
import { until } from '../../system/testing/system.ts';
import type { Announcer, ResourceContext } from '../resource.ts';
import { VipResource } from '../vip/vip.ts';

export const V4 = '192.0.2.10';
export const V6 = '2001:db8::10';

export function ip(...args: string[]): string {
  return execFileSync('ip', args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'ignore'] });
}
export const there = (...args: string[]) => ip('-n', process.env.NEIGHBOUR ?? '', ...args);
export const has = (address: string, where = 'lan0') =>
  new RegExp(` ${address}/`).test(ip('-o', 'address', 'show', 'dev', where));

/** The attributes of a leased address. */
export const LEASED = ['valid_lft', '60', 'preferred_lft', '60', 'metric', '7480'];
/** As a DHCP client writes it. */
export const BY_DHCP = ['valid_lft', '3600', 'preferred_lft', '3600'];

/** Expires a leased address on `lan0`, as when its lifetime is not refreshed. */
export function expireAddress(address: string): void {
  const shape = `${address}/${address.includes(':') ? 128 : 32}`;
  ip('address', 'change', shape, 'dev', 'lan0', 'valid_lft', '1', 'preferred_lft', '0', 'metric', '7480');
}

/** An interface to a wire of its own. (A dummy would do, but not every kernel has it.) */
export function secondLink(name: string): void {
  ip('link', 'add', name, 'type', 'veth', 'peer', 'name', `${name}b`);
  ip('link', 'set', `${name}b`, 'up');
  ip('link', 'set', name, 'up');
}

/** Probes through the kernel's neighbour discovery; the guard sends its own packets instead. */
export class KernelAnnouncer implements Announcer {
  readonly announced: string[] = [];
  lastAt = 0;
  beforeAnswer: () => void = () => undefined;

  async announce(interfaceName: string, address: string): Promise<void> {
    this.lastAt = performance.now();
    this.announced.push(`${interfaceName} ${address}`);
  }

  async probe(interfaceName: string, address: string, timeoutMs: number) {
    const socket = createSocket(address.includes(':') ? 'udp6' : 'udp4');
    let mac: string | undefined;
    try {
      socket.on('error', () => undefined); // "no route to host" is an answer as well
      // the reply arrives before the first poll, because its sender is on this machine
      await new Promise<void>((sent) => socket.send('', 9, address, () => sent()));
      const end = performance.now() + timeoutMs;
      const answered = () => {
        mac = / lladdr (\S+)/.exec(ip('neighbour', 'show', 'to', address, 'dev', interfaceName))?.[1];
        return mac !== undefined || performance.now() > end;
      };
      await until('an answer or the end of the time', answered);
    } finally {
      socket.close();
    }
    this.beforeAnswer();
    return mac === undefined ? ({ taken: false } as const) : ({ taken: true, mac } as const);
  }
}

export const announcer = new KernelAnnouncer();
export const warnings: string[] = [];
export const log: Log = { info: () => undefined, warn: (message) => warnings.push(message) };
export const addresses = new Addresses(log);
const located = Cgroups.locate();
export const cgroups = 'problem' in located ? undefined : new Cgroups(join(located.root, `vip-${process.pid}`));
/** What scenarios change of `context`. */
export const host = { isSource: false };
export const context: ResourceContext = {
  group: 'g',
  announcer,
  addresses,
  cgroups,
  keeper: '/nowhere',
  isSource: () => host.isSource,
  lifetimeSeconds: () => 30,
  log,
};
export const signal = () => AbortSignal.timeout(60_000);

export async function vip(address = `${V4}/24`, more: Partial<DeclarationOf<'vip'>> = {}): Promise<VipResource> {
  const resource = await VipResource.create(declare({ type: 'vip', address, ...more }), context);
  if ('problem' in resource) throw new Error(resource.problem);
  return resource;
}

/** Waits until the monitor has asked the kernel for events: a process that has only been started misses what happens before. */
export async function listening(): Promise<void> {
  // protocol, port and groups of every netlink socket here; the port of a process's first one is its pid
  const sockets = () =>
    readFileSync('/proc/net/netlink', 'utf8')
      .split('\n')
      .map((line) => line.trim().split(/\s+/));
  const subscribed = () =>
    sockets().some(
      ([, protocol, port, groups]) =>
        protocol === '0' && Number(port) === addresses.monitorPid && Number.parseInt(groups ?? '0', 16) !== 0,
    );
  await until('the monitor listens', subscribed);
}

export const probe = (resource: VipResource, recurring = false) => resource.probe({ recurring, signal: signal() });

export async function started(resource: VipResource): Promise<VipResource> {
  await resource.holdings();
  assert.deepEqual(await resource.start(signal()), { ok: true });
  return resource;
}

export function reasonOf(outcome: Awaited<ReturnType<VipResource['start']>>): string {
  assert.ok(!outcome.ok);
  return `${outcome.severity}: ${outcome.reason}`;
}
