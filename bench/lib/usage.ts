/** Memory and CPU usage of processes, as the kernel accounts it. */
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Host } from '../../test/lab/index.ts';
import { commOf, isAgent } from './stack.ts';

export interface ProcessMemory {
  readonly name: string;
  readonly pid: number;
  readonly pssMiB: number;
  readonly rssMiB: number;
  readonly privateMiB: number;
  /** The file-backed share of the PSS, which the kernel may evict. */
  readonly fileMiB: number;
}

/** PSS, RSS and private memory of each process of a host that `count` accepts. Throws if one of them cannot be read. */
export async function memoryOf(host: Host, count: (name: string) => boolean): Promise<ProcessMemory[]> {
  const found: ProcessMemory[] = [];
  for (const pid of host.processes()) {
    const name = commOf(pid);
    if (name === '' || !count(name)) continue;
    const text = await readFile(`/proc/${pid}/smaps_rollup`, 'utf8');
    const mebibytes = (key: string) =>
      Number(new RegExp(`^${key}: +(\\d+) kB`, 'm').exec(text)?.[1] ?? Number.NaN) / 1_024;
    found.push({
      name: isAgent(name) ? 'holdfast agent' : name,
      pid,
      pssMiB: mebibytes('Pss'),
      rssMiB: mebibytes('Rss'),
      privateMiB: mebibytes('Private_Clean') + mebibytes('Private_Dirty'),
      fileMiB: mebibytes('Pss_File'),
    });
  }
  return found.sort((a, b) => b.pssMiB - a.pssMiB);
}

/** Processor time of everything that ever ran in a control group and below it, ms. Zero for one that is not there. */
export async function cpuMs(cgroup: string): Promise<number> {
  const text = await readFile(join(cgroup, 'cpu.stat'), 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return 'usage_usec 0\n';
    throw error;
  });
  return Number(/^usage_usec (\d+)$/m.exec(text)?.[1] ?? Number.NaN) / 1_000;
}

/** Processor time of a process's current threads, without its children, ms. */
export async function processCpuMs(pid: number): Promise<number> {
  let nanoseconds = 0;
  for (const thread of await readdir(`/proc/${pid}/task`))
    nanoseconds += Number.parseInt(await readFile(`/proc/${pid}/task/${thread}/schedstat`, 'utf8'), 10);
  return nanoseconds / 1e6;
}
