/** The state of a group's runner, its events, and the effects that it asks the group (group.ts) to carry out. */

import type { BrokenInvariant } from '../../../schemas/invariants.ts';
import type { Dependence, FailurePolicy } from '../../../schemas/resources/index.ts';
import type { Restart } from '../../../schemas/wire/reply.ts';
import type { GroupReport, Release } from '../../../schemas/wire/report.ts';
import type { StrayTolerance } from '../../leases/index.ts';
import type { OperationTimes, Outcome, Probe, StopReason } from '../../resources/index.ts';

/** Why an unhealthy resource is only probed. */
export type LeftAlone =
  /** Fewer monitors in a row have failed than `fall` of its policy. */
  | 'below-fall'
  /** Its policy ignores failures. */
  | 'ignored'
  /** The group is on hold until a person has cleaned up. */
  | 'held'
  /** The group is paused. */
  | 'paused'
  /** It was not running when the group was paused or put on hold; a person may start it meanwhile. */
  | 'unstarted';

export type ResourceState =
  /** Not probed since the agent started, since it was declared, or since a cleanup. */
  | { readonly is: 'unknown' }
  /** `wasStray`: it was a stray, and its stop has succeeded. */
  | { readonly is: 'probing'; readonly unstarted?: boolean; readonly wasStray?: boolean }
  | { readonly is: 'stopped' }
  /** A stray that is left alone (`tolerance`). `unsure`: why the probe could not tell for certain; the next one comes soon. */
  | { readonly is: 'stray'; readonly unsure?: string | undefined }
  /** Failed and stopped; starts again at `untilMs`. */
  | { readonly is: 'waiting'; readonly untilMs: number }
  | { readonly is: 'starting'; readonly sinceMs: number }
  | { readonly is: 'running'; readonly checkAtMs: number }
  /** `was`: it was unhealthy before this probe. `anew`: a cleanup came meanwhile, so it is probed again as if for the first time. */
  | { readonly is: 'checking'; readonly was?: LeftAlone; readonly anew?: boolean }
  /** `surplus`: it runs, and something beside it is being removed. `changed`: another change was seen meanwhile. */
  | { readonly is: 'repairing'; readonly surplus?: string; readonly changed?: true }
  /** Only probed, again at `checkAtMs`. */
  | { readonly is: 'unhealthy'; readonly why: LeftAlone; readonly checkAtMs: number }
  /** Has failed: it has to be stopped before anything else. */
  | { readonly is: 'broken' }
  /**
   * `failed`: it is stopped for its own failure, not for another resource or a new declaration. `well`: nothing was wrong with it, and its stop began
   * gracefully.
   */
  | {
      readonly is: 'stopping';
      readonly method: 'stop' | 'force';
      readonly failed: boolean;
      readonly sinceMs: number;
      readonly well?: boolean;
    }
  /** The forced stop failed, and is tried again until the guard fires. `quiet`: nothing waits for it, so the lease goes on. */
  | { readonly is: 'stuck'; readonly untilMs: number; readonly quiet: boolean; readonly sinceMs: number };

/** A resource as declared. The same `key` is the same resource, though its times and its policy may differ. */
export interface Declared {
  readonly key: string;
  readonly id: string;
  readonly times: OperationTimes;
  readonly policy: FailurePolicy;
  /** It has a `repair`, which puts back what was taken away. */
  readonly repairable: boolean;
  /** How long an obstacle may last, while the resource was up, before it counts as failed. Absent: not at all. */
  readonly patienceMs?: number;
  /** What a second copy on another node damages at once. Absent: nothing, so a stray is stopped gracefully. */
  readonly secondHarms?: 'data' | 'traffic';
  readonly dependence?: Dependence;
  /** Addresses that start after it also stop after it: a primary sends its last writes to standbys that reach it by them. */
  readonly keepsAddresses?: true;
  /** It still runs in another group of this node, and this group takes it over as it runs: nothing is restarted for it. */
  readonly inherited?: true;
}

