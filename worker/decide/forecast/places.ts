/**
 * Where the groups of a document run in a cluster that does not exist yet. The real decisions run in virtual time with healthy model agents: every node
 * has a watchdog and every capability, every DRBD copy is in sync, every need is met, and every start succeeds.
 */
import type { Config } from '../../../schemas/document/config.ts';
import { NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { RESOURCE_CAPABILITIES } from '../../../schemas/resources/index.ts';
import * as capabilities from '../../../schemas/wire/capabilities.ts';
import type { DrbdReplica } from '../../../schemas/wire/replicas.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { decide, emptyState } from '../decide.ts';
import type { CoordinatorEvent, Outcome } from '../model/events.ts';
import type { ClusterState } from '../model/state.ts';
import { buildReply } from '../reply.ts';
import { ActionTimes, Interruptions } from './interruptions.ts';
import { ModelAgent } from './model-agent.ts';

/** By group, the nodes that run it: none, its owner, or several of a group that runs everywhere. */
export type Places = Readonly<Record<string, readonly string[]>>;

/** `down`: the node loses power while everything runs. `back`: it returns after that, and every `failback` has passed. */
export type Scenario = 'up' | `down ${string}` | `back ${string}`;

/** The operator's orders before the first group starts. */
export interface Ordered {
  /** Groups. */
  readonly stopped?: readonly string[];
  /** Nodes. */
  readonly standby?: readonly string[];
}

const AGENT_CAPABILITIES = Object.values(capabilities).flatMap((one) =>
  typeof one === 'string' && one !== capabilities.OLD_GUARD ? [one] : [],
);
const CAPABILITIES = [...new Set([...AGENT_CAPABILITIES, ...RESOURCE_CAPABILITIES])];
/** Replaces every `failback` delay, whose length does not affect the final placement. */
const FAILBACK_MS = 1_000;
/** The time between two rounds of reports while something changes. */
const BUSY_ROUND_MS = 50;
/** A chain of 200 groups that wait for each other needs about a quarter of these. */
const MAX_ROUNDS = 4_000;
const BEGINNING = 1_700_000_000_000;

/** @returns the places in the order `up`, then `down` and `back` of each node. */
export function placesOf(config: Config, ordered: Ordered = {}): ReadonlyMap<Scenario, Places> {
  const places = new Map<Scenario, Places>();
  for (const node of config.nodes) {
    const cluster = new HealthyCluster(config, ordered);
    places.set('up', cluster.settle());
    cluster.powerOff(node);
    places.set(`down ${node}`, cluster.settle());
    cluster.boot(node);
    places.set(`back ${node}`, cluster.settle());
  }
  return places;
}

class HealthyCluster {
  readonly #config: Config;
  readonly #agents = new Map<string, ModelAgent>();
  /** By node, the additional fields of its first report. */
  readonly #introductions = new Map<string, Partial<Report>>();
  #state: ClusterState;
  #now = BEGINNING;
  #changedAt = BEGINNING;
  #boots = 0;

  constructor(config: Config, { stopped = [], standby = [] }: Ordered) {
    const groups = Object.values(config.groups).map(
      (group) => [group.name, { ...group, failbackMs: group.failbackMs === null ? null : FAILBACK_MS }] as const,
    );
    this.#config = { ...config, groups: Object.fromEntries(groups) };
    this.#state = emptyState(config.cluster, 'history', 'instance', this.#now);
    for (const node of config.nodes) this.#decide({ type: 'enrol', node, publicKey: node });
    this.#decide({ type: 'apply', config: this.#config });
    for (const node of standby) this.#decide({ type: 'node-standby', node, operation: `standby-${node}` });
    for (const group of stopped) this.#decide({ type: 'group-stop', group, operation: `stop-${group}` });
    for (const node of config.nodes) this.boot(node);
  }

  powerOff(node: string): void {
    this.#agents.delete(node);
  }

  boot(node: string): void {
    const { cluster, timing } = this.#config;
    const state = emptyState(cluster, this.#state.durable.history, 'instance', this.#now);
    const context = { state, backs: () => true, ledger: new Interruptions(), times: new ActionTimes(this.#state) };
    const identity = { incarnation: `boot-${++this.#boots}`, agentVersion: 'model', abilities: CAPABILITIES };
    this.#agents.set(node, new ModelAgent(node, context, this.#now, { identity, timing }));
    this.#introductions.set(node, { fuse: { kind: 'watchdog', timeoutMs: 1_000 }, copies: this.#copiesOf(node) });
  }

  /** Lets time pass until no lease, need or failback can change anything any more. */
  settle(): Places {
    const { takeoverMs, renewMs } = this.#config.timing;
    const quietMs = Math.max(takeoverMs, NEEDS_STEADY_MS, FAILBACK_MS) + 3 * renewMs;
    this.#changedAt = this.#now;
    for (let round = 0; round < MAX_ROUNDS && this.#now < this.#changedAt + quietMs; round++) {
      this.#round();
      this.#now += this.#changedAt === this.#now ? BUSY_ROUND_MS : renewMs;
    }
    const running = [...this.#agents.values()].map(({ node, groups, unleased }) => ({
      node,
      groups: new Set([...groups, ...unleased]),
    }));
    const nodesOf = (group: string) => running.flatMap(({ node, groups }) => (groups.has(group) ? [node] : [])).sort();
    return Object.fromEntries(Object.keys(this.#config.groups).map((group) => [group, nodesOf(group)]));
  }

  /** All reports are decided before any is answered, so that the order of the nodes does not affect placement. */
  #round(): void {
    const received = [...this.#agents.values()].map((agent) => {
      const report = { ...agent.report(this.#now), ...this.#introductions.get(agent.node) };
      return { agent, report, verdicts: this.#decide({ type: 'report', report }).verdicts };
    });
    this.#introductions.clear();
    for (const { agent, report, verdicts } of received)
      if (verdicts !== undefined)
        agent.answered(report, buildReply(this.#state, report, verdicts, this.#now), this.#now);
    this.#decide({ type: 'tick' });
  }

  #decide(event: CoordinatorEvent): Outcome {
    const outcome = decide(this.#state, event, this.#now);
    if (outcome.state.durable !== this.#state.durable) this.#changedAt = this.#now;
    this.#state = outcome.state;
    return outcome;
  }

  #copiesOf(host: string): DrbdReplica[] {
    const inSync = { role: 'Secondary', disk: 'UpToDate' };
    return Object.values(this.#config.groups).flatMap(({ name: group, on, resources }) => {
      if (!on.includes(host)) return [];
      const peers = on.flatMap((peer) => (peer === host ? [] : [{ host: peer, connection: 'Connected', ...inSync }]));
      return resources.flatMap((one) =>
        one.type === 'drbd'
          ? [{ group, resource: one.id, name: one.resource, host, guarded: true, peers, ...inSync }]
          : [],
      );
    });
  }
}
