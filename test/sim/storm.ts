/**
 * One seed of the simulator: a cluster under a few kinds of fault, with the referee checking every event. A quiet
 * period follows, in which every group must start again.
 */

import type { ClusterState } from '../../worker/decide/index.ts';
import { Calm } from './calm.ts';
import { Cluster, type ClusterOptions } from './cluster.ts';
import { problemOf } from './databases/operator.ts';
import { AUTO_LEASE } from './faults/auto-lease.ts';
import { Director } from './faults/director.ts';
import { edits } from './faults/documents.ts';
import { COVERED, COVERED_WITH_DATABASE, COVERED_WITH_EDITS, Faults, ON_REQUEST } from './faults/index.ts';
import { POWER } from './faults/power.ts';
import { WORKLOADS } from './faults/workloads.ts';
import { reasonOf, unattendedMs, unattendedProblem } from './liveness.ts';
import { outsideOfMicrotasks } from './microtasks.ts';
import { MASS_LOSS_MS } from './power/liveness.ts';
import { verifyDevices } from './power/scenarios.ts';
import { Random } from './random.ts';
import { Violation } from './referee.ts';
import { releasingSignals } from './signals.ts';
import { workloadProblem } from './workloads/checks.ts';

/** The length of the quiet period, plus `QUIET_LEASES`: time for leases, quarantines and back-offs to expire. */
const QUIET_MS = 75_000;
const QUIET_LEASES = 5;
const GRACE = 10;
/** With a database: the OCF agent's timeouts are minutes, and an operator has to act. */
const DATABASE_GRACE = 240;
const GRACE_MS = 2_000;
const UNATTENDED_STEP_MS = 10_000;
/** A database takes longer to come up than an address. */
const DATABASE_PACE = 3;
/** Scenarios that `--only` accepts besides the kinds of fault. */
export const CHAINS = 'chains';
export const OUTAGES = 'outages';
export const RESTORES = 'restores';
export const FAILOVERS = 'failovers';
const ROLLS = 'rolls';
const FENCINGS = 'fencings';
const POWER_KINDS = [...Object.keys(POWER), FENCINGS];
/** The share of seeds with power fencing. A separate random generator selects them, so the others keep their course. */
const POWER_SHARE = 0.4;
const POWER_SEED = 2 ** 29;
/** The same for workloads. */
const WORKLOAD_SHARE = 0.3;
const WORKLOAD_SEED = 2 ** 28;
/** The same for `lease: auto`. */
const AUTO_LEASE_SHARE = 0.2;
const AUTO_LEASE_SEED = 2 ** 27;
/** Every nth seed includes restores. */
const RESTORES_IN = 4;

type Layout = Pick<ClusterOptions, 'edited' | 'database'>;

const coveredIn = ({ edited, database }: Layout) =>
  database === true ? COVERED_WITH_DATABASE : edited === true ? COVERED_WITH_EDITS : COVERED;

/** All kinds of fault, the uncovered ones last. */
export function kindsOf(layout: Layout): readonly string[] {
  return [
    ...Object.keys(coveredIn(layout)),
    CHAINS,
    OUTAGES,
    RESTORES,
    FAILOVERS,
    ROLLS,
    ...POWER_KINDS,
    ...Object.keys(WORKLOADS),
    ...Object.keys(AUTO_LEASE),
    ...Object.keys(ON_REQUEST),
  ];
}

export interface StormOptions extends ClusterOptions {
  /** Default: drawn by the seed. */
  readonly stormMs?: number;
  /** Injects all of these kinds of fault. Default: the seed draws some of the covered kinds. */
  readonly only?: readonly string[];
}

export interface StormResult {
  readonly violation: string | undefined;
  readonly counts: ReadonlyMap<string, number>;
  readonly timeline: string;
  readonly simulatedMs: number;
}

function hasPower({ power, only, seed }: StormOptions): boolean {
  return power ?? only?.some((kind) => POWER_KINDS.includes(kind)) ?? new Random(seed + POWER_SEED).chance(POWER_SHARE);
}

function hasWorkloads({ workloads, only, seed }: StormOptions): boolean {
  return (
    workloads ?? only?.some((kind) => kind in WORKLOADS) ?? new Random(seed + WORKLOAD_SEED).chance(WORKLOAD_SHARE)
  );
}

