/** A simulated resource: an address that takes a random time to start and stop, and may fail, hang or die. */

import type { GroupContext } from '../../node-agent/groups/machine.ts';
import type { Holding, Outcome, Probe, Resource } from '../../node-agent/resources/index.ts';
import { failedProbe, timesWith } from '../../node-agent/resources/resource.ts';
import type { OperationTimes } from '../../schemas/limits.ts';
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { Agent } from './agent.ts';
import { MOVING } from './clusters.ts';
import { VOLUME } from './features.ts';
import { holdingOf } from './guard.ts';
import type { Operation } from './host.ts';

/** Longer than some leases, so that a lease may expire during any action. */
const TIMES = { startMs: 3_000, stopMs: 2_500, monitorMs: 1_000, monitorIntervalMs: 10_000 };
const FAILED = { ok: false, severity: 'soft', reason: 'failed' } as const;

/** Records the resource as up: from now on it could do harm. */
export function comesUp({ host: { world, name: host, node, disk }, guard, keep }: Agent, group: string, id: string) {
  const epoch = keep?.leases[group]?.epoch ?? 0;
  const armed = guard.groups.get(group)?.epoch;
  const incarnation = keep?.incarnation ?? '';
  world.startOrder.up(group, id);
  world.ownership.started(group, id, host);
  world.referee.up(group, id, { epoch, host, node, incarnation, armed, onDisk: disk.epochOf(group) });
}

export class SimulatedResource implements Resource {
  readonly id: string;
  readonly type = 'vip';
  readonly times: OperationTimes;
  readonly #agent: Agent;
  readonly #group: string;

  constructor(agent: Agent, { id, times }: Pick<ResourceDeclaration, 'id' | 'times'>, { group }: GroupContext) {
    this.#agent = agent;
    this.times = timesWith(TIMES, times);
    this.id = id;
    this.#group = group;
  }

  protected get isUp(): boolean {
    const { world, name } = this.#agent.host;
    return world.referee.isUp(this.#group, this.id, name);
  }

  get #key(): string {
    return MOVING.includes(this.id) ? this.id : `${this.#group}/${this.id}`;
  }

  /** A stop that has outlived the previous agent. */
  get #orphanedStop(): Operation | undefined {
    const stop = this.#agent.host.stops.get(this.#key);
    return stop?.agent === this.#agent ? undefined : stop?.operation;
  }

  holdings(): Promise<readonly Holding[]> {
    return Promise.resolve([holdingOf(this.#group, this.id)]);
  }

  watch(): () => void {
    return () => undefined;
  }

  async probe({ recurring, signal }: { readonly recurring: boolean; readonly signal: AbortSignal }): Promise<Probe> {
    const { world, troubles, name } = this.#agent.host;
    const { random, referee } = world;
    const wasStopping = this.#orphanedStop !== undefined;
    const ended = this.#operate(5 + 30 * random.next(), signal);
    if (recurring && random.chance(troubles.dies)) {
      world.ownership.crashed(this.#group, this.id, name);
      referee.down(this.#group, this.id, name);
    }
    if (!(await ended)) return { state: 'failed', severity: 'soft', reason: 'monitor' };
    if (wasStopping) return this.isUp ? { state: 'running', isStopping: true } : failedProbe('its stop still runs');
    // a warning must change no decision
    if (recurring && this.isUp && troubles.dies > 0) return { state: 'running', warning: 'its job failed' };
    return { state: this.isUp ? 'running' : 'stopped' };
  }

  async start(signal: AbortSignal): Promise<Outcome> {
    const { world, troubles } = this.#agent.host;
    const fails = world.random.chance(troubles.startFails);
    const outcome = await this.startAgain(signal);
    return fails ? FAILED : outcome;
  }

  protected async startAgain(signal: AbortSignal): Promise<Outcome> {
    const check = () => this.#agent.host.world.ownership.inTransition(this.#agent, this.#group, this.id);
    this.#markUp();
    return (await this.#operate(this.#duration(TIMES.startMs), signal, check)) ? { ok: true } : FAILED;
  }

  stop(signal: AbortSignal): Promise<Outcome> {
    return this.#stop(this.#duration(TIMES.stopMs), signal);
  }

  forceStop(signal: AbortSignal): Promise<Outcome> {
    return this.#stop(5 + 200 * this.#agent.host.world.random.next(), signal);
  }

  async #stop(ms: number, signal: AbortSignal): Promise<Outcome> {
    const { world, troubles } = this.#agent.host;
    world.ownership.inTransition(this.#agent, this.#group, this.id);
    const hangs = this.#agent.guard.alive && this.isUp && world.random.chance(troubles.stopHangs);
    // as systemd merges two stop jobs
    this.#orphanedStop?.kill();
    const isBusy = troubles.volumeIsBusy && this.id === VOLUME && this.isUp;
    const markDown = () => isBusy || this.#markDown();
    const isDone = await this.#operate(hangs ? Number.POSITIVE_INFINITY : ms, signal, markDown, 'stop');
    if (isDone && !isBusy) return { ok: true };
    this.#agent.host.hadFailedStop = true;
    return FAILED;
  }

  /** Mostly quick, sometimes beyond the time-out. */
  #duration(timeoutMs: number): number {
    const chance = this.#agent.host.world.random.next();
    return chance < 0.9 ? 20 + 300 * chance : chance * timeoutMs * 1.05;
  }

  /** @param done applies the action's effect, even if the agent has died. @returns whether the action completed. */
  #operate(ms: number, signal: AbortSignal, done = () => {}, action?: 'stop'): Promise<boolean> {
    const { host, process } = this.#agent;
    return new Promise((resolve) => {
      const operation = host.operate(this.#group, ms, (ended) => {
        if (host.stops.get(this.#key)?.operation === operation) host.stops.delete(this.#key);
        if (ended === 'done') done();
        process.act(() => resolve(ended === 'done'));
      });
      if (action === 'stop') host.stops.set(this.#key, { agent: this.#agent, operation });
      if (signal.aborted) operation.abort();
      else signal.addEventListener('abort', () => operation.abort(), { once: true });
    });
  }

  /** Takes over the running resource from another group on this host. */
  inherit(): void {
    const { world, name } = this.#agent.host;
    const before = world.referee.groups.find(
      (group) => group !== this.#group && world.referee.isUp(group, this.id, name),
    );
    if (before === undefined) return;
    world.count('passed on');
    world.referee.passed(before, this.id, name);
    this.#markUp();
  }

  #markUp(): void {
    comesUp(this.#agent, this.#group, this.id);
  }

  /** The resource goes down on this host, whichever group started it. */
  #markDown(): void {
    const { world, name: host } = this.#agent.host;
    const groups = MOVING.includes(this.id) ? world.referee.groups : [this.#group];
    for (const group of groups) world.referee.down(group, this.id, host);
  }
}

/** A resource that can be repaired without a restart of its group. */
export class RepairableResource extends SimulatedResource {
  repair(signal: AbortSignal): Promise<Outcome> {
    return this.startAgain(signal);
  }
}
