/** For tests: an agent's everywhere groups. They have epoch 0, and restart only in its rollout slot. */

import type { EverywhereOrder, Reply } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';

interface Instance {
  /** The declaration that it runs; null: none. */
  declared: string | null;
  state: GroupReport['state'];
  revision: number;
  restarts: number;
  waits: boolean;
}

export class Instances {
  readonly running = new Map<string, Instance>();
  /** Groups fail to start here if their declaration contains one of these texts. */
  readonly failing = new Map<string, string>();
  /** Groups that it must not run. */
  readonly refusing = new Set<string>();
  /** The groups that it has stopped in its rollout slot, in order. */
  readonly takenDown: string[] = [];
  #orders: ReadonlyMap<string, EverywhereOrder> = new Map();
  #declared = new Map<string, string>();
  #revision = 0;

  /** The machine was off. */
  reboot(): void {
    this.running.clear();
    this.#orders = new Map();
  }

  hasTurn(group: string): boolean {
    return this.#orders.get(group)?.turn === true;
  }

  get reports(): GroupReport[] {
    return [...this.running].map(([group, { state, revision, restarts, waits }]) => ({
      group,
      epoch: 0,
      state,
      forMs: 0,
      revision,
      restarts,
      resources: [],
      ...(waits ? { waits } : {}),
    }));
  }

  obey({ config, everywhere }: Reply): void {
    if (config !== undefined) {
      this.#revision = config.revision;
      this.#declared = new Map(
        config.groups.flatMap((group) =>
          group.everywhere === true ? [[group.name, JSON.stringify(group.resources)] as const] : [],
        ),
      );
    }
    if (everywhere !== undefined) this.#orders = new Map(everywhere.map((order) => [order.group, order]));
    for (const order of this.#orders.values()) this.#follow(order);
  }

  #follow({ group, order, turn, restart }: EverywhereOrder): void {
    const wanted = this.#declared.get(group);
    const is = this.running.get(group) ?? this.#idle();
    this.running.set(group, is);
    if (order === 'pause') return;
    if (order === 'stop' || wanted === undefined || this.refusing.has(group)) {
      Object.assign(is, this.#idle(), { restarts: is.restarts });
      return;
    }
    const restarts = Math.max(is.restarts, restart?.count ?? 0);
    const isBehind = is.declared !== wanted || is.restarts < restarts;
    is.waits = is.declared !== null && isBehind && !turn;
    if (is.waits) return;
    if (is.declared !== null && isBehind) this.takenDown.push(group);
    const isFailing = wanted.includes(this.failing.get(group) ?? '\n');
    const next = is.declared === null || isBehind ? 'starting' : isFailing ? 'failed' : 'running';
    Object.assign(is, { declared: wanted, revision: this.#revision, restarts, state: next });
  }

  #idle(): Instance {
    return { declared: null, state: 'stopped', revision: this.#revision, restarts: 0, waits: false };
  }
}
