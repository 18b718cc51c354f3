/** The processor time of this process, which unlike elapsed time does not depend on the machine's load. */
import { readFileSync } from 'node:fs';

/** The unit of the times in /proc/PID/stat (USER_HZ). */
export const CPU_TICK_MS = 10;
/** Fields of /proc/PID/stat, counted from the third. */
const [CHILDREN_USER, CHILDREN_SYSTEM] = [13, 14] as const;

export function ownCpuMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** Includes the child processes that have exited. */
export function totalCpuMs(): number {
  const stat = readFileSync('/proc/self/stat', 'latin1');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return ownCpuMs() + (Number(fields[CHILDREN_USER]) + Number(fields[CHILDREN_SYSTEM])) * CPU_TICK_MS;
}
