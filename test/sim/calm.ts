/** How a cluster is healed; and outages of the coordinator that find everything else in order, for which no group may pay. */
import type { Lease } from '../../worker/decide/index.ts';
import { eligibleVoters } from '../../worker/decide/leases/voters.ts';
import type { Availability } from './availability.ts';
import { acceptLoss, moveIfAsked, repairInstances } from './databases/operator.ts';
import { EditedKind } from './editor.ts';
import type { Faults } from './faults/faults.ts';
import { wanCuts } from './faults/network.ts';

/** In the calm everything comes up before the coordinator goes away. */
const SETTLE_MS = 30_000;
/** What is not up this long, and so many leases, after everything was healed does not come up by itself. */
const STRANDED_MS = 15_000;
const STRANDED_LEASES = 1.5;
/** How long a person waits for a primary before giving up writes. */
const PATIENCE_MS = 45_000;
const OUTAGE_LONGEST_MS = 3_600_000;
/** How old a copy of the coordinator's data is, on average. */
const RESTORED_AGO_MS = 120_000;

export class Calm {
  readonly #faults: Faults;
  readonly #availability: Availability;
  #healedAt = 0;
  #mends = false;

  constructor(faults: Faults, availability: Availability) {
    this.#faults = faults;
    this.#availability = availability;
  }

  /** Every fault ends, whatever its own time. */
  heal(): void {
    const { cluster } = this.#faults;
    const { world, coordinator } = cluster;
    world.note('FAULT', () => 'all faults end');
    this.#healedAt = world.now;
    this.#faults.endAll();
    cluster.wan.clear();
    cluster.lan.clear();
    cluster.grantsLost = 0;
    coordinator.timersLateMs = 0;
    coordinator.disk.slowMs = 0;
    coordinator.disk.failsNext = false;
    coordinator.begin();
    if (cluster.kind.isToApply(coordinator.state?.durable.config ?? null))
      coordinator.act({ type: 'apply', config: cluster.kind.config() });
    for (const clone of cluster.clones) clone.powerOff();
    for (const host of cluster.hosts) {
      host.heal();
      coordinator.act({ type: 'node-ready', node: host.node });
    }
    coordinator.act({ type: 'resume', group: null });
    for (const group of cluster.kind.groups)
      coordinator.act({ type: 'group-start', group, operation: cluster.operation() });
    if (!this.#mends) {
      this.#mends = true;
      this.#cleanUp();
    }
  }

  /** Also in the quiet a start takes too long now and then; what is on hold or ignored waits for somebody to clean up. */
  #cleanUp(): void {
    const { cluster } = this.#faults;
    const { kind, world, coordinator } = cluster;
    // with a cleanup owners tell everything anew: after edits it has to come right without
    if (world.now === this.#healedAt || !(kind instanceof EditedKind))
      for (const group of kind.groups) coordinator.act({ type: 'cleanup', group });
    this.#freeStranded();
    this.#applyNewest();
    this.#attendDatabase();
    world.after(10_000, () => {
      if (this.#mends) this.#cleanUp();
    });
  }

  /** A document may have been refused, or rolled back, since the faults ended. */
  #attendDatabase(): void {
    const { database, coordinator, kind, world } = this.#faults.cluster;
    if (database === undefined) return;
    if (kind.isToApply(coordinator.state?.durable.config ?? null))
      coordinator.act({ type: 'apply', config: kind.config() });
    for (const group of kind.groups)
      if (coordinator.state?.durable.groups[group]?.desired === 'stopped')
        coordinator.act({ type: 'group-start', group, operation: this.#faults.cluster.operation() });
    repairInstances(database);
    moveIfAsked(database);
    if (world.now - this.#healedAt > PATIENCE_MS) acceptLoss(database);
  }

  /** After a restore somebody has to, once a node has told of a later document. */
  #applyNewest(): void {
    const { coordinator, kind } = this.#faults.cluster;
    const { restored, revision } = coordinator.state?.durable ?? {};
    if ((restored?.revision ?? 0) > (revision ?? 0)) coordinator.act({ type: 'apply', config: kind.config() });
  }

  /**
   * A group whose owner never gave it back may be taken by the voters of then alone, and where rules keep those away, by nobody
   * (docs/handbook.md). A removed one is taken by nobody, and keeps its resources from other groups. What helps is that its last owner is
   * switched off, and said to be.
   */
  #freeStranded(): void {
    const { cluster } = this.#faults;
    const { world, coordinator, kind } = cluster;
    if (world.now - this.#healedAt < STRANDED_MS + STRANDED_LEASES * kind.timing.leaseMs) return;
    for (const { name, shown, lease } of Object.values(coordinator.state?.durable.groups ?? {})) {
      const owner = cluster.hosts.find(({ node }) => node === lease?.owner);
      if ((shown !== 'waiting' && kind.groups.includes(name)) || lease?.expired !== true || lease.released) continue;
      if (lease.provenDeadAt !== null) this.#openToVoters(name, lease);
      else if (owner?.powered === true) {
        world.count('stranded');
        this.#availability.lift();
        owner.powerOff();
        world.after(1.5 * lease.leaseMs, () => {
          coordinator.act({ type: 'confirm-dead', node: owner.node });
          owner.powerOn();
        });
      }
    }
  }

  /**
   * C6: where the owner had not confirmed its lease, even then only its voters may take the group. The operator moves the groups that it runs
   * `with` to one of them, and puts them back into `on`.
   */
  #openToVoters(group: string, lease: Lease): void {
    const { coordinator, kind, world } = this.#faults.cluster;
    if (coordinator.wall() - (lease.provenDeadAt ?? 0) < 2 * lease.leaseMs) return;
    this.#moveLeaders(group, eligibleVoters(lease) ?? []);
    if (!(kind instanceof EditedKind)) return;
    world.count('opened to voters');
    kind.openToAll(group);
    coordinator.act({ type: 'apply', config: kind.config() });
  }

  /** Moves the groups that this one runs `with` to one of these nodes. */
  #moveLeaders(group: string, nodes: readonly string[]): void {
    const { cluster } = this.#faults;
    const { groups } = cluster.kind.config();
    for (const leader of groups[group]?.with ?? []) {
      const to = nodes.find((node) => groups[leader]?.on.includes(node));
      if (to === undefined) continue;
      cluster.world.count('leader moved to a voter');
      cluster.coordinator.act({ type: 'move', group: leader, to, operation: cluster.operation() });
    }
  }

