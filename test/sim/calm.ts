/**
 * Heals a cluster, and injects single faults into the healthy cluster to check that each costs no more than `status`
 * predicts.
 */

import { successor } from '../../messages/takeover.ts';
import { CLAIM_TIMEOUT_MS } from '../../schemas/limits.ts';
import { Availability } from './availability.ts';
import type { Cluster } from './cluster.ts';
import type { Faults } from './faults/faults.ts';
import { wanCuts } from './faults/network.ts';
import { switchFault } from './faults/power.ts';
import type { Host } from './host.ts';
import { isInstanceBlocked, statusNow } from './liveness.ts';
import { isApplied, Operator } from './operator.ts';
import { SHARED } from './power/layout.ts';
import { expectFencing } from './power/scenarios.ts';
import { Roll } from './roll.ts';

/** Time for all groups to start before the single fault is injected. */
const SETTLE_MS = 30_000;
const OUTAGE_LONGEST_MS = 3_600_000;
/** The mean age of a restored snapshot of the coordinator's data. */
const RESTORED_AGO_MS = 120_000;
/** The longest outage around a failover; `abstainAfter: never` is tested with this value. */
const SHORT_OUTAGE_MS = 60_000;

/** The takeover that `status` predicted before an owner died. */
interface Takeover {
  readonly owner: Host;
  /** The successor of each group that has yet to start elsewhere. */
  readonly named: Map<string, string | undefined>;
  /** An outage stops and moves other groups as well. */
  readonly hasOutage: boolean;
  /** False: any node will do, because of an outage or a node that recovers. */
  readonly isExact: boolean;
  readonly until: number;
  /** The number of fence orders so far, if this takeover must not add one. */
  readonly orders: number | undefined;
  /** The boot ids of all hosts before the owner died. */
  readonly boots: readonly Host['bootId'][];
}

/** True if a node is about to become a better successor: it is in quarantine, or its replica is resynchronising. */
function isRecovering({ coordinator, drbd }: Cluster): boolean {
  const nodes = Object.values(coordinator.state?.volatile.nodes ?? {});
  return drbd?.problem !== undefined || nodes.some(({ readyAt }) => readyAt > coordinator.wall());
}

export class Calm {
  readonly #faults: Faults;
  readonly #availability: Availability;
  readonly #operator: Operator;
  /** Counts the outages that are over. */
  #outages = 0;

  constructor(faults: Faults) {
    this.#faults = faults;
    this.#availability = new Availability(faults.cluster);
    this.#operator = new Operator(faults.cluster, () => this.#availability.lift());
  }

  /** Ends all faults now. @param dead this machine loses power, or stays off. */
  endFaults(dead?: Host): void {
    const { cluster } = this.#faults;
    cluster.world.note('FAULT', () => `all faults end${dead === undefined ? '' : `, and ${dead.name} stays dead`}`);
    this.#operator.leave();
    this.#availability.lift();
    this.#faults.endAll();
    cluster.wan.clear();
    cluster.lan.clear();
    cluster.grantsLost = 0;
    const { coordinator } = cluster;
    for (const lost of cluster.coordinators) if (lost !== coordinator) lost.retire();
    coordinator.timersLateMs = 0;
    coordinator.disk.slowMs = 0;
    coordinator.disk.failsNext = false;
    coordinator.begin();
    for (const off of [...cluster.clones, ...(dead === undefined ? [] : [dead])]) {
      off.powerOff();
      off.staysOff = true;
    }
    for (const host of cluster.hosts) host.heal();
  }

  /** Ends all faults and calls in the operator. */
  heal(): void {
    this.endFaults();
    this.#operator.arrive();
  }

  /**
   * A coordinator outage in a healthy cluster. In half of the cases the nodes that own nothing then fail one by one.
   */
  outage(): void {
    this.#inCalm('outages', () => {
      const windows = Object.values(statusNow(this.#faults.cluster)?.groups ?? {}).flatMap(
        ({ outage }) => outage?.windows ?? [],
      );
      const delays = windows.map(({ abstainAfterMs }) => abstainAfterMs ?? Number.POSITIVE_INFINITY);
      this.#runOutage(() => this.#beginOutage());
      if (this.#faults.random.chance(0.5)) this.#loseStandbys(Math.max(0, ...delays));
    });
  }

