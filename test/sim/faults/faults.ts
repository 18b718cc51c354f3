/** The context of every fault: the cluster, the random generator, and the active faults, which can all be ended. */

import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import type { Cluster } from '../cluster.ts';
import type { Document } from '../document.ts';
import type { Host } from '../host.ts';
import type { Random } from '../random.ts';

/** Injects a fault once; a lasting fault ends by itself. */
export type Injector = (faults: Faults) => void;
/** By name, as `--only` takes them. */
export type Kinds = Readonly<Record<string, Injector>>;

export class Faults {
  readonly cluster: Cluster;
  readonly random: Random;
  readonly #lasting = new Set<() => void>();
  /** No new faults are injected. */
  calm = false;

  constructor(cluster: Cluster) {
    this.cluster = cluster;
    this.random = cluster.world.random;
  }

  /** @param meanMs the mean of the fault's exponentially distributed duration. */
  lasting(meanMs: number, begin: () => void, end: () => void): void {
    this.lastingFor(this.random.exponential(meanMs * this.scale), begin, end);
  }

  /** The factor for fault durations, which are written for leases of four seconds. */
  get scale(): number {
    return this.cluster.timing.leaseMs / LEASE_PROFILES.default.leaseMs;
  }

  lastingFor(ms: number, begin: () => void, end: () => void): void {
    begin();
    const over = () => {
      if (this.#lasting.delete(over)) end();
    };
    this.#lasting.add(over);
    this.cluster.world.after(ms, over);
  }

  /** Injects several faults that end together. */
  allLasting(meanMs: number, faults: readonly (() => () => void)[]): void {
    let ends: readonly (() => void)[] = [];
    this.lasting(
      meanMs,
      () => {
        ends = faults.map((begin) => begin());
      },
      () => {
        for (const end of ends) end();
      },
    );
  }

  get any(): boolean {
    return this.#lasting.size > 0;
  }

  /** Every fault ends now. */
  endAll(): void {
    // the end of one step may begin the next
    for (const over of this.#lasting) over();
  }

  host(): Host {
    return this.random.pick(this.cluster.hosts);
  }

  /** A random host, if its agent is running and not shutting down. */
  hostWithAgent(): Host | undefined {
    const host = this.host();
    return host.agent === undefined || host.agent.ending || host.asleep ? undefined : host;
  }

  group(): string {
    return this.random.pick(this.cluster.groups);
  }

  act(event: Parameters<Cluster['coordinator']['act']>[0]): boolean {
    return this.cluster.coordinator.act(event);
  }

  /** Applies a different document for a while. */
  applyForAWhile(meanMs: number, document: Document): void {
    this.lasting(
      meanMs,
      () => this.cluster.apply(document),
      () => this.cluster.apply(),
    );
  }

  later(meanMs: number, act: () => void): void {
    this.lasting(meanMs, () => undefined, act);
  }
}
