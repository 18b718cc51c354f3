/** The machine interface that the workload driver depends on. The simulator implements it for each host. */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import * as z from 'zod';
import { Cgroup, type Clock, cgroupAt, parseJson, systemClock, tolerating } from '../../system/index.ts';
import { AGENT_UNIT, RUN_UNITS, sharedSystemd, writeIfChanged } from '../service/drop-in.ts';
import { PERMIT_DROP_IN, type Permits, permitsOf } from './permits.ts';

const recordSchema = z.object({
  /** The workload's cgroups at the last probe. */
  cgroups: z.array(z.string()),
  /** A start has begun, and the runtime has not launched every instance yet. */
  starting: z.boolean(),
  /** The scopes for which a start request may still be in the runtime. */
  pending: z.array(z.string()),
});

/** What the next agent needs if the runtime does not answer. Lasts until the reboot. */
export type WorkloadRecord = z.infer<typeof recordSchema>;

export interface WorkloadMachine {
  readonly clock: Clock;
  readonly permits: Permits;
  readonly record: { read(): WorkloadRecord | undefined; write(record: WorkloadRecord): void };
  cgroupAt(path: string): Pick<Cgroup, 'populated' | 'killNow' | 'waitEmpty' | 'watchEmpty' | 'processNames'>;
  /** True if a scope with such a name has processes. */
  hasScope(pattern: RegExp): boolean;
  /** Calls back when systemd has started a scope with such a name, or may have. @returns a function that ends the watch. */
  watchScopes(pattern: RegExp, started: () => void): () => void;
}

/** The runtimes stop after the agent, which needs them to stop its groups in order. */
const ORDER_DROP_IN = `# Written by Holdfast, whose configuration names containers or virtual machines.
[Unit]
After=docker.service containerd.service libvirtd.service virtqemud.service virtlogd.service libvirt-guests.service virt-guest-shutdown.target
`;

let installed: Promise<void> | undefined;

/** Puts Holdfast's drop-ins in force, once for each agent. They stay until the reboot. */
export function installDropIns(): Promise<void> {
  const install = async () => {
    const changed = [
      writeIfChanged(`${RUN_UNITS}/docker-.scope.d/holdfast.conf`, PERMIT_DROP_IN),
      writeIfChanged(`${RUN_UNITS}/libpod-.scope.d/holdfast.conf`, PERMIT_DROP_IN),
      writeIfChanged(`${RUN_UNITS}/${AGENT_UNIT}.d/runtimes.conf`, ORDER_DROP_IN),
    ];
    // an earlier agent may have died between the files and the reload
    const loaded = `${RECORDS}/drop-ins-loaded`;
    if (!changed.includes(true) && existsSync(loaded)) return;
    await sharedSystemd.reload();
    writeIfChanged(loaded, '');
  };
  installed ??= install().catch((error: unknown) => {
    installed = undefined;
    throw error;
  });
  return installed;
}

const RECORDS = '/run/holdfast/workloads';

/** A JSON value that lasts until the reboot. */
export interface Note {
  /** Undefined if there is none. */
  read(): unknown;
  write(value: object | null): void;
}

export function noteOf(key: string): Note {
  const file = `${RECORDS}/${createHash('sha256').update(key).digest('hex').slice(0, 32)}.json`;
  return {
    read: () => parseJson(tolerating(['ENOENT'], () => readFileSync(file, 'utf8'), '')),
    write: (value) => void writeIfChanged(file, JSON.stringify(value)),
  };
}

/** @param key identifies the workload on this node. */
export function workloadMachine(key: string): WorkloadMachine {
  const note = noteOf(key);
  return {
    clock: systemClock,
    permits: permitsOf(installDropIns),
    record: { read: () => recordSchema.safeParse(note.read()).data, write: note.write },
    cgroupAt: (path) => new Cgroup(path),
    hasScope: (pattern) => cgroupAt('/')?.hasUnit(pattern) === true,
    watchScopes: (pattern, started) => sharedSystemd.watchJobs(pattern, started),
  };
}

/**
 * The directory of the cgroup that contains the process, from the last segment that matches.
 * @returns null if no segment matches; undefined if the process has exited.
 */
export function scopeOfProcess(pid: number, isScope: (segment: string) => boolean): string | null | undefined {
  const text = tolerating(['ENOENT', 'ESRCH'], () => readFileSync(`/proc/${pid}/cgroup`, 'utf8'), '');
  const segments = /^0::(.*?)(?: \(deleted\))?$/m.exec(text)?.[1]?.split('/');
  if (segments === undefined) return undefined;
  const at = segments.findLastIndex(isScope);
  return at === -1 ? null : cgroupAt(segments.slice(0, at + 1).join('/'))?.path;
}
