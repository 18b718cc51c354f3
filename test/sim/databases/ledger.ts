/**
 * The referee for data. It records every acknowledged write, and checks which writes each new primary lacks:
 * - A planned switchover loses nothing.
 * - With synchronous replication, a failover loses no write that any replica still has.
 * - Otherwise a failover loses only writes that no standby in contact had, and none from before the primary was last
 *   seen healthy for a while.
 * A loss is excused if the last replica with the write crashes, or if an operator accepts it. The lease referee checks
 * that there are never two primaries.
 */
import { whyStops } from '../../../node-agent/groups/runner/state.ts';
import { REPLICATION_PROBE_MS, STANDBY_LAG_MS } from '../../../schemas/limits.ts';
import { isGone } from '../../../worker/decide/leases/liveness.ts';
import { groupOfLease } from '../../../worker/decide/model/group-names.ts';
import { hasFailedNeed } from '../../../worker/decide/placement/succession.ts';
import type { Database } from './database.ts';
import { type Branch, type Copy, contains } from './history.ts';
import type { Server } from './server.ts';

/** How long (plus two renewals) a primary must report healthy until a standby that does not replicate is noticed. */
const NOTICED_MS = 3 * STANDBY_LAG_MS;
/** How long an order to stop an instance may be in flight. */
const STOP_ORDER_MS = 60_000;
/** From the start of a server until a follower has taken over its data. */
const START_RACE_MS = 10_000;

interface Write extends Copy {
  readonly at: number;
}

export class Ledger {
  readonly #database: Database;
  #writes: Write[] = [];
  /** The primary that was last promoted. `handsOver`: it was demoted on the coordinator's order, and nothing has failed on its node since. */
  #last: { readonly server: Server; readonly lease: string; servedAt: number; handsOver: boolean } | undefined;
  /** When each standby was last down, starting, refusing several probes, or out of the coordinator's contact. */
  readonly #absentAt = new Map<Server, number>();
  readonly #probedAt = new Map<Server, number>();
  /** When each node's policy last forbade a resource. The resulting stop may outlast the refusal. */
  readonly #refusedAt = new Map<Server, number>();
  /** When each node was removed. */
  readonly #removedAt = new Map<Server, number>();
  /**
   * Since when the primary has reported healthy without a gap; and up to when the coordinator has had time to check the
   * replication of every write.
   */
  #healthySince = 0;
  #checkedBefore = 0;
  /** An operator has chosen this node's data, whatever it lacks. */
  accepted: string | undefined;
  /** The branches begun by such forced promotions. */
  readonly #forced = new Set<Branch>();
  /** When an instance last failed or an operator stopped it. An order to stop another may have been in flight. */
  #excusedAt = Number.NEGATIVE_INFINITY;
  #isStopOrdered = false;
  #primaryCrashedAt = Number.NEGATIVE_INFINITY;

  constructor(database: Database) {
    this.#database = database;
  }

