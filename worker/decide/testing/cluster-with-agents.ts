/** For tests of many steps: a cluster whose agents claim, renew and release by themselves. */
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { RESTARTS, RUNS_EVERYWHERE, TRANSFERS_RESOURCES } from '../../../schemas/wire/capabilities.ts';
import type { Observation, Reply } from '../../../schemas/wire/reply.ts';
import type { GroupReport, Release, Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { config, TAKEOVER_MS, TestCluster } from './cluster.ts';
import { Instances } from './instances.ts';

type Rules = Partial<Omit<GroupConfig, 'name'>>;

/** alice, bob and carol, and groups with these rules. `on` defaults to all three. */
export function ruled(groups: Record<string, Rules>, labels: Config['labels'] = {}): Config {
  const plain = config(Object.fromEntries(Object.keys(groups).map((name) => [name, ['alice', 'bob', 'carol']])));
  const entries = Object.entries(plain.groups).map(([name, group]) => [name, { ...group, ...groups[name] }] as const);
  return { ...plain, labels, groups: Object.fromEntries(entries) };
}

type Failure = NonNullable<Release['failure']>;

interface Agent {
  alive: boolean;
  incarnation: number;
  /** The groups that it has, as it reports them. */
  readonly groups: Map<string, { readonly epoch: number; state: GroupReport['state'] }>;
  releases: Release[];
  observed: readonly Observation[];
  /** More fields for each of its reports. */
  reportFields: Partial<Report>;
  /** More fields for its reports on a group. */
  readonly groupReports: Map<string, Partial<GroupReport>>;
  /** Groups that it runs without a lease, if it can. */
  readonly instances: Instances;
  /** The coordinator instance that last replied, and the configuration received from it. */
  seenInstance: string;
  revision: number;
  /** O6: for how much longer a group is paused. */
  readonly pausedMs: Map<string, number>;
}

const ROUND_MS = 100;

/** Enough for changes that wait for no lease. */
export const SOON_MS = 2_000;
/** Enough for the takeover of all groups of a lost node. */
export const TAKEOVERS_MS: number = TAKEOVER_MS + 4_000;

export class ClusterWithAgents extends TestCluster {
  readonly agents: ReadonlyMap<string, Agent>;
  /** `group/node` whose start fails there. */
  readonly failingStarts = new Set<string>();
  /** `group/node`: why it fails there, where that matters. */
  readonly failures = new Map<string, Failure>();
  /** Groups whose stop never ends. */
  readonly hangingStops = new Set<string>();
  /** Starts and stops, in order: `+db alice`, `-db alice`. */
  readonly log: string[] = [];

  constructor(wanted: Config) {
    super(wanted);
    const agent = (): Agent => ({
      alive: true,
      incarnation: 1,
      groups: new Map(),
      releases: [],
      observed: [],
      reportFields: {},
      groupReports: new Map(),
      pausedMs: new Map(),
      instances: new Instances(),
      seenInstance: '',
      revision: 0,
    });
    this.agents = new Map(wanted.nodes.map((node) => [node, agent()]));
  }

  agent(node: string): Agent {
    const agent = this.agents.get(node);
    if (agent === undefined) throw new Error(`no node ${node}`);
    return agent;
  }

  /** Time passes, and every living node reports once. */
  round(ms = ROUND_MS): void {
    this.now += ms;
    for (const [node, agent] of this.agents) if (agent.alive) this.#report(node, agent);
    this.handle({ type: 'tick' });
  }

  /** Runs rounds for this long. */
  runFor(ms: number): void {
    for (const until = this.now + ms; this.now < until;) this.round();
  }

  #report(node: string, agent: Agent): void {
    const leases = [...agent.groups].map(([group, { epoch }]) => {
      const forMs = agent.pausedMs.get(group);
      return { group, epoch, ...(forMs === undefined ? {} : { rest: { forMs, isKept: true } }) };
    });
    const groups = [...agent.groups].map(
      ([group, { epoch, state }]): GroupReport => ({
        group,
        epoch,
        state,
        forMs: 0,
        resources: [],
        ...agent.groupReports.get(group),
      }),
    );
    groups.push(...agent.instances.reports.map((one) => ({ ...one, ...agent.groupReports.get(one.group) })));
    const claims = agent.observed
      .filter((seen) => seen.claim !== 'never' && !agent.groups.has(seen.group))
      .map(({ group, renewal }) => ({ group, renewal, seenForMs: TAKEOVER_MS }));
    const releases = agent.releases;
    agent.releases = [];
    const incarnation = `${node}-${agent.incarnation}`;
    const report = { incarnation, leases, groups, claims, releases, ...agent.reportFields };
    const isAble = report.abilities?.includes(RUNS_EVERYWHERE) === true;
    const epochs = agent.seenInstance === this.state.volatile.instance ? undefined : {};
    const reply = this.report(node, isAble ? { epochs, revision: agent.revision, ...report } : report);
    if (isAble) {
      agent.seenInstance = reply.problem === undefined && reply.tellEpochs !== true ? reply.instance : '';
      agent.revision = reply.config?.revision ?? agent.revision;
      agent.instances.obey(reply);
    }
    this.#obey(node, agent, reply);
  }

  #obey(node: string, agent: Agent, reply: Reply): void {
    agent.observed = reply.observed;
    for (const answer of reply.leases) {
      if (answer.verdict === 'renewed' && answer.pausedMs !== undefined)
        agent.pausedMs.set(answer.group, answer.pausedMs);
      else agent.pausedMs.delete(answer.group);
      if (answer.verdict === 'refused' || answer.order !== 'release' || this.hangingStops.has(answer.group)) continue;
      this.#down(node, agent, answer.group, { group: answer.group, epoch: answer.epoch });
    }
    for (const { group, epoch } of reply.grants) {
      agent.groups.set(group, { epoch, state: 'running' });
      if (!this.failingStarts.has(`${group}/${node}`)) this.log.push(`+${group} ${node}`);
      else {
        const failure = this.#failure(group, node, 'it does not start');
        agent.groups.delete(group);
        agent.releases.push({ group, epoch, failure });
      }
    }
  }

  #down(node: string, agent: Agent, group: string, release: Release): void {
    agent.groups.delete(group);
    agent.releases.push(release);
    this.log.push(`-${group} ${node}`);
  }

  /** The group fails on its node. */
  fail(group: string): void {
    const node = this.place(group);
    const agent = this.agent(node);
    const epoch = agent.groups.get(group)?.epoch ?? 0;
    this.#down(node, agent, group, { group, epoch, failure: this.#failure(group, node, 'it died') });
  }

  #failure(group: string, node: string, reason: string): Failure {
    return this.failures.get(`${group}/${node}`) ?? { resource: 'ip', severity: 'hard', reason };
  }

  kill(node: string): void {
    const agent = this.agent(node);
    agent.alive = false;
    for (const group of agent.groups.keys()) this.log.push(`-${group} ${node}`);
    agent.groups.clear();
    agent.observed = [];
  }

  /** Cuts off or reconnects a node, which keeps running. */
  cutOff(node: string, isCutOff = true): void {
    this.agent(node).alive = !isCutOff;
  }

  reboot(node: string): void {
    const agent = this.agent(node);
    agent.alive = true;
    agent.incarnation += 1;
    agent.pausedMs.clear();
    agent.instances.reboot();
    agent.seenInstance = '';
  }

  /** Where the group runs; '' for nowhere. */
  place(group: string): string {
    for (const [node, { groups: held }] of this.agents) if (held.has(group)) return node;
    return '';
  }

  get places(): Record<string, string> {
    return Object.fromEntries(
      Object.keys(this.state.durable.config?.groups ?? {}).map((name) => [name, this.place(name)]),
    );
  }

  standby(node: string): void {
    this.handle({ type: 'node-standby', node, operation: `standby-${node}-${this.now}` });
  }
}

/** A cluster with these rules, whose groups have come up. */
export function settled(...rules: Parameters<typeof ruled>): ClusterWithAgents {
  const cluster = new ClusterWithAgents(ruled(...rules));
  cluster.runFor(SOON_MS);
  return cluster;
}

/** The group's reason in the status. */
export const reasonOf = (cluster: ClusterWithAgents, group: string) =>
  statusOf(cluster.state, cluster.now).groups[group]?.reason ?? '';
export const reasonCodeOf = (cluster: ClusterWithAgents, group: string) =>
  statusOf(cluster.state, cluster.now).groups[group]?.reasonCode;
export const stateOf = (cluster: ClusterWithAgents, group: string) =>
  statusOf(cluster.state, cluster.now).groups[group]?.state;

/** The same with agents that can run groups everywhere. */
export function settledEverywhere(...rules: Parameters<typeof ruled>): ClusterWithAgents {
  const cluster = new ClusterWithAgents(ruled(...rules));
  for (const agent of cluster.agents.values())
    agent.reportFields = { abilities: [RUNS_EVERYWHERE, RESTARTS, TRANSFERS_RESOURCES] };
  cluster.runFor(SOON_MS);
  return cluster;
}
