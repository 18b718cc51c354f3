/**
 * The groups of this node: made and changed by the configuration that the coordinator sends, bounded by the policy of the node. Also
 * what this node will not do, and why.
 */

import { MAX_GROUPS } from '../../schemas/limits.ts';
import { thingsIn } from '../../schemas/resources/index.ts';
import { truncateReasons } from '../../schemas/wire/conditions.ts';
import type { Copy } from '../../schemas/wire/copies.ts';
import type { NodeConfig } from '../../schemas/wire/reply.ts';
import type { Disk, Found, HeldThings, Lacking, Leftover } from '../../schemas/wire/report.ts';
import type { Examined, Question } from '../../schemas/wire/tasks.ts';
import { type LeaseEnd, leaseEndOf, type NodeFencing, type StrayTolerance } from '../leases/index.ts';
import type { KeptGroup } from '../state/index.ts';
import { type Clock, type Timer, textOf } from '../system/index.ts';
import { Disks } from './disks.ts';
import type { Frozen } from './drbd-thaw.ts';
import { Everywhere } from './everywhere/everywhere.ts';
import { Group } from './group.ts';
import { IdleLooks } from './idle-look.ts';
import { Obstacles } from './obstacles.ts';
import type { GroupPlan } from './plan.ts';
import { Planner } from './planner.ts';
import { LOOK_AGAIN_MS, Refusals, Review } from './refusals.ts';
import { type Moves, Regroup } from './regroup.ts';
import type { GiveUp } from './runner/runner.ts';
import { SavedConfig } from './saved-config.ts';
import type { Planned } from './slot.ts';
import type { Surroundings } from './surroundings.ts';

/** Of what is left of groups, characters: it must fit into one report beside the leases. */
const MAX_LEFTOVER_REASONS = 6_000;

export class Groups {
  readonly #around: Surroundings;
  readonly #groups = new Map<string, Group>();
  readonly refusals: Refusals;
  /** Those without a lease, which are not among the others. */
  readonly everywhere: Everywhere;
  /** By group, whether it may be claimed as far as it is concerned itself, and what of it runs without a lease. */
  readonly #idle = new Map<string, string>();
  /** Groups that no configuration names here any more and that are still being stopped. */
  readonly #leaving = new Set<string>();
  readonly #disks: Disks;
  readonly #idleLooks: IdleLooks;
  readonly #clock: Clock;
  readonly #planner: Planner;
  readonly #obstacles: Obstacles;
  #config: NodeConfig | undefined;
  readonly #saved: SavedConfig;
  /** From `begin` on a new group is looked at as soon as it is known. */
  #begun = false;
  /** The newest that came, and the one that is in force. */
  #newest: NodeConfig | undefined;
  #inForce: NodeConfig | undefined;
  /** Groups that act again by the newest configuration, with the epoch that they have. */
  readonly #resuming = new Map<string, number | undefined>();
  readonly #beginning = Promise.withResolvers<void>();
  /** One configuration at a time, and none before `begin`: it would stop a group whose lease this agent has yet to adopt. */
  #busy: Promise<void> = this.#beginning.promise;
  /** Of a configuration that could not be put in force. */
  #again: Timer | undefined;
  readonly #review: Review;
  readonly #regroup: Regroup;
  readonly #endWatch: () => void;