function hasAutoLease({ autoLease, only, seed }: StormOptions): boolean {
  const isDrawn = () => new Random(seed + AUTO_LEASE_SEED).chance(AUTO_LEASE_SHARE);
  return autoLease ?? only?.some((kind) => kind in AUTO_LEASE) ?? isDrawn();
}

/** The features that a storm has, whether given or drawn. */
export function featuresOf(options: StormOptions) {
  return { power: hasPower(options), workloads: hasWorkloads(options), autoLease: hasAutoLease(options) };
}

export class Storm {
  readonly cluster: Cluster;
  readonly #faults: Faults;
  readonly #calm: Calm;
  readonly #options: StormOptions;
  /** When the faults end. */
  #stormMs: number;
  readonly #quietMs: number;

  constructor(options: StormOptions) {
    this.#options = { ...options, ...featuresOf(options) };
    this.cluster = new Cluster(this.#options);
    this.#faults = new Faults(this.cluster);
    this.#calm = new Calm(this.#faults);
    const { random } = this.cluster.world;
    const { scale } = this.#faults;
    // the shortest lease of `auto` has five times as many reports as its scale assumes
    const factor = (options.database === true ? 2 : 1) * (this.#options.autoLease === true ? 0.5 : 1);
    this.#stormMs = options.stormMs ?? random.pick([3, 5, 5, 8]) * 60_000 * scale * factor;
    this.#quietMs = QUIET_MS + QUIET_LEASES * this.cluster.timing.leaseMs;
  }

  /** Each seed draws a few kinds of fault, to reach rare combinations that a mix of all kinds would mask. */
  #begin(): void {
    const { random, rack } = this.cluster.world;
    const { only, database, autoLease } = this.#options;
    const covered = {
      ...coveredIn(this.#options),
      ...(rack && POWER),
      ...(this.cluster.workloads && WORKLOADS),
      ...(autoLease && AUTO_LEASE),
    };
    // some seeds inject faults almost constantly, others let the cluster settle in between
    const pace = random.pick([0.5, 1, 2, 4]) * (database === true ? DATABASE_PACE : 1);
    const share = random.pick(rack === undefined ? [0.15, 0.3, 0.6] : [0.05, 0.1, 0.15, 0.3, 0.6]);
    const isDrawn = (name: string, chance: number) =>
      only === undefined ? random.chance(chance) && name in covered : only.includes(name);
    for (const [name, inject] of Object.entries({ ...covered, ...ON_REQUEST })) {
      const isRoutine = inject === edits || name === 'repair';
      if (!isRoutine && !isDrawn(name, name in POWER || name in WORKLOADS || name in AUTO_LEASE ? 0.4 : share))
        continue;
      const meanMs = (name === 'repair' ? 0.5 : pace) * random.between(8_000, 60_000) * this.#faults.scale;
      this.#repeat(meanMs, () => {
        this.#recordFault(name);
        inject(this.#faults);
      });
    }
    const directed = only === undefined ? random.chance(0.5) : only.includes(CHAINS);
    if (directed) new Director(this.#faults).begin();
    const outages = only === undefined ? random.chance(0.3) : only.includes(OUTAGES);
    if (outages) this.#repeat(120_000 * this.#faults.scale, () => this.#calm.outage());
    const failovers = only === undefined ? random.chance(0.3) : only.includes(FAILOVERS);
    if (failovers) this.#repeat(120_000 * this.#faults.scale, () => this.#calm.failover());
    const rolls = only === undefined ? random.chance(0.2) : only.includes(ROLLS);
    if (rolls) this.#repeat(120_000 * this.#faults.scale, () => this.#calm.roll());
    const restores = only === undefined ? this.#options.seed % RESTORES_IN === 0 : only.includes(RESTORES);
    // an older agent does not report its resources, so those from a lost document would be unknown
    const known = this.cluster.hosts.every(({ version }) => version !== 'older');
    if (restores && known) this.#repeat(120_000 * this.#faults.scale, () => this.#calm.restore());
    if (rack === undefined) return;
    const fencings = only === undefined ? random.chance(0.4) : only.includes(FENCINGS);
    if (fencings) this.#repeat(90_000 * this.#faults.scale, () => this.#calm.fencing());
    rack.onSwitchedOff = (host) => {
      if (!this.#faults.calm && !host.world.quiet) this.#faults.later(15_000, () => host.powerOn());
    };
  }

  #repeat(meanMs: number, inject: () => void): void {
    const { world } = this.cluster;
    world.after(world.random.exponential(meanMs), () => {
      if (world.quiet) return;
      if (!this.#faults.calm) inject();
      this.#repeat(meanMs, inject);
    });
  }

  #recordFault(kind: string): void {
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
      // V is asymmetric at first: a node that boots late is not a voter yet
      const late = world.random.chance(0.5);
      for (const host of hosts)
        if (late && host !== hosts[1] && world.random.chance(0.4))
          world.after(world.random.between(5_000, 40_000), () => host.powerOn());
        else host.powerOn();
      world.run(5_000);
      if (world.rack !== undefined) {
        verifyDevices(world.rack);
        this.#stormMs += world.now;
      }
      this.#begin();
      world.run(this.#stormMs);
      this.#editOnceMore();
      world.quiet = true;
      const unattended = this.#unattended();
      if (unattended !== undefined) return unattended;
      this.#calm.heal();
      const end = world.now + this.#quietMs;
      world.run(end);
      // a group may be starting just now
      const grace = this.cluster.database === undefined ? GRACE : DATABASE_GRACE;
      for (let attempt = 1; this.#remainingProblem() !== undefined && attempt <= grace; attempt++)
        world.run(end + attempt * GRACE_MS);
      return this.#remainingProblem();
    } catch (error) {
      if (error instanceof Violation) return error.message;
      throw error;
    }
  }

  /**
   * Ends the faults without an operator; in half of the seeds one machine stays dead.
   * @returns the problem that remains after the time allowed for recovery.
   */
  #unattended(): string | undefined {
    const { world, hosts, timing, database } = this.cluster;
    const dead = world.random.chance(0.5) ? world.random.pick(hosts) : undefined;
    this.#calm.endFaults(dead);
    // a hanging fence agent may have to time out first
    const fencingMs = world.rack === undefined ? 0 : 2 * MASS_LOSS_MS;
    const end = world.now + fencingMs + unattendedMs(timing) * (database === undefined ? 1 : DATABASE_PACE);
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

  #remainingProblem(): string | undefined {
    const { world, coordinator, database, drbd } = this.cluster;
    const problem = database && problemOf(database);
    if (problem !== undefined) return problem;
    for (const [group, { resources, everywhere }] of Object.entries(this.cluster.config.groups)) {
      const [place] = world.referee.where(this.cluster.leaseOf(group));
      const shown = coordinator.state?.durable.groups[group]?.shown;
      if (everywhere !== true && place?.resources.length !== resources.length)
        return `${group} is not up ${this.#quietMs / 1_000} s after the last fault (${JSON.stringify(place ?? 'nowhere')}, shown as ${shown}: ${reasonOf(this.cluster, group)})`;
      const owner = [...this.cluster.hosts, ...this.cluster.clones].find(({ name }) => name === place?.host);
      if (everywhere !== true && owner?.agent?.ownership(this.cluster.leaseOf(group))?.owns !== true)
        return `${group} runs on ${place?.host}, which does not say that it owns it`;
      if (shown !== 'running')
        return `${group} runs on ${place?.host ?? 'every host'} but is shown as ${shown}: ${reasonOf(this.cluster, group)}`;
    }
    for (const { node } of this.cluster.hosts)
      if (coordinator.state?.volatile.nodes[node]?.epochsKnown !== true)
        return `${node} cannot take over: the coordinator has not received its epochs`;
    return drbd?.problem ?? workloadProblem(this.cluster);
  }
}

export function storm(options: StormOptions): Promise<StormResult> {
  return outsideOfMicrotasks(() => releasingSignals(() => new Storm(options).run()));
}

/** Runs a storm, and calls `inspect` periodically with the coordinator's state. */
export function watchStorm(
  options: StormOptions,
  everyMs: number,
  inspect: (state: ClusterState, now: number) => void,
): Promise<void> {
  return outsideOfMicrotasks(() => {
    const running = new Storm(options);
    const { world } = running.cluster;
    const next = () =>
      world.after(everyMs, () => {
        const { coordinator } = running.cluster;
        if (coordinator.state !== undefined) inspect(coordinator.state, coordinator.wall());
        next();
      });
    next();
    releasingSignals(() => running.run());
  });
}
