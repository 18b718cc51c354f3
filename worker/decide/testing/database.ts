/**
 * For tests: a replicated database whose scripted agents report probes. `pg` runs the instances and `db` promotes one. The servers behave like Redis: the
 * promotion score never drops, each start begins a new timeline, and a server that starts overwrites the data of those that still follow it.
 * A client writes all the time, one position for each millisecond.
 */
import type { Config } from '../../../schemas/document/config.ts';
import { promotedBy } from '../../../schemas/document/promotion.ts';
import { CATCH_UP_MS, STANDBY_LAG_MS } from '../../../schemas/limits.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { PROBES_REPLICATION, PROMOTES, RESTARTS, RUNS_EVERYWHERE } from '../../../schemas/wire/capabilities.ts';
import type { Demotion, Persistence, ReplicationReport, Sample } from '../../../schemas/wire/replication.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { Role, RoleReport, RoleView } from '../../../schemas/wire/roles.ts';
import { statusOf } from '../cluster-status.ts';
import { ruled } from './cluster-with-agents.ts';
import { ClusterWithOperations } from './operations.ts';

type Rules = Parameters<typeof ruled>[0][string];

export const RELEASED_CAPABILITIES = [RUNS_EVERYWHERE, RESTARTS, PROMOTES];
export const PROBING_CAPABILITIES = [...RELEASED_CAPABILITIES, PROBES_REPLICATION];

/** The document of the database, with more rules for `db` and for `pg`. */
export function databaseDocument(db: Rules = {}, pg: Rules = {}): Config {
  const server = declare({ type: 'ocf', agent: 'heartbeat:pgsql', params: {}, promotable: true });
  return ruled({
    pg: { everywhere: true, resources: [server], ...pg },
    db: { with: ['pg'], resources: [declare({ type: 'promote', group: 'pg' })], ...db },
  });
}

export interface DatabaseOptions {
  readonly db?: Rules;
  readonly pg?: Rules;
  /** Absent: `stop`. */
  readonly persistence?: Persistence;
  /** Nodes whose agent reports no probes. */
  readonly released?: readonly string[];
  /** By node. Absent: `up`. */
  readonly links?: Readonly<Record<string, Server['link']>>;
}

interface Server {
  /** To its primary. `stalled`: it is reported as up, but carries nothing. */
  link: 'up' | 'stalled' | 'down';
  /** How long a write takes to arrive here. */
  delayMs: number;
  /** It never confirms the notification of a promotion. */
  isHung: boolean;
  /** Its reports arrive, but the views in the replies do not. */
  missesViews?: boolean;
  /** Its agent refuses to start it. */
  crashed?: ReplicationReport['condition'];
  /** Its probe fails for this reason, while its monitor succeeds. */
  error?: string | undefined;
  /** It detaches although its probe fails, as with a `replicationScript`. */
  detachesUnprobed?: true;
  /** Its probe has only just begun to fail, so its agent reports neither a sample nor the error. */
  hidesError?: boolean;
  /** It starts from an append-only file, which does not record its timeline. */
  isJournaled?: true;
  /** It starts from a snapshot of Redis 6, which does not record it either. */
  isRedis6?: true;
  /** The mark of its last successful probe as the primary, and when it had that position. */
  mark?: { readonly position: number; readonly at: number } | undefined;
  role: Role;
  data: Pick<Sample, 'timeline' | 'parent'> & { readonly position: number };
  follows: string | undefined;
  boots: number;
  run: number;
  takenDown: number;
  prepared: number;
  wasPromoted: boolean;
  view?: RoleView | undefined;
  demotion?: Demotion | undefined;
  downSince?: number | undefined;
  /** The time in which it took writes. */
  healthy?: { readonly since: number; readonly until: number; readonly position: number } | undefined;
  coordinator?: Report['coordinator'];
  /** The group with `promote`, by the configuration of its node. */
  promoter?: string | undefined;
}

export class ClusterWithDatabase extends ClusterWithOperations {
  /** The standbys that the primary reports as synchronous. */
  synchronous: string[] | undefined;
  /** No standby has a score while there is a primary, which gives it this `data-status` of heartbeat:pgsql. */
  unscored: string | undefined;
  /** False: the OCF agents write no scores. */
  writesScores = true;
  readonly #options: DatabaseOptions;
  readonly #servers = new Map<string, Server>();
  readonly #promoted: string[] = [];
  #lostWrites = 0;
  #acknowledged = 0;
  #timelines = 0;