  constructor(around: Surroundings) {
    this.#around = around;
    const { machine } = around;
    const { clock } = machine;
    this.#clock = clock;
    this.#idleLooks = new IdleLooks(clock);
    this.#disks = new Disks(clock, () => around.onCopies());
    const onNotWritable = (error: unknown) => around.onStateNotWritable(error);
    const policy = machine.policy(onNotWritable);
    this.#saved = new SavedConfig({
      files: machine.files,
      groups: () => this.all().map(({ inUse }) => inUse),
      everywhere: () => this.everywhere.all().map(({ group }) => group.inUse),
      onNotWritable,
    });
    this.#planner = new Planner({
      machine,
      policy,
      needs: around.needs,
      log: around.log,
      config: () => this.#config,
      lifetimeSeconds: (group) => around.lifetimeSeconds(group),
      node: around.node,
      instances: around.instances,
    });
    this.#obstacles = new Obstacles({
      idle: () => this.all().filter((group) => this.#mayHaveToStart(group)),
      missing: () => this.all().flatMap((group) => group.missing),
      ofNode: () => machine.noRoom(),
      watchHost: (changed) => machine.watchHost(changed),
      clock,
      onChange: () => around.onReconsider(),
    });
    this.refusals = new Refusals({
      groups: () => this.all(),
      isInForce: () => this.#inForce !== undefined && this.#inForce === this.#newest,
      epochOf: (group) => around.epochOf(group),
      tolerance: (group) => around.tolerance(group),
      notice: (groups) => policy.notice(groups),
      obstacles: this.#obstacles,
    });
    const { guard, passesThings: passes, othersHave, log } = around;
    this.#regroup = new Regroup({
      guard,
      passes,
      othersHave,
      log,
      clock,
      called: (group) => this.calledByPeople(group),
      groups: () => [...this.all(), ...this.everywhere.all().map(({ group }) => group)],
      config: () => this.#config,
    });
    const { onNews, onBroken } = around;
    const onChange = (name: string) => {
      this.#saved.save();
      around.onChange(name);
    };
    this.everywhere = new Everywhere({
      clock,
      log,
      onNews,
      onChange,
      onBroken,
      run: machine.run,
      idleLooks: this.#idleLooks,
      plan: (groups) => this.#planner.plan(groups),
      underLease: (name) => this.#underLease(name),
      ownership: (name) => this.#regroup.optionsFor(name),
      onGone: () => this.#enqueueAgain(),
      save: (groups) => machine.files.saveEverywhere(groups),
      onStateNotWritable: onNotWritable,
    });
    this.#review = new Review({
      clock,
      log,
      refusals: this.refusals,
      releaseUnits: (named) => machine.releaseUnits(named),
      everywhere: () => this.everywhere.inForce,
      plan: (groups) => this.#planner.plan(groups),
      take: async (declared, plan, config) => {
        const { name } = declared;
        const revision = this.#numberOf(config);
        if (declared.everywhere !== true) this.#take(name, plan, revision);
        else if (this.#underLease(name) === 'nothing') await this.everywhere.take({ declared, plan, revision });
      },
      inTurn: (work) => {
        this.#busy = this.#busy
          .then(work)
          .catch((error: unknown) => log.warn(`refusals could not be reviewed: ${textOf(error)}`));
      },
      isInForce: (config) => config === this.#config,
      onChange: () => around.onReconsider(),
    });
    // an administrator who changes the policy is obeyed at once, also where he narrows it
    this.#endWatch = machine.watchPolicy(() => {
      if (this.#config === undefined) return;
      around.log.info('policy.yaml has changed: read again');
      this.#enqueue(this.#config);
    });
  }

  get(name: string): Group | undefined {
    return this.#groups.get(name);
  }

  all(): Group[] {
    return [...this.#groups.values()];
  }

  /** Of replicated data, of every group that may run here. */
  copies(): Copy[] {
    return this.all().flatMap((group) => group.copies);
  }

  /** Of these, whose writes wait until the coordinator knows of a lost peer. */
  frozen(): Frozen[] {
    return this.all().flatMap((group) => group.frozen);
  }

  /** Of every mount of a group that may run here. */
  get disks(): readonly Disk[] {
    return this.#disks.told;
  }

  /** The group whose data this DRBD resource is, by the configuration. */
  groupOfDrbd(resource: string): string | undefined {
    return this.#config?.groups.find(({ resources }) =>
      resources.some((one) => one.type === 'drbd' && one.resource === resource),
    )?.name;
  }

  /** What people call a group: the name that the node knows is that of its lease. */
  calledByPeople(name: string): string {
    return this.#config?.groups.find((group) => group.name === name)?.label ?? name;
  }

  /** Addresses, without prefix, that belong to groups and not to this node. */
  virtualAddresses(): ReadonlySet<string> {
    const resources = (this.#config?.groups ?? []).flatMap((group) => group.resources);
    return new Set(resources.flatMap((one) => (one.type === 'vip' ? [one.address.split('/')[0] ?? one.address] : [])));
  }

  /** The configuration of an earlier life, before anything is begun. @param kept what ran without a lease. */
  async restore(config: NodeConfig, kept: readonly KeptGroup[] = []): Promise<void> {
    this.#saved.restore(config);
    // what has a lease by now is no longer run without one
    const goesOn = kept.filter(({ group }) => this.#around.epochOf(group.name) === undefined);
    this.#newest = this.#config = config;
    // side by side: leases wait for it
    const planned = this.#planner.plan(config.groups);
    await Promise.all([planned, this.everywhere.restore(goesOn)]);
    await this.#configure(config, planned);
    this.#inForce = config;
  }

  /** A configuration that just came. */
  configure(config: NodeConfig): void {
    this.#newest = config;
    for (const group of [...this.all(), ...this.everywhere.all()]) group.forgetRevision(config.revision);
    this.#enqueue(config);
  }

  /**
   * @param how in order: not before the newest configuration is in force, by which another group may take over what runs. By force: at once.
   */
  stop(name: string, how: 'graceful' | 'forced'): void {
    const epoch = this.#around.epochOf(name);
    const stop = () => this.#groups.get(name)?.down(how);
    if (how === 'forced' || this.#inForce === this.#newest) stop();
    else
      void this.#busy.then(() => {
        if (this.#around.epochOf(name) === epoch) stop();
      });
  }

  /**
   * A group that was only looked at acts again when the newest configuration is in force: an agent that has just started has an older one, by which it
   * would start what another node has by now.
   */
  pause(name: string, paused: boolean): void {
    this.#resuming.delete(name);
    if (paused || this.#inForce === this.#newest) this.#groups.get(name)?.pause(paused);
    else this.#resuming.set(name, this.#around.epochOf(name));
  }

  #resume(): void {
    if (this.#inForce !== this.#newest) return;
    for (const [name, epoch] of this.#resuming)
      if (this.#around.epochOf(name) === epoch) this.#groups.get(name)?.pause(false);
    this.#resuming.clear();
  }

  /** Begins to look at every group: without a lease, what runs is stopped. */
  begin(): void {
    this.#begun = true;
    for (const group of this.#groups.values()) group.begin();
    this.everywhere.begin();
    this.#beginning.resolve();
    void this.#obstacles.look();
  }

  /** The coordinator has answered: what runs here without a lease may be right now, or wrong. */
  heard(): void {
    const { epochOf: heldEpoch, observes } = this.#around;
    for (const group of this.#groups.values())
      if (heldEpoch(group.name) === undefined && observes(group.name)) group.tolerate(this.#tolerance(group.name));
  }

  /** What runs here of the groups that never had an owner, as far as they were looked at. */
  found(): Found[] {
    return (this.#config?.groups ?? []).flatMap(({ name }) => {
      // nothing is known of it before it was planned
      if (!this.refusals.isPlanned(name) || this.#around.epochOf(name) !== undefined) return [];
      if (this.everywhere.has(name) || this.#tolerance(name) !== 'unowned') return [];
      const group = this.#groups.get(name);
      return group === undefined || group.isDown ? [{ group: name, resources: group?.strays ?? [] }] : [];
    });
  }

  dispose(): void {
    this.#endWatch();
    this.#clock.clear(this.#again);
    this.#review.end();
    this.#regroup.dispose();
    this.#disks.dispose();
    this.#obstacles.end();
    for (const group of this.#groups.values()) group.dispose();
    this.everywhere.dispose();
  }

  /** The guard has forgotten the group: nothing of it is held here any more. */
  settled(name: string): void {
    if (this.refusals.settled(name)) this.#around.log.info(`${name}: nothing of it is left here`, { group: name });
    void this.#obstacles.look();
    if (!this.#leaving.delete(name)) return;
    this.#groups.get(name)?.dispose();
    this.#groups.delete(name);
    this.#idle.delete(name);
    this.#saved.save();
    // it may run everywhere now
    if (this.#config?.groups.some((group) => group.name === name) === true) this.#enqueueAgain();
  }

  stuck(name: string, reason: string): void {
    if (this.refusals.stuck(name, reason))
      this.#around.log.warn(`${this.calledByPeople(name)}: not stopped yet: ${reason}`, { group: name });
  }

  /** What has to end the group where this node cannot stop it in order; undefined when the configuration does not name it any more. */
  leaseEnd(name: string): LeaseEnd | undefined {
    const group = this.#config?.groups.find((one) => one.name === name);
    return group === undefined ? undefined : leaseEndOf(group, this.#groups.get(name)?.outside ?? []);
  }

  /** Groups that are verified to be down, and that this node may and can run, with the fencing it has. */
  claimable(fencing: Pick<NodeFencing, 'isEnoughFor'>): Set<string> {
    if (this.#inForce !== this.#newest) return new Set();
    const fences = new Map(this.#config?.groups.map(({ name, fence }) => [name, fence]));
    const ready = this.all().filter(
      (group) =>
        group.isReady(this.#tolerance(group.name)) &&
        fencing.isEnoughFor(fences.get(group.name) ?? 'guard') &&
        !this.#leaving.has(group.name) &&
        this.refusals.of(group.name).length === 0 &&
        // what runs here already needs no start
        (group.strays.length > 0 || this.#obstacles.allows(group.name)),
    );
    return new Set(ready.map((group) => group.name));
  }

  /** What it has of these groups, or may start by a configuration that is on its way into force. */
  things(groups: readonly string[]): HeldThings[] {
    const coming = new Map(this.#newest?.groups.map((group) => [group.name, group.resources]));
    return groups.map((group) => ({
      group,
      things: { ...this.#groups.get(group)?.things, ...thingsIn(coming.get(group) ?? []) },
    }));
  }

  /** What it would start without, of groups that it may have to start. */
  get lacks(): readonly Lacking[] {
    return this.#obstacles.lacks;
  }

  /** Of groups that this node has no lease of. */
  leftovers(hasLease: (group: string) => boolean): Leftover[] {
    const found = this.all().flatMap((group) => (hasLease(group.name) ? [] : (group.leftover() ?? [])));
    return truncateReasons(found, MAX_LEFTOVER_REASONS).slice(0, MAX_GROUPS);
  }

  /** Could this node run these groups of a document that is not in force? What runs is not touched. */
  examine(question: Question, signal: AbortSignal): Promise<Examined> {
    return this.#planner.examine(question, signal);
  }

  #enqueue(config: NodeConfig): void {
    this.#busy = this.#busy
      .then(() => this.#configure(config))
      .then(() => {
        this.#inForce = config;
        this.#resume();
        this.#saved.save();
        this.#around.onReconsider();
        // what is down here may lack other things now
        if (this.#begun) void this.#obstacles.look();
      })
      .catch((error: unknown) => {
        this.#around.log.warn(`the configuration could not be put in force, and is tried again: ${textOf(error)}`);
        this.#clock.clear(this.#again);
        this.#again = this.#clock
          .setTimeout(() => {
            if (config === this.#newest) this.#enqueue(config);
          }, LOOK_AGAIN_MS)
          .unref();
      });
  }

  async #configure(config: NodeConfig, planned?: Promise<Map<string, GroupPlan>>): Promise<void> {
    this.#config = config;
    this.#saved.follow(config);
    // before anything of it can be claimed
    await this.#disks.follow(config);
    const all = await (planned ?? this.#planner.plan(config.groups));
    this.refusals.plan(all);
    const plans = await this.everywhere.follow(config, all, this.#numberOf(config));
    const moves = this.#regroup.moves(plans);
    for (const [name, plan] of plans) {
      this.#leaving.delete(name);
      this.#take(name, plan, this.#numberOf(config), moves);
    }
    for (const group of this.all()) if (!plans.has(group.name)) group.undeclare(moves.leaving.get(group.name));
    this.#regroup.endLater(moves);
    this.#letGo(new Set(plans.keys()));
    this.#clock.clear(this.#again);
    await this.#review.begin(config);
  }

  /** Under which number the coordinator knows it; 0 when a later one has come, which restored data may call by the same. */
  #numberOf(config: NodeConfig): number {
    return config === this.#newest ? config.revision : 0;
  }

  #take(name: string, { planned, refusals }: GroupPlan, revision: number, moves?: Moves): void {
    const group = this.#groups.get(name);
    if (refusals.length > 0) {
      // the coordinator keeps it away by the refusal; what runs is stopped in order and given back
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
    return this.#config?.groups.find((group) => group.name === name)?.startsDeferred === true;
  }

  /** Groups that left the configuration: one that is held waits for the coordinator's order, any other is stopped and then forgotten. */
  #letGo(named: ReadonlySet<string>): void {
    for (const [name, group] of this.#groups) {
      if (named.has(name)) continue;
      this.#leaving.add(name);
      // what somebody else runs here stays his
      if (this.#around.epochOf(name) === undefined) group.down(group.spares ? 'graceful' : 'forced');
    }
  }

  #add(name: string, planned: readonly Planned[], revision: number): void {
    const { log, guard, onNews, onDown, onChange, onStuck, onOnlyStops, onCopies, onBroken } = this.#around;
    const group = new Group(
      {
        name,
        tolerance: this.#tolerance(name),
        startsDeferred: this.#defersStarts(name),
        ...this.#regroup.optionsFor(name),
        guard,
        clock: this.#clock,
        run: this.#around.machine.run,
        idleLooks: this.#idleLooks,
        log,
        onNews: (news) => onNews(name, news),
        onDown: (failure) => onDown(name, this.#judged(name, failure)),
        onStuck: (reason) => {
          this.stuck(name, reason);
          onStuck(name);
        },
        onOnlyStops: () => onOnlyStops(name),
        onChange: () => {
          this.#saved.save();
          onChange(name);
          this.#onIdle(name);
          this.#obstacles.onRunning();
        },
        onCopies,
        onBroken,
        record: (key) => this.#saved.record(name, key),
      },
      planned,
      revision,
    );
    this.#groups.set(name, group);
    if (this.#begun) group.begin();
  }

  /** Down here, and fit to be started as far as the node's policy is concerned. */
  #mayHaveToStart({ name, isDown, strays }: Group): boolean {
    return isDown && strays.length === 0 && !this.#leaving.has(name) && this.refusals.of(name).length === 0;
  }

  /** What is given back over an obstacle again and again has failed. */
  #judged(group: string, failure: GiveUp | undefined): GiveUp | undefined {
    if (failure?.obstacle !== true) return failure;
    const { resource, reason, obstacle: _none, ...rest } = failure;
    return this.#obstacles.met({ group, resource, reason }) ? failure : { ...rest, resource, reason };
  }

  /** What a group without a lease is found to be bears upon whether it may be claimed. */
  #onIdle(name: string): void {
    const group = this.#groups.get(name);
    if (group === undefined || this.#around.epochOf(name) !== undefined) return;
    const idle = `${group.isDown} ${group.strays.join()}`;
    if (this.#idle.get(name) === idle) return;
    this.#idle.set(name, idle);
    void this.#obstacles.look();
    this.#around.onReconsider();
  }

  #tolerance(name: string): StrayTolerance | undefined {
    return this.everywhere.mustBeDown(name) ? undefined : this.#around.tolerance(name);
  }

  #underLease(name: string): 'nothing' | 'down' | 'something' {
    const group = this.#groups.get(name);
    if (group === undefined) return 'nothing';
    return group.isDown && group.strays.length === 0 && this.#around.epochOf(name) === undefined ? 'down' : 'something';
  }

  /** What a group had to wait for is over. */
  #enqueueAgain(): void {
    if (this.#newest !== undefined) this.#enqueue(this.#newest);
  }
}
