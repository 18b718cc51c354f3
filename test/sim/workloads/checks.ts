/** The liveness properties of workloads. The referee checks their safety (host.ts). */
import { cgroupOf, type Task } from '../../../node-agent/resources/workload/testing/kernel.ts';
import type { Cluster } from '../cluster.ts';
import type { Host } from '../host.ts';
import type { HostWorkloads } from './host.ts';
import { EDGE, PROXY } from './layout.ts';

/** The time for an unimpeded agent to find and stop an orphan: a blocker poll, a probe and a stop. */
const ORPHAN_MS = 60_000;
const POLL_MS = 2_000;

/** The runners of the agent's groups that declare the workload. */
function runsOf({ agent }: Host, workload: string) {
  return [...(agent?.runs.values() ?? [])].filter(
    ({ group, resources }) => agent?.keep?.groups[group] !== undefined && resources.some(({ id }) => id === workload),
  );
}

/** True if nothing keeps the agent from stopping an orphan of this workload. */
function mustStop(workloads: HostWorkloads, workload: string): boolean {
  const { host } = workloads;
  const { daemon, troubles } = workloads.runtimeOf(workload);
  const runs = runsOf(host, workload);
  if (host.asleep || host.agent?.process.paused !== false || daemon.state !== 'up' || troubles.ignoresStop)
    return false;
  return runs.length > 0 && runs.every(({ want, tolerance }) => want !== 'up' && tolerance === undefined);
}

/** A task that no lease covers is excused only until an unimpeded agent has had time to stop it. */
export function watchOrphan(workloads: HostWorkloads, task: Task, stoppableMs = 0): void {
  const { host, kernel, groupOf } = workloads;
  if (groupOf.has(task)) return;
  if (!kernel.isAlive(task)) {
    if (task.isExternal && host.powered) host.world.count('workload: orphan stopped');
  } else if (stoppableMs > ORPHAN_MS)
    host.world.violated(`${task.workload} stays in ${task.scope} on ${host.name} without a lease`);
  else
    host.afterHostMs(POLL_MS, () =>
      watchOrphan(workloads, task, mustStop(workloads, task.workload) ? stoppableMs + POLL_MS : 0),
    );
}

function problemOn(workloads: HostWorkloads): string | undefined {
  const { host, kernel, docker } = workloads;
  const isDeclared = (workload: string) => workload === PROXY || runsOf(host, workload).length > 0;
  const paused = [...kernel.tasks.values()].find(({ executes, workload }) => !executes && isDeclared(workload));
  if (paused !== undefined) return `${paused.workload} stays paused`;
  const pending = docker.definitions.find((one) => kernel.pending.has(docker.scopeOf(one)) && isDeclared(one.workload));
  if (pending !== undefined) return `the start of ${pending.name} stays pending`;
  const existing = workloads.runtimes.flatMap((runtime) =>
    runtime.definitions.map((one) => cgroupOf(runtime.scopeOf(one))),
  );
  // an agent does not know the holdings of its predecessor, which end with the lease
  for (const [group, { cgroups }] of host.guard?.groups ?? [])
    for (const [path, agent] of cgroups)
      if (agent === host.agent && !existing.includes(path)) return `the guard still holds ${path} for ${group}`;
  return undefined;
}

/** @returns what is left of the faults in a cluster that has healed. */
export function workloadProblem({ hosts, config }: Cluster): string | undefined {
  for (const { workloads, name, node } of hosts) {
    if (workloads === undefined) continue;
    const isMissing = config.groups[EDGE]?.on.includes(node) === true && workloads.tasksOf(PROXY).length === 0;
    const problem = isMissing ? `${PROXY} does not run` : problemOn(workloads);
    if (problem !== undefined) return `on ${name}, ${problem}`;
  }
  return undefined;
}
