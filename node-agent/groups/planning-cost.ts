/**
 * Estimates the processor time that a restarted agent needs to plan its groups, which delays its first renewal. Most of
 * it goes to child processes: the `meta-data` action of OCF agents, and `systemctl`.
 */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { CPU_TICK_MS } from '../system/index.ts';
import type { GroupMachine } from './machine.ts';
import { keyOf } from './plan.ts';

/** The resources of one OCF agent share its cached metadata. */
const subjectOf = (declared: ResourceDeclaration) => (declared.type === 'ocf' ? declared.agent : keyOf(declared));

export class PlanningCost {
  readonly #machine: Pick<GroupMachine, 'clock' | 'totalCpuMs'>;
  readonly #bySubject = new Map<string, number>();
  #totalMs = 0;

  constructor(machine: Pick<GroupMachine, 'clock' | 'totalCpuMs'>) {
    this.#machine = machine;
  }

  get totalMs(): number {
    return this.#totalMs;
  }

  /** Only the first creation is measured: later ones use caches that a restarted agent lacks. */
  async measure<Created>(declared: ResourceDeclaration, create: () => Promise<Created>): Promise<Created> {
    const subject = subjectOf(declared);
    if (this.#bySubject.has(subject)) return await create();
    const { clock, totalCpuMs } = this.#machine;
    const [begunMs, beforeMs] = [clock.now(), totalCpuMs()];
    const created = await create();
    // an unrelated child that exits meanwhile adds all of its time
    this.#bySubject.set(subject, Math.min(totalCpuMs() - beforeMs, clock.now() - begunMs + CPU_TICK_MS));
    return created;
  }

  /** Sums the cost of these groups, and forgets all other resources. */
  update(configured: readonly NodeGroup[]): void {
    const subjects = new Set(configured.flatMap(({ resources }) => resources.map(subjectOf)));
    for (const subject of this.#bySubject.keys()) if (!subjects.has(subject)) this.#bySubject.delete(subject);
    this.#totalMs = [...this.#bySubject.values()].reduce((sum, ms) => sum + ms, 0);
  }
}
