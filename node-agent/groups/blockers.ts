/**
 * Checks whether this node could start the groups that it may have to take over: at once after an event, and
 * periodically. So a missing cable or disk is known before a failover, and cleared as soon as it is back.
 */
import { FAILURE_WINDOW_MS, MAX_DETAIL_LENGTH } from '../../schemas/limits.ts';
import { blocking, type NodeCondition, toCondition } from '../../schemas/wire/conditions.ts';
import type { MissingResources, Refusal } from '../../schemas/wire/report.ts';
import { type Clock, systemClock, type Timer } from '../system/index.ts';

/** The polling interval. A poll costs a few system calls, and one `ip` for all addresses. */
const POLL_MS = 15_000;
/** The interval while a blocker exists: most clear without an event, and a group may be waiting. */
const BLOCKED_POLL_MS = 2_000;
/** Debounces bursts of events. */
const SETTLE_MS = 20;
/** A blocker is transient until it has lasted this long. The group is not claimed meanwhile either. */
const TRANSIENT_MS = 3_000;
/** A slower probe counts as finding no blocker, because a timeout proves nothing. */
const PROBE_TIMEOUT_MS = 5_000;
/** Releases because of a blocker that are free within the window. Further ones are failures, with backoff. */
const FREE_RELEASES = 10;

/** A group that is down here. */
interface IdleGroup {
  readonly name: string;
  blocker(): Promise<{ readonly resource: string; readonly reason: string } | undefined>;
  /** The optional resources that could not start. */
  blockedOptional(): Promise<readonly Part[]>;
}

/** A failed non-critical resource of a running group, during its backoff. */
export interface Missing {
  /** Unique for each backoff. */
  readonly name: string;
  blocker(): Promise<unknown>;
  /** Starts the resource now. */
  retry(): void;
}

interface Since {
  readonly reason: string;
  readonly sinceMs: number;
}

interface Blocker {
  readonly condition: NodeCondition;
  readonly sinceMs: number;
  /** The group was released because of this blocker, so it is not transient. */
  readonly met: boolean;
}

export interface BlockersOptions {
  /** Groups that this node may have to take over, and that are down here. */
  readonly idle: () => readonly IdleGroup[];
  readonly missing?: () => readonly Missing[];
  /** Why the node could not start any group. */
  readonly ofNode: () => Promise<string | undefined>;
  /** Watches links and addresses. @returns a function that ends the watch. */
  readonly watchHost: (changed: () => void) => () => void;
  /** A blocker has changed, cleared or ceased to be transient, or a group was probed for the first time. */
  readonly onChange: () => void;
  readonly clock?: Clock;
}

export class Blockers {
  readonly #options: BlockersOptions;
  readonly #clock: Clock;
  readonly #endWatch: () => void;
  #found = new Map<string, Blocker>();
  readonly #blockedOptional = new BlockedOptional();
  /** A blocker of the whole node. Tracked even without idle groups, when nothing else would reveal it. */
  #ofNode: Since | undefined;
  #probed: ReadonlySet<string> = new Set();
  /** The missing resources of running groups, and whether each was blocked at the last poll. */
  #missing: ReadonlyMap<string, boolean> = new Map();
  /** The serialized state at the last `onChange`. */
  #lastState = '';
  /** By group: the times of its releases because of a blocker. */
  readonly #releasesMs = new Map<string, readonly number[]>();
  #timer: Timer | undefined;
  #polling: Promise<void> | undefined;
  #again = false;
  #ended = false;

  constructor(options: BlockersOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#endWatch = options.watchHost(() => this.pollIn(SETTLE_MS));
  }

  /** True if the group was probed since it went down here, and has no blocker. */
  allows(group: string): boolean {
    return this.#probed.has(group) && !this.#found.has(group);
  }

  /** Why the node could not start any group, unless the blocker is still transient. */
  get ofNode(): string | undefined {
    return this.#ofNode !== undefined && this.#hasLasted(this.#ofNode) ? this.#ofNode.reason : undefined;
  }

