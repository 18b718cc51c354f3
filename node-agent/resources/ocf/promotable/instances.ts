/** The instances of promotable agents on this node, by the groups that run them, with their reports and the coordinator's views. */
import type { RoleReport, RoleView } from '../../../../schemas/wire/roles.ts';
import { textOf, withLogFields } from '../../../system/index.ts';
import type { ResourceContext } from '../../resource.ts';
import type { Agent } from './agent.ts';
import { Instance, type InstanceOptions } from './instance.ts';

type InstancesOptions = Omit<InstanceOptions, 'group' | 'agent'>;

/** What promotable resources and `promote` are given beside their context. */
export interface Promotion {
  readonly instances: Instances;
  /** The node-local name of the group with this name in the document. */
  nameOf(group: string): string;
  /** True if a group that may run on this node currently promotes this group's instance. */
  hasPromoter(): boolean;
}

export type PromotionContext = ResourceContext & { readonly promotion?: Promotion };

interface Entry {
  /** Oldest first: after a change of the document the old declaration stays until its instance is stopped. */
  readonly agents: Agent[];
  instance?: Instance;
}

export class Instances {
  readonly #options: InstancesOptions;
  readonly #entries = new Map<string, Entry>();
  readonly #onNew = new Set<(group: string, instance: Instance) => void>();
  /** The number of the newest request that was answered. */
  #answered = 0;

  constructor(options: InstancesOptions) {
    this.#options = options;
  }

  /** Registers the OCF agent of the group's instance. @returns a function that unregisters it. */
  add(group: string, agent: Agent): () => void {
    const entry = this.#entries.get(group) ?? { agents: [] };
    this.#entries.set(group, entry);
    entry.agents.push(agent);
    return () => {
      if (entry.agents.length > 1) {
        entry.agents.splice(entry.agents.indexOf(agent), 1);
        return;
      }
      entry.instance?.end();
      this.#entries.delete(group);
    };
  }

  /**
   * @returns undefined: the group has none on this node.
   * @throws when its files cannot be made; the next call tries again.
   */
  of(group: string): Instance | undefined {
    const entry = this.#entries.get(group);
    const [first] = entry?.agents ?? [];
    if (entry === undefined || first === undefined || entry.instance !== undefined) return entry?.instance;
    const { node, machine, log, onChange } = this.#options;
    const agent = () => entry.agents[0] ?? first;
    entry.instance = new Instance({ group, node, machine, agent, onChange, log: withLogFields(log, { group }) });
    for (const onNew of this.#onNew) onNew(group, entry.instance);
    queueMicrotask(onChange);
    return entry.instance;
  }

  /** Like `Instance.watch`, but also follows an instance that is created later. */
  watch(group: string, changed: () => void): () => void {
    let unwatch = this.#entries.get(group)?.instance?.watch(changed);
    const onNew = (name: string, instance: Instance) => {
      if (name !== group) return;
      unwatch?.();
      unwatch = instance.watch(changed);
    };
    this.#onNew.add(onNew);
    return () => {
      this.#onNew.delete(onNew);
      unwatch?.();
    };
  }

  reports(): RoleReport[] {
    return [...this.#entries.values()].flatMap(({ instance }) => instance?.report() ?? []);
  }

  /** @param request the number of the request that this reply is for. An out-of-order reply is ignored. */
  receive(views: readonly RoleView[], request: number): void {
    if (request < this.#answered) return;
    this.#answered = request;
    for (const view of views)
      try {
        this.#entries.get(view.group)?.instance?.receive(view);
      } catch (error) {
        this.#options.log.warn(`${view.group}: the attributes of its agent could not be saved: ${textOf(error)}`);
      }
  }
}
