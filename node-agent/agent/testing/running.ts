/** An agent that runs a group, with a guard and a coordinator that can delay or refuse. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, type TestContext } from 'node:test';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { Cgroups } from '../../system/index.ts';
import { noCgroups, until } from '../../system/testing/system.ts';
import type { AgentLoop } from '../loop.ts';
import { type AgentFixture, type FakeCoordinator, setUpAgent } from './loop.ts';

export const T = LEASE_PROFILES.default;

/** An agent without a configuration kills every process below its cgroup, so this process gets its own. */
export const hasCgroups = (() => {
  if (noCgroups() !== undefined) return false;
  const located = Cgroups.locate();
  if ('problem' in located) return false;
  const own = dirname(located.root);
  const path = join(own, `loop-guards-${process.pid}`);
  const enter = (cgroup: string) => writeFileSync(join(cgroup, 'cgroup.procs'), String(process.pid));
  mkdirSync(path, { recursive: true });
  enter(path);
  after(async () => {
    enter(own);
    // the watcher of `ip monitor` exits a moment after it
    await until('the cgroups of the test are removed', () => new Cgroups(path).all().remove());
  });
  return true;
})();

export const epochsOf = (dir: string): unknown =>
  (JSON.parse(readFileSync(join(dir, 'epochs.json'), 'utf8')) as { epochs: unknown }).epochs;

/** Makes writes of the file fail, by putting an entry in its place that cannot be replaced. */
export function breakDisk(dir: string, name = 'epochs.json'): void {
  mkdirSync(join(dir, `.${name}.new`, 'in the way'), { recursive: true });
}

export const stateOf = (loop: AgentLoop): unknown => (loop.status().groups as { state: unknown }[])[0]?.state;
export const phaseOf = (loop: AgentLoop): unknown => (loop.status().groups as { phase: unknown }[])[0]?.phase;

/** Waits long enough to show that an event does not happen, for which there is no condition to await. */
export const pause = (ms = 150) => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Waits for the first matching report, which may have arrived already. Use it for one-time contents such as a release,
 * since the agent reports before `start` has returned.
 */
export function firstReport(coordinator: FakeCoordinator, what: string, is: (report: Report) => boolean) {
  return until(what, () => coordinator.reports.find(is));
}

/** Waits for a later matching report. For one-time contents, allow no `await` between the cause and this call. */
export async function reports(coordinator: FakeCoordinator, what: string, is: (report: Report) => boolean) {
  const from = coordinator.reports.length;
  return until(what, () => coordinator.reports.slice(from).find(is));
}

/** A pid that no process has. */
export const UNUSED_PID = 2 ** 22 + 1;

export async function running(
  t: TestContext,
  guardPid = process.pid,
  given?: AgentFixture,
): Promise<AgentFixture & { readonly loop: AgentLoop }> {
  const all = given ?? (await setUpAgent(t));
  all.guard.pid = guardPid;
  const loop = await all.start();
  await reports(all.coordinator, 'the group runs and the epoch is confirmed', (report) => {
    const [lease] = report.leases ?? [];
    return lease?.voters === 1;
  });
  await until('it is up', () => stateOf(loop) === 'running');
  return { ...all, loop };
}

/** Makes the coordinator order the release of every lease. */
export function release(coordinator: FakeCoordinator): void {
  const answer = { verdict: 'renewed', order: 'release', cleanups: 0 } as const;
  coordinator.grant = false;
  coordinator.changes = ({ leases }) => ({ leases: leases.map(({ group, epoch }) => ({ ...answer, group, epoch })) });
}