/** The declaration in a resource, without its state. */
export function declarationOf(declared: Declared): Declared {
  const { key, id, times, policy, repairable, patienceMs, secondHarms, dependence, keepsAddresses } = declared;
  return {
    key,
    id,
    times,
    policy,
    repairable,
    ...(patienceMs === undefined ? {} : { patienceMs }),
    ...(secondHarms === undefined ? {} : { secondHarms }),
    ...(keepsAddresses === undefined ? {} : { keepsAddresses }),
    ...(dependence === undefined ? {} : { dependence }),
  };
}

export interface RunResource extends Declared {
  readonly state: ResourceState;
  /** When it failed, within the window. */
  readonly failuresMs: readonly number[];
  /** When it was repaired, within the window. */
  readonly repairsMs: readonly number[];
  /** Monitors that failed since it was last healthy, and the successful ones in a row since then. */
  readonly failedProbes: number;
  readonly goodProbes: number;
  /** For what is not critical: failures since it last ran for a whole failure window. */
  readonly tries: number;
  readonly upSinceMs: number | undefined;
  /** An obstacle that is waited for, for as long as `patienceMs`. */
  readonly blocked: { readonly by: string; readonly sinceMs: number } | undefined;
  /** An event has told of its present failure, so one will tell of its recovery. */
  readonly isReported: boolean;
  readonly reason: string | undefined;
  /** How long its last start took. */
  readonly startMs: number | undefined;
  /** How long its last stop took while it was well: so long does a planned one take. */
  readonly stopMs: number | undefined;
  /** Its last stop, whatever the cause, and the epoch in which that was. */
  readonly stopped: { readonly epoch: number; readonly atMs: number; readonly ms: number } | undefined;
}

export type GiveUp = NonNullable<Release['failure']>;

export interface RunState {
  readonly group: string;
  /** The group needs no lease. Only the wording of events depends on this. */
  readonly everywhere: boolean;
  /** up: run, under the lease of `epoch`. down: stop gracefully. down-now: stop by force, because the lease ends. */
  readonly want: 'up' | 'down' | 'down-now';
  readonly epoch: number;
  /** This node has the lease, or has not finished stopping for its end. Otherwise another node may run the group, and a stray is stopped by force. */
  readonly leased: boolean;
  /** Without a lease: why strays are left alone; undefined: they are stopped. */
  readonly tolerance: StrayTolerance | undefined;
  /** A resource that was stopped here runs again without a lease: something other than Holdfast started it. */
  readonly strayed: boolean;
  /** Only probe; start, stop and repair nothing. Only counts while `want` is up. */
  readonly paused: boolean;
  /** A resource with `onFail: hold` has failed: as `paused`, until a cleanup. */
  readonly held: { readonly resource: string; readonly reason: string; readonly sinceMs: number } | undefined;
  /** The newest restart by order in this lease. `down`: keys of what has to stop before anything starts again. */
  readonly restart:
    | { readonly count: number; readonly down: ReadonlySet<string>; readonly isDone: boolean }
    | undefined;
  readonly resources: readonly RunResource[];
  /** Keys of resources that another group of this node is about to take over as they run. Only a forced stop stops them. */
  readonly leaving: ReadonlySet<string>;
  /** A new declaration. It takes effect when the resources that it changes are stopped. */
  readonly next: readonly Declared[] | undefined;
  /** By the newest declaration no resource starts: a prerequisite has moved to a group that does not run it yet. */
  readonly startsDeferred: boolean;
  /** Why the group was given up; reported with the release. */
  readonly givenUp: GiveUp | undefined;
  /** The effect `down` was sent since the last change of `want`. */
  readonly downSent: boolean;
  readonly reported: GroupReport['state'];
  readonly sinceMs: number;
}

