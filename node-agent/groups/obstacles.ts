/**
 * Looks all the time whether this node could start what it may have to take over: at once when something tells of a change, and now and then for what
 * nothing tells. So a missing cable or disk is known before it is needed, and over as soon as it is.
 */
import { FAILURE_WINDOW_MS, MAX_DETAIL_LENGTH } from '../../schemas/limits.ts';
import { blocking, type NodeCondition, toCondition } from '../../schemas/wire/conditions.ts';
import type { Lacking, Refusal } from '../../schemas/wire/report.ts';
import { type Clock, systemClock, type Timer } from '../system/index.ts';

/** Between two looks that nothing has asked for. They cost some system calls, and one `ip` for all addresses. */
const LOOK_EVERY_MS = 15_000;
/** While there is an obstacle: most of what ends one tells nobody, and the group may be waiting for just that. */
const LOOK_AGAIN_MS = 2_000;
/** An event seldom comes alone. */
const SETTLE_MS = 20;
/** An obstacle that does not last that long is nobody's business; the group is not claimed meanwhile. */
const TOLD_AFTER_MS = 3_000;
/** A look that takes longer has found nothing: what does not answer is no proof. */
const LOOK_MS = 5_000;
/** So often within the window a group may be given back over an obstacle; from then on that is a failure, and waits as one. */
const FREE_RETURNS = 10;

/** A group that is down here. */
interface Idle {
  readonly name: string;
  obstacle(): Promise<{ readonly resource: string; readonly reason: string } | undefined>;
  /** What it would start without. */
  lacks(): Promise<readonly Part[]>;
}

/** What a running group goes on without, until its pause ends. */
export interface Missing {
  /** Another one with each pause. */
  readonly name: string;
  obstacle(): Promise<unknown>;
  /** Starts it now. */
  again(): void;
}

interface Since {
  readonly reason: string;
  readonly sinceMs: number;
}

interface Obstacle {
  readonly condition: NodeCondition;
  readonly sinceMs: number;
  /** It is told at once: the group was given back because of it. */
  readonly met: boolean;
}

export interface ObstaclesOptions {
  /** Groups that this node may have to take over, and that are down here. */
  readonly idle: () => readonly Idle[];
  readonly missing?: () => readonly Missing[];
  /** Of the node as a whole: why it could start no group. */
  readonly ofNode: () => Promise<string | undefined>;
  /** Of links and addresses. @returns a function that ends it. */
  readonly watchHost: (changed: () => void) => () => void;
  /** Another one than before, or none; one that has begun to be told; or a group is looked at for the first time. */
  readonly onChange: () => void;
  readonly clock?: Clock;
}

export class Obstacles {
  readonly #options: ObstaclesOptions;
  readonly #clock: Clock;
  readonly #endWatch: () => void;
  #found = new Map<string, Obstacle>();
  readonly #lacks = new Lacks(TOLD_AFTER_MS);
  /** It could start no group at all. Known also where it runs all that it may run: that is when nothing else would tell. */
  #ofNode: Since | undefined;
  #lookedAt: ReadonlySet<string> = new Set();
  /** What is missing in running groups, and whether something was in its way when it was last looked at. */
  #missing: ReadonlyMap<string, boolean> = new Map();
  /** What was said when `onChange` was last called. */
  #said = '';
  /** By group, when it was given back over an obstacle. */
  readonly #returnsMs = new Map<string, readonly number[]>();
  #timer: Timer | undefined;
  #looking: Promise<void> | undefined;
  #again = false;
  #ended = false;

  constructor(options: ObstaclesOptions) {
    this.#options = options;
    this.#clock = options.clock ?? systemClock;
    this.#endWatch = options.watchHost(() => this.lookIn(SETTLE_MS));
  }

  /** It was looked at since it has been down here, and nothing is known against its start. */
  allows(group: string): boolean {
    return this.#lookedAt.has(group) && !this.#found.has(group);
  }

  /** Why it could start no group, once that has lasted long enough to be told. */
  get ofNode(): string | undefined {
    return this.#ofNode !== undefined && this.#hasLasted(this.#ofNode) ? this.#ofNode.reason : undefined;
  }

