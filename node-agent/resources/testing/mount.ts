/** Fixtures for mount scenarios: a file system on a loop device, a private /dev, and processes that use the mount. */
import assert from 'node:assert/strict';
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { join } from 'node:path';
import { type DeclarationOf, declare } from '../../../schemas/resources/index.ts';
import { Addresses, Cgroups, deviceClaim, type Log, readMounts } from '../../system/index.ts';
import { isAlive, until } from '../../system/testing/system.ts';
import { MountResource } from '../mount/mount.ts';
import type { Outcome, Probe, ResourceContext } from '../resource.ts';

export const root = process.env.ROOT ?? '';
export const number = process.env.DISK ?? '';
export const disk = '/dev/disk0';
export const directory = join(root, 'data');

export const log: { readonly warned: string[] } & Log = {
  warned: [],
  info: () => undefined,
  warn(message) {
    this.warned.push(message);
  },
};

const located = Cgroups.locate();
const cgroups = 'problem' in located ? undefined : new Cgroups(join(located.root, `mount-${number.replace(':', '-')}`));
const context: ResourceContext = {
  group: 'g',
  announcer: { announce: async () => undefined, probe: async () => ({ taken: false }) },
  addresses: new Addresses(),
  cgroups,
  keeper: '/nowhere',
  isSource: () => false,
  mayBeProvided: () => false,
  lifetimeSeconds: () => 10,
  log,
};
export const signal = (ms = 60_000) => AbortSignal.timeout(ms);

export const sh = (command: string, ...args: string[]) =>
  execFileSync(command, args, { encoding: 'utf8', stdio: ['ignore', 'pipe', 'pipe'] });

/** A /dev of its own, so that a device can go and come back. */
function ownDev(): void {
  const dev = join(root, 'dev');
  const node = (name: string, type: string, major: string, minor: string) =>
    sh('mknod', join(dev, name), type, major, minor);
  sh('mount', '-t', 'tmpfs', 'tmpfs', dev);
  node('null', 'c', '1', '3');
  node('zero', 'c', '1', '5');
  node('urandom', 'c', '1', '9');
  node('loop-control', 'c', '10', '237');
  for (let n = 0; n < 64; n++) node(`loop${n}`, 'b', '7', String(n));
  const [major = '', minor = ''] = number.split(':');
  node('disk0', 'b', major, minor);
  sh('mount', '--move', dev, '/dev');
}

export async function make(
  more: Partial<DeclarationOf<'mount'>> = {},
  overrides: Partial<ResourceContext> = {},
): Promise<MountResource> {
  const resource = await MountResource.create(
    declare({ type: 'mount', device: disk, directory, fstype: 'ext4', fsck: 'auto', disk: 'local', ...more }),
    { ...context, ...overrides },
  );
  if ('problem' in resource) throw new Error(resource.problem);
  return resource;
}

export const probe = (resource: MountResource, recurring = false) => resource.probe({ recurring, signal: signal() });

export async function started(more: Partial<DeclarationOf<'mount'>> = {}): Promise<MountResource> {
  const resource = await make(more);
  await resource.holdings();
  assert.deepEqual(await resource.start(signal()), { ok: true });
  return resource;
}

export function reasonOf(result: Outcome | Probe): string {
  assert.ok('reason' in result, JSON.stringify(result));
  return `${result.severity}: ${result.reason}`;
}

export const mounted = () =>
  readMounts()
    .filter((entry) => entry.device === number)
    .map((entry) => entry.mountPoint);
export const children: ChildProcess[] = [];

/** Starts a process that runs the script and then sleeps. Resolves once the script has run. */
export async function user(
  script: string,
  options: { readonly cwd?: string; readonly args?: readonly string[] } = {},
): Promise<number> {
  const child = spawn('/bin/sh', ['-c', `${script}; echo ready; exec sleep 1000`, ...(options.args ?? [])], {
    cwd: options.cwd ?? '/',
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  assert.ok(child.pid !== undefined);
  const output = await new Promise((resolve) => child.stdout.once('data', (text: Buffer) => resolve(String(text))));
  assert.equal(output, 'ready\n');
  return child.pid;
}

export async function gone(pid: number): Promise<void> {
  await until(`process ${pid} ends`, () => !isAlive(pid));
}

/** Stops the resource, verifies that, and prints the duration. */
export async function stopped(resource: MountResource, how: 'stop' | 'forceStop' = 'stop'): Promise<void> {
  const from = performance.now();
  assert.deepEqual(await resource[how](signal()), { ok: true });
  console.log(`${how}: ${(performance.now() - from).toFixed(0)} ms`);
  assert.deepEqual(mounted(), []);
  assert.equal(await deviceClaim(disk), 'free');
  assert.deepEqual(await probe(resource), { state: 'stopped' });
}

export type Scenarios = Readonly<Record<string, () => Promise<void>>>;

/** Runs the scenario named on the command line. Does nothing without one, as when mount.test.ts imports the file. */
export async function play(scenarios: Scenarios): Promise<void> {
  const scenario = scenarios[process.argv[2] ?? ''];
  if (scenario === undefined) return;
  let code = 0;
  ownDev();
  try {
    await scenario();
  } catch (error) {
    console.error(error);
    code = 1;
  } finally {
    for (const child of children) child.kill('SIGKILL');
    const all = cgroups?.all();
    await all?.kill();
    all?.remove();
  }
  // This is PID 1 of its namespace, so its exit kills all its descendants.
  process.exit(code);
}