export type RunEvent =
  /** `inherits`: keys that this group takes over from others of this node. */
  | {
      readonly type: 'want';
      readonly want: RunState['want'];
      readonly epoch: number;
      readonly paused?: boolean;
      readonly inherits?: ReadonlySet<string>;
    }
  | { readonly type: 'pause'; readonly paused: boolean }
  /** A person has run `cleanup`. `askedMs`: when the request left whose answer said so; later failures are not meant. */
  | { readonly type: 'cleanup'; readonly askedMs: number }
  /** A person has ordered a restart. Told again, the same `count` means nothing. */
  | ({ readonly type: 'restart' } & Restart)
  /** Its files were changed since it failed: it is tried again at once. */
  | { readonly type: 'mended'; readonly key: string }
  /** `elsewhere`: keys that it leaves out before they have arrived from another group. Nothing is stopped for them. */
  | {
      readonly type: 'declare';
      readonly resources: readonly Declared[];
      readonly leaving?: ReadonlySet<string>;
      readonly elsewhere?: ReadonlySet<string>;
      readonly startsDeferred?: boolean;
    }
  /** Replaces `leaving`. What no other group takes over any more is stopped. */
  | { readonly type: 'leave'; readonly keys: ReadonlySet<string> }
  /** The configuration no longer names the group: a pending declaration adds no resource. */
  | { readonly type: 'undeclare' }
  /** Another group has taken it over. */
  | { readonly type: 'passed'; readonly key: string }
  /** Its start was not begun, because another group of this node has taken it since its last probe. */
  | { readonly type: 'elsewhere'; readonly key: string }
  | { readonly type: 'give-up'; readonly failure: GiveUp }
  | { readonly type: 'probed'; readonly key: string; readonly probe: Probe; readonly obstacle?: string }
  /** `obstacle`: what kept it from starting, and may pass at any time. */
  | { readonly type: 'started'; readonly key: string; readonly outcome: Outcome; readonly obstacle?: string }
  | { readonly type: 'repaired'; readonly key: string; readonly outcome: Outcome; readonly obstacle?: string }
  | { readonly type: 'stopped'; readonly key: string; readonly method: 'stop' | 'force'; readonly outcome: Outcome }
  /** The result of a probe while the group is stopped here. */
  | { readonly type: 'idle-probed'; readonly key: string; readonly probe: Probe }
  /** Why strays are left alone from now on; undefined: they are stopped. */
  | { readonly type: 'tolerate'; readonly why: StrayTolerance | undefined }
  /** The resource's watch reports a change: it may have stopped by itself. */
  | { readonly type: 'changed'; readonly key: string; readonly what: string }
  /** What its next monitor will find has changed: it is due now. */
  | { readonly type: 'look'; readonly key: string }
  | { readonly type: 'tick' };

export type RunEffect =
  | { readonly kind: 'probe'; readonly key: string; readonly recurring: boolean; readonly timeoutMs: number }
  | { readonly kind: 'start'; readonly key: string; readonly timeoutMs: number }
  | { readonly kind: 'repair'; readonly key: string; readonly timeoutMs: number }
  | { readonly kind: 'stop'; readonly key: string; readonly method: 'stop' | 'force'; readonly timeoutMs: number }
  | ({ readonly kind: 'invariant-broken'; readonly event: RunEvent['type'] } & BrokenInvariant)
  /** End the running action. Its outcome still arrives, and is ignored. */
  | { readonly kind: 'abort'; readonly key: string }
  | { readonly kind: 'event'; readonly event: ResourceEvent }
  /** Every resource is verified to be stopped. */
  | { readonly kind: 'down'; readonly failure: GiveUp | undefined }
  | { readonly kind: 'stuck'; readonly id: string; readonly reason: string };

export interface ResourceEvent {
  readonly kind:
    | 'resource.failed'
    | 'resource.ignored'
    | 'resource.held'
    | 'resource.recovered'
    | 'resource.restarting'
    | 'resource.repaired'
    | 'resource.adopted'
    | 'resource.stopped-without-lease'
    | 'resource.stop-failed';
  readonly severity: 'info' | 'warning' | 'error';
  readonly resource: string;
  readonly detail: string;
}

export interface RunOutcome {
  readonly state: RunState;
  readonly effects: readonly RunEffect[];
}

const NONE: ReadonlySet<string> = new Set();

