/**
 * One group of this node that runs everywhere. Its resources are run as those of any other group, without a lease and without a guard: nothing takes it
 * away but an order, and an agent that starts finds it running and leaves it so.
 */
import { isDeepStrictEqual } from 'node:util';
import { formatDuration } from '../../../schemas/duration.ts';
import { FAILURE_WINDOW_MS, retryMs } from '../../../schemas/limits.ts';
import type { EverywhereOrder, NodeGroup } from '../../../schemas/wire/reply.ts';
import type { GroupReport } from '../../../schemas/wire/report.ts';
import type { KeptGroup } from '../../state/index.ts';
import type { Clock, Timer } from '../../system/index.ts';
import { Group, type GroupOptions } from '../group.ts';
import type { Waiting } from '../mended.ts';
import type { GroupPlan } from '../plan.ts';
import type { GiveUp, ResourceEvent } from '../runner/runner.ts';
import { next, type Step } from './next.ts';

/** An obstacle may pass at any time. */
const OBSTACLE_MS = 10_000;
/** Of what is tried again as a whole, among the keys of its resources. */
const WHOLE = '';

/** What the guard takes away is what only one node may have. */
const NO_GUARD: GroupOptions['guard'] = { hold: async () => undefined, unhold: async () => undefined };

export interface Declaration {
  readonly declared: NodeGroup;
  readonly plan: GroupPlan;
  readonly revision: number;
}

export type Orders = Pick<EverywhereOrder, 'order' | 'turn' | 'restart'> & {
  /** Undefined: not heard since the agent started. */
  readonly cleanups: number | undefined;
};

export interface MemberOptions
  extends Pick<
    GroupOptions,
    'clock' | 'run' | 'log' | 'idleLooks' | 'inherit' | 'isElsewhere' | 'record' | 'onBroken'
  > {
  readonly onNews: (news: ResourceEvent) => void;
  /** What `report` or `kept` say may have changed. */
  readonly onChange: () => void;
  /** Nothing is left of what this node is not to run any more. */
  readonly onGone: () => void;
}

interface Failure extends Pick<GiveUp, 'resource' | 'reason'> {
  /** In a row. */
  readonly count: number;
  readonly untilMs: number;
}

export class Member {
  readonly #options: MemberOptions;
  readonly #clock: Clock;
  readonly #group: Group;
  #inForce: NodeGroup;
  #later: Declaration | undefined;
  #orders: Orders;
  /** The node is not to run it any more, must not by its policy, or could not start all of it: for that nothing is stopped, as no other node takes it over. */
  #away: 'no' | 'refused' | 'unfit' | 'leaves' = 'no';
  /** It was unfit when this agent began: by an incomplete plan it is only looked at. */
  #isIncomplete: boolean;
  #begun = false;
  /** It is stopped for good by this agent, which is what the next one does not take for an order. */
  #ends = false;
  #seen = false;
  #isKnown = false;
  #startedMs = 0;
  /** The last restart that is done; undefined: what was ordered before the group came here is not known yet. */
  #restarts: number | undefined;
  #failure: Failure | undefined;
  #waits = false;
  #timer: Timer | undefined;
  #isDue = false;
  #ended = false;

