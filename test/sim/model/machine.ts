/** One step of the model: the current state, the next state, and the queries that rules make of both. */
import type { Bounds } from './bounds.ts';
import { FAULTS, type Fault } from './bounds.ts';
import type { Guards } from './guards.ts';
import { AGENT, GROUP, Layout, NONE } from './layout.ts';
import type { Move } from './moves.ts';

export interface Taken {
  readonly move: Move;
  /**
   * The acting node, the other node (or version of the voters), the epoch, and a set of nodes or a number; all numbered
   * as in the current state.
   */
  readonly node: number;
  readonly other: number;
  readonly epoch: number;
  readonly extra: number;
}

/** A rule reads `from`, and for each way in which it can be applied calls `begin`, changes `to`, and calls `take`. */
export type Rule = (machine: Machine) => void;

export class Machine {
  readonly bounds: Bounds;
  readonly guards: Guards;
  readonly at: Layout;
  readonly from: Uint8Array;
  readonly to: Uint8Array;
  /** Every node. */
  readonly all: number;
  /** How long an owner may count on a lease or a promise, at most. */
  readonly L: number;
  /** How long the coordinator and a promise wait, at least. */
  readonly takeover: number;
  readonly promiseLength: number;
  readonly quarantineLength: number;
  /** Messages that only lengthen a lease are delivered at once (docs/internals/model.md); not where a mutant makes lateness matter. */
  readonly eager: boolean;
  /** Two guards that only C7 needs, enabled only with `restore`: everything else is shown to hold without them. */
  readonly keepsClaims: boolean;
  readonly votersInTime: boolean;
  /** A1 to A5: nodes may abstain. */
  readonly abstains: boolean;
  readonly replaces: boolean;
  /** F1 to F5: the coordinator may order fencing. */
  readonly fences: boolean;
  /** F6: the group has `fence: power`. */
  readonly powerFenced: boolean;
  /** A device executes `off` before the order expires, or never. */
  readonly offInTime: boolean;
  /** The properties that limit when a node is switched off apply: no fault breaks their assumptions. */
  readonly boundsFencing: boolean;
  /** Grants that were skipped because all epoch slots were in use. */
  untried = 0;
  /** Called for every step that a rule takes; `to` then holds the raw next state. */
  onTaken: (move: Move, node: number, other: number, epoch: number, extra: number) => void = () => {};

  constructor(bounds: Bounds, guards: Guards, reduced = true) {
    this.bounds = bounds;
    this.guards = guards;
    this.at = new Layout(bounds);
    this.from = new Uint8Array(this.at.size);
    this.to = new Uint8Array(this.at.size);
    this.all = (1 << bounds.nodes) - 1;
    this.L = bounds.lease;
    this.takeover = bounds.lease - (guards['takeover-length'] ? 0 : 1);
    this.promiseLength = bounds.lease - (guards['promise-length'] ? 0 : 1);
    this.quarantineLength = bounds.lease - (guards['quarantine-length'] ? 0 : 1);
    this.keepsClaims = bounds.faults.restore > 0 && guards['claim-or-promise'];
    this.votersInTime = bounds.faults.restore > 0 && guards['voters-in-time'];
    this.abstains = bounds.faults.abstain > 0;
    this.replaces = bounds.faults.replace > 0;
    this.fences = this.at.orders.length > 0;
    this.powerFenced = bounds.faults.hang > 0;
    this.offInTime = bounds.faults['slow-off'] === 0 && guards['off-in-time'];
    this.boundsFencing = bounds.faults['slow-off'] + bounds.faults['clock-forward'] === 0;
    this.eager = reduced && guards['send-time'] && guards['request-ids'] && guards['lost-is-lost'];
  }

  /** Reads the current state. */
  get(offset: number): number {
    return this.from[offset] ?? 0;
  }

  /** Reads the next state. */
  next(offset: number): number {
    return this.to[offset] ?? 0;
  }

  put(offset: number, value: number): void {
    this.to[offset] = value;
  }

  begin(): void {
    this.to.set(this.from);
  }

  take(move: Move, node = 0, other = 0, epoch = 0, extra = 0): void {
    this.onTaken(move, node, other, epoch, extra);
  }

  votersOf(state: Uint8Array, epoch: number, version: number): number {
    return state[this.at.voters + epoch * this.at.versions + version] ?? 0;
  }

