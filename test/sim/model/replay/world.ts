/** The world of the replay: the coordinator, the agents, the messages in flight, the time and the faults. */
import type { KeepEvent } from '../../../../node-agent/leases/keeper/keeper.ts';
import { type LeaseTiming, takeoverWaitMs } from '../../../../schemas/lease-timing.ts';
import { type Refusal, ReplayCoordinator } from './coordinator.ts';
import { OutOfOrder } from './guard.ts';
import { CodeNode } from './node.ts';
import { Post } from './post.ts';

export const LEASE_MS = 2_000;
/** The lease lasts two ticks less 20 ms, every wait two ticks less a few. */
export const TICK_MS = 1_010;
export const LEASE_TICKS = 2;

const TIMING: LeaseTiming = {
  leaseMs: LEASE_MS,
  // with a shorter interval, the coordinator would send another timing to agents that lack the capability
  renewMs: 250,
  retryMs: 50,
  retries: 2,
  stopMs: 1,
  fuseMs: 0,
  resetMs: 0,
  coordinatorMarginMs: 0,
  promiseMarginMs: 0,
  takeoverMs: takeoverWaitMs(LEASE_MS, 0),
  promiseMs: takeoverWaitMs(LEASE_MS, 0),
};

export class World {
  readonly nodes: readonly CodeNode[];
  readonly coordinator: ReplayCoordinator;
  nowMs = 100_000;
  readonly post = new Post();

  constructor(names: readonly string[]) {
    this.coordinator = new ReplayCoordinator(names, TIMING, this.nowMs);
    this.nodes = names.map((name) => new CodeNode(name, names, TIMING, this.nowMs));
    this.inform();
  }

  node(index: number): CodeNode {
    const node = this.nodes[index];
    if (node === undefined) throw new Error(`no node ${index}`);
    return node;
  }

  /** Runs the attempt, then rolls its effects back. */
  probe<Result>(attempt: () => Result): Result {
    const { nowMs } = this;
    const restores = [this.coordinator.save(), this.post.save(), ...this.nodes.map((node) => node.save())];
    const result = attempt();
    for (const restore of restores) restore();
    this.nowMs = nowMs;
    return result;
  }

  /** In ticks, as the model counts it. */
  age(atMs: number): number {
    return Math.min(LEASE_TICKS, Math.round((this.nowMs - atMs) / TICK_MS));
  }

  /** The remaining time, in ticks. */
  remaining(untilMs: number): number {
    return Math.max(0, Math.ceil((untilMs - this.nowMs) / TICK_MS));
  }

  /** Every running node without a lease learns the newest renewal at once, which starts its wait. */
  inform(): void {
    for (const node of this.nodes) if (node.held === undefined) this.greet(node);
  }

  greet(node: CodeNode): void {
    for (let round = 0; round < 2; round++) {
      const report = node.runs ? node.hello(this.nowMs) : undefined;
      if (report === undefined) return;
      const { reply } = this.coordinator.receive(report, this.nowMs);
      node.handle({ type: 'reply', reply }, this.nowMs);
    }
  }

  /** One tick. */
  pass(): void {
    for (const node of this.nodes) node.sendAll(this.nowMs);
    this.nowMs += TICK_MS;
    for (const node of this.nodes) {
      if (node.runs) this.#wake(node);
      this.#fire(node);
    }
    this.coordinator.handle({ type: 'tick' }, this.nowMs);
    this.inform();
  }

  /** If the lease has expired meanwhile, delivers pending replies before the tick: they must not revive it. */
  #wake(node: CodeNode): void {
    const { active } = node;
    const over = active !== undefined && this.nowMs >= active.deadlineMs - TIMING.stopMs;
    const arrived = over ? this.post.events(this.nodes.indexOf(node)) : [];
    if ((this.nowMs / TICK_MS) & 1) arrived.reverse();
    for (const event of arrived) node.handle(event, this.nowMs);
    node.handle({ type: 'tick' }, this.nowMs);
  }

  #fire(node: CodeNode): void {
    const { lease } = node.guard;
    if (lease === undefined || lease.fired || this.nowMs < lease.fireMs) return;
    if (node.runs && node.active !== undefined)
      throw new OutOfOrder(`the guard on ${node.name} fires under a lease that its agent relies on`);
    node.guard.fire();
    // the real guard always kills the agent; the model's guard does so only if there is a group to stop
    if (node.runs || node.group === 'down') return;
    node.group = 'down';
    node.killed();
    this.post.forget(this.nodes.indexOf(node));
  }

  /** A reply to a dead process arrives at its successor. */
  mustIgnore(node: CodeNode, event: KeepEvent): void {
    if (!node.ignores(event, this.nowMs))
      throw new OutOfOrder(`${node.name} acts on the reply to a request of another process`);
  }

  restart(): void {
    this.coordinator.restart(this.nowMs);
    this.inform();
  }

  stepClock(direction: 1 | -1): void {
    this.coordinator.stepClock(direction, this.nowMs);
    this.inform();
  }

  confirmDead(index: number, atOnce: boolean): Refusal | undefined {
    const { name, runs } = this.node(index);
    if (!runs) this.coordinator.backdateLastReport(name, TICK_MS / 2);
    const refused = this.coordinator.confirmDead(name, atOnce, this.nowMs);
    this.inform();
    return refused;
  }

  pause(index: number): void {
    const node = this.node(index);
    node.sendAll(this.nowMs);
    node.paused = true;
  }

  resume(index: number): void {
    const node = this.node(index);
    node.paused = false;
    this.#wake(node);
    this.inform();
  }

  crash(index: number): void {
    this.node(index).endAgent(this.nowMs);
    this.post.forget(index);
  }

  startAgain(index: number): void {
    const node = this.node(index);
    node.startAgent(this.nowMs);
    for (const event of this.post.stale(index)) this.mustIgnore(node, event);
    this.inform();
  }

  losePower(index: number): void {
    this.node(index).endIncarnation(this.nowMs);
    this.post.forget(index);
  }

  boot(index: number): void {
    const node = this.node(index);
    node.beginIncarnation(this.nowMs);
    for (const event of this.post.stale(index)) this.mustIgnore(node, event);
  }
}
