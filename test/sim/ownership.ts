/**
 * The referee's checks of `holdfast owns`. It asks every agent after each event that may change an answer. Frozen and
 * suspended agents are asked too: a request may be the first event that they handle when they resume.
 */
import { isNeeded } from '../../schemas/resources/index.ts';
import type { Agent } from './agent.ts';
import type { World } from './world.ts';

export class OwnershipReferee {
  readonly #world: World;
  readonly #agents = new Set<Agent>();
  /** Resources that an injected fault has taken down, as `HOST GROUP/RESOURCE`. Only the next probe can detect that. */
  readonly #crashed = new Set<string>();
  #isDue = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** The agent's state has changed. */
  changed(agent: Agent): void {
    this.#agents.add(agent);
    this.#isDue = true;
  }

  crashed(group: string, resource: string, host: string): void {
    this.#crashed.add(`${host} ${group}/${resource}`);
  }

  started(group: string, resource: string, host: string): void {
    this.#crashed.delete(`${host} ${group}/${resource}`);
  }

  /** A start or stop of the resource is under way, so its group is not fully started. */
  inTransition(agent: Agent, group: string, resource: string): void {
    if (!agent.process.dead && neededBy(agent, group).includes(resource) && agent.ownership(group)?.owns === true)
      throw this.#world.violated(`${agent.host.name} says it owns ${group} while ${resource} starts or stops`);
  }

  check(): void {
    if (!this.#isDue) return;
    this.#isDue = false;
    const owners = new Map<string, string>();
    for (const agent of this.#agents) {
      if (agent.process.dead) this.#agents.delete(agent);
      else for (const group in agent.keep?.leases) this.#checkAnswer(agent, group, owners);
    }
  }

  #checkAnswer(agent: Agent, group: string, owners: Map<string, string>): void {
    const answer = agent.ownership(group);
    if (answer?.owns !== true) return;
    const { name } = agent.host;
    const problem = owners.has(group) ? `so does ${owners.get(group)}` : this.#problem(agent, group, answer.epoch);
    if (problem !== undefined) throw this.#world.violated(`${name} says it owns ${group}, but ${problem}`);
    owners.set(group, name);
    this.#world.count(agent.keep?.leases[group]?.onPromises === true ? 'owns on promises' : 'owns');
  }

  #problem(agent: Agent, group: string, epoch: number): string | undefined {
    const { guard, host } = agent;
    if (!guard.alive || guard.groups.get(group)?.epoch !== epoch) return `no guard has epoch ${epoch} armed`;
    const down = neededBy(agent, group).find(
      (id) => !this.#world.referee.isUp(group, id, host.name) && !this.#crashed.has(`${host.name} ${group}/${id}`),
    );
    return down && `${down} is down`;
  }
}

function neededBy({ runs }: Agent, group: string): string[] {
  return (runs.get(group)?.resources ?? []).filter(({ policy }) => isNeeded(policy)).map(({ id }) => id);
}
