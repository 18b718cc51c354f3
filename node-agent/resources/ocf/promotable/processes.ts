/**
 * The processes of an instance. They live in its own cgroup, and while it is promoted in a cgroup of the lease, which the guard kills when the lease
 * ends. A server that somebody else has started is found by its pid file and moved in.
 */
import { readFileSync, statSync } from 'node:fs';
import { type Cgroup, livingProcesses, tolerating } from '../../../system/index.ts';
import type { InstanceStore } from './store.ts';

/** The number of scans for processes that were forked while the others were moved. */
const PASSES = 20;
const GONE = ['ENOENT', 'ESRCH'];

export class Processes {
  readonly #own: Cgroup;
  readonly #memory: InstanceStore;
  readonly #cgroupAt: (path: string) => Cgroup;

  constructor(own: Cgroup, memory: InstanceStore, cgroupAt: (path: string) => Cgroup) {
    this.#cgroupAt = cgroupAt;
    this.#own = own;
    this.#memory = memory;
  }

  /** The cgroup that holds the processes, and in which actions run that may start more. */
  get cgroup(): Cgroup {
    const { leased } = this.#memory.now;
    const cgroup = leased === null ? this.#own : this.#cgroupAt(leased);
    cgroup.create();
    return cgroup;
  }

  get exist(): boolean {
    return this.#own.populated() || this.cgroup.populated();
  }

  /** It ran with processes, and none is left. */
  get haveEnded(): boolean {
    return this.#memory.now.hadProcesses && !this.exist;
  }

  /** Moves the processes to the lease's cgroup. Records that first, so that a restarted agent checks both cgroups. */
  moveToLease(lease: Cgroup): void {
    this.#memory.change({ leased: lease.path });
    this.#own.moveTo(this.cgroup);
  }

  /** Moves the processes back to the instance's cgroup. Call only if none of them is promoted. */
  moveFromLease(): void {
    if (this.#memory.now.leased === null) return;
    this.#own.create();
    this.cgroup.moveTo(this.#own);
    this.#memory.change({ leased: null });
  }

  /** @returns whether all have ended. */
  async kill(): Promise<boolean> {
    return (await Promise.all([this.cgroup.kill(), this.#own.kill()])).every(Boolean);
  }

  /** Adopts the process in the pid file with its descendants, but only if it belongs to the file's owner. */
  capture(pidFile: string): void {
    const owner = (path: string) => tolerating(GONE, () => statSync(path).uid, undefined);
    const pid = Number.parseInt(
      tolerating(GONE, () => readFileSync(pidFile, 'utf8'), ''),
      10,
    );
    const user = owner(pidFile);
    if (!(pid > 1) || user === undefined || user === 0 || owner(`/proc/${pid}`) !== user) return;
    const { cgroup } = this;
    const moved = new Set<number>();
    let next = [pid];
    for (let pass = 0; pass < PASSES && next.length > 0; pass++) {
      for (const one of next) {
        cgroup.take(one);
        moved.add(one);
      }
      next = livingProcesses().flatMap((one) => (moved.has(one.parent) && !moved.has(one.pid) ? [one.pid] : []));
    }
  }
}