  /** @param first what it runs by; of an earlier life of the agent, where `kept` is from that. */
  constructor(options: MemberOptions, first: Declaration, orders: Orders, kept?: KeptGroup) {
    const { declared, plan, revision } = first;
    this.#options = options;
    this.#clock = options.clock;
    this.#inForce = declared;
    this.#orders = orders;
    // what was ordered before it came here does not concern it
    this.#restarts = kept === undefined ? orders.restart?.count : (kept.restarts ?? 0);
    if (kept?.failed !== undefined) this.#failure = { ...kept.failed, count: 1, untilMs: Number.POSITIVE_INFINITY };
    this.#away = awayBy(plan);
    this.#isIncomplete = this.#away === 'unfit';
    this.#group = new Group(
      {
        ...options,
        name: declared.name,
        guard: NO_GUARD,
        everywhere: true,
        // what something else starts while it is down here is taken up
        tolerance: 'unowned',
        onDown: (failure) => this.#onDown(failure),
        onStuck: () => this.#group.down('forced'),
        onChange: () => {
          options.onChange();
          this.#soon();
        },
      },
      plan.planned,
      revision,
    );
  }

  /** From now on it acts. */
  begin(): void {
    this.#begun = true;
    this.#soon();
  }

  /** By a later configuration, or another policy. */
  declare(later: Declaration): void {
    this.#away = 'no';
    const isSame = isDeepStrictEqual(later.declared.resources, this.#inForce.resources);
    if (later.plan.refusals.length === 0) this.#later = later;
    else {
      // what it runs by is no worse for a later declaration that this node cannot run
      this.#later = undefined;
      if (isSame) this.#away = awayBy(later.plan);
    }
    this.#soon();
  }

  /** What it runs by is forbidden here by now. */
  forbid(): void {
    this.#away = 'refused';
    this.#soon();
  }

  /** This node is not to run it any more. */
  leave(): void {
    this.#away = 'leaves';
    this.#later = undefined;
    this.#soon();
  }

  /** Stops it for the end of the host, or of Holdfast on it: the next agent starts it again. */
  end(): void {
    if (this.#ends) return;
    this.#ends = true;
    this.#soon();
  }

  /** @param askedMs when the request left whose answer says so. */
  obey(orders: Orders, askedMs: number): void {
    const before = this.#orders;
    this.#orders = orders;
    this.#restarts ??= orders.restart?.count ?? 0;
    if (before.cleanups !== undefined && (orders.cleanups ?? 0) > before.cleanups) {
      this.#failure = undefined;
      this.#group.cleanup(askedMs);
    }
    if (!isDeepStrictEqual(before, orders)) this.#soon();
  }

  forgetRevision(number: number): void {
    this.#group.forgetRevision(number);
  }

  get inForce(): NodeGroup {
    return this.#inForce;
  }

  get group(): Group {
    return this.#group;
  }

  /** For an agent that follows this one. */
  get kept(): KeptGroup {
    const { order } = this.#orders;
    const restarts = this.#restarts === undefined ? {} : { restarts: this.#restarts };
    const { resource = '', reason = '' } = this.#failure ?? {};
    const failed = this.#staysDown ? { failed: { resource, reason } } : {};
    // until the resources that a new declaration changes are stopped, the next agent needs the old one
    const { resources } = this.#inForce;
    const group = {
      ...this.#inForce,
      resources: this.#group.pending ? [...this.#group.inUse.declarations] : resources,
    };
    return { group, revision: this.#group.report().revision ?? 0, order, ...restarts, ...failed };
  }

  /** Undefined: this agent has not looked at all of it yet, and what the last one has told still counts. */
  report(): GroupReport | undefined {
    const { restarts: _of, ...report } = this.#group.report();
    if (this.#isIncomplete && report.resources.length < this.#inForce.resources.length) return undefined;
    if (!this.#isKnown && report.resources.some(({ state }) => state === 'unknown')) return undefined;
    this.#isKnown = true;
    const { cleanups } = this.#orders;
    return {
      ...report,
      ...(report.state === 'held' && cleanups !== undefined ? { cleanups } : {}),
      ...((this.#restarts ?? 0) === 0 ? {} : { restarts: this.#restarts }),
      ...(this.#waits ? { waits: true } : {}),
    };
  }

  /** What is tried again later, by itself or when its files are mended. */
  get waiting(): readonly Waiting[] {
    const { waiting } = this.#group;
    return this.#failure === undefined || !this.#rests || this.#staysDown
      ? waiting
      : [...waiting, { key: WHOLE, ...this.#failure }];
  }

  tryAgain(key: string): void {
    if (key !== WHOLE) this.#group.tryAgain(key);
    else if (this.#failure !== undefined) this.#failure = { ...this.#failure, untilMs: 0 };
    this.#soon();
  }

  /** Leaves everything as it is. */
  dispose(): void {
    this.#ended = true;
    this.#clock.clear(this.#timer);
    this.#group.dispose();
  }

  /** Until a person has cleaned up. */
  get #staysDown(): boolean {
    return this.#failure?.untilMs === Number.POSITIVE_INFINITY;
  }

  get #rests(): boolean {
    return this.#failure !== undefined && this.#clock.bootMs() < this.#failure.untilMs;
  }

  /** After what is under way now: a group must not be told anything in the middle of telling. */
  #soon(): void {
    if (this.#isDue || !this.#begun) return;
    this.#isDue = true;
    queueMicrotask(() => {
      this.#isDue = false;
      if (!this.#ended) this.#go();
    });
  }

  #go(): void {
    const group = this.#group;
    const { turn, restart } = this.#orders;
    const order = this.#order;
    if (group.isUp && order !== 'stop') group.pause(order === 'pause');
    const isRestarted = this.#noteRestart();
    const mayRun = order !== 'stop' || (this.#away === 'unfit' && this.#orders.order !== 'stop' && !this.#ends);
    group.tolerate(mayRun ? 'unowned' : undefined);
    if (!this.#seen && this.#failure !== undefined && this.#staysDown && order === 'run') {
      // that an earlier agent has said; if it runs by now, it is taken up below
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
      later: this.#later === undefined ? 'nothing' : group.changeBy(this.#later.plan.planned),
      mustRestart: restart !== undefined && restart.count > (this.#restarts ?? 0),
      // what something else has started is taken up at once
      rests: this.#rests && group.strays.length === 0,
    });
    for (const step of steps) this.#carryOut(step);
    if (is === 'down' && this.#away === 'leaves') this.#options.onGone();
    else if (steps.length > 0 || waits !== this.#waits || isRestarted) {
      this.#waits = waits;
      this.#options.onChange();
    }
  }

  /** What it is to do now: by the last order, as far as this node may and can. */
  get #order(): Orders['order'] {
    const order = this.#ends ? 'stop' : this.#orders.order;
    if (this.#away === 'no' || order === 'stop') return order;
    if (this.#away !== 'unfit') return 'stop';
    if (this.#seen && !this.#group.isUp) return 'stop';
    return this.#isIncomplete ? 'pause' : order;
  }

  #carryOut(step: Step): void {
    const { restart } = this.#orders;
    switch (step) {
      case 'take-up': {
        if (this.#later === undefined) return;
        const { declared, plan, revision } = this.#later;
        // it may be mended by that
        if (!isDeepStrictEqual(declared.resources, this.#inForce.resources)) this.#failure = undefined;
        this.#inForce = declared;
        this.#later = undefined;
        this.#isIncomplete = false;
        this.#group.declare(plan.planned, revision);
        return;
      }
      case 'start':
        this.#seen = true;
        // somebody has started it
        if (this.#staysDown) this.#failure = undefined;
        this.#startedMs = this.#clock.bootMs();
        this.#group.up(0, this.#order === 'pause');
        return;
      case 'stop':
        // in order, as what runs by right
        if (!this.#seen) this.#group.up(0, true);
        this.#seen = true;
        this.#group.down('graceful');
        return;
      case 'restart':
        if (restart !== undefined) this.#group.restart(restart);
        return;
      case 'is-fresh':
        this.#restarts = restart?.count;
        return;
      default:
        step satisfies never;
    }
  }

  /** @returns whether one that was ordered is done since it was last asked. */
  #noteRestart(): boolean {
    const { restarts = 0 } = this.#group.report();
    if (restarts <= (this.#restarts ?? 0)) return false;
    this.#restarts = restarts;
    return true;
  }

  /** Nobody else takes it over, so it is tried here again, with a growing pause. */
  #onDown(failure: GiveUp | undefined): void {
    if (failure === undefined || this.#staysDown) return;
    const { resource, reason, verdict, obstacle } = failure;
    const nowMs = this.#clock.bootMs();
    const ranWell = nowMs - this.#startedMs >= FAILURE_WINDOW_MS;
    const count = ranWell ? 1 : (this.#failure?.count ?? 0) + 1;
    const waitMs = verdict === 'stop' ? Number.POSITIVE_INFINITY : obstacle === true ? OBSTACLE_MS : retryMs(count);
    this.#failure = { resource, reason, count, untilMs: nowMs + waitMs };
    this.#clock.clear(this.#timer);
    if (verdict === 'stop') {
      const detail = `the group stays down on this node (onFail: stop); when it is mended: holdfast group cleanup ${this.#inForce.label ?? this.#inForce.name}`;
      this.#options.onNews({ kind: 'resource.held', severity: 'error', resource, detail });
      return;
    }
    const detail = `the group is down on this node, and is started there again in ${formatDuration(waitMs)}`;
    this.#options.onNews({ kind: 'resource.restarting', severity: 'warning', resource, detail });
    this.#timer = this.#clock.setTimeout(() => this.tryAgain(WHOLE), waitMs).unref();
  }
}

function awayBy({ isForbidden, refusals }: GroupPlan): 'no' | 'refused' | 'unfit' {
  if (isForbidden) return 'refused';
  return refusals.length > 0 ? 'unfit' : 'no';
}