  get #world() {
    return this.#database.cluster.world;
  }

  get lastPromoted(): Server | undefined {
    return this.#last?.server;
  }

  get lastWriteAt(): number {
    return this.#writes.at(-1)?.at ?? Number.NEGATIVE_INFINITY;
  }

  acknowledged(write: Copy): void {
    this.#writes.push({ ...write, at: this.#world.now });
    this.#world.count('write acknowledged');
  }

  tick(): void {
    const { cluster, servers, primary } = this.#database;
    const { now } = this.#world;
    const [state, wall] = [cluster.coordinator.state, cluster.coordinator.wall()];
    // a replaced coordinator keeps deciding for the nodes that have not switched
    const deciding = cluster.coordinators.filter(({ isRetired }) => !isRetired);
    // older data makes a removed node a member again, but the other nodes do not know that until they have reported
    const isRestoring = cluster.coordinator.disk.durable?.restored != null;
    for (const server of servers) {
      const isRemoved = deciding.some(({ disk }) => disk.durable?.nodes[server.name]?.removed === true);
      if (isRemoved && !this.#removedAt.has(server)) this.#removedAt.set(server, now);
      if (!isRemoved && !(isRestoring && this.#wasRemovedInService(server))) this.#removedAt.delete(server);
      if (server.host.refuses.size > 0) this.#refusedAt.set(server, now);
      if (!server.troubles.refusesProbes) this.#probedAt.set(server, now);
      if (this.#isAbsent(server)) this.#absentAt.set(server, now);
    }
    if (primary !== undefined && this.#last !== undefined) this.#last.servedAt = now;
    const last = this.#last;
    const phase = last?.server.host.agent?.keep?.leases[last.lease]?.phase;
    if (last?.handsOver === true && phase === 'lost') last.handsOver = false;
    const { renewMs } = state?.durable.config?.timing ?? cluster.timing;
    const { at = 0, health } = Object.values(state?.volatile.nodes[primary?.name ?? '']?.replication ?? {})[0] ?? {};
    const isReported =
      health !== undefined &&
      Math.abs(wall - at) < 2 * renewMs &&
      health.forMs >= now - this.#healthySince - NOTICED_MS;
    if (
      !isReported ||
      primary?.state !== 'up' ||
      health.agoMs > STANDBY_LAG_MS ||
      !this.#database.hasAddress(primary.host)
    )
      this.#healthySince = now;
    const checked = now - NOTICED_MS - 2 * renewMs;
    if (checked > this.#healthySince) this.#checkedBefore = checked;
  }

  #isAbsent(server: Server): boolean {
    const { coordinator } = this.#database.cluster;
    const { state } = coordinator;
    const isProbed = this.#world.now - (this.#probedAt.get(server) ?? 0) < REPLICATION_PROBE_MS;
    const isRunning = server.state === 'up' && !server.isStarting;
    return !isRunning || !isProbed || state === undefined || isGone(state, server.name, coordinator.wall());
  }

  /** An operator stops or starts this group. */
  ordered(group: string, type: 'group-stop' | 'group-start'): void {
    if (group !== 'store') return;
    this.#excusedAt = this.#world.now;
    this.#isStopOrdered = type === 'group-stop';
  }

  demoted(server: Server): void {
    const last = this.#last;
    const { keep, runs } = server.host.agent ?? {};
    const run = runs?.get(last?.lease ?? '');
    if (last?.server !== server || run === undefined) return;
    const { state } = this.#database.cluster.coordinator;
    const group = state && groupOfLease(state.durable, last.lease);
    const hasFailed = whyStops(run) === 'failure' || (state && group && hasFailedNeed(state, group));
    last.handsOver = keep?.leases[last.lease]?.phase === 'draining' && hasFailed !== true;
  }

  crashed(server: Server): void {
    this.#excusedAt = this.#world.now;
    if (this.#last?.server === server) {
      if (this.#last.servedAt > this.#primaryCrashedAt) this.#primaryCrashedAt = this.#world.now;
      this.#last.handsOver = false;
    }
    this.#forgetLastReplica(server);
  }

  stopped(server: Server): void {
    const lost = this.#inNoReplica();
    const { agent, refuses } = server.host;
    const hasFailed = [...(agent?.runs.values() ?? [])].some((run) => whyStops(run) === 'failure');
    const { nodes, groups } = this.#database.cluster.coordinator.state?.durable ?? {};
    // a drain or a document may stop the last copy only after an operator has stopped the group
    const isTakenOut =
      (nodes?.[server.name]?.mode !== 'ready' || !this.#isListed(server)) && groups?.db?.desired === 'stopped';
    // a node that was cut off receives the order late
    const isOrdered = this.#isStopOrdered && groups?.store?.desired === 'stopped';
    if (agent?.ending !== false || hasFailed || refuses.size > 0 || isTakenOut || isOrdered)
      this.#excusedAt = this.#world.now;
    this.#excusedAt = Math.max(this.#excusedAt, this.#refusedAt.get(server) ?? Number.NEGATIVE_INFINITY);
    if (lost.length > 0 && this.#world.now - this.#excusedAt > STOP_ORDER_MS && this.accepted === undefined)
      this.#violated(`${server.name} is stopped with the last copy of`, lost);
    if (this.#database.kind.store.disk === 'none') this.#forgetLastReplica(server);
    else this.#forget(lost, 'write lost with its last copy');
  }

  /** True if an operator has given up this standby: dropped from the document, or removed while the primary served. */
  #isGivenUp(server: Server): boolean {
    return server !== this.#last?.server && (!this.#isListed(server) || this.#wasRemovedInService(server));
  }

  /** True if the last primary was still up when this server started, moments ago: then no follower had to be detached first. */
  #startedBeside({ startedAt }: Server): boolean {
    return startedAt < this.#primaryCrashedAt && this.#world.now - startedAt < START_RACE_MS;
  }

  #wasRemovedInService(server: Server): boolean {
    return (this.#removedAt.get(server) ?? Number.POSITIVE_INFINITY) <= (this.#last?.servedAt ?? 0);
  }

  #forgetLastReplica(server: Server): void {
    const counted = this.#database.servers.filter((one) => !this.#isGivenUp(one));
    const lostHere = this.#inNoReplica(counted).filter((write) => contains(server.copy, write));
    this.#forget([...new Set([...this.#inNoReplica(), ...lostHere])], 'write lost with its last copy');
  }

  /** A standby has dropped its own data for that of the source. */
  overwritten(server: Server, before: Copy, source: Server): void {
    const kept = this.#database.primary?.copy ?? source.copy;
    const lost = this.#writes.filter((write) => contains(before, write) && !contains(kept, write));
    // a removed node that still runs keeps following its primary, and cannot be detached
    const isExcused = this.accepted === source.name || this.#wasRemovedInService(server) || this.#startedBeside(source);
    if (lost.length > 0 && !isExcused) this.#violated(`${source.name} wipes from ${server.name}`, lost);
    this.#forget(this.#inNoReplica(), 'write given up by a person');
  }

  promoted(server: Server, lease: string): void {
    const last = this.#last;
    const lost = this.#writes.filter((write) => !contains(server.copy, write));
    const isPlanned = last?.handsOver === true && this.#wasReleased(lease);
    this.#world.count(
      last === undefined ? 'first promotion' : isPlanned ? 'planned promotion' : 'promotion after a failure',
    );
    if (this.accepted === server.name) this.#forget(lost, 'write given up by a person');
    else if (this.#isTimelineAmbiguous(server, lost)) this.#forget(lost, 'write lost on a reused timeline');
    else if (lost.length > 0) {
      const lacks = `${server.name} is promoted without`;
      if (isPlanned) this.#violated(`in a planned switchover ${lacks}`, lost);
      if (this.#database.kind.store.isSynchronous) this.#violated(`with synchronous replication ${lacks}`, lost);
      const [first] = lost;
      const better = this.#database.servers.find(
        (one) =>
          one !== last?.server &&
          !this.#isAbsent(one) &&
          (this.#absentAt.get(one) ?? 0) < (last?.servedAt ?? 0) &&
          first &&
          contains(one.copy, first),
      );
      if (better !== undefined) this.#violated(`although ${better.name} has them, ${lacks}`, lost);
      if ((first?.at ?? 0) < this.#checkedBefore)
        this.#violated(`although it had long stopped replicating, ${lacks}`, lost);
      this.#forget(lost, 'write lost in a failover');
    }
    if (this.accepted === server.name) this.#forced.add(server.copy.branch);
    this.accepted = undefined;
    this.#last = { server, lease, servedAt: this.#world.now, handsOver: false };
  }

  /** True if a forced promotion has reused this replica's timeline, and a restore has lost which branch is newer. */
  #isTimelineAmbiguous({ copy }: Server, lost: readonly Copy[]): boolean {
    const groups = Object.values(this.#database.cluster.coordinator.state?.durable.groups ?? {});
    // the promotion has already begun a branch of its own
    const { branch: own, position: end } = copy.branch.from ?? copy;
    const isTwin = ({ branch, position }: Copy) =>
      branch.id === own.id && position <= end && [branch, own].some((one) => this.#forced.has(one));
    return lost.length > 0 && lost.every(isTwin) && groups.some(({ roles }) => roles?.isDoubted === true);
  }

  #wasReleased(lease: string): boolean {
    const groups = Object.values(this.#database.cluster.coordinator.state?.durable.groups ?? {});
    return groups.find(({ id, name }) => (id ?? name) === lease)?.lease?.before?.how === 'released';
  }

  #isListed({ name }: Server): boolean {
    const config = this.#database.cluster.coordinator.state?.durable.config;
    return config == null || Object.values(config.groups).some(({ everywhere, on }) => everywhere && on.includes(name));
  }

  #inNoReplica(servers = this.#database.servers): Write[] {
    return this.#writes.filter((write) => !servers.some(({ data }) => contains(data, write)));
  }

  #forget(lost: readonly Write[], why: string): void {
    if (lost.length === 0) return;
    const gone = new Set(lost);
    this.#writes = this.#writes.filter((write) => !gone.has(write));
    this.#world.count(why, lost.length);
    this.#world.note('LEDGER', () => `${lost.length} × ${why}`);
  }

  #violated(prefix: string, [first, ...more]: readonly Write[]): void {
    const write = `${first?.branch.id}/${first?.position} of ${((first?.at ?? 0) / 1_000).toFixed(3)}`;
    this.#world.violated(`${prefix} ${more.length + 1} acknowledged writes, the first ${write}`);
  }
}
