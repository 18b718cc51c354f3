/**
 * The groups of this node, created and updated from the coordinator's configuration within the limits of the node's
 * policy. Also the groups that this node refuses, and why.
 */

import type { LeaseTiming } from '../../schemas/lease-timing.ts';
import { MAX_GROUPS } from '../../schemas/limits.ts';
import { exclusiveKeysIn } from '../../schemas/resources/index.ts';
import { truncateReasons } from '../../schemas/wire/conditions.ts';
import type { DrbdReplica } from '../../schemas/wire/replicas.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { Disk, Found, HeldKeys, MissingResources, OrphanReport } from '../../schemas/wire/report.ts';
import type { PreflightRequest, PreflightResult } from '../../schemas/wire/tasks.ts';
import { type LeaseEnd, leaseEndOf, type NodeFencing, type OrphanTolerance } from '../leases/index.ts';
import type { KeptGroup } from '../state/index.ts';
import type { Clock } from '../system/index.ts';
import { Blockers } from './blockers.ts';
import { ConfigQueue } from './config-queue.ts';
import type { GroupsDeps } from './deps.ts';
import { Disks } from './disks.ts';
import type { Frozen } from './drbd-thaw.ts';
import { Everywhere } from './everywhere/everywhere.ts';
import { Group } from './group.ts';
import { IdleProbes } from './idle-probe.ts';
import type { GroupPlan } from './plan.ts';
import { Planner } from './planner.ts';
import { Refusals } from './refusals.ts';
import { type Moves, Regroup } from './regroup.ts';
import { Review } from './review.ts';
import type { GiveUp } from './runner/runner.ts';
import { SavedConfig } from './saved-config.ts';
import type { Planned } from './slots.ts';

/** Total characters of the reasons for orphans, which must fit into one report beside the leases. */
const MAX_ORPHAN_REASONS = 6_000;

export class Groups {
  readonly #deps: GroupsDeps;
  readonly #groups = new Map<string, Group>();
  readonly refusals: Refusals;
  /** The groups that need no lease. They are not in `#groups`. */
  readonly everywhere: Everywhere;
  /** By group without a lease: whether it is down, and its orphans. Kept to detect changes. */
  readonly #idle = new Map<string, string>();
  /** Groups that no configuration names here any more and that are still being stopped. */
  readonly #leaving = new Set<string>();
  readonly #disks: Disks;
  readonly #idleProbes: IdleProbes;
  readonly #clock: Clock;
  readonly #planner: Planner;
  readonly #blockers: Blockers;
  #config: NodeConfig | undefined;
  /** The groups of `#config`, by name. */
  #declared: ReadonlyMap<string, NodeGroup> = new Map();
  readonly #saved: SavedConfig;
  /** After `begin`, a new group is probed as soon as it is added. */
  #begun = false;
  readonly #queue: ConfigQueue;
  /** Groups that resume once the newest configuration is in force, with their epochs. */
  readonly #resuming = new Map<string, number | undefined>();
  readonly #review: Review;
  readonly #regroup: Regroup;
  readonly #endWatch: () => void;

