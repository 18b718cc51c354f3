/** A resource of a simulated machine: it takes about as long as a real one, and fails when somebody wants it to. */
import type { GroupContext } from '../node-agent/groups/machine.ts';
import {
  type Holding,
  type OperationTimes,
  type Outcome,
  type Probe,
  type Resource,
  timesWith,
} from '../node-agent/resources/resource.ts';
import type { ResourceDeclaration, ResourceKind } from '../schemas/resources/index.ts';
import { kindOf } from '../schemas/resources/index.ts';
import type { Agent } from '../test/sim/agent.ts';
import { holdingOf } from '../test/sim/guard.ts';
import { comesUp } from '../test/sim/resource.ts';
import type { Services } from './services.ts';

/** Start and stop, ms. */
const TAKES: Partial<Record<ResourceKind, readonly [number, number]>> = {
  vip: [30, 20],
  drbd: [150, 100],
  mount: [100, 80],
  service: [400, 250],
  ocf: [600, 300],
  promote: [300, 300],
};
const OTHERS_TAKE_MS = 50;

export class MadeUpResource implements Resource {
  readonly id: string;
  readonly type: ResourceKind;
  readonly times: OperationTimes;
  readonly #agent: Agent;
  readonly #services: Services;
  readonly #group: string;
  /** Without a lease: of that the referee knows nothing. */
  readonly #everywhere: boolean;

  constructor(
    agent: Agent,
    services: Services,
    { id, type, times }: ResourceDeclaration,
    { group, everywhere = false }: GroupContext,
  ) {
    this.id = id;
    this.type = type;
    this.times = timesWith(kindOf(type).times, times);
    this.#agent = agent;
    this.#services = services;
    this.#group = group;
    this.#everywhere = everywhere;
  }

  get #isUp(): boolean {
    const { world, name } = this.#agent.host;
    return this.#everywhere ? this.#services.everywhere.has(this.id) : world.referee.isUp(this.#group, this.id, name);
  }

  async holdings(): Promise<readonly Holding[]> {
    return this.#everywhere ? [] : [holdingOf(this.#group, this.id)];
  }

  watch(changed: (what: string) => void): () => void {
    return this.#services.watch(this.id, () => changed('it has ended'));
  }

  async probe({ signal }: { readonly signal: AbortSignal }): Promise<Probe> {
    await this.#operate(5, signal);
    return { state: this.#isUp ? 'running' : 'stopped' };
  }

  async start(signal: AbortSignal): Promise<Outcome> {
    if (this.#isUp) return { ok: true };
    if (this.#everywhere) this.#services.everywhere.add(this.id);
    else comesUp(this.#agent, this.#group, this.id);
    const ended = await this.#operate(TAKES[this.type]?.[0] ?? OTHERS_TAKE_MS, signal);
    if (!ended) return { ok: false, severity: 'soft', reason: 'the start was broken off' };
    if (!this.#services.broken.has(this.id)) return { ok: true };
    this.#ends();
    return { ok: false, severity: 'soft', reason: `${this.id} ended at once, with exit code 1` };
  }

  async stop(signal: AbortSignal): Promise<Outcome> {
    if (this.#isUp && !(await this.#operate(TAKES[this.type]?.[1] ?? OTHERS_TAKE_MS, signal)))
      return { ok: false, severity: 'soft', reason: 'the stop was broken off' };
    this.#ends();
    return { ok: true };
  }

  async forceStop(): Promise<Outcome> {
    this.#ends();
    return { ok: true };
  }

  #ends(): void {
    const { world, name } = this.#agent.host;
    if (this.#everywhere) this.#services.everywhere.delete(this.id);
    else world.referee.down(this.#group, this.id, name);
  }

  /** @returns whether it came to its end. */
  #operate(ms: number, signal: AbortSignal): Promise<boolean> {
    const { host, process } = this.#agent;
    return new Promise((resolve) => {
      const operation = host.operate(this.#group, ms, (ended) => process.act(() => resolve(ended === 'done')));
      if (signal.aborted) operation.abort();
      else signal.addEventListener('abort', () => operation.abort(), { once: true });
    });
  }
}
