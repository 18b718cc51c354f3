/** Leaves the cluster without stopping any resource, so that another cluster manager can adopt them. */

import { randomUUID } from 'node:crypto';
import { rename } from 'node:fs/promises';
import { join } from 'node:path';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { unitsOf } from '../groups/index.ts';
import { GuardClient, GuardError, type GuardState } from '../guard/index.ts';
import { capabilitiesWith } from '../leases/index.ts';
import { loadIdentity, reportOnce } from '../link/index.ts';
import { AGENT_UNIT, unmanageAddress, unmanageUnits } from '../resources/index.ts';
import { identityFiles, StateFile } from '../state/index.ts';
import {
  Addresses,
  bootMs,
  cgroupAt,
  controlGroupOf,
  ignoring,
  leaveRunning,
  Systemd,
  syncDirectory,
  textOf,
} from '../system/index.ts';
import { VERSION } from '../version.ts';
import { abandonmentProblem, abandonmentReport } from './abandonment.ts';

/** The minimum remaining pause: if the report is not acknowledged, only the pause keeps other nodes out. */
export const MIN_PAUSE_MS = 24 * 3_600_000;

const REPLY_TIMEOUT_MS = 10_000;

export type LeaveResult =
  /** The guard is unchanged. `groups` run here, and could be granted to another node. */
  | { readonly outcome: 'not-paused'; readonly groups: readonly string[] }
  | { readonly outcome: 'old-guard' }
  /** The guard is unchanged. The coordinator has not stored that these groups stay here. */
  | { readonly outcome: 'not-reported'; readonly groups: readonly string[]; readonly why: string }
  | {
      readonly outcome: 'left';
      readonly groups: readonly { readonly group: string; readonly pauseLeftMs: number }[];
      readonly addresses: readonly string[];
      /** Why the coordinator has not stored `groups`, where that risk was accepted. */
      readonly reportError?: string;
    };

/** @returns the names of the leases that the guard must keep protecting. */
export function notPaused({ groups }: Pick<GuardState, 'groups'>, nowMs: number): string[] {
  return [...groups]
    .filter(([, lease]) =>
      lease.state === 'fired' ? !lease.clean : lease.renewedMs === undefined || lease.fireAtMs - nowMs < MIN_PAUSE_MS,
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
): Promise<LeaveResult> {
  const files = new StateFile(stateDir);
  const declared = (await files.config())?.groups ?? [];
  const displayName = (lease: string) => declared.find(({ name }) => name === lease)?.label ?? lease;
  const before = await withGuard(stateDir, async (guard) => notPaused(await guard.state(), bootMs()));
  if (before !== undefined && before.length > 0) return { outcome: 'not-paused', groups: before.map(displayName) };
  await agent.stop();
  const abandoned = await withGuard(stateDir, (guard) => abandonAll(stateDir, guard, displayName, mayRunTwice));
  if (abandoned !== undefined && abandoned.outcome !== 'left') {
    await agent.start();
    return abandoned;
  }
  // without this file neither agent nor guard starts again
  await setAside(stateDir, identityFiles(stateDir).node);
  const addresses: string[] = [];
  const network = new Addresses();
  for (const resource of declared.flatMap(({ resources }) => resources))
    if (resource.type === 'vip') addresses.push(...(await unmanageAddress(resource, network)));
  // a group that runs everywhere may still run by an earlier declaration
  const everywhere = (await files.everywhere()).map(({ group }) => group);
  await leaveProcesses(unitsOf([...declared, ...everywhere]));
  await setAside(stateDir, join(stateDir, 'config.json'));
  return { outcome: 'left', groups: [], ...abandoned, addresses };
}

async function abandonAll(
  stateDir: string,
  guard: GuardClient,
  displayName: (lease: string) => string,
  mayRunTwice: boolean,
): Promise<LeaveResult> {
  // the agent may have been granted a group, or a pause may have ended, before it exited
  const state = await guard.state();
  const unpaused = notPaused(state, bootMs());
  if (unpaused.length > 0) return { outcome: 'not-paused', groups: unpaused.map(displayName) };
  const armed = [...state.groups].filter(([, lease]) => lease.state === 'armed');
  const why = await reportAbandonment(stateDir, state).catch(textOf);
  if (why !== undefined && !mayRunTwice)
    return { outcome: 'not-reported', groups: armed.map(([name]) => displayName(name)), why };
  // only after the checks: the guard kills the client that sent `hello` when the next agent sends it
  await guard.hello();
  try {
    for (const [name, { epoch }] of armed) await guard.abandon(name, epoch);
  } catch (error) {
    if (error instanceof GuardError && error.code === 'syntax') return { outcome: 'old-guard' };
    throw error;
  }
  const groups = armed.map(([name, { fireAtMs }]) => ({ group: displayName(name), pauseLeftMs: fireAtMs - bootMs() }));
  return { outcome: 'left', groups, addresses: [], ...(why === undefined ? {} : { reportError: why }) };
}

/** @returns why the coordinator has not stored the abandonment; undefined if it has, or if there are no leases. */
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
    // a guard that supports pause extensions also has the earlier capabilities
    abilities: capabilitiesWith({ resets: true, passes: true, rests: true }, false),
    coordinator: coordinator ?? undefined,
  };
  const report = abandonmentReport(sender, state, bootMs());
  return report && abandonmentProblem(report, await reportOnce(identity, report, REPLY_TIMEOUT_MS));
}

/** @returns undefined where no guard runs. */
async function withGuard<T>(stateDir: string, work: (guard: GuardClient) => Promise<T>): Promise<T | undefined> {
  const guard = await GuardClient.connect(stateDir).catch(ignoring(['start']));
  try {
    return guard === undefined ? undefined : await work(guard);
  } finally {
    guard?.close();
  }
}

async function leaveProcesses(units: ReadonlySet<string>): Promise<void> {
  const systemd = new Systemd();
  try {
    await unmanageUnits(units, systemd);
    const { slice } = await systemd.unit(AGENT_UNIT);
    const cgroup = cgroupAt(controlGroupOf(slice || 'system.slice', AGENT_UNIT));
    if (cgroup !== undefined) leaveRunning(cgroup);
  } finally {
    systemd.close();
  }
}

async function setAside(stateDir: string, path: string): Promise<void> {
  await rename(path, `${path}.left`).catch(ignoring(['ENOENT']));
  await syncDirectory(stateDir);
}
