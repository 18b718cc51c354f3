/**
 * Every node of a calm cluster asks for the maintenance slot at once, and reboots when it may. Judged by the true
 * state: during the work every group runs elsewhere and takes writes, and the slot ends only with a healthy node.
 */
import { contains } from './databases/history.ts';
import { repairInstances } from './databases/operator.ts';
import { LOCK } from './databases/pgsql.ts';
import type { Faults } from './faults/faults.ts';
import { acquireSlot, POLL_MS, slotOf } from './faults/slot.ts';
import type { Host } from './host.ts';
import { statusNow } from './liveness.ts';

/** The nodes that are left give up after so many rounds. */
const ATTEMPTS = 4;
const RETRY_MS = 10_000;
/** The limit of a drain, and of a return. */
const PHASE_MS = 400_000;

export class Roll {
  readonly #faults: Faults;
  readonly #onEnd: () => void;
  readonly #pending: Set<Host>;
  /** Hosts whose database instance had crashed as the primary before the roll. No other instance is repaired. */
  readonly #crashed: readonly Host[];

  constructor(faults: Faults, onEnd: () => void) {
    this.#faults = faults;
    this.#onEnd = onEnd;
    this.#pending = new Set(faults.cluster.hosts);
    this.#crashed = faults.cluster.hosts.filter(({ server }) => server?.state === 'down' && server.files.has(LOCK));
  }

  begin(): void {
    const { random, cluster } = this.#faults;
    if (random.chance(0.25)) this.#faults.host().powerOff();
    this.#after(random.between(0, 5 * cluster.timing.leaseMs), () => this.#next(ATTEMPTS));
  }

  #after(ms: number, act: () => void): void {
    const { world } = this.#faults.cluster;
    world.after(ms, () => world.quiet || act());
  }

  #next(attempts: number): void {
    const { cluster } = this.#faults;
    const [first] = [...this.#pending].flatMap((host) => {
      const id = acquireSlot(cluster, host);
      return id === undefined ? [] : { host, id };
    });
    if (first !== undefined) {
      const { host, id } = first;
      this.#pending.delete(host);
      this.#when(
        () => slotOf(cluster, host, id)?.phase !== 'draining',
        () => this.#work(host, id),
      );
    } else if (attempts > 0 && this.#pending.size > 0) this.#after(RETRY_MS, () => this.#next(attempts - 1));
    else this.#end();
  }

  #when(condition: () => boolean, act: () => void, leftMs = PHASE_MS): void {
    const { cluster } = this.#faults;
    if (condition()) act();
    else if (leftMs > 0) this.#after(POLL_MS, () => this.#when(condition, act, leftMs - POLL_MS));
    else throw cluster.world.violated(`the maintenance slot is stuck: ${JSON.stringify(statusNow(cluster)?.slot)}`);
  }

  #work(host: Host, id: string): void {
    const { cluster, random } = this.#faults;
    const { world, database } = cluster;
    const { phase, cancelled, ignoredGroups } = slotOf(cluster, host, id) ?? {};
    if (phase !== 'held') {
      world.count('slot cancelled');
      world.note('FAULT', () => `the slot of ${host.name} is cancelled: ${cancelled}`);
      this.#end();
      return;
    }
    this.#assertServedWithout(host);
    host.powerOff();
    const staysAway = random.chance(0.15);
    this.#after(staysAway ? 150_000 : random.between(5_000, 30_000), () => {
      for (const other of this.#pending) acquireSlot(cluster, other);
      if (staysAway && slotOf(cluster, host, id)?.isOverdue !== true)
        throw world.violated('no notice for an overdue slot');
      this.#assertServedWithout(host);
      const written = database?.primary?.copy;
      host.powerOn();
      this.#faults.act({ type: 'slot-release', node: host.node, id, result: 'done' });
      this.#when(
        () => {
          if (database !== undefined && this.#crashed.includes(host)) repairInstances(database, this.#crashed);
          return slotOf(cluster, host, id) === undefined;
        },
        () => {
          const isProbed = host.version === 'new' && database?.primary?.host.version === 'new';
          const lags =
            isProbed && written !== undefined && host.server !== undefined && !contains(host.server.copy, written);
          if (ignoredGroups?.length === 0 && (lags || (host.drbd?.replica.disk ?? 'UpToDate') !== 'UpToDate'))
            throw world.violated(`${host.name} has returned the maintenance slot before its replica is in sync`);
          world.count('node rolled');
          this.#next(ATTEMPTS);
        },
      );
    });
  }

  #assertServedWithout(host: Host): void {
    const { cluster } = this.#faults;
    const { world, database, coordinator } = cluster;
    const fail = (what: string) =>
      world.violated(`${host.name} is out of service under the maintenance slot, but ${what}`);
    for (const { name, on, resources, everywhere } of Object.values(coordinator.state?.durable.config?.groups ?? {})) {
      if (everywhere === true || !on.includes(host.node)) continue;
      const [place] = world.referee.where(cluster.leaseOf(name));
      if (place?.resources.length !== resources.length || place.host === host.name)
        throw fail(`${name} runs on no other host`);
    }
    // about five seconds of writes
    if ((database?.primary?.unacknowledged.length ?? 0) > 25) throw fail('commits block');
    if (host.drbd !== undefined && world.now - host.drbd.device.lastWriteAt > 20_000)
      throw fail('DRBD takes no writes');
  }

  #end(): void {
    for (const host of this.#faults.cluster.hosts) host.powerOn();
    this.#onEnd();
  }
}
