/**
 * One seed of the simulator: a cluster, faults of a few kinds that the seed chooses, and the referee who looks at every event; then quiet,
 * in which every group has to come up somewhere again.
 */

import type { ClusterState } from '../../worker/decide/index.ts';
import { Calm } from './calm.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { problemOf } from './databases/operator.ts';
import { Director } from './faults/director.ts';
import { edits } from './faults/documents.ts';
import { COVERED, COVERED_WITH_DATABASE, COVERED_WITH_EDITS, Faults, UNCOVERED } from './faults/index.ts';
import { reasonOf, unattendedMs, unattendedProblem } from './liveness.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { Violation } from './referee.ts';

/** In the quiet every group is up again after this time and so many leases at the latest: those run out, quarantines and back-offs end. */
const QUIET_MS = 75_000;
const QUIET_LEASES = 5;
const GRACE = 10;
/** With a database: its agent's time-outs are minutes, and a person has to act. */
const DATABASE_GRACE = 240;
const GRACE_MS = 2_000;
const UNATTENDED_STEP_MS = 10_000;
/** A database takes longer to come up than an address. */
const DATABASE_PACE = 3;
/** Beside the kinds of fault: what `--only` knows as well. */
export const CHAINS = 'chains';
export const OUTAGES = 'outages';
export const RESTORES = 'restores';
export const FAILOVERS = 'failovers';
/** One seed of so many. */
const RESTORES_IN = 4;

type Layout = Pick<ClusterOptions, 'edited' | 'database'>;

const coveredIn = ({ edited, database }: Layout) =>
  database === true ? COVERED_WITH_DATABASE : edited === true ? COVERED_WITH_EDITS : COVERED;

/** All that there is, the uncovered ones last. */
export function kindsOf(layout: Layout): readonly string[] {
  return [...Object.keys(coveredIn(layout)), CHAINS, OUTAGES, RESTORES, FAILOVERS, ...Object.keys(UNCOVERED)];
}

export interface StormOptions extends ClusterOptions {
  /** Left out: the seed draws it. */
  readonly stormMs?: number;
  /** These kinds of fault, all of them. Left out: the seed draws some of those that are covered. */
  readonly only?: readonly string[];
}

export interface StormResult {
  readonly violation: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
  readonly timeline: string;
  readonly simulatedMs: number;
}

export class Storm {
  readonly cluster: Cluster;
  readonly #faults: Faults;
  readonly #calm: Calm;
  readonly #options: StormOptions;
  readonly #stormMs: number;
  readonly #quietMs: number;

  constructor(options: StormOptions) {
    this.#options = options;
    this.cluster = new Cluster(options);
    this.#faults = new Faults(this.cluster);
    this.#calm = new Calm(this.#faults);
    const { random } = this.cluster.world;
    const { scale } = this.#faults;
    this.#stormMs = options.stormMs ?? random.pick([3, 5, 5, 8]) * 60_000 * scale * (options.database === true ? 2 : 1);
    this.#quietMs = QUIET_MS + QUIET_LEASES * this.cluster.timing.leaseMs;
  }

  /** Each seed draws its own few kinds: rare combinations come up that a mixture of everything would drown. */
  #begin(): void {
    const { random } = this.cluster.world;
    const { only, database } = this.#options;
    const covered = coveredIn(this.#options);
    // some seeds leave a cluster hardly any peace, others let it settle in between
    const pace = random.pick([0.5, 1, 2, 4]) * (database === true ? DATABASE_PACE : 1);
    const share = random.pick([0.15, 0.3, 0.6]);
    const isDrawn = (name: string, chance: number) =>
      only === undefined ? random.chance(chance) && name in covered : only.includes(name);
    for (const [name, strike] of Object.entries({ ...covered, ...UNCOVERED })) {
      const isRoutine = strike === edits || name === 'repair';
      if (!isRoutine && !isDrawn(name, share)) continue;
      const meanMs = (name === 'repair' ? 0.5 : pace) * random.between(8_000, 60_000) * this.#faults.scale;
      this.#again(meanMs, () => {
        this.#struck(name);
        strike(this.#faults);
      });
    }
    const directed = only === undefined ? random.chance(0.5) : only.includes(CHAINS);
    if (directed) new Director(this.#faults).begin();
    const outages = only === undefined ? random.chance(0.3) : only.includes(OUTAGES);
    if (outages) this.#again(120_000 * this.#faults.scale, () => this.#calm.outage());
    const failovers = only === undefined ? random.chance(0.3) : only.includes(FAILOVERS);
    if (failovers) this.#again(120_000 * this.#faults.scale, () => this.#calm.failover());
    const restores = only === undefined ? this.#options.seed % RESTORES_IN === 0 : only.includes(RESTORES);
    // what a lost document has given to an agent that does not tell what it has, nobody knows
    const known = this.cluster.hosts.every(({ version }) => version !== 'older');
    if (restores && known) this.#again(120_000 * this.#faults.scale, () => this.#calm.restore());
  }

