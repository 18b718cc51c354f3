/**
 * Estimates the processor time that a restarted agent needs to plan its groups, which delays its first renewal. Most of
 * it goes to child processes: the `meta-data` action of OCF agents, and `systemctl`.
 */
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { CPU_TICK_MS } from '../system/index.ts';
import type { GroupMachine } from './machine.ts';

type Machine = Pick<GroupMachine, 'clock' | 'totalCpuMs'>;

export class PlanningCost {
  readonly #machine: Machine;
  /** The highest cost of each OCF agent: its metadata is cached, but not across a restart. */
  readonly #ofOcfAgents = new Map<string, number>();
  /** The latest cost of each other resource. */
  readonly #ofOthers = new WeakMap<ResourceDeclaration, number>();

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  /** Calls must not overlap, because each would count the child processes of the others. */
  async measure<Created>(declared: ResourceDeclaration, create: () => Promise<Created>): Promise<Created> {
    const { clock, totalCpuMs } = this.#machine;
    const [begunMs, beforeMs] = [clock.now(), totalCpuMs()];
    const created = await create();
    // an unrelated child that exits meanwhile adds all of its time
    const ms = Math.min(totalCpuMs() - beforeMs, clock.now() - begunMs + CPU_TICK_MS);
    if (declared.type !== 'ocf') this.#ofOthers.set(declared, ms);
    else this.#ofOcfAgents.set(declared.agent, Math.max(ms, this.#ofOcfAgents.get(declared.agent) ?? 0));
    return created;
  }

  totalMs(groups: readonly NodeGroup[]): number {
    const resources = groups.flatMap((group) => group.resources);
    const agents = new Set(resources.flatMap((one) => (one.type === 'ocf' ? one.agent : [])));
    const costs = [
      ...[...agents].map((agent) => this.#ofOcfAgents.get(agent)),
      ...resources.map((one) => this.#ofOthers.get(one)),
    ];
    return costs.reduce((sum: number, ms = 0) => sum + ms, 0);
  }
}
