/** The cgroups of a simulated host, as far as databases use them: process membership, which outlasts the agent. */
import { type Cgroup, Cgroups, GroupCgroup } from '../../../node-agent/system/cgroup.ts';
import type { Process } from '../process.ts';

export interface Member {
  /** Path of its cgroup. */
  cgroup: string;
  /** SIGKILL, which removes the process from the table. */
  kill(): void;
}

export class ProcessTable {
  readonly #members = new Set<Member>();
  readonly #watchers = new Set<(path: string) => void>();

  add(member: Member): void {
    this.#members.add(member);
  }

  remove(member: Member): void {
    if (this.#members.delete(member)) this.#left(member.cgroup);
  }

  move(member: Member, to: string): void {
    const from = member.cgroup;
    member.cgroup = to;
    this.#left(from);
  }

  below(path: string): Member[] {
    return [...this.#members].filter(({ cgroup }) => cgroup === path || cgroup.startsWith(`${path}/`));
  }

  /** @param left called with each cgroup that a process has left. */
  watch(left: (path: string) => void): () => void {
    this.#watchers.add(left);
    return () => this.#watchers.delete(left);
  }

  #left(path: string): void {
    for (const watcher of [...this.#watchers]) watcher(path);
  }
}

/** A cgroup as seen by one agent process. */
export class SimulatedCgroup extends GroupCgroup {
  readonly #table: ProcessTable;
  readonly #process: Process;

  constructor(path: string, table: ProcessTable, process: Process) {
    super(path);
    this.#table = table;
    this.#process = process;
  }

  override create(): void {}

  override resource(id: string): SimulatedCgroup {
    return new SimulatedCgroup(`${this.path}/${id}`, this.#table, this.#process);
  }

  override operate<T>(work: (cgroup: Cgroup) => Promise<T>): Promise<T> {
    return work(this.resource(`.ops/${this.#process.host.world.newId()}`));
  }

  override killOperations(): Promise<boolean> {
    return this.resource('.ops').kill();
  }

  override populated(): boolean {
    return this.#table.below(this.path).length > 0;
  }

  override kill(): Promise<boolean> {
    return this.#process.answer(() => {
      for (const member of this.#table.below(this.path)) member.kill();
      return true;
    });
  }

  override watchEmpty(emptied: () => void): () => void {
    const unwatch = this.#table.watch((path) => {
      if (this.#process.dead) unwatch();
      else if (path === this.path) this.#process.later(1, () => this.populated() || emptied());
    });
    return unwatch;
  }

  override moveTo(other: Cgroup): void {
    for (const member of this.#table.below(this.path)) this.#table.move(member, other.path);
  }

  override processNames(): string[] {
    return this.#table.below(this.path).map(() => 'server');
  }
}

export class SimulatedCgroups extends Cgroups {
  readonly #all: SimulatedCgroup;

  constructor(process: Process) {
    super('');
    this.#all = new SimulatedCgroup('', process.host.processes, process);
  }

  override all(): SimulatedCgroup {
    return this.#all;
  }

  override group(name: string): SimulatedCgroup {
    return this.#all.resource(name);
  }
}
