/**
 * One everywhere group on this node. Its resources run like those of any other group, but without a lease or a guard:
 * only an order takes the group away, and a starting agent adopts it as it runs.
 */
import { isDeepStrictEqual } from 'node:util';
import { formatDuration } from '../../../schemas/duration.ts';
import { FAILURE_WINDOW_MS, retryMs } from '../../../schemas/limits.ts';
import type { EverywhereOrder, NodeGroup } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import type { KeptGroup } from '../../state/index.ts';
import type { Clock, Timer } from '../../system/index.ts';
import type { Waiting } from '../fix-watcher.ts';
import { Group, type GroupOptions } from '../group.ts';
import type { GroupPlan } from '../plan.ts';
import type { GiveUp, ResourceEvent } from '../runner/runner.ts';
import { next, type Step } from './next.ts';

/** The retry delay after a blocker, which may clear at any time. */
const BLOCKED_MS = 10_000;
/** Stands for the whole group among the keys of resources to retry. */
const WHOLE_GROUP = '';

/** The guard protects only exclusive resources, and an everywhere group has none. */
const NO_GUARD: GroupOptions['guard'] = { hold: async () => undefined, unhold: async () => undefined };

export interface Declaration {
  readonly declared: NodeGroup;
  readonly plan: GroupPlan;
  readonly revision: number;
}

export type Orders = Pick<EverywhereOrder, 'order' | 'turn' | 'restart'> & {
  /** Undefined: not received since the agent started. */
  readonly cleanups: number | undefined;
};

export interface MemberOptions
  extends Pick<
    GroupOptions,
    'clock' | 'run' | 'log' | 'idleProbes' | 'inherit' | 'isElsewhere' | 'record' | 'onBroken'
  > {
  readonly onEvent: (event: ResourceEvent) => void;
  /** `report` or `kept` may have changed. */
  readonly onChange: () => void;
  /** The group was removed from this node and has finished stopping. */
  readonly onGone: () => void;
}

interface Failure extends Pick<GiveUp, 'resource' | 'reason'> {
  /** Consecutive failures. */
  readonly count: number;
  readonly untilMs: number;
}

export class Member {
  readonly #options: MemberOptions;
  readonly #clock: Clock;
  readonly group: Group;
  #inForce: NodeGroup;
  #pending: Declaration | undefined;
  #orders: Orders;
  /** refused: forbidden by policy. unfit: cannot start fully; not stopped, as no node takes over. leaves: removed. */
  #exclusion: 'no' | 'refused' | 'unfit' | 'leaves' = 'no';
  /** The group was unfit when this agent started. With an incomplete plan it is only probed. */
  #isIncomplete: boolean;
  #begun = false;
  /** The group is stopping for shutdown. The next agent must not mistake this for a stop order. */
  #isEnding = false;
  #seen = false;
  #isKnown = false;
  #startedMs = 0;
  /** The count of the last completed restart. Undefined until the count from before the group's arrival is known. */
  #restarts: number | undefined;
  #failure: Failure | undefined;
  #waits = false;
  #timer: Timer | undefined;
  #isDue = false;
  #ended = false;

  /** @param first the declaration in force; with `kept`, that of the previous agent. */
  constructor(options: MemberOptions, first: Declaration, orders: Orders, kept?: KeptGroup) {
    const { declared, plan, revision } = first;
    this.#options = options;
    this.#clock = options.clock;
    this.#inForce = declared;
    this.#orders = orders;
    // restarts ordered before the group came to this node do not apply
    this.#restarts = kept === undefined ? orders.restart?.count : (kept.restarts ?? 0);
    if (kept?.failed !== undefined) this.#failure = { ...kept.failed, count: 1, untilMs: Number.POSITIVE_INFINITY };
    this.#exclusion = exclusionOf(plan);
    this.#isIncomplete = this.#exclusion === 'unfit';
    this.group = new Group(
      {
        ...options,
        name: declared.name,
        guard: NO_GUARD,
        everywhere: true,
        // a resource that is started outside Holdfast while the group is down is adopted
        tolerance: 'unowned',
        onDown: (failure) => this.#onDown(failure),
        onStuck: () => this.group.down('forced'),
        onChange: () => {
          options.onChange();
          this.#scheduleStep();
        },
      },
      plan.planned,
      revision,
    );
  }

  /** No resource is touched before this call. */
  begin(): void {
    this.#begun = true;
    this.#scheduleStep();
  }

