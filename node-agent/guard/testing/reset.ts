/**
 * A real guard on a machine that cannot be reset. The watchdog and /proc/sysrq-trigger are files that a preloaded
 * library writes to (fake-watchdog.c), and a bind mount hides the real sysrq-trigger.
 */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import {
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, beforeEach, type TestContext } from 'node:test';
import { bootMs, seenProcesses, textAt } from '../../system/index.ts';
import { compile, compileGuard } from '../../system/testing/compile.ts';
import type { GuardClient } from '../index.ts';
import { Agent, cgroupMount, FakeCgroup, here, kill, startGuard } from './guard.ts';
import type { Verb } from './test-agent.ts';

export const root = mkdtempSync(join(tmpdir(), 'hfgr-'));
export const binary = join(root, 'holdfast-guard');
const fake = join(root, 'fake-watchdog.so');
const cgroup = join(cgroupMount ?? '/nowhere', `hfgr-${process.pid}`);
export const holding = { kind: 'cgroup', path: cgroup } as const;
/** W and δ of the tests. */
export const W = 1_000;
export const LATENCY = 200;

interface Done {
  readonly what: string;
  readonly value: number;
  readonly atMs: number;
}

export interface Machine {
  readonly dir: string;
  readonly device: string;
  readonly program: string;
  /** The operations on the device, in order. */
  readonly log: () => Done[];
  readonly sysrq: () => string;
}

/** As testing/fake-watchdog.c has them. */
type Driver = 'core' | 'plain' | 'written' | 'fixed' | 'alarm' | 'ipmi';

/** A machine with a watchdog, or none. `attributes` as in /sys/class/watchdog/watchdog0. */
export function machine(
  how: 'watchdog' | 'sysrq' | 'unset',
  attributes: Readonly<Record<string, string>> = { nowayout: '0' },
  driver: Driver = 'core',
): Machine {
  const dir = mkdtempSync(join(root, 'state-'));
  const device = join(dir, 'wd');
  symlinkSync('/dev/null', device);
  writeFileSync(`${device}.log`, '');
  writeFileSync(`${device}.sysrq`, '');
  writeFileSync(`${device}.kind`, driver);
  mkdirSync(`${device}.sys`);
  for (const [name, value] of Object.entries(attributes)) writeFileSync(`${device}.sys/${name}`, `${value}\n`);
  const program = join(dir, 'guard');
  const options = { watchdog: `--reset=watchdog --watchdog ${device}`, sysrq: '--reset=sysrq', unset: '' }[how];
  const hidden = `if [ -e /proc/sysrq-trigger ]; then mount --bind ${device}.sysrq /proc/sysrq-trigger; fi`;
  const inside = `${hidden}; exec env LD_PRELOAD=${fake} FAKE_WATCHDOG=${device} ${binary} ${options} "$@"`;
  writeFileSync(program, `#!/bin/sh\nexec unshare --mount --propagation private sh -ec '${inside}' sh "$@"\n`, {
    mode: 0o755,
  });
  const log = () =>
    readFileSync(`${device}.log`, 'utf8')
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => {
        const [what = '', value, atMs] = line.split(' ');
        return { what, value: Number(value), atMs: Number(atMs) };
      });
  return { dir, device, program, log, sysrq: () => readFileSync(`${device}.sysrq`, 'utf8') };
}

interface Fixture extends Machine {
  readonly guardPid: number;
  readonly reader: GuardClient;
  /** @returns the code and text of a refusal; undefined when it was done. */
  readonly call: (method: Verb, ...args: unknown[]) => Promise<{ code: string; message: string } | undefined>;
  readonly holds: () => Promise<void>;
  readonly setEvents: (events: string) => void;
}

/** A guard on it, and an agent that has sent hello, W and δ. */
export async function setUp(t: TestContext, on: Machine): Promise<Fixture> {
  const { pid: guardPid, reader } = await startGuard(t, on.dir, on.program);
  const agent = await Agent.ready(t, on.dir);
  const call: Fixture['call'] = async (method, ...args) => {
    const { code, message = '' } = await agent.call(method, ...args);
    return code === undefined ? undefined : { code, message };
  };
  assert.equal(await call('setReset', W / 1_000, LATENCY), undefined);
  const fakeCgroup = new FakeCgroup(root);
  const setEvents = (events: string) => fakeCgroup.setEvents(events);
  const holds = async () => {
    assert.equal(await call('hold', 'db', holding), undefined);
    fakeCgroup.setEvents('populated 0\nfrozen 0\n');
    fakeCgroup.mountOver(cgroup, guardPid);
  };
  return { ...on, guardPid, reader, call, holds, setEvents };
}

export const lease = (ms: number, { group = 'db', epoch = 1, fencingMs = 500 } = {}) => {
  const deadlineMs = Math.floor(bootMs() + ms);
  return { group, epoch, deadlineMs, fireAtMs: deadlineMs - fencingMs };
};

/** True until the last close of the device, at which the kernel would pet the watchdog or stop it. */
export function isOpen({ device }: Machine): boolean {
  const { dev, ino } = lstatSync(device, { bigint: true });
  const byte = (dev << 32n) | ino;
  return new RegExp(`OFDLCK .* ${byte} ${byte}$`, 'm').test(readFileSync('/proc/locks', 'utf8'));
}

/** The watchdog holders of this file's guards. */
export const holders = () =>
  seenProcesses()
    .filter(({ pid, argv }) => argv[0] === 'holdfast-wdt' && textAt(`/proc/${pid}/environ`)?.includes(root))
    .map(({ pid }) => pid);

/** An agent that sends its requests in one write, so that the guard reads them at once. */
export function sendAtOnce(t: TestContext, { dir }: Machine, requests: readonly string[]): ChildProcess {
  const script = `require('net').connect('guard.sock').resume().write(process.argv[1])`;
  const agent = spawn(process.execPath, ['-e', script, `hello 1\n${requests.join('\n')}\n`], { cwd: dir });
  t.after(() => agent.kill('SIGKILL'));
  return agent;
}

/** The output of a guard that refuses to start. */
export function refusal(program: string, ...args: string[]): string {
  const { status, stderr } = spawnSync(program, args, { encoding: 'utf8', timeout: 10_000 });
  return `${status} ${stderr}`;
}

/** Hands over to a guard of another build. */
export function replaceGuard(t: TestContext, at: Machine, options = '', outcome = /^0 $/): void {
  const newer = join(mkdtempSync(join(root, 'newer-')), 'holdfast-guard');
  const program = `${at.program}-newer`;
  compileGuard(newer, `'-DGUARD_BUILD="newer"' ${options}`);
  // the new guard keeps its predecessor's options: changed options apply only to a guard that guards nothing
  const script = readFileSync(at.program, 'utf8')
    .replace(/ --reset=watchdog --watchdog \S+/, '')
    .replace(binary, newer);
  writeFileSync(program, script, { mode: 0o755 });
  assert.match(refusal(program, '--state-dir', at.dir, '--replace'), outcome);
  t.after(() => kill(Number(readFileSync(join(at.dir, 'guard.lock'), 'utf8'))));
}

/** Registers the hooks of a suite that uses these machines. */
export function useMachines(): void {
  before(() => {
    compileGuard(binary);
    compile(fake, `-shared -fPIC ${here}/testing/fake-watchdog.c -ldl`);
    mkdirSync(cgroup);
  });
  // on a real machine, the reset ends the holder of a killed guard
  beforeEach(() => holders().forEach(kill));
  after(() => {
    holders().forEach(kill);
    rmdirSync(cgroup);
    rmSync(root, { recursive: true, force: true });
  });
}