  /** At most one for each group. */
  get conditions(): NodeCondition[] {
    return [...this.#found.values()].map((one) => ({ ...one.condition, transient: !this.#isPersistent(one) }));
  }

  get blockedOptional(): readonly MissingResources[] {
    return this.#blockedOptional.reported;
  }

  /** True if every idle group has been probed and no blocker is transient. */
  get isComplete(): boolean {
    const isBrief = this.#ofNode !== undefined && !this.#hasLasted(this.#ofNode);
    return (
      !isBrief &&
      !this.conditions.some(({ transient }) => transient) &&
      this.#options.idle().every(({ name }) => this.#probed.has(name))
    );
  }

  /**
   * Records that a group is released because of a blocker.
   * @returns false if that has happened so often that it counts as a failure.
   */
  met(refusal: Refusal): boolean {
    const nowMs = this.#clock.now();
    const releasesMs = (this.#releasesMs.get(refusal.group) ?? []).filter((at) => nowMs - at < FAILURE_WINDOW_MS);
    if (releasesMs.length >= FREE_RELEASES) return false;
    this.#releasesMs.set(refusal.group, [...releasesMs, nowMs]);
    this.#found.set(refusal.group, { condition: toCondition(refusal, 'refusals'), sinceMs: nowMs, met: true });
    // the next poll is a change even if it finds what the last one did
    this.#lastState = '';
    this.pollIn(SETTLE_MS);
    return true;
  }

  /** Polls soon if a running group has lost a resource. */
  onRunning(): void {
    if (this.#options.missing?.().some(({ name }) => !this.#missing.has(name)) === true) this.pollIn(SETTLE_MS);
  }

  /** Polls now. Settles after a complete poll that began no earlier than this call. */
  async poll(): Promise<void> {
    this.#again = true;
    this.#polling ??= this.#pollUntilDone().finally(() => {
      this.#polling = undefined;
    });
    return this.#polling;
  }

  pollIn(ms: number): void {
    if (this.#ended) return;
    this.#clock.clear(this.#timer);
    this.#timer = this.#clock.setTimeout(() => void this.poll(), ms);
    this.#timer.unref();
  }

  end(): void {
    this.#ended = true;
    this.#clock.clear(this.#timer);
    this.#endWatch();
  }

  async #pollUntilDone(): Promise<void> {
    let optionalDueMs: number | undefined;
    do {
      this.#again = false;
      const groups = this.#options.idle();
      const ofNode = await this.#options.ofNode().catch(() => undefined);
      const found = await Promise.all(
        groups.map(async (group) => [group.name, await this.#probe(group, ofNode)] as const),
      );
      const optional = await Promise.all(
        groups.map(async (group) => [group.name, await this.#limited(group.blockedOptional())] as const),
      );
      await this.#probeMissing();
      if (this.#ended) return;
      optionalDueMs = this.#blockedOptional.take(new Map(optional), this.#clock.now());
      this.#ofNode =
        ofNode === undefined ? undefined : { reason: ofNode, sinceMs: this.#ofNode?.sinceMs ?? this.#clock.now() };
      this.#update(found);
    } while (this.#again);
    const nowMs = this.#clock.now();
    const blockers = [
      ...this.#found.values(),
      ...(this.#ofNode === undefined ? [] : [{ ...this.#ofNode, met: false }]),
    ];
    const dueMs = blockers.map((one) =>
      this.#isPersistent(one) ? BLOCKED_POLL_MS : Math.min(BLOCKED_POLL_MS, one.sinceMs + TRANSIENT_MS - nowMs),
    );
    if ([...this.#missing.values()].includes(true)) dueMs.push(BLOCKED_POLL_MS);
    if (optionalDueMs !== undefined) dueMs.push(optionalDueMs);
    this.pollIn(Math.max(1, Math.min(POLL_MS, ...dueMs)));
  }

  /** Retries a missing resource as soon as its blocker clears, without waiting for the backoff. */
  async #probeMissing(): Promise<void> {
    const before = this.#missing;
    const results = await Promise.all(
      (this.#options.missing?.() ?? []).map(async (one) => ({ one, found: await this.#limited(one.blocker()) })),
    );
    this.#missing = new Map(results.map(({ one, found }) => [one.name, found !== undefined]));
    if (this.#ended) return;
    for (const { one, found } of results) if (found === undefined && before.get(one.name) === true) one.retry();
  }

  #update(results: readonly (readonly [string, NodeCondition | undefined])[]): void {
    const before = this.#found;
    this.#probed = new Set(results.map(([group]) => group));
    this.#found = new Map(
      results.flatMap(([group, condition]) => {
        if (condition === undefined) return [];
        const known = before.get(group);
        const sinceMs = (condition.code === 'node-unavailable' ? this.#ofNode : known)?.sinceMs ?? this.#clock.now();
        return [[group, { condition, sinceMs, met: known?.met ?? false }] as const];
      }),
    );
    const state = JSON.stringify([this.ofNode, this.conditions, [...this.#probed]]);
    if (state === this.#lastState) return;
    this.#lastState = state;
    this.#options.onChange();
  }

  #isPersistent(one: Pick<Blocker, 'met' | 'sinceMs'>): boolean {
    return one.met || this.#hasLasted(one);
  }

  #hasLasted({ sinceMs }: Pick<Since, 'sinceMs'>): boolean {
    return this.#clock.now() - sinceMs >= TRANSIENT_MS;
  }

  async #probe(group: IdleGroup, ofNode: string | undefined): Promise<NodeCondition | undefined> {
    if (ofNode !== undefined) return blocking('node-unavailable', group.name, group.name, ofNode);
    const found = await this.#limited(group.blocker());
    return found && blocking('resource-unavailable', group.name, found.resource, found.reason);
  }

  /** Undefined if the probe fails or times out. */
  async #limited<T>(probe: Promise<T>): Promise<T | undefined> {
    const { promise: late, resolve } = Promise.withResolvers<undefined>();
    using _timer = this.#clock.setTimeout(() => resolve(undefined), PROBE_TIMEOUT_MS).unref();
    return await Promise.race([probe.catch(() => undefined), late]);
  }
}

// Optional resources of idle groups that could not start on this node. They are reported before a failover.

export type Part = MissingResources['parts'][number];

/** Total characters of the reasons, which must fit into one report beside the leases. */
const MAX_REASONS = 6_000;

class BlockedOptional {
  /** By group. A group is absent until it has a result while idle. */
  #reported: ReadonlyMap<string, readonly Part[]> = new Map();
  /** By group and resource: since when the resource has been blocked. */
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** An entry for each idle group that has a result. */
  get reported(): MissingResources[] {
    const count = [...this.#reported.values()].flat().length;
    const length = Math.min(MAX_DETAIL_LENGTH, Math.floor(MAX_REASONS / Math.max(1, count)));
    return [...this.#reported].map(([group, parts]) => ({
      group,
      parts: parts.map(({ resource, reason }) => ({ resource, reason: reason.slice(0, length) })),
    }));
  }

  /**
   * @param results by idle group; undefined if the probe failed, which keeps the previous result.
   * @returns the time until the next blocker has lasted long enough to be reported; undefined if none is waiting.
   */
  take(results: ReadonlyMap<string, readonly Part[] | undefined>, nowMs: number): number | undefined {
    const before = this.#reported;
    const sinceMs = new Map<string, number>();
    const waits: number[] = [];
    this.#reported = new Map(
      [...results].flatMap(([group, parts]) => {
        const left = (parts ?? []).map(({ resource }) => {
          const key = `${group}/${resource}`;
          const since = this.#sinceMs.get(key) ?? nowMs;
          sinceMs.set(key, since);
          return since + TRANSIENT_MS - nowMs;
        });
        const waitMs = Math.max(0, ...left);
        if (waitMs > 0) waits.push(waitMs);
        const now = parts === undefined || waitMs > 0 ? before.get(group) : parts;
        return now === undefined ? [] : [[group, now] as const];
      }),
    );
    this.#sinceMs = sinceMs;
    return waits.length === 0 ? undefined : Math.min(...waits);
  }
}