  #again(meanMs: number, strike: () => void): void {
    const { world } = this.cluster;
    world.after(world.random.exponential(meanMs), () => {
      if (world.quiet) return;
      if (!this.#faults.calm) strike();
      this.#again(meanMs, strike);
    });
  }

  #struck(kind: string): void {
    const { world } = this.cluster;
    world.count('fault');
    world.count(`fault: ${kind}`);
    world.note('FAULT', () => kind);
  }

  run(): StormResult {
    const { world } = this.cluster;
    const violation = this.#violation();
    world.note('CLUSTER', () => this.cluster.database?.kind.text ?? this.cluster.kind.ruleName);
    return { violation, counts: world.counts, timeline: world.timeline, simulatedMs: world.now };
  }

  #violation(): string | undefined {
    const { world, hosts } = this.cluster;
    try {
      // V is asymmetric at first: who comes later is no voter yet
      const late = world.random.chance(0.5);
      for (const host of hosts)
        if (late && host !== hosts[1] && world.random.chance(0.4))
          world.after(world.random.between(5_000, 40_000), () => host.powerOn());
        else host.powerOn();
      world.run(5_000);
      this.#begin();
      world.run(this.#stormMs);
      this.#editOnceMore();
      world.quiet = true;
      const unattended = this.#unattended();
      if (unattended !== undefined) return unattended;
      this.#calm.heal();
      const end = world.now + this.#quietMs;
      world.run(end);
      // something may be starting just now
      const grace = this.cluster.database === undefined ? GRACE : DATABASE_GRACE;
      for (let again = 1; this.#unhealed() !== undefined && again <= grace; again++) world.run(end + again * GRACE_MS);
      return this.#unhealed();
    } catch (error) {
      if (error instanceof Violation) return error.message;
      throw error;
    }
  }

  /** The faults end, but in every other seed for one machine that stays dead; and nobody comes. @returns what is wrong after the time that this may take. */
  #unattended(): string | undefined {
    const { world, hosts, timing, database } = this.cluster;
    const dead = world.random.chance(0.5) ? world.random.pick(hosts) : undefined;
    this.#calm.endFaults(dead);
    const end = world.now + unattendedMs(timing) * (database === undefined ? 1 : DATABASE_PACE);
    let problem: string | undefined;
    do {
      world.run(world.now + UNATTENDED_STEP_MS + timing.leaseMs);
      problem = unattendedProblem(this.cluster);
    } while (problem !== undefined && world.now < end);
    if (dead !== undefined) dead.staysOff = false;
    return problem;
  }

  /** The last documents come just before the faults end. */
  #editOnceMore(): void {
    const { world } = this.cluster;
    if (this.#options.edited !== true || this.#faults.calm) return;
    edits(this.#faults);
    world.run(this.#stormMs + world.random.between(0, 4_000));
  }

  #unhealed(): string | undefined {
    const { world, coordinator, database, drbd } = this.cluster;
    const problem = database && problemOf(database);
    if (problem !== undefined) return problem;
    for (const [group, { resources, everywhere }] of Object.entries(this.cluster.config.groups)) {
      const [place] = world.referee.where(this.cluster.leaseOf(group));
      const shown = coordinator.state?.durable.groups[group]?.shown;
      if (everywhere !== true && place?.resources.length !== resources.length)
        return `${group} is not up ${this.#quietMs / 1_000} s after the last fault (${JSON.stringify(place ?? 'nowhere')}, shown as ${shown}: ${reasonOf(this.cluster, group)})`;
      if (shown !== 'running')
        return `${group} runs on ${place?.host ?? 'every host'} and is shown as ${shown}: ${reasonOf(this.cluster, group)}`;
    }
    for (const { node } of this.cluster.hosts)
      if (coordinator.state?.volatile.nodes[node]?.epochsKnown !== true)
        return `${node} can take nothing over: the coordinator has not heard which epochs it knows`;
    return drbd?.problem;
  }
}

export function storm(options: StormOptions): Promise<StormResult> {
  return outsideOfMicrotasks(() => new Storm(options).run());
}

/** A storm in which somebody looks at what the coordinator knows, every so often, while it runs. */
export function watchStorm(
  options: StormOptions,
  everyMs: number,
  look: (state: ClusterState, now: number) => void,
): Promise<void> {
  return outsideOfMicrotasks(() => {
    const weather = new Storm(options);
    const { world } = weather.cluster;
    const next = () =>
      world.after(everyMs, () => {
        const { coordinator } = weather.cluster;
        if (coordinator.state !== undefined) look(coordinator.state, coordinator.wall());
        next();
      });
    next();
    weather.run();
  });
}