  /** O1: the lease time that a reply gives if its request has this age. */
  worth(age: number): number {
    if (age === NONE) return 0;
    if (!this.guards['send-time']) return this.L;
    return age < this.L ? this.L - age : 0;
  }

  /** O2: the lease time left by the promises of all other voters that do not abstain; NONE without such voters. */
  byPromises(state: Uint8Array, node: number): number {
    const { at } = this;
    const others = this.votersOf(state, state[at.held + node] ?? 0, state[at.version + node] ?? 0) & ~(1 << node);
    let least = NONE;
    let most = 0;
    for (let other = 0; other < at.nodes; other++) {
      if (((others >> other) & 1) === 0 || this.doesWithout(state, node, other)) continue;
      const left = state[at.got + node * at.nodes + other] ?? 0;
      if (left < least) least = left;
      if (left > most) most = left;
    }
    if (least === NONE) return NONE;
    return this.guards['all-voters'] ? least : most;
  }

  /** A2. */
  doesWithout(state: Uint8Array, node: number, voter: number): boolean {
    return this.abstains && state[this.at.without + node * this.at.nodes + voter] !== 0;
  }

  livesWithout(state: Uint8Array, node: number): boolean {
    for (let other = 0; other < this.at.nodes; other++) if (this.doesWithout(state, node, other)) return true;
    return false;
  }

  /** True if this node holds an unexpired lease. */
  valid(state: Uint8Array, node: number): boolean {
    const { at } = this;
    if (state[at.held + node] === 0 || state[at.lost + node] !== 0) return false;
    return (state[at.lease + node] ?? 0) > 0 || this.byPromises(state, node) > 0;
  }

  /** A6: true if the node has switched to the new coordinator, which only listens so far. */
  hasSwitched(state: Uint8Array, node: number): boolean {
    return this.replaces && (((state[this.at.switched] ?? 0) >> node) & 1) === 1;
  }

  runs(node: number): boolean {
    return this.from[this.at.agent + node] === AGENT.running;
  }

  /** Spends one unit of the fault's budget in the next state. Call after `begin`. */
  spend(fault: Fault): void {
    const offset = this.at.budget + FAULTS.indexOf(fault);
    this.put(offset, this.next(offset) - 1);
  }

  left(fault: Fault): number {
    return this.get(this.at.budget + FAULTS.indexOf(fault));
  }

  /** Ends the lease on this node, which remembers only the highest epoch. */
  forget(node: number): void {
    const { at } = this;
    this.put(at.held + node, 0);
    this.put(at.lost + node, 0);
    this.put(at.version + node, 0);
    this.put(at.lease + node, 0);
    this.put(at.ask + node, NONE);
    for (let other = 0; other < at.nodes; other++) {
      this.put(at.got + node * at.nodes + other, 0);
      this.put(at.promiseReply + node * at.nodes + other, NONE);
      if (this.abstains) this.put(at.without + node * at.nodes + other, 0);
    }
  }

  /** alice owns the first epoch, runs the group, and has been confirmed. */
  initial(): void {
    const { at, bounds } = this;
    this.to.fill(0);
    for (let n = 0; n < at.nodes; n++) {
      this.put(at.claim + n, NONE);
      this.put(at.ask + n, NONE);
      if (this.powerFenced && n >= at.nodes - bounds.faults.watchdog) this.put(at.watchdog + n, 1);
      for (let other = 0; other < at.nodes; other++) this.put(at.promiseReply + n * at.nodes + other, NONE);
    }
    this.to.fill(NONE, at.reply, at.reply + (at.epochs + 1) * at.versions);
    this.to.fill(NONE, at.request, at.request + at.versions);
    this.put(at.group, GROUP.up);
    this.put(at.held, 1);
    this.put(at.lease, this.L);
    this.put(at.highest, 2);
    this.put(at.voters + at.versions, (1 << bounds.voters) - 1);
    this.put(at.current, 1);
    this.put(at.confirmed, 1);
    this.put(at.base, this.all);
    this.put(at.wait, this.takeover);
    this.put(at.seen, this.takeover);
    this.put(at.doubt, NONE);
    this.put(at.doubtSeen, NONE);
    this.put(at.living, 1);
    this.put(at.clean, 1);
    this.put(at.started, 1);
    FAULTS.forEach((fault, index) => {
      this.put(at.budget + index, bounds.faults[fault]);
    });
  }
}
