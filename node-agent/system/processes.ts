/** Reads /proc for other processes, which may exit at any moment (proc(5)). */
import { readdirSync, readFileSync } from 'node:fs';
import { tolerating } from './errors.ts';

/** The errors of reading about a process that has exited or is inaccessible. */
export const GONE = ['ENOENT', 'ESRCH', 'EACCES', 'EPERM', 'EINVAL', 'ENAMETOOLONG'];

/** Ids of all processes that this one can see. */
export function processes(): number[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map(Number);
}

/** @returns the names in a directory; none where it is gone. */
export function listed(directory: string): string[] {
  return tolerating(GONE, () => readdirSync(directory), []);
}

/** Reads a file below /proc/PID; undefined if the process is gone. */
export function procFile(pid: number, file: string): string | undefined {
  return tolerating(GONE, () => readFileSync(`/proc/${pid}/${file}`, 'utf8'), undefined);
}

/** Undefined if the process is gone. `fields` start at the third, after the name, which may contain brackets. */
export function statOf(pid: number): { readonly name: string; readonly fields: readonly string[] } | undefined {
  const text = procFile(pid, 'stat');
  if (text === undefined) return undefined;
  const end = text.lastIndexOf(')');
  return { name: text.slice(text.indexOf('(') + 1, end), fields: text.slice(end + 2).split(' ') };
}

/** The pid and start time, which stay unique when pids are reused. Undefined if the process is gone or a zombie. */
export function processIdentity(pid: number): string | undefined {
  const { fields = ['X'] } = statOf(pid) ?? {};
  return fields[0] === 'Z' || fields[0] === 'X' ? undefined : `${pid}:${fields[22 - 3]}`;
}

export interface LivingProcess {
  readonly pid: number;
  readonly parent: number;
  readonly name: string;
  /** Below the root of cgroup v2: `/system.slice/cron.service`. */
  readonly cgroup: string;
  /** The initial environment. A program that sets its title, such as nginx, overwrites it. */
  environment(): ReadonlyMap<string, string>;
}

/** All processes that this one can see, without zombies. */
export function livingProcesses(): LivingProcess[] {
  return processes().flatMap((pid) => {
    const read = (file: string) => procFile(pid, file) ?? '';
    const stat = statOf(pid);
    const cgroup = /^0::(.*)$/m.exec(read('cgroup'))?.[1];
    if (stat === undefined || cgroup === undefined || stat.fields[0] === 'Z') return [];
    const environment = () =>
      new Map(
        read('environ')
          .split('\0')
          .filter((entry) => entry.includes('='))
          .map((entry) => [entry.slice(0, entry.indexOf('=')), entry.slice(entry.indexOf('=') + 1)]),
      );
    return [{ pid, parent: Number(stat.fields[1]), name: stat.name, cgroup, environment }];
  });
}
