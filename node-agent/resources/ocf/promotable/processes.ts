/**
 * The processes of an instance. They live in its own cgroup, and while it is promoted in a cgroup of the lease, which the guard kills when the lease
 * ends. A server that somebody else has started is found by its pid file and moved in.
 */
import { readFileSync, statSync } from 'node:fs';
import { type Cgroup, livingProcesses, tolerating } from '../../../system/index.ts';
import type { Memory } from './memory.ts';

/** How often to look for processes that were forked while the others were moved. */
const PASSES = 20;
const GONE = ['ENOENT', 'ESRCH'];

export class Processes {
  readonly #own: Cgroup;
  readonly #memory: Memory;
  readonly #cgroupAt: (path: string) => Cgroup;

  constructor(own: Cgroup, memory: Memory, cgroupAt: (path: string) => Cgroup) {
    this.#cgroupAt = cgroupAt;
    this.#own = own;
    this.#memory = memory;
  }

  /** Where they are, and where actions run that may start more. */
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

  /** Noted first, so that an agent that starts in between finds them in either place. */
  putUnder(lease: Cgroup): void {
    this.#memory.change({ leased: lease.path });
    this.#own.moveTo(this.cgroup);
  }

  /** Only when no promoted process is among them. */
  takeBack(): void {
    if (this.#memory.now.leased === null) return;
    this.#own.create();
    this.cgroup.moveTo(this.#own);
    this.#memory.change({ leased: null });
  }

  /** @returns whether all have ended. */
  async kill(): Promise<boolean> {
    return (await Promise.all([this.cgroup.kill(), this.#own.kill()])).every(Boolean);
  }

  /** Moves in the process that the file names, with its descendants. Whoever may write the file can so name only processes of their own. */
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
