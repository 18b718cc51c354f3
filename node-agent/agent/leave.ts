/** A node leaves its cluster and stops nothing: what runs there is left for another cluster manager to find. */

import { randomUUID } from 'node:crypto';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { LEASE_PROFILES } from '../../schemas/limits.ts';
import { unitsOf } from '../groups/index.ts';
import { GuardClient, GuardError, type GuardState } from '../guard/index.ts';
import { abilitiesWith } from '../leases/index.ts';
import { loadIdentity, reportOnce } from '../link/index.ts';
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
  textOf,
} from '../system/index.ts';
import { VERSION } from '../version.ts';
import { abandonmentProblem, abandonmentReport } from './abandonment.ts';

/** A group is left running only with so much of its pause ahead: where the coordinator does not acknowledge the report, only the pause keeps other nodes from starting it. */
export const LEAST_PAUSE_MS = 24 * 3_600_000;

const ANSWER_MS = 10_000;

export type Left =
  /** Nothing was taken from the guard. `groups` run here, and another node could get them. */
  | { readonly outcome: 'not-paused'; readonly groups: readonly string[] }
  | { readonly outcome: 'old-guard' }
  /** Nothing was taken from the guard. The coordinator has not stored that these groups stay here. */
  | { readonly outcome: 'not-reported'; readonly groups: readonly string[]; readonly why: string }
  | {
      readonly outcome: 'left';
      readonly groups: readonly { readonly group: string; readonly pauseLeftMs: number }[];
      readonly addresses: readonly string[];
      /** Why the coordinator has not stored `groups`, where that risk was accepted. */
      readonly reportError?: string;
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
 * @param mayRunTwice leave also if the coordinator does not acknowledge the report.
 */
export async function leave(
  stateDir: string,
  agent: { stop(): Promise<void>; start(): Promise<void> },
  mayRunTwice: boolean,
): Promise<Left> {
  const files = new StateFile(stateDir);
  const declared = (await files.config())?.groups ?? [];
  const called = (lease: string) => declared.find(({ name }) => name === lease)?.label ?? lease;
  const before = await withGuard(stateDir, async (guard) => notPaused(await guard.state(), bootMs()));
  if (before !== undefined && before.length > 0) return { outcome: 'not-paused', groups: before.map(called) };
  await agent.stop();
  const abandoned = await withGuard(stateDir, (guard) => abandonAll(stateDir, guard, called, mayRunTwice));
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
  // a group that runs everywhere may still run by an earlier declaration
  const everywhere = (await files.everywhere()).map(({ group }) => group);
  await leaveProcesses(unitsOf([...declared, ...everywhere]));
  await setAside(stateDir, join(stateDir, 'config.json'));
  return { outcome: 'left', groups: [], ...abandoned, addresses };
}

async function abandonAll(
  stateDir: string,
  guard: GuardClient,
  called: (lease: string) => string,
  mayRunTwice: boolean,
): Promise<Left> {
  // the agent may have got a group, or the end of a pause, before it ended
  const state = await guard.state();
  const open = notPaused(state, bootMs());
  if (open.length > 0) return { outcome: 'not-paused', groups: open.map(called) };
  const armed = [...state.groups].filter(([, lease]) => lease.state === 'armed');
  const why = await reportAbandonment(stateDir, state).catch(textOf);
  if (why !== undefined && !mayRunTwice)
    return { outcome: 'not-reported', groups: armed.map(([name]) => called(name)), why };
  // not before a refusal: the guard kills whoever has said hello when the next agent does
  await guard.hello();
  try {
    for (const [name, { epoch }] of armed) await guard.abandon(name, epoch);
  } catch (error) {
    if (error instanceof GuardError && error.code === 'syntax') return { outcome: 'old-guard' };
    throw error;
  }
  const groups = armed.map(([name, { fireAtMs }]) => ({ group: called(name), pauseLeftMs: fireAtMs - bootMs() }));
  return { outcome: 'left', groups, addresses: [], ...(why === undefined ? {} : { reportError: why }) };
}

/** @returns why the coordinator has not stored that the guard's leases are abandoned; undefined: it has, or there are none. */
async function reportAbandonment(stateDir: string, state: GuardState): Promise<string | undefined> {
  if (state.groups.size === 0) return undefined;
  const files = new StateFile(stateDir);
  const [identity, config, { coordinator }] = await Promise.all([
    loadIdentity(stateDir),
    files.config(),
    files.epochs(),
  ]);
  const { leaseMs } = config?.timing ?? LEASE_PROFILES.default;
  const { node, history } = identity;
  const sender = {
    id: randomUUID(),
    node,
    history,
    agentVersion: VERSION,
    leaseMs,
    // a guard that lets leases rest has the earlier abilities as well
    abilities: abilitiesWith({ resets: true, passes: true, rests: true }, false),
    coordinator: coordinator ?? undefined,
  };
  const report = abandonmentReport(sender, state, bootMs());
  return report && abandonmentProblem(report, await reportOnce(identity, report, ANSWER_MS));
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