  /** Alice is the primary when this returns. */
  constructor(options: DatabaseOptions = {}) {
    super(databaseDocument(options.db, options.pg));
    this.#options = options;
    for (const [node, agent] of this.agents) {
      agent.reportFields = {
        abilities: options.released?.includes(node) === true ? RELEASED_CAPABILITIES : PROBING_CAPABILITIES,
      };
      this.#servers.set(node, {
        link: options.links?.[node] ?? 'up',
        delayMs: 0,
        isHung: false,
        role: 'stopped',
        data: this.#timelineAfter(undefined),
        follows: undefined,
        boots: 0,
        run: 0,
        takenDown: 0,
        prepared: 0,
        wasPromoted: false,
      });
    }
    this.until(() => this.primary === 'alice');
    this.runSeconds(2);
  }

  server(node: string): Server {
    const server = this.#servers.get(node);
    if (server === undefined) throw new Error(`no node ${node}`);
    return server;
  }

  /** The node that takes writes; '' for none. */
  get primary(): string {
    return [...this.#servers].find(([, { role, demotion }]) => role === 'promoted' && !demotion)?.[0] ?? '';
  }

  status(group = 'db') {
    const status = statusOf(this.state, this.now).groups[group];
    if (status === undefined) throw new Error(`no group ${group}`);
    return status;
  }

  /** The state of the group and its reason: `failed: …`. */
  summary(group = 'db'): string {
    const { state, reason } = this.status(group);
    return reason === undefined ? state : `${state}: ${reason}`;
  }

  /** Who was promoted, in order, and how many acknowledged writes they lacked. */
  get history(): [promoted: string, lostWrites: number] {
    return [this.#promoted.join(' '), this.#lostWrites];
  }

  runSeconds(seconds: number): void {
    this.runLong(seconds * 1_000);
  }

  /** Runs until there have been this many promotions. */
  untilPromotions(count: number): void {
    this.until(() => this.#promoted.length >= count);
    this.round();
  }

  /** @throws unless the condition holds within a few minutes. */
  until(isTrue: () => boolean): void {
    for (let rounds = 0; !isTrue(); rounds += 1) {
      if (rounds === 200)
        throw new Error(`never true: ${isTrue}; db is ${this.summary()}; pg is ${this.summary('pg')}`);
      // the first rounds are short, so that writes are still in flight during a handover
      this.round(rounds < 20 ? 500 : 1_000);
    }
  }

  /** Runs until the operation has ended. */
  finish(id = 'op'): string {
    this.until(() => this.operation(id).state !== 'running');
    return this.outcome(id);
  }

  /** The node loses its power. @param keeps the share of its data that it comes back with. */
  crash(node: string, keeps = this.#persistence === 'crash' ? 1 : 0): void {
    const server = this.server(node);
    const { data } = server;
    this.kill(node);
    Object.assign(server, {
      role: 'stopped',
      data: { ...data, position: Math.floor(data.position * keeps) },
      follows: undefined,
      boots: server.boots + 1,
      run: 0,
      prepared: 0,
      view: undefined,
      demotion: undefined,
      healthy: undefined,
    } satisfies Partial<Server>);
  }

  /** The server crashes and loses its data, while its node keeps running. */
  crashServer(node: string): void {
    Object.assign(this.server(node), { role: 'stopped', follows: undefined, data: this.#timelineAfter(undefined) });
  }

  /** The node crashes, and is back before its lease has expired. */
  crashAndReboot(node: string, keeps?: number): void {
    this.crash(node, keeps);
    this.runSeconds(1);
    this.reboot(node);
  }

  /** The node cannot run this group. */
  refuse(node: string, group: string): void {
    const agent = this.agent(node);
    agent.reportFields = {
      ...agent.reportFields,
      refusals: [{ group, resource: 'pgsql', reason: 'it is not installed' }],
    };
    agent.instances.refusing.add(group);
  }

  /** Changes the replication of bob and carol. */
  standbys(change: Partial<Pick<Server, 'link' | 'delayMs'>>): void {
    for (const node of ['bob', 'carol']) Object.assign(this.server(node), change);
  }

  /** @returns why the move is refused; '' if it has begun, as the operation `op`. */
  move(to: string, risk: { readonly acceptsLoss?: true } = {}): string {
    return this.handle({ type: 'move', group: 'db', to, operation: 'op', ...risk }).refused?.detail ?? '';
  }

  /** Starts a coordinator on a copy of the data from before `happen`. */
  restoreAfter(happen: () => void): void {
    const { durable } = this.state;
    happen();
    this.state = { ...this.state, durable };
    this.restart();
  }

  get #persistence(): Persistence {
    return this.#options.persistence ?? 'stop';
  }

  override round(ms = 100): void {
    const now = this.now + ms;
    const primary = this.#servers.get(this.primary);
    if (primary !== undefined) {
      this.#acknowledged = primary.data.position + ms;
      primary.data = { ...primary.data, position: this.#acknowledged };
      primary.healthy = { since: primary.healthy?.since ?? now, until: now, position: this.#acknowledged };
    }
    for (const server of this.#servers.values()) {
      const source = this.#sourceOf(server);
      server.downSince = source !== undefined || server === primary ? undefined : (server.downSince ?? now);
      if (source === undefined || server.link === 'stalled') continue;
      const inFlight = Math.max(0, server.delayMs - (now - (source.healthy?.until ?? 0)));
      const own = server.data.timeline === source.data.timeline ? server.data.position : 0;
      server.data = { ...source.data, position: Math.max(own, source.data.position - inFlight) };
    }
    super.round(ms);
  }

  #sourceOf({ follows = '', link }: Server): Server | undefined {
    const source = this.#servers.get(follows);
    return link === 'down' || source?.role === 'stopped' ? undefined : source;
  }

  #timelineAfter(data: Server['data'] | undefined): Server['data'] {
    this.#timelines += 1;
    const { timeline = '', position = 0 } = data ?? {};
    return { timeline: `t${this.#timelines}`, position, ...(position > 0 && { parent: { timeline, position } }) };
  }

  override report(node: string, fields: Partial<Report> = {}): Reply {
    // the constructor of the base class reports before the servers exist
    if (fields.groups === undefined) return super.report(node, fields);
    const server = this.server(node);
    const hasInstance = this.#followInstance(node, server);
    this.#followLease(node, server);
    const groups = fields.groups.map((group) => {
      const isUp =
        group.epoch === 0 ? server.role !== 'stopped' : group.group !== server.promoter || server.role === 'promoted';
      const state = group.epoch === 0 && server.crashed !== undefined ? 'failed' : 'starting';
      return group.state === 'running' && !isUp ? ({ ...group, state } as const) : group;
    });
    const roles = hasInstance ? [this.#roleReport(node, server)] : [];
    const { coordinator } = server;
    const reply = super.report(node, { ...fields, groups, roles, ...(coordinator && { coordinator }) });
    if (reply.config !== undefined)
      server.promoter = reply.config.groups.find((one) => promotedBy(one).length > 0)?.name;
    server.coordinator = { generation: reply.generation, instance: reply.instance };
    this.#followView(node, server, reply.roles?.[0]);
    const leases = reply.leases.map((answer) =>
      // a demote is not cancelled once it has begun
      answer.verdict === 'renewed' && (answer.order === 'release' || (server.role === 'promoted' && server.demotion))
        ? { ...answer, order: this.#demote(server) ? ('release' as const) : ('run' as const) }
        : answer,
    );
    return { ...reply, leases };
  }

  /** Starts and stops the server with its group. @returns false if the node has no instance. */
  #followInstance(node: string, server: Server): boolean {
    const { running, takenDown, refusing } = this.agent(node).instances;
    const isWanted = (running.get('pg')?.state ?? 'stopped') !== 'stopped';
    if (server.role !== 'stopped' && (!isWanted || takenDown.length > server.takenDown)) {
      const data = this.#persistence === 'none' ? this.#timelineAfter(undefined) : server.data;
      Object.assign(server, { role: 'stopped', follows: undefined, wasPromoted: false, data });
    } else if (server.role === 'stopped' && isWanted && this.#mayStart(node, server)) {
      if (this.#persistence !== 'crash')
        server.data = {
          ...this.#timelineAfter(server.data),
          ...((server.isJournaled ?? server.isRedis6) && { parent: undefined }),
        };
      for (const other of this.#servers.values())
        if (other.follows === node && other.link === 'up' && this.#persistence !== 'crash') other.data = server.data;
      Object.assign(server, { role: 'unpromoted', run: server.run + 1, wasPromoted: false });
    }
    server.takenDown = takenDown.length;
    return running.has('pg') && !refusing.has('pg');
  }

  #mayStart(node: string, server: Server): boolean {
    return server.view !== undefined && server.crashed === undefined && !this.#isHeld(node, server);
  }

  #isHeld(node: string, { view, wasPromoted }: Server): boolean {
    if (this.#persistence === 'crash' || !this.#probes(node)) return false;
    const isSuperseded = view?.instances.some((one) => one.node !== node && one.role === 'promoted') === true;
    const followers = view?.replication?.followers ?? view?.replication?.followedBy;
    return followers === undefined ? wasPromoted === true && !isSuperseded : followers.length > 0;
  }

  #followLease(node: string, server: Server): void {
    const { promoter: group = '' } = server;
    if (!this.agent(node).groups.has(group)) return;
    const { instances = [], replication } = server.view ?? {};
    const own = instances.find((one) => one.node === node);
    if (server.role === 'unpromoted') server.role = 'promoting';
    else if (server.role === 'promoting' && replication?.refusal !== undefined) {
      server.role = 'unpromoted';
      this.fail(group);
    } else if (server.role === 'promoting' && own?.role === 'promoting') {
      if (instances.some((one) => one !== own && one.role !== 'stopped' && one.prepared < own.since)) return;
      this.#lostWrites += Math.max(0, this.#acknowledged - server.data.position);
      this.#acknowledged = server.data.position;
      this.#promoted.push(node);
      Object.assign(server, {
        role: 'promoted',
        data: this.#timelineAfter(server.data),
        follows: undefined,
        wasPromoted: true,
        demotion: undefined,
        healthy: undefined,
      } satisfies Partial<Server>);
    }
  }

  #followView(node: string, server: Server, view: RoleView | undefined): void {
    if (view === undefined || server.missesViews) return;
    server.view = view;
    if (server.role === 'stopped' || server.role === 'promoted') return;
    const other = (role: Role) => view.instances.find((one) => one.node !== node && one.role === role);
    server.follows = other('promoted')?.node;
    if (!server.isHung) server.prepared = other('promoting')?.since ?? server.prepared;
  }

  /** @returns true if the lease may be released. */
  #demote(server: Server): boolean {
    if (server.role === 'promoted') {
      server.demotion ??= { isPlanned: true, isClean: true, position: server.data.position };
      const { replication } = server.view ?? {};
      const hasTimedOut = this.now - (server.healthy?.until ?? 0) >= CATCH_UP_MS;
      if (replication !== undefined && replication.catchUp !== 'done' && !hasTimedOut) return false;
    }
    if (server.role !== 'stopped') server.role = 'unpromoted';
    return true;
  }

  #probes(node: string): boolean {
    return this.agent(node).reportFields.abilities?.includes(PROBES_REPLICATION) === true;
  }

  #roleReport(node: string, server: Server): RoleReport {
    const { role, prepared, view, boots, run, demotion } = server;
    const seen = view && { life: view.life, version: view.version };
    const isStandby = role !== 'promoted' && view?.instances.some((one) => one.role === 'promoted') === true;
    const value = isStandby && this.unscored !== undefined ? '-INFINITY' : '1';
    const hasScore =
      view?.attributes.some((one) => one.node === node && one.value === value) !== false || role === 'stopped';
    const score = { number: (view?.stored ?? 0) + 1, node, name: 'master-pgsql', value, forever: false };
    const status =
      this.unscored === undefined
        ? []
        : [{ ...score, number: score.number + 1, name: 'pgsql-data-status', value: this.unscored }];
    const report = {
      group: 'pg',
      session: `boot-${boots}`,
      role,
      prepared,
      writes:
        hasScore || !this.writesScores ? [] : [score, ...status].map((write) => ({ ...write, seen: seen ?? null })),
      ...(role === 'promoted' && view && { monitored: view.life }),
    };
    if (!this.#probes(node)) return report;
    const isDetached =
      view?.replication?.detach === true &&
      role !== 'promoted' &&
      (server.error === undefined || server.detachesUnprobed === true);
    return {
      ...report,
      run,
      ...(demotion && { demotion }),
      ...(role === 'stopped' && this.#isHeld(node, server) && { isHeld: true }),
      ...(isDetached && { detached: view.replication?.poll ?? 0 }),
      replication: { ...this.#probe(server), ...(seen && { seen }) },
    };
  }

  #probe(server: Server): ReplicationReport {
    const { role, data, downSince, healthy, crashed, run } = server;
    const isPrimary = role === 'promoted';
    const sample: Sample = {
      ...data,
      link: isPrimary || this.#sourceOf(server) !== undefined ? 'up' : 'down',
      persistence: this.#persistence,
      ...(server.isJournaled && { isAppendOnly: true }),
      ...(data.position === 0 && { isEmpty: true }),
      ...(isPrimary && this.synchronous && { synchronous: this.synchronous }),
    };
    const isReadable = role !== 'stopped' || (run > 0 && this.#persistence !== 'none');
    const forMs = healthy === undefined ? 0 : healthy.until - healthy.since;
    const ageMs = Math.min(forMs, STANDBY_LAG_MS);
    if (server.error === undefined)
      server.mark = healthy && { position: healthy.position - ageMs, at: healthy.until - ageMs };
    const { mark } = server;
    return {
      agoMs: 0,
      ...(server.error === undefined ? isReadable && { sample } : !server.hidesError && { error: server.error }),
      ...(crashed && { condition: crashed }),
      ...(downSince !== undefined && { downMs: this.now - downSince }),
      ...(healthy && {
        health: {
          agoMs: this.now - healthy.until,
          forMs,
          ...(mark && { mark: { position: mark.position, ageMs: healthy.until - mark.at } }),
        },
      }),
    };
  }
}