  constructor(deps: GroupsDeps) {
    this.#deps = deps;
    const { machine, log, onEvent, onBroken } = deps;
    const { clock } = machine;
    this.#clock = clock;
    this.#queue = new ConfigQueue({
      clock,
      log,
      apply: (config) => this.#configure(config),
      onInForce: () => this.#onInForce(),
    });
    this.#idleProbes = new IdleProbes(clock);
    this.#disks = new Disks(clock, () => deps.onStorageChange());
    const onNotWritable = (error: unknown) => deps.onStateNotWritable(error);
    const policy = machine.policy(onNotWritable);
    this.#saved = new SavedConfig({
      files: machine.files,
      groups: () => this.all().map(({ inUse }) => inUse),
      everywhere: () => this.everywhere.all().map(({ group }) => group.inUse),
      onNotWritable,
    });
    this.#planner = new Planner({ ...deps, policy, config: () => this.#config });
    this.#blockers = new Blockers({
      idle: () => this.all().filter((group) => this.#mayHaveToStart(group)),
      missing: () => this.all().flatMap((group) => group.missing),
      ofNode: () => machine.nodeBlocker(),
      watchHost: (changed) => machine.watchHost(changed),
      clock,
      onChange: () => deps.onReconsider(),
    });
    this.refusals = new Refusals({
      ...deps,
      groups: () => this.all(),
      isInForce: () => this.#queue.inForce !== undefined && this.#queue.isUpToDate,
      notice: (groups) => policy.notice(groups),
      blockers: this.#blockers,
    });
    this.#review = new Review({
      machine,
      log,
      queue: this.#queue,
      planner: this.#planner,
      refusals: this.refusals,
      config: () => this.#config,
      everywhere: () => this.everywhere.inForce,
      replan: (group, plan, config) => this.#replan(group, plan, this.#revisionOf(config)),
      onChange: () => deps.onReconsider(),
    });
    this.#regroup = new Regroup({
      ...deps,
      clock,
      labelOf: (group) => this.labelOf(group),
      groups: () => [...this.all(), ...this.everywhere.all().map(({ group }) => group)],
      config: () => this.#config,
    });
    this.everywhere = new Everywhere({
      clock,
      log,
      onEvent,
      onChange: (name) => {
        this.#saved.save();
        deps.onChange(name);
      },
      onBroken,
      run: machine.run,
      idleProbes: this.#idleProbes,
      plan: (groups) => this.#planner.plan(groups),
      underLease: (name) => this.#underLease(name),
      ownership: (name) => this.#regroup.optionsFor(name),
      onGone: () => this.#queue.reapply(),
      save: (groups) => machine.files.saveEverywhere(groups),
      onStateNotWritable: onNotWritable,
    });
    // a policy change takes effect at once, even if it forbids a running group
    this.#endWatch = machine.watchPolicy(() => {
      if (this.#config === undefined) return;
      deps.log.info('policy.yaml has changed: reloading');
      this.#queue.reapply();
    });
  }

  get(name: string): Group | undefined {
    return this.#groups.get(name);
  }

  all(): Group[] {
    return [...this.#groups.values()];
  }

  get configured(): readonly NodeGroup[] {
    return this.#config?.groups ?? [];
  }

  /** The processor time that a restarted agent needs to plan them. */
  get planningMs(): number {
    return this.#planner.costMs;
  }

  /** The replicas of every group that may run here. */
  replicas(): DrbdReplica[] {
    return this.all().flatMap((group) => group.replicas);
  }

  /** Replicas whose writes are frozen until the coordinator knows of a lost peer. */
  frozen(): Frozen[] {
    return this.all().flatMap((group) => group.frozen);
  }

  /** The disks behind the mounts of every group that may run here. */
  get disks(): readonly Disk[] {
    return this.#disks.current;
  }

  /** The configured group that contains this DRBD resource. */
  groupOfDrbd(resource: string): string | undefined {
    return this.#config?.groups.find(({ resources }) =>
      resources.some((one) => one.type === 'drbd' && one.resource === resource),
    )?.name;
  }

  /** A group's display name. Internally the node uses the name of the group's lease. */
  labelOf(name: string): string {
    return this.#declared.get(name)?.label ?? name;
  }

  /** Addresses, without prefix, that belong to groups and not to this node. */
  virtualAddresses(): ReadonlySet<string> {
    const resources = this.configured.flatMap((group) => group.resources);
    return new Set(resources.flatMap((one) => (one.type === 'vip' ? [one.address.split('/')[0] ?? one.address] : [])));
  }

  /** Restores the previous agent's configuration, before `begin`. @param kept its everywhere groups. */
  async restore(config: NodeConfig, kept: readonly KeptGroup[] = []): Promise<void> {
    this.#saved.restore(config);
    // a group that has a lease by now no longer runs without one
    const stillEverywhere = kept.filter(({ group }) => this.#deps.epochOf(group.name) === undefined);
    this.#queue.newest = config;
    this.#setConfig(config);
    // concurrently, because the leases wait for this
    const planned = this.#planner.plan(config.groups);
    await Promise.all([planned, this.everywhere.restore(stillEverywhere)]);
    await this.#configure(config, planned);
    this.#queue.inForce = config;
  }

  /** Applies a configuration that has just arrived. */
  configure(config: NodeConfig): void {
    this.#queue.newest = config;
    for (const group of [...this.all(), ...this.everywhere.all().map(({ group }) => group)])
      group.forgetRevision(config.revision);
    this.#queue.enqueue(config);
  }

  /** Sets the timing of the saved configuration. No group is planned again. */
  saveTiming(timing: LeaseTiming): void {
    this.#saved.retime(timing);
  }

  /** A graceful stop waits for the newest configuration, which may move a running resource to another group. */
  stop(name: string, how: 'graceful' | 'forced'): void {
    const epoch = this.#deps.epochOf(name);
    const stop = () => this.#groups.get(name)?.down(how);
    if (how === 'forced' || this.#queue.isUpToDate) stop();
    else
      void this.#queue.drained.then(() => {
        if (this.#deps.epochOf(name) === epoch) stop();
      });
  }

  /**
   * A group resumes only when the newest configuration is in force. An agent that has just started has an older one,
   * under which it could start a resource that another node has by now.
   */
  pause(name: string, paused: boolean): void {
    this.#resuming.delete(name);
    if (paused || this.#queue.isUpToDate) this.#groups.get(name)?.pause(paused);
    else this.#resuming.set(name, this.#deps.epochOf(name));
  }

  #onInForce(): void {
    this.#resume();
    this.#saved.save();
    this.#deps.onReconsider();
    // idle groups may have other blockers now
    if (this.#begun) void this.#blockers.poll();
  }

  #resume(): void {
    if (!this.#queue.isUpToDate) return;
    for (const [name, epoch] of this.#resuming)
      if (this.#deps.epochOf(name) === epoch) this.#groups.get(name)?.pause(false);
    this.#resuming.clear();
  }

  /** Starts probing every group. Resources that run without a lease are stopped. */
  begin(): void {
    this.#begun = true;
    for (const group of this.#groups.values()) group.begin();
    this.everywhere.begin();
    this.#queue.begin();
    void this.#blockers.poll();
  }

  /** Reconsiders after each reply from the coordinator whether orphans are tolerated. */
  onReply(): void {
    const { epochOf, observes } = this.#deps;
    for (const group of this.#groups.values())
      if (epochOf(group.name) === undefined && observes(group.name)) group.tolerate(this.#tolerance(group.name));
  }

  /** The running resources of each probed group that never had an owner. */
  found(): Found[] {
    return this.configured.flatMap(({ name }) => {
      // nothing is known about a group until it is planned
      if (!this.refusals.isPlanned(name) || this.#deps.epochOf(name) !== undefined) return [];
      if (this.everywhere.has(name) || this.#tolerance(name) !== 'unowned') return [];
      const group = this.#groups.get(name);
      return group === undefined || group.isDown ? [{ group: name, resources: group?.orphans ?? [] }] : [];
    });
  }

  dispose(): void {
    this.#endWatch();
    this.#queue.cancelRetry();
    this.#review.cancel();
    this.#regroup.dispose();
    this.#disks.dispose();
    this.#blockers.end();
    for (const group of this.#groups.values()) group.dispose();
    this.everywhere.dispose();
  }

  /** The guard has forgotten the group: nothing of it is held here any more. */
  settled(name: string): void {
    if (this.refusals.settled(name)) this.#deps.log.info(`${name}: fully stopped on this node`, { group: name });
    void this.#blockers.poll();
    if (!this.#leaving.delete(name)) return;
    this.#groups.get(name)?.dispose();
    this.#groups.delete(name);
    this.#idle.delete(name);
    this.#saved.save();
    // the group may have become an everywhere group
    if (this.#declared.has(name)) this.#queue.reapply();
  }

  stuck(name: string, reason: string): void {
    if (this.refusals.stuck(name, reason))
      this.#deps.log.warn(`${this.labelOf(name)}: not stopped yet: ${reason}`, { group: name });
  }

  /** How the group is ended if this node cannot stop it gracefully; undefined if it is no longer configured. */
  leaseEnd(name: string): LeaseEnd | undefined {
    const group = this.#declared.get(name);
    return group === undefined ? undefined : leaseEndOf(group, this.#groups.get(name)?.outside ?? []);
  }

  /** Groups that are verified to be down, and that this node may and can run, with the fencing it has. */
  claimable(fencing: Pick<NodeFencing, 'isEnoughFor'>): Set<string> {
    if (!this.#queue.isUpToDate) return new Set();
    const fences = new Map(
      this.#config?.groups.map(({ name, fence, powerFenced }) => [name, powerFenced ? 'guard' : fence]),
    );
    const ready = this.all().filter(
      (group) =>
        group.isReady(this.#tolerance(group.name)) &&
        fencing.isEnoughFor(fences.get(group.name) ?? 'guard') &&
        !this.#leaving.has(group.name) &&
        this.refusals.of(group.name).length === 0 &&
        // a group that already runs here needs no start
        (group.orphans.length > 0 || this.#blockers.allows(group.name)),
    );
    return new Set(ready.map((group) => group.name));
  }

  /** The exclusive keys that these groups have here, or may take under a configuration that is being applied. */
  heldKeys(groups: readonly string[]): HeldKeys[] {
    const coming = new Map(this.#queue.newest?.groups.map((group) => [group.name, group.resources]));
    return groups.map((group) => ({
      group,
      things: { ...this.#groups.get(group)?.exclusiveKeys, ...exclusiveKeysIn(coming.get(group) ?? []) },
    }));
  }

  /** The optional resources that could not start here, for each group that this node may have to start. */
  get missingResources(): readonly MissingResources[] {
    return this.#blockers.blockedOptional;
  }

  /** The orphans of groups for which this node has no lease. */
  orphanReports(hasLease: (group: string) => boolean): OrphanReport[] {
    const found = this.all().flatMap((group) => (hasLease(group.name) ? [] : (group.orphanReport() ?? [])));
    return truncateReasons(found, MAX_ORPHAN_REASONS).slice(0, MAX_GROUPS);
  }

  /** Checks whether this node could run the groups of a document that is not in force. Changes nothing. */
  preflight(request: PreflightRequest, signal: AbortSignal): Promise<PreflightResult> {
    return this.#planner.preflight(request, signal);
  }

  #setConfig(config: NodeConfig): void {
    this.#config = config;
    this.#declared = new Map(config.groups.map((group) => [group.name, group]));
  }

  async #configure(config: NodeConfig, planned?: Promise<Map<string, GroupPlan>>): Promise<void> {
    this.#setConfig(config);
    this.#saved.follow(config);
    // disks must be known before a group can be claimed
    await this.#disks.follow(config);
    const all = await (planned ?? this.#planner.plan(config.groups));
    this.refusals.plan(all);
    const plans = await this.everywhere.follow(config, all, this.#revisionOf(config));
    const moves = this.#regroup.moves(plans);
    for (const [name, plan] of plans) {
      this.#leaving.delete(name);
      this.#applyPlan(name, plan, this.#revisionOf(config), moves);
    }
    for (const group of this.all()) if (!plans.has(group.name)) group.undeclare(moves.leaving.get(group.name));
    this.#regroup.endLater(moves);
    this.#dropRemoved(new Set(plans.keys()));
    this.#queue.cancelRetry();
    await this.#review.schedule(config);
  }

  async #replan(declared: NodeGroup, plan: GroupPlan, revision: number): Promise<void> {
    this.refusals.replan(declared.name, plan.refusals);
    if (declared.everywhere !== true) this.#applyPlan(declared.name, plan, revision);
    else if (this.#underLease(declared.name) === 'nothing') await this.everywhere.take({ declared, plan, revision });
  }

  /** The revision to report. 0 once a newer configuration has arrived: after a restore it may reuse the number. */
  #revisionOf(config: NodeConfig): number {
    return config === this.#queue.newest ? config.revision : 0;
  }

  #applyPlan(name: string, { planned, refusals }: GroupPlan, revision: number, moves?: Moves): void {
    const group = this.#groups.get(name);
    if (refusals.length > 0) {
      // the refusal keeps the group off this node; if it runs here, it is stopped gracefully and released
      group?.down('graceful');
      if (group === undefined && planned.length > 0) this.#add(name, planned, revision);
    } else if (group === undefined) this.#add(name, planned, revision);
    else
      group.declare(planned, revision, {
        leaving: moves?.leaving.get(name),
        inherited: moves?.inherited.get(name),
        startsDeferred: this.#defersStarts(name),
      });
  }

  #defersStarts(name: string): boolean {
    return this.#declared.get(name)?.startsDeferred === true;
  }

  /** Handles removed groups: a leased group waits for the coordinator's order, any other is stopped and forgotten. */
  #dropRemoved(named: ReadonlySet<string>): void {
    for (const [name, group] of this.#groups) {
      if (named.has(name)) continue;
      this.#leaving.add(name);
      // tolerated orphans keep running
      if (this.#deps.epochOf(name) === undefined) group.down(group.toleratesOrphans ? 'graceful' : 'forced');
    }
  }

  #add(name: string, planned: readonly Planned[], revision: number): void {
    const { log, guard, onEvent, onDown, onChange, onStuck, onOnlyStops, onStorageChange, onBroken } = this.#deps;
    const group = new Group(
      {
        name,
        tolerance: this.#tolerance(name),
        startsDeferred: this.#defersStarts(name),
        ...this.#regroup.optionsFor(name),
        guard,
        clock: this.#clock,
        run: this.#deps.machine.run,
        idleProbes: this.#idleProbes,
        log,
        onEvent: (event) => onEvent(name, event),
        onDown: (failure) => onDown(name, this.#limitBlockedReleases(name, failure)),
        onStuck: (reason) => {
          this.stuck(name, reason);
          onStuck(name);
        },
        onOnlyStops: () => onOnlyStops(name),
        onChange: () => {
          this.#saved.save();
          onChange(name);
          this.#onIdle(name);
          this.#blockers.onRunning();
        },
        onStorageChange,
        onBroken,
        record: (key) => this.#saved.record(name, key),
      },
      planned,
      revision,
    );
    this.#groups.set(name, group);
    if (this.#begun) group.begin();
  }

  /** True if the group is down here and the node does not refuse it. */
  #mayHaveToStart({ name, isDown, orphans }: Group): boolean {
    return isDown && orphans.length === 0 && !this.#leaving.has(name) && this.refusals.of(name).length === 0;
  }

  /** Too many releases because of a blocker count as a failure. */
  #limitBlockedReleases(group: string, failure: GiveUp | undefined): GiveUp | undefined {
    if (failure?.obstacle !== true) return failure;
    const { resource, reason, obstacle: _none, ...rest } = failure;
    return this.#blockers.met({ group, resource, reason }) ? failure : { ...rest, resource, reason };
  }

  /** The probed state of a group without a lease affects whether it may be claimed. */
  #onIdle(name: string): void {
    const group = this.#groups.get(name);
    if (group === undefined || this.#deps.epochOf(name) !== undefined) return;
    const idle = `${group.isDown} ${group.orphans.join()}`;
    if (this.#idle.get(name) === idle) return;
    this.#idle.set(name, idle);
    void this.#blockers.poll();
    this.#deps.onReconsider(name);
  }

  #tolerance(name: string): OrphanTolerance | undefined {
    return this.everywhere.mustBeDown(name) ? undefined : this.#deps.tolerance(name);
  }

  #underLease(name: string): 'nothing' | 'down' | 'something' {
    const group = this.#groups.get(name);
    if (group === undefined) return 'nothing';
    return group.isDown && group.orphans.length === 0 && this.#deps.epochOf(name) === undefined ? 'down' : 'something';
  }
}
