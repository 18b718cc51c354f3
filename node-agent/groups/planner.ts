/** Plans a configuration's groups and runs preflights, against the node's policy and capabilities. */
import { promotedBy } from '../../schemas/document/promotion.ts';
import type { ResourceDeclaration } from '../../schemas/resources/index.ts';
import type { NodeConfig, NodeGroup } from '../../schemas/wire/reply.ts';
import type { PreflightRequest, PreflightResult } from '../../schemas/wire/tasks.ts';
import { follow as followCondition, probeOnce } from '../conditions/index.ts';
import { groupEnvironment, providersOf } from '../resources/index.ts';
import type { GroupsDeps } from './deps.ts';
import type { PlannedCheck } from './health-check.ts';
import type { GroupContext, GroupMachine } from './machine.ts';
import { type GroupPlan, isSourceIn, mayBeProvided, planGroup } from './plan.ts';
import { PlanningCost } from './planning-cost.ts';
import { type PreflightDeps, runPreflight } from './preflight.ts';

/** The group name under which a preflight reads OCF metadata. No real group can have this name. */
const PREFLIGHT_GROUP = '.examined';

export interface PlannerOptions
  extends Pick<GroupsDeps, 'machine' | 'needs' | 'log' | 'lifetimeSeconds' | 'epochOf' | 'node' | 'instances'> {
  readonly policy: ReturnType<GroupMachine['policy']>;
  /** The current configuration. */
  readonly config: () => NodeConfig | undefined;
}

export class Planner {
  readonly #options: PlannerOptions;
  readonly #cost: PlanningCost;
  #costMs = 0;

  constructor(options: PlannerOptions) {
    this.#options = options;
    this.#cost = new PlanningCost(options.machine);
  }

  /** The processor time that a restarted agent needs to plan the current configuration. */
  get costMs(): number {
    return this.#costMs;
  }

  /** Reloads the policy first. */
  async plan(groups: readonly NodeGroup[]): Promise<Map<string, GroupPlan>> {
    const plans = new Map<string, GroupPlan>();
    const { machine, policy: keeper, log, needs } = this.#options;
    const { cgroups, probes, clock } = machine;
    const deps = { ...probes, clock, log, script: async (name: string) => keeper.script(name) };
    const { policy, problem } = await keeper.load(this.#groups());
    const config = this.#options.config();
    if (config !== undefined) needs.follow(config, policy ?? problem ?? 'the policy of this node cannot be read');
    for (const declared of groups) {
      const context = this.#contextOf(declared.name, declared.everywhere);
      const create = (one: ResourceDeclaration) => this.#cost.measure(one, () => machine.create(one, context));
      const environment = () => groupEnvironment(context.scripts);
      const follow: PlannedCheck['follow'] = (check, onVerdict, onProbe) =>
        followCondition(check, { ...deps, environment }, onVerdict, onProbe);
      plans.set(declared.name, await planGroup(declared, policy, problem, { cgroups, create, follow }));
    }
    this.#costMs = this.#cost.totalMs(this.#groups());
    return plans;
  }

  /** Checks whether this node could run the groups of a document that is not in force. Changes nothing. */
  preflight(request: PreflightRequest, signal: AbortSignal): Promise<PreflightResult> {
    const { machine } = this.#options;
    const inForce = this.#groups();
    const others = inForce.filter((group) => request.groups.every(({ name }) => name !== group.name));
    const create: PreflightDeps['create'] = (declared, group) =>
      machine.create(declared, {
        ...this.#contextOf(PREFLIGHT_GROUP, group.everywhere),
        isSource: (address) => isSourceIn(group, address),
        mayBeProvided: (id) => mayBeProvided([...others, ...request.groups], group.name, id),
        providersOf: (id) => providersOf([...others, ...request.groups], group.name, id),
        isPreflight: true,
      });
    const alternatives: PreflightDeps['alternatives'] = (declared) => machine.alternatives(declared);
    const deps = { ...machine.probes, clock: machine.clock, log: this.#options.log };
    const probe: PreflightDeps['probe'] = (need, policy, limit) =>
      probeOnce(need, { ...deps, script: async (name) => policy.script(name) }, limit);
    const policy = (groups: readonly NodeGroup[]) => this.#options.policy.load(groups);
    return runPreflight(request, { inForce, policy, create, alternatives, probe }, signal);
  }

  #groups(): readonly NodeGroup[] {
    return this.#options.config()?.groups ?? [];
  }

  #contextOf(group: string, everywhere = false): GroupContext {
    const { lifetimeSeconds, epochOf, policy, node, instances } = this.#options;
    const groups = () => this.#groups();
    const declared = () => groups().find(({ name }) => name === group);
    const label = () => declared()?.label ?? group;
    const promoter = () => groups().find((one) => promotedBy(one).includes(label()));
    const promotion = instances && {
      instances,
      nameOf: (called: string) => groups().find((one) => (one.label ?? one.name) === called)?.name ?? called,
      hasPromoter: () => promoter() !== undefined,
    };
    return {
      group,
      everywhere,
      ...(promotion === undefined ? {} : { promotion }),
      isSource: (address) => isSourceIn(declared(), address),
      mayBeProvided: (id) => mayBeProvided(groups(), group, id),
      providersOf: (id) => providersOf(groups(), group, id),
      lifetimeSeconds: () => lifetimeSeconds(group),
      scripts: {
        find: (name) => policy.script(name),
        node,
        group: label,
        epoch: () => epochOf(promoter()?.name ?? group),
      },
    };
  }
}