export function newRun(
  group: string,
  resources: readonly Declared[],
  nowMs: number,
  tolerance?: StrayTolerance,
): RunState {
  return {
    group,
    everywhere: false,
    want: 'down',
    epoch: 0,
    leased: false,
    tolerance,
    strayed: false,
    paused: false,
    held: undefined,
    restart: undefined,
    resources: resources.map(newResource),
    leaving: NONE,
    next: undefined,
    startsDeferred: false,
    givenUp: undefined,
    downSent: false,
    reported: 'stopping',
    sinceMs: nowMs,
  };
}

/** The state of a resource that is healthy now: probed again after its interval, with no failed probe counted. */
export function healthyNow(
  { times }: RunResource,
  nowMs: number,
): Pick<RunResource, 'state' | 'failedProbes' | 'goodProbes' | 'isReported' | 'reason' | 'blocked'> {
  const state = { is: 'running', checkAtMs: nowMs + times.monitorIntervalMs } as const;
  return { state, failedProbes: 0, goodProbes: 0, isReported: false, reason: undefined, blocked: undefined };
}

/** The counters of a resource at its beginning and after a cleanup. */
export const NOTHING_COUNTED = {
  failuresMs: [],
  repairsMs: [],
  failedProbes: 0,
  goodProbes: 0,
  tries: 0,
  blocked: undefined,
} as const;

export const newResource = (declared: Declared): RunResource => ({
  ...declared,
  ...NOTHING_COUNTED,
  state: { is: 'unknown' },
  upSinceMs: undefined,
  isReported: false,
  reason: undefined,
  startMs: undefined,
  stopMs: undefined,
  stopped: undefined,
});

/** By key. Neighbours that need nothing of each other, such as addresses, stand in one row: they start and stop together. */
export function rowsOf(resources: readonly RunResource[]): ReadonlyMap<string | undefined, number> {
  let row = 0;
  return new Map(
    resources.map(({ key, dependence }, index) => {
      if (dependence !== 'independent' || resources[index - 1]?.dependence !== 'independent') row += 1;
      return [key, row];
    }),
  );
}

/** Nothing runs here but tolerated strays. */
export function allStopped(state: RunState): boolean {
  return state.resources.every(({ state: is }) => is.is === 'stopped' || is.is === 'stray');
}

/** Nothing of it runs that has to be stopped. */
export function isStopped({ is }: ResourceState): boolean {
  return is === 'stopped' || is === 'waiting' || is === 'stray';
}

/** True if the group is to run, and its newest declaration has the resource. */
export function isToRun({ want, leaving, next }: RunState, key: string): boolean {
  return want === 'up' && !leaving.has(key) && next?.some((one) => one.key === key) !== false;
}

/** Whether it runs and another group is about to take it over. */
export function isLeaving(state: RunState, { key, state: is }: RunResource): boolean {
  return state.leaving.has(key) && (is.is === 'running' || is.is === 'unhealthy' || is.is === 'checking');
}

/** Why resources of the group stop now. */
export function whyStops({ want, givenUp }: RunState): StopReason {
  if (want === 'up') return 'restart';
  return givenUp === undefined ? 'stop' : 'failure';
}

/** Why the group is only probed now, as an unmanaged resource of Pacemaker; undefined: it is managed. */
export function whyUnmanaged(state: RunState): 'held' | 'paused' | undefined {
  if (state.want !== 'up') return undefined;
  if (state.held !== undefined) return 'held';
  return state.paused ? 'paused' : undefined;
}

export function set(state: RunState, key: string, change: Partial<RunResource>): RunState {
  return {
    ...state,
    resources: state.resources.map((resource) => (resource.key === key ? { ...resource, ...change } : resource)),
  };
}

/** Probes the resource, which is in this state meanwhile. */
export function probe(state: RunState, { key, times }: RunResource, next: ResourceState): RunOutcome {
  const recurring = next.is === 'checking';
  return {
    state: set(state, key, { state: next }),
    effects: [{ kind: 'probe', key, recurring, timeoutMs: times.monitorMs }],
  };
}

export function start(state: RunState, { key, times }: RunResource, nowMs: number): RunOutcome {
  return {
    state: set(state, key, { state: { is: 'starting', sinceMs: nowMs } }),
    effects: [{ kind: 'start', key, timeoutMs: times.startMs }],
  };
}