  /** Calm, then the coordinator is away, by one way or another. Nothing else is wrong, or the nodes that own nothing fail one after the other. */
  outage(): void {
    this.#disturbed('outages', () => {
      const back = this.#away();
      if (this.#faults.random.chance(0.5)) this.#loseStandbys();
      return back;
    });
  }

  /** A1: a while after the coordinator, when their owners do without them. Some stay away until everything is healed. */
  #loseStandbys(): void {
    const { cluster, random } = this.#faults;
    const { hosts, world, kind } = cluster;
    if (hosts.some(({ version }) => version === 'older')) return;
    // by what the nodes have: the coordinator, which knows the groups by their newest names, is away
    const owners = hosts.filter(({ agent }) =>
      Object.values(agent?.keep?.leases ?? {}).some(({ phase }) => phase !== 'lost' && phase !== 'stuck'),
    );
    let after = 1.2 * kind.timing.leaseMs;
    for (const host of hosts.filter((one) => !owners.includes(one))) {
      world.after(after, () => {
        if (!this.#faults.calm || cluster.coordinator.state !== undefined) return;
        world.count('standby lost in an outage');
        host.powerOff();
        if (random.chance(0.7)) world.after(random.between(100, 20_000), () => host.powerOn());
      });
      after += random.between(0, 2 * kind.timing.leaseMs);
    }
  }

  /** The same, and it comes back with an older copy of its data; after a while somebody applies the newest configuration. */
  restore(): void {
    const { cluster, random } = this.#faults;
    const { world, coordinator } = cluster;
    this.#disturbed('restores', () => {
      coordinator.crash();
      return () => {
        coordinator.restore(random.exponential(RESTORED_AGO_MS));
        coordinator.begin();
        const { timing } = cluster.kind;
        world.after(3 * timing.takeoverMs, () => coordinator.act({ type: 'apply', config: cluster.kind.config() }));
      };
    });
  }

  #disturbed(kind: string, begin: () => () => void): void {
    const { cluster, random } = this.#faults;
    const { world } = cluster;
    if (this.#faults.calm) return;
    this.#faults.calm = true;
    this.heal();
    world.after(SETTLE_MS * Math.max(1, this.#faults.scale) + random.between(0, 10_000), () => {
      if (world.quiet) return;
      this.#mends = false;
      world.count('fault');
      world.count(`fault: ${kind}`);
      const lengthMs = random.chance(0.02) ? random.between(600_000, OUTAGE_LONGEST_MS) : random.exponential(40_000);
      this.#availability.watch();
      world.note('FAULT', () => `the coordinator is away for ${Math.round(lengthMs / 1_000)} s`);
      const back = begin();
      world.after(lengthMs, () => {
        back();
        world.note('FAULT', () => 'the coordinator is back');
        world.after(random.between(5_000, 20_000), () => this.#over());
      });
    });
  }

  #away(): () => void {
    const { cluster, random } = this.#faults;
    const { coordinator, hosts } = cluster;
    if (random.chance(0.5)) {
      coordinator.crash();
      return () => coordinator.begin();
    }
    const cuts = hosts.flatMap((host) => wanCuts(this.#faults, host, random.pick([['up', 'down'], ['up'], ['down']])));
    const mend = cuts.map((cut) => cut());
    return () => {
      for (const end of mend) end();
    };
  }

  #over(): void {
    this.#availability.lift();
    this.#faults.calm = false;
  }
}