  /** At most one for each group. */
  get conditions(): NodeCondition[] {
    return [...this.#found.values()].map((one) => ({ ...one.condition, transient: !this.#isTold(one) }));
  }

  get lacks(): readonly Lacking[] {
    return this.#lacks.told;
  }

  /** Everything that is down here has been looked at, and nothing found waits to be told. */
  get isComplete(): boolean {
    const isBrief = this.#ofNode !== undefined && !this.#hasLasted(this.#ofNode);
    return (
      !isBrief &&
      !this.conditions.some(({ transient }) => transient) &&
      this.#options.idle().every(({ name }) => this.#lookedAt.has(name))
    );
  }

  /**
   * A group is given back because of one.
   * @returns false where that has happened too often to be believed: it counts as a failure.
   */
  met(refusal: Refusal): boolean {
    const nowMs = this.#clock.now();
    const returnsMs = (this.#returnsMs.get(refusal.group) ?? []).filter((at) => nowMs - at < FAILURE_WINDOW_MS);
    if (returnsMs.length >= FREE_RETURNS) return false;
    this.#returnsMs.set(refusal.group, [...returnsMs, nowMs]);
    this.#found.set(refusal.group, { condition: toCondition(refusal, 'refusals'), sinceMs: nowMs, met: true });
    this.lookIn(SETTLE_MS);
    return true;
  }

  /** Something may be missing in a running group that was there before. */
  onRunning(): void {
    if (this.#options.missing?.().some(({ name }) => !this.#missing.has(name)) === true) this.lookIn(SETTLE_MS);
  }

  /** Looks now. Settles when all are judged by what is so from now on. */
  async look(): Promise<void> {
    if (this.#looking !== undefined) {
      this.#again = true;
      return this.#looking;
    }
    this.#looking = this.#lookUntilDone().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  lookIn(ms: number): void {
    if (this.#ended) return;
    this.#clock.clear(this.#timer);
    this.#timer = this.#clock.setTimeout(() => void this.look(), ms);
    this.#timer.unref();
  }

  end(): void {
    this.#ended = true;
    this.#clock.clear(this.#timer);
    this.#endWatch();
  }

  async #lookUntilDone(): Promise<void> {
    let lackMs: number | undefined;
    do {
      this.#again = false;
      const groups = this.#options.idle();
      const ofNode = await this.#options.ofNode().catch(() => undefined);
      const found = await Promise.all(
        groups.map(async (group) => [group.name, await this.#lookAt(group, ofNode)] as const),
      );
      const lacks = await Promise.all(
        groups.map(async (group) => [group.name, await this.#limited(group.lacks())] as const),
      );
      await this.#lookAtMissing();
      if (this.#ended) return;
      lackMs = this.#lacks.take(new Map(lacks), this.#clock.now());
      this.#ofNode =
        ofNode === undefined ? undefined : { reason: ofNode, sinceMs: this.#ofNode?.sinceMs ?? this.#clock.now() };
      this.#take(found);
    } while (this.#again);
    const nowMs = this.#clock.now();
    const standing = [
      ...this.#found.values(),
      ...(this.#ofNode === undefined ? [] : [{ ...this.#ofNode, met: false }]),
    ];
    const dueMs = standing.map((one) =>
      this.#isTold(one) ? LOOK_AGAIN_MS : Math.min(LOOK_AGAIN_MS, one.sinceMs + TOLD_AFTER_MS - nowMs),
    );
    if ([...this.#missing.values()].includes(true)) dueMs.push(LOOK_AGAIN_MS);
    if (lackMs !== undefined) dueMs.push(lackMs);
    this.lookIn(Math.max(1, Math.min(LOOK_EVERY_MS, ...dueMs)));
  }

  /** What was in the way of it is over: nothing is gained by waiting for the end of its pause. */
  async #lookAtMissing(): Promise<void> {
    const before = this.#missing;
    const looked = await Promise.all(
      (this.#options.missing?.() ?? []).map(async (one) => ({ one, found: await this.#limited(one.obstacle()) })),
    );
    this.#missing = new Map(looked.map(({ one, found }) => [one.name, found !== undefined]));
    if (this.#ended) return;
    for (const { one, found } of looked) if (found === undefined && before.get(one.name) === true) one.again();
  }

  #take(looked: readonly (readonly [string, NodeCondition | undefined])[]): void {
    const before = this.#found;
    this.#lookedAt = new Set(looked.map(([group]) => group));
    this.#found = new Map(
      looked.flatMap(([group, condition]) => {
        if (condition === undefined) return [];
        const known = before.get(group);
        const sinceMs = (condition.code === 'node-unavailable' ? this.#ofNode : known)?.sinceMs ?? this.#clock.now();
        return [[group, { condition, sinceMs, met: known?.met ?? false }] as const];
      }),
    );
    const said = JSON.stringify([this.ofNode, this.conditions, [...this.#lookedAt]]);
    if (said === this.#said) return;
    this.#said = said;
    this.#options.onChange();
  }

  #isTold(one: Pick<Obstacle, 'met' | 'sinceMs'>): boolean {
    return one.met || this.#hasLasted(one);
  }

  #hasLasted({ sinceMs }: Pick<Since, 'sinceMs'>): boolean {
    return this.#clock.now() - sinceMs >= TOLD_AFTER_MS;
  }

  async #lookAt(group: Idle, ofNode: string | undefined): Promise<NodeCondition | undefined> {
    if (ofNode !== undefined) return blocking('node-unavailable', group.name, group.name, ofNode);
    const found = await this.#limited(group.obstacle());
    return found && blocking('resource-unavailable', group.name, found.resource, found.reason);
  }

  /** In doubt there is none. */
  async #limited<T>(look: Promise<T>): Promise<T | undefined> {
    const { promise: late, resolve } = Promise.withResolvers<undefined>();
    const timer = this.#clock.setTimeout(() => resolve(undefined), LOOK_MS).unref();
    const found = await Promise.race([look.catch(() => undefined), late]);
    this.#clock.clear(timer);
    return found;
  }
}

// Parts of idle groups that would not start on this node, where the groups can do without them. Told before the node
// has to take a group over.

export type Part = Lacking['parts'][number];

/** Of all reasons together, characters: they must fit into one report beside the leases. */
const MAX_REASONS = 6_000;

class Lacks {
  readonly #toldAfterMs: number;
  /** By group. One that was never judged while it was idle is missing. */
  #told: ReadonlyMap<string, readonly Part[]> = new Map();
  /** By group and resource, since when it would not start. */
  #sinceMs: ReadonlyMap<string, number> = new Map();

  /** @param toldAfterMs what is over sooner is nobody's business. */
  constructor(toldAfterMs: number) {
    this.#toldAfterMs = toldAfterMs;
  }

  /** Of groups that are idle and were judged. */
  get told(): Lacking[] {
    const count = [...this.#told.values()].flat().length;
    const length = Math.min(MAX_DETAIL_LENGTH, Math.floor(MAX_REASONS / Math.max(1, count)));
    return [...this.#told].map(([group, parts]) => ({
      group,
      parts: parts.map(({ resource, reason }) => ({ resource, reason: reason.slice(0, length) })),
    }));
  }

  /**
   * @param looked by group that is idle; undefined: it could not be seen, and is as it was.
   * @returns how long something has still to last before it is told; undefined: nothing has.
   */
  take(looked: ReadonlyMap<string, readonly Part[] | undefined>, nowMs: number): number | undefined {
    const before = this.#told;
    const sinceMs = new Map<string, number>();
    const waits: number[] = [];
    this.#told = new Map(
      [...looked].flatMap(([group, parts]) => {
        const left = (parts ?? []).map(({ resource }) => {
          const key = `${group}/${resource}`;
          const since = this.#sinceMs.get(key) ?? nowMs;
          sinceMs.set(key, since);
          return since + this.#toldAfterMs - nowMs;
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