  /** A1: powers standbys off once `status` says that the owners do not need them. Some stay off until the healing. */
  #loseStandbys(abstainAfterMs: number): void {
    const { cluster, random } = this.#faults;
    const { hosts, world, timing } = cluster;
    if (!Number.isFinite(abstainAfterMs)) return;
    // read the nodes' leases: the coordinator, which knows the groups' current names, is unreachable
    const owners = hosts.filter(({ agent }) =>
      Object.values(agent?.keep?.leases ?? {}).some(({ phase }) => phase !== 'lost' && phase !== 'stuck'),
    );
    const outage = this.#outages;
    let after = abstainAfterMs;
    for (const host of hosts.filter((one) => !owners.includes(one))) {
      world.after(after, () => {
        if (world.quiet || outage !== this.#outages) return;
        world.count('standby lost in an outage');
        host.powerOff();
        if (random.chance(0.7)) world.after(random.between(100, 20_000), () => host.powerOn());
      });
      after += random.between(0, 2 * timing.leaseMs);
    }
  }

  /** An outage after which the coordinator returns with older data. The newest configuration is applied later. */
  restore(): void {
    const { cluster, random } = this.#faults;
    this.#inCalm('restores', () =>
      this.#runOutage(() => {
        const { world, coordinator, timing } = cluster;
        const isChange = !isApplied(cluster);
        coordinator.crash();
        return () => {
          coordinator.restore(random.exponential(RESTORED_AGO_MS));
          world.after(3 * timing.takeoverMs, () => {
            // a document that was refused until now may restart what it changes
            if (isChange) this.#availability.lift();
            cluster.apply();
          });
        };
      }),
    );
  }

  /**
   * An owner in a healthy cluster loses power, alone or around a coordinator outage that is shorter than its voters'
   * wait. Each of its groups must start, without an operator, on the node that `status` has named.
   */
  failover(): void {
    const { cluster, random } = this.#faults;
    const { world, timing } = cluster;
    this.#inCalm('failovers', () => {
      const owner = random.pick(cluster.hosts);
      const all = Object.entries(statusNow(cluster)?.groups ?? {});
      const isSettled = all.every(
        ([, { state, outage }]) => state === 'running' && outage?.settling !== true && outage?.abstaining === undefined,
      );
      // a restore waits for the longest lease that was ever in force, and then for every node
      const isRestoring = statusNow(cluster)?.restored !== undefined;
      const owned = isSettled && !isRestoring ? all.filter(([, group]) => group.owner === owner.node) : [];
      const named = new Map(owned.map(([name, group]) => [name, successor(group)]));
      for (const [name, node] of named) if (node === undefined) named.delete(name);
      // `fencing` plays the groups that wait for a proof; no other group depends on `shared`
      const awaitProof = owned.filter(([, { powerFenced }]) => powerFenced === true && !owner.hasWatchdog);
      for (const [name] of awaitProof)
        if (name === SHARED) named.delete(name);
        else named.clear();
      // a voter whose own uplink is down for longer is dropped
      const waits = owned.flatMap(([, { outage }]) => [
        outage?.windows?.failoverWithinMs ?? SHORT_OUTAGE_MS,
        outage?.windows?.voterTimeoutMs ?? SHORT_OUTAGE_MS,
      ]);
      const outageMs = random.chance(0.3)
        ? 0
        : Math.max(0, random.next() * Math.min(...waits, SHORT_OUTAGE_MS) - timing.leaseMs);
      if (named.size === 0) return this.#endCalm();
      world.note(
        'FAULT',
        () => `${owner.name} dies around an outage of ${Math.round(outageMs)} ms; status names ${[...named].join(' ')}`,
      );
      world.count(outageMs === 0 ? 'failover as status says' : 'failover around a short outage');
      // an asynchronous standby that is out of contact while the primary is healthy counts as not replicating
      const endOutage =
        outageMs === 0 ? () => undefined : this.#beginOutage(cluster.database?.kind.store.isSynchronous === false);
      world.after(outageMs, endOutage);
      const diesInMs = random.between(0, outageMs + timing.renewMs);
      world.after(diesInMs, () => world.quiet || owner.powerOff());
      if (world.rack !== undefined && random.chance(0.5)) switchFault(this.#faults, world.rack, 'fails', owner);
      const withinMs =
        Math.max(outageMs, diesInMs) + 3 * timing.leaseMs + CLAIM_TIMEOUT_MS * (cluster.database === undefined ? 1 : 3);
      // between two standbys the last probes of their positions decide
      const hasRivals =
        owner.server !== undefined && owner.server === cluster.database?.primary && cluster.database.servers.length > 2;
      const isExact = outageMs === 0 && !isRecovering(cluster) && !hasRivals;
      this.#expect({
        owner,
        named,
        hasOutage: outageMs > 0,
        isExact,
        orders: outageMs === 0 && named.size === owned.length ? world.rack?.referee.orders : undefined,
        until: world.now + withinMs,
        boots: cluster.hosts.map(({ bootId }) => bootId),
      });
    });
  }

  fencing(): void {
    const { rack } = this.#faults.cluster.world;
    if (rack !== undefined) this.#inCalm('fencings', () => expectFencing(this.#faults, rack, () => this.#endCalm()));
  }

  roll(): void {
    this.#inCalm('rolls', () => new Roll(this.#faults, () => this.#endCalm()).begin());
  }

  #expect(takeover: Takeover): void {
    const { cluster } = this.#faults;
    const { world } = cluster;
    const { owner, named, hasOutage, isExact, until, boots, orders } = takeover;
    if (world.quiet) return;
    if (orders !== undefined && orders !== world.rack?.referee.orders)
      throw world.violated(`a node is fenced in an ordinary failover from ${owner.name}`);
    const groups = statusNow(cluster)?.groups ?? {};
    for (const [name, node] of named) {
      const host = cluster.hosts.find((one) => one !== owner && one.holdsAny(cluster.leaseOf(name)));
      if (host !== undefined && isExact && host.node !== node)
        throw world.violated(`status named ${node} as the successor for ${name}, but ${host.node} took over`);
      // a group that the outage stopped may have taken the successor, and yields only if the document says so
      const { candidates = [] } = groups[name] ?? {};
      const { reasons = [] } = candidates.find((one) => one.node === node) ?? {};
      const isTaken = reasons.some(({ rule }) => rule === 'not-apart');
      // or the outage has force-stopped a primary there, whose instance needs the repair that `status` names
      const isBlocked =
        reasons.some((reason) => reason.rule === 'refuses' && reason.code === 'companion-down') &&
        isInstanceBlocked(cluster, node ?? '');
      // or another group's `fence: always` has reset the successor in the outage, which cost its replica
      const wasReset =
        cluster.hosts.some((one) => one.node === node && !boots.includes(one.bootId)) &&
        reasons.some((reason) => reason.rule === 'refuses' && reason.code === 'not-promotable');
      const isExcused =
        hasOutage &&
        world.now > until &&
        (isTaken || isBlocked || wasReset) &&
        !candidates.some(({ eligible }) => eligible);
      if (host !== undefined || isExcused) named.delete(name);
      else if (world.now > until)
        throw world.violated(
          `status named ${node} as the successor for ${name}, but no node took over: ${groups[name]?.reason}`,
        );
    }
    if (named.size === 0 && orders !== undefined) world.count('power: failover without fencing');
    if (named.size > 0) world.after(1_000, () => this.#expect(takeover));
    else this.#faults.later(5_000, () => this.#revive(owner));
  }

  #revive(host: Host): void {
    host.powerOn();
    this.#endCalm();
  }

  #inCalm(kind: string, inject: () => void): void {
    const { cluster, random } = this.#faults;
    const { world } = cluster;
    if (this.#faults.calm) return;
    this.#faults.calm = true;
    this.heal();
    world.after(SETTLE_MS * Math.max(1, this.#faults.scale) + random.between(0, 10_000), () => {
      if (world.quiet) return;
      this.#operator.leave();
      world.count('fault');
      world.count(`fault: ${kind}`);
      inject();
    });
  }

  /** @param begin starts the outage, and returns a function that ends it. */
  #runOutage(begin: () => () => void): void {
    const { cluster, random } = this.#faults;
    const { world } = cluster;
    const lengthMs = random.chance(0.02) ? random.between(600_000, OUTAGE_LONGEST_MS) : random.exponential(50_000);
    this.#availability.watch();
    world.note('FAULT', () => `the coordinator is unreachable for ${Math.round(lengthMs / 1_000)} s`);
    const endOutage = begin();
    const end = () => {
      endOutage();
      this.#outages += 1;
      world.note('FAULT', () => 'the coordinator is back');
      world.after(random.between(5_000, 20_000), () => this.#endCalm());
    };
    this.#faults.lastingFor(lengthMs, () => undefined, end);
  }

  /** @param isUniform all uplinks fail in the same direction. */
  #beginOutage(isUniform = false): () => void {
    const { cluster, random } = this.#faults;
    const { coordinator, hosts } = cluster;
    if (random.chance(0.5)) {
      coordinator.crash();
      return () => coordinator.begin();
    }
    const directions = () => random.pick([['up', 'down'], ['up'], ['down']] as const);
    const common = isUniform ? directions() : undefined;
    const cuts = hosts.flatMap((host) => wanCuts(this.#faults, host, common ?? directions()));
    const repairs = cuts.map((cut) => cut());
    return () => {
      for (const end of repairs) end();
    };
  }

  #endCalm(): void {
    this.#availability.lift();
    this.#faults.calm = false;
  }
}