  /** Accepts the declaration that results from a new configuration or policy. */
  declare(pending: Declaration): void {
    this.#exclusion = 'no';
    const isSame = isDeepStrictEqual(pending.declared.resources, this.#inForce.resources);
    if (pending.plan.refusals.length === 0) this.#pending = pending;
    else {
      // a new declaration that this node cannot run leaves the current one in force
      this.#pending = undefined;
      if (isSame) this.#exclusion = exclusionOf(pending.plan);
    }
    this.#scheduleStep();
  }

  /** The policy now forbids the declaration in force. */
  forbid(): void {
    this.#exclusion = 'refused';
    this.#scheduleStep();
  }

  /** The group is no longer configured to run everywhere on this node. */
  leave(): void {
    this.#exclusion = 'leaves';
    this.#pending = undefined;
    this.#scheduleStep();
  }

  /** Stops the group because the host or Holdfast shuts down. The next agent starts it again. */
  end(): void {
    if (this.#isEnding) return;
    this.#isEnding = true;
    this.#scheduleStep();
  }

  /** @param askedMs the send time of the request whose reply carries the orders. */
  obey(orders: Orders, askedMs: number): void {
    const before = this.#orders;
    this.#orders = orders;
    this.#restarts ??= orders.restart?.count ?? 0;
    if (before.cleanups !== undefined && (orders.cleanups ?? 0) > before.cleanups) {
      this.#failure = undefined;
      this.group.cleanup(askedMs);
    }
    if (!isDeepStrictEqual(before, orders)) this.#scheduleStep();
  }

  get inForce(): NodeGroup {
    return this.#inForce;
  }

  /** The state to save for the next agent. */
  get kept(): KeptGroup {
    const { order } = this.#orders;
    const restarts = this.#restarts === undefined ? {} : { restarts: this.#restarts };
    const { resource = '', reason = '' } = this.#failure ?? {};
    const failed = this.#staysDown ? { failed: { resource, reason } } : {};
    // until the resources that a new declaration changes are stopped, the next agent needs the old one
    const { resources } = this.#inForce;
    const group = {
      ...this.#inForce,
      resources: this.group.pending ? [...this.group.inUse.declarations] : resources,
    };
    return { group, revision: this.group.report().revision ?? 0, order, ...restarts, ...failed };
  }

  /** Undefined until this agent has probed every resource; the previous agent's report stands meanwhile. */
  report(): GroupReport | undefined {
    const { restarts: _of, ...report } = this.group.report();
    if (this.#isIncomplete && report.resources.length < this.#inForce.resources.length) return undefined;
    if (!this.#isKnown && report.resources.some(({ state }) => state === 'unknown')) return undefined;
    this.#isKnown = true;
    const { order, cleanups } = this.#orders;
    return {
      ...report,
      // a failed group is down, and is not retried under a stop order
      ...(report.state === 'failed' && order === 'stop' ? { state: 'stopped' } : {}),
      ...(report.state === 'held' && cleanups !== undefined ? { cleanups } : {}),
      ...((this.#restarts ?? 0) === 0 ? {} : { restarts: this.#restarts }),
      ...(this.#waits ? { waits: true } : {}),
    };
  }

  /** The pending retries, each due after its backoff or when files change. */
  get waiting(): readonly Waiting[] {
    const { waiting } = this.group;
    return this.#failure === undefined || !this.#isBackingOff || this.#staysDown
      ? waiting
      : [...waiting, { key: WHOLE_GROUP, ...this.#failure }];
  }

  tryAgain(key: string): void {
    if (key !== WHOLE_GROUP) this.group.tryAgain(key);
    else if (this.#failure !== undefined) this.#failure = { ...this.#failure, untilMs: 0 };
    this.#scheduleStep();
  }

  /** Leaves the resources as they are. */
  dispose(): void {
    this.#ended = true;
    this.#clock.clear(this.#timer);
    this.group.dispose();
  }

  /** True if the group stays down until a cleanup. */
  get #staysDown(): boolean {
    return this.#failure?.untilMs === Number.POSITIVE_INFINITY;
  }

  /** True if the group should run, and this agent has either not probed it yet or has only stopped it. */
  get #isFailureUnreported(): boolean {
    if (!this.#seen) return this.#order === 'run';
    return this.#order !== 'stop' && this.group.isDown && this.group.report().state === 'stopped';
  }

  get #isBackingOff(): boolean {
    return this.#failure !== undefined && this.#clock.bootMs() < this.#failure.untilMs;
  }

  /** Defers the next step: the group must not be re-entered from its own callback. */
  #scheduleStep(): void {
    if (this.#isDue || !this.#begun) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      if (!this.#ended) this.#step();
    });
  }

  #step(): void {
    const { group } = this;
    const { turn, restart } = this.#orders;
    const order = this.#order;
    if (group.isUp && order !== 'stop') group.pause(order === 'pause');
    const isRestarted = this.#noteRestart();
    const mayRun =
      order !== 'stop' || (this.#exclusion === 'unfit' && this.#orders.order !== 'stop' && !this.#isEnding);
    group.tolerate(mayRun ? 'unowned' : undefined);
    if (this.#failure !== undefined && this.#staysDown && this.#isFailureUnreported) {
      // restore the previous agent's failure; if the group runs by now, it is adopted below
      this.#seen = true;
      const { resource, reason } = this.#failure;
      group.giveUp({ resource, reason, severity: 'soft' });
    }
    const is = !this.#seen ? 'unseen' : group.isUp ? 'up' : group.isDown ? 'down' : 'ending';
    const { steps, waits } = next({
      order,
      turn,
      is,
      isLeftAlone: group.isLeftAlone,
      pending: this.#pending === undefined ? 'nothing' : group.changeBy(this.#pending.plan.planned),
      mustRestart: restart !== undefined && restart.count > (this.#restarts ?? 0),
      // a resource started outside Holdfast is adopted at once
      isBackingOff: this.#isBackingOff && group.orphans.length === 0,
    });
    for (const step of steps) this.#carryOut(step);
    if (is === 'down' && this.#exclusion === 'leaves') this.#options.onGone();
    else if (steps.length > 0 || waits !== this.#waits || isRestarted) {
      this.#waits = waits;
      this.#options.onChange();
    }
  }

  /** The last order, limited to what this node may and can do. */
  get #order(): Orders['order'] {
    const order = this.#isEnding ? 'stop' : this.#orders.order;
    if (this.#exclusion === 'no' || order === 'stop') return order;
    if (this.#exclusion !== 'unfit') return 'stop';
    if (this.#seen && !this.group.isUp) return 'stop';
    return this.#isIncomplete ? 'pause' : order;
  }

  #carryOut(step: Step): void {
    const { restart } = this.#orders;
    switch (step) {
      case 'take-up': {
        if (this.#pending === undefined) return;
        const { declared, plan, revision } = this.#pending;
        // the new resources may fix the failure
        if (!isDeepStrictEqual(declared.resources, this.#inForce.resources)) this.#failure = undefined;
        this.#inForce = declared;
        this.#pending = undefined;
        this.#isIncomplete = false;
        this.group.declare(plan.planned, revision);
        return;
      }
      case 'start':
        this.#seen = true;
        // the group was started outside Holdfast
        if (this.#staysDown) this.#failure = undefined;
        this.#startedMs = this.#clock.bootMs();
        this.group.up(0, this.#order === 'pause');
        return;
      case 'stop':
        // adopt the group first, so that it stops gracefully and not as an orphan
        if (!this.#seen) this.group.up(0, true);
        this.#seen = true;
        this.group.down('graceful');
        return;
      case 'restart':
        if (restart !== undefined) this.group.restart(restart);
        return;
      case 'is-fresh':
        this.#restarts = restart?.count;
        return;
      default:
        step satisfies never;
    }
  }

  /** @returns whether an ordered restart has completed since the last call. */
  #noteRestart(): boolean {
    const { restarts = 0 } = this.group.report();
    if (restarts <= (this.#restarts ?? 0)) return false;
    this.#restarts = restarts;
    return true;
  }

  /** No other node takes over a failed group, so it is retried here with backoff. */
  #onDown(failure: GiveUp | undefined): void {
    if (failure === undefined || this.#staysDown) return;
    const { resource, reason, verdict, obstacle } = failure;
    const nowMs = this.#clock.bootMs();
    const wasStable = nowMs - this.#startedMs >= FAILURE_WINDOW_MS;
    const count = wasStable ? 1 : (this.#failure?.count ?? 0) + 1;
    const waitMs = verdict === 'stop' ? Number.POSITIVE_INFINITY : obstacle === true ? BLOCKED_MS : retryMs(count);
    this.#failure = { resource, reason, count, untilMs: nowMs + waitMs };
    this.#clock.clear(this.#timer);
    if (verdict === 'stop') {
      const detail = `the group stays down on this node (onFail: stop); after fixing the cause, run: holdfast group cleanup ${this.#inForce.label ?? this.#inForce.name}`;
      this.#options.onEvent({ kind: 'resource.held', severity: 'error', resource, detail });
      return;
    }
    const detail = `the group is down on this node, and is started there again in ${formatDuration(waitMs)}`;
    this.#options.onEvent({ kind: 'resource.restarting', severity: 'warning', resource, detail });
    this.#timer = this.#clock.setTimeout(() => this.tryAgain(WHOLE_GROUP), waitMs).unref();
  }
}

function exclusionOf({ isForbidden, refusals }: GroupPlan): 'no' | 'refused' | 'unfit' {
  if (isForbidden) return 'refused';
  return refusals.length > 0 ? 'unfit' : 'no';
}
