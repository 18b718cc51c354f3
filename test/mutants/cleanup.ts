/** Removes the processes, networks and cgroups that a killed test has left, found by its directory or process id. */
import { execFileSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, readlinkSync, rmdirSync } from 'node:fs';
import { join, relative } from 'node:path';

export function endGroup(leader: number | undefined): void {
  if (leader !== undefined) end(-leader);
}

/** Kills the processes in this directory: a guard outlives its test, and is not in the test's process group. */
export function killOrphans(directory: string): void {
  for (const name of readdirSync('/proc')) {
    const pid = Number(name);
    if (!Number.isInteger(pid) || pid === process.pid) continue;
    const place = workingDirectory(pid);
    if (place !== undefined && !relative(directory, place).startsWith('..')) end(pid);
  }
}

/** Networks and cgroups that tests of the guard and of the agent name by the id of their process. */
export function removeNetworksAndCgroups(pid: number | undefined): void {
  for (const name of [`hfg-${pid}`, `hfg-${pid}-n`])
    if (existsSync(`/run/netns/${name}`)) execFileSync('ip', ['netns', 'del', name]);
  const mount = / (\/\S+) \S+ (?:\S+ )*?- cgroup2 /.exec(readFileSync('/proc/self/mountinfo', 'utf8'))?.[1];
  if (mount === undefined) return;
  for (const name of [`hfg-${pid}`, `hfgf-${pid}`, `loop-guards-${pid}`]) removeCgroup(join(mount, name));
}

/** A cgroup whose processes are still exiting is left in place. */
function removeCgroup(path: string): void {
  if (!existsSync(path)) return;
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  try {
    rmdirSync(path);
  } catch {
    // nothing depends on it
  }
}

function end(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // the process has exited meanwhile
  }
}

function workingDirectory(pid: number): string | undefined {
  try {
    return readlinkSync(`/proc/${pid}/cwd`);
  } catch {
    return undefined; // it has ended, or is a thread of the kernel
  }
}
