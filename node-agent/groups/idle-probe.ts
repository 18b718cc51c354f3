/**
 * Schedules probes of a resource whose group is down here, because it may be started outside Holdfast: at once after an
 * event, and periodically for resources without events (OCF agents) and for missed events.
 */
import type { Resource } from '../resources/index.ts';
import { type Clock, systemClock, type Timer } from '../system/index.ts';

/** The mean interval between periodic probes of one resource. */
const PERIOD_MS = 300_000;
/** The least mean interval between such probes on the whole node: an OCF monitor takes 0.1 s of CPU or more. */
const NODE_INTERVAL_MS = 10_000;
/** Probes requested by `soon` are spread over this time per resource. */
const SPREAD_MS = 200;
const RECENTLY_MS = 120_000;
/** The delay before a failed probe is repeated for confirmation. */
const RETRY_MS = 5_000;
/** The minimum interval between event-driven probes: another program may keep starting the resource. */
const GAP_MS = 1_000;

/** The state that all idle probes of a node share. */
export class IdleProbes {
  readonly clock: Clock;
  /** The number of idle resources on this node. */
  count = 0;

  constructor(clock: Clock = systemClock) {
    this.clock = clock;
  }
}

export class IdleProbe {
  readonly should: 'run' | 'be down';
  readonly #probe: () => void;
  readonly #unwatch: () => void;
  readonly #all: IdleProbes;
  readonly #clock: Clock;
  #timer: Timer | undefined;
  #probedMs = Number.NEGATIVE_INFINITY;
  #open = false;
  /** A probe was requested while probes were suspended. */
  #missed = false;
  /** The number of retries so far. */
  #repeated = 0;

  /** @param should the expected state, which causes no event; see `Resource.watch`. */
  constructor(resource: Resource, should: 'run' | 'be down', probe: () => void, all = new IdleProbes()) {
    this.#all = all;
    this.#clock = all.clock;
    all.count += 1;
    this.should = should;
    this.#probe = probe;
    this.#unwatch = resource.watch(() => this.#onEvent(), should);
  }

  /** False during the resource's stop or first probe. Events are deferred meanwhile. */
  set open(open: boolean) {
    if (open === this.#open) return;
    this.#open = open;
    if (!open) this.#clock.clear(this.#timer);
    else if (this.#missed) this.#onEvent();
    // check soon whether a resource that was just stopped has stayed down
    else if (this.#clock.now() - this.#probedMs < RECENTLY_MS) this.#probeIn(RETRY_MS);
    else this.#probeLater();
  }

  /** Probes soon, because the resource may have changed without an event. */
  soon(): void {
    this.#missed = !this.#open;
    if (this.#open) this.#probeIn(this.#clock.random() * this.#all.count * SPREAD_MS);
  }

  /** Retries a failed probe with exponential backoff. */
  retry(): void {
    this.#missed = !this.#open;
    if (this.#open) this.#probeIn(Math.min(RETRY_MS * 2 ** this.#repeated++, PERIOD_MS));
  }

  end(): void {
    this.#all.count -= 1;
    this.#open = false;
    this.#clock.clear(this.#timer);
    this.#unwatch();
  }

  #onEvent(): void {
    this.#missed = !this.#open;
    if (this.#open) this.#probeIn(this.#probedMs + GAP_MS - this.#clock.now());
  }

  /** Jitter keeps the groups from probing all at once. */
  #probeLater(): void {
    this.#probeIn(Math.max(PERIOD_MS, this.#all.count * NODE_INTERVAL_MS) * (0.5 + this.#clock.random()));
  }

  #probeIn(ms: number): void {
    this.#clock.clear(this.#timer);
    const probe = () => {
      this.#probedMs = this.#clock.now();
      this.#probeLater();
      this.#probe();
    };
    this.#timer = this.#clock.setTimeout(probe, Math.max(0, ms));
    this.#timer.unref();
  }
}
