/** A node leaves its cluster and stops nothing: what runs there is left for another cluster manager to find. */
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { unitsOf } from '../groups/index.ts';
import { GuardClient, GuardError, type GuardState } from '../guard/index.ts';
import { AGENT_UNIT, leaveAddress, leaveUnits } from '../resources/index.ts';
import { identityFiles, StateFile } from '../state/index.ts';
import {
  Addresses,
  bootMs,
  cgroupAt,
  controlGroupOf,
  errnoOf,
  leaveRunning,
  Systemd,
  syncDirectory,
} from '../system/index.ts';

/** Only its pause keeps other nodes from starting a group that was left running. So much of it must remain. */
export const LEAST_PAUSE_MS = 24 * 3_600_000;

export type Left =
  /** Nothing was taken from the guard. `groups` run here, and another node could get them. */
  | { readonly outcome: 'not-paused'; readonly groups: readonly string[] }
  | { readonly outcome: 'old-guard' }
  | {
      readonly outcome: 'left';
      readonly groups: readonly { readonly group: string; readonly pauseLeftMs: number }[];
      readonly addresses: readonly string[];
    };

/** @returns the leases, by their names, that the guard must go on protecting. */
export function notPaused({ groups }: Pick<GuardState, 'groups'>, nowMs: number): string[] {
  return [...groups]
    .filter(([, lease]) =>
      lease.state === 'fired' ? !lease.clean : lease.renewedMs === undefined || lease.fireAtMs - nowMs < LEAST_PAUSE_MS,
    )
    .map(([name]) => name);
}

/**
 * May be repeated after a failure: the configuration, by which it finds addresses and units, goes last.
 * @param agent `stop` ends the agent without a handover; `start` undoes that.
 */
export async function leave(stateDir: string, agent: { stop(): Promise<void>; start(): Promise<void> }): Promise<Left> {
  const declared = (await new StateFile(stateDir).config())?.groups ?? [];
  const called = (lease: string) => declared.find(({ name }) => name === lease)?.label ?? lease;
  const before = await withGuard(stateDir, async (guard) => notPaused(await guard.state(), bootMs()));
  if (before !== undefined && before.length > 0) return { outcome: 'not-paused', groups: before.map(called) };
  await agent.stop();
  const abandoned = await withGuard(stateDir, (guard) => abandonAll(guard, called));
  if (abandoned !== undefined && abandoned.outcome !== 'left') {
    await agent.start();
    return abandoned;
  }
  // without this file neither agent nor guard starts again
  await setAside(stateDir, identityFiles(stateDir).node);
  const addresses: string[] = [];
  const network = new Addresses();
  for (const resource of declared.flatMap(({ resources }) => resources))
    if (resource.type === 'vip') addresses.push(...(await leaveAddress(resource, network)));
  await leaveProcesses(unitsOf(declared));
  await setAside(stateDir, join(stateDir, 'config.json'));
  return { outcome: 'left', groups: abandoned?.groups ?? [], addresses };
}

async function abandonAll(guard: GuardClient, called: (lease: string) => string): Promise<Left> {
  await guard.hello();
  // the agent may have got a group, or the end of a pause, before it ended
  const state = await guard.state();
  const open = notPaused(state, bootMs());
  if (open.length > 0) return { outcome: 'not-paused', groups: open.map(called) };
  const armed = [...state.groups].filter(([, lease]) => lease.state === 'armed');
  try {
    for (const [name, { epoch }] of armed) await guard.abandon(name, epoch);
  } catch (error) {
    if (error instanceof GuardError && error.code === 'syntax') return { outcome: 'old-guard' };
    throw error;
  }
  const groups = armed.map(([name, { fireAtMs }]) => ({ group: called(name), pauseLeftMs: fireAtMs - bootMs() }));
  return { outcome: 'left', groups, addresses: [] };
}

/** @returns undefined where no guard runs. */
async function withGuard<T>(stateDir: string, work: (guard: GuardClient) => Promise<T>): Promise<T | undefined> {
  const guard = await GuardClient.connect(stateDir).catch((error: unknown) => {
    if (error instanceof GuardError && error.code === 'start') return undefined;
    throw error;
  });
  try {
    return guard === undefined ? undefined : await work(guard);
  } finally {
    guard?.close();
  }
}

async function leaveProcesses(units: ReadonlySet<string>): Promise<void> {
  const systemd = new Systemd();
  try {
    await leaveUnits(units, systemd);
    const { slice } = await systemd.unit(AGENT_UNIT);
    const cgroup = cgroupAt(controlGroupOf(slice || 'system.slice', AGENT_UNIT));
    if (cgroup !== undefined) leaveRunning(cgroup);
  } finally {
    systemd.close();
  }
}

async function setAside(stateDir: string, path: string): Promise<void> {
  await rename(path, `${path}.left`).catch((error: unknown) => {
    if (errnoOf(error) !== 'ENOENT') throw error;
  });
  await syncDirectory(stateDir);
}
