/** For tests: the coordinator's decisions about a small cluster. The tests say what each node reports. */
import { type Config, NO_RULES } from '../../../schemas/document/config.ts';
import { LEASE_PROFILES, type LeaseTiming } from '../../../schemas/lease-timing.ts';
import { declare } from '../../../schemas/resources/index.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Claim, Report } from '../../../schemas/wire/report.ts';
import { decide, emptyState, restart } from '../decide.ts';
import type { CoordinatorEvent, Effect, NewDecision, NewEvent, Outcome } from '../model/events.ts';
import type { ClusterState, GroupRecord, Lease } from '../model/state.ts';
import { buildReply } from '../reply.ts';

/** Each group has an address of its own, by which it is recognised under another name. */
const addressOf = (group: string) =>
  declare({
    type: 'vip',
    id: 'ip',
    address: `192.0.2.${10 + ([...group].reduce((sum, letter) => 31 * sum + letter.charCodeAt(0), 0) % 240)}/24`,
  });

export function config(
  groups: Record<string, readonly string[]>,
  timing: LeaseTiming = LEASE_PROFILES.default,
): Config {
  return {
    cluster: 'shop',
    nodes: ['alice', 'bob', 'carol'],
    labels: {},
    timing,
    groups: Object.fromEntries(
      Object.entries(groups).map(([name, on]) => [name, { name, on, resources: [addressOf(name)], ...NO_RULES }]),
    ),
  };
}

/** T_C of the default profile. */
export const TAKEOVER_MS: number = LEASE_PROFILES.default.takeoverMs;

/** A coordinator with alice, bob and carol, all ready, and one group `db` that may run on each of them. */
export class TestCluster {
  state: ClusterState;
  /** The coordinator's wall clock. */
  now = 1_700_000_000_000;
  /** Effects of the last event. */
  effects: readonly Effect[] = [];
  #reports = 0;

  constructor(wanted: Config = config({ db: ['alice', 'bob', 'carol'] })) {
    this.state = emptyState('shop', 'h1', 'i1', this.now);
    for (const node of wanted.nodes) this.handle({ type: 'enrol', node, publicKey: `key of ${node}` });
    this.handle({ type: 'apply', config: wanted });
    for (const node of wanted.nodes) this.report(node);
  }

  /** The same, with db running on this node in epoch 1. */
  static running(node: string, wanted?: Config): TestCluster {
    const cluster = new TestCluster(wanted);
    cluster.runOn(node);
    return cluster;
  }

  handle(event: CoordinatorEvent): Outcome {
    const outcome = decide(this.state, event, this.now);
    this.state = outcome.state;
    this.effects = outcome.effects;
    // a refused event would hide the bug from a test that expects no grant
    const broken = this.events.find(({ kind, id }) => kind === 'invariant.broken' && id === undefined);
    if (broken !== undefined) throw new Error(broken.detail);
    return outcome;
  }

  /** The node reports. Fields that are not given are those of an idle node. */
  report(node: string, fields: Partial<Report> = {}): Reply {
    return this.#reply({ ...this.#idleReport(node), ...fields });
  }

  /** The same for a node that has reported its epochs to this instance. */
  reportWithoutEpochs(node: string, fields: Partial<Report> = {}): Reply {
    return this.report(node, { epochs: undefined, ...fields });
  }

  #idleReport(node: string): Report {
    this.#reports += 1;
    const { generation, restored } = this.state.durable;
    const { instance } = this.state.volatile;
    return {
      type: 'report',
      version: [1, 0],
      id: `r${this.#reports}`,
      node,
      incarnation: `${node}-1`,
      agentVersion: '0.1.0',
      history: 'h1',
      revision: this.state.durable.revision,
      quarantineMs: 0,
      leaseMs: LEASE_PROFILES.default.leaseMs,
      leases: [],
      claims: [],
      releases: [],
      epochs: {},
      ...(restored?.asked === undefined ? {} : { coordinator: { generation, instance } }),
    };
  }

  /** C7: these nodes are asked for their epochs after a restore, and have seen nothing new. */
  askForEpochs(nodes: readonly string[] = ['alice', 'bob', 'carol']): void {
    this.handle({ type: 'tick' });
    for (const node of nodes) this.report(node);
    this.handle({ type: 'tick' });
  }

  #reply(report: Report): Reply {
    const { verdicts } = this.handle({ type: 'report', report });
    if (verdicts === undefined) throw new Error('a report was not judged');
    return buildReply(this.state, report, verdicts, this.now);
  }

  /** The node claims db, and has waited long enough. */
  claim(node: string, claim: Partial<Claim> = {}, fields: Partial<Report> = {}): Reply {
    const renewal = this.#seen(node, fields);
    return this.report(node, { ...fields, claims: [{ group: 'db', renewal, seenForMs: TAKEOVER_MS, ...claim }] });
  }

  renew(node: string, epoch: number, fields: Partial<Report> = {}): Reply {
    const voters = this.group().lease?.voters.version ?? 1;
    return this.report(node, { leases: [{ group: 'db', epoch, voters }], ...fields });
  }

  /** The node is granted db, renews once and reports it running. @returns the epoch. */
  runOn(node: string): number {
    const epoch = this.claim(node).grants[0]?.epoch;
    if (epoch === undefined) throw new Error(`db was not granted to ${node}`);
    this.renew(node, epoch, { groups: [{ group: 'db', epoch, state: 'running', forMs: 0, resources: [] }] });
    return epoch;
  }

  /** Time passes, and then the nodes in `alive` report. */
  wait(ms: number, alive: readonly string[] = []): void {
    this.now += ms;
    for (const node of alive) this.report(node);
  }

  /** The same, and then the coordinator checks its deadlines. */
  tickAfter(ms: number, alive: readonly string[] = []): void {
    this.wait(ms, alive);
    this.handle({ type: 'tick' });
  }

  /** The Durable Object restarts. */
  restart(instance = 'i2'): void {
    const outcome = restart(this.state.durable, instance, this.now);
    this.state = outcome.state;
    this.effects = outcome.effects;
  }

  #seen(node: string, fields: Partial<Report>): string | null {
    return this.report(node, fields).observed.find((seen) => seen.group === 'db')?.renewal ?? null;
  }

  group(name = 'db'): GroupRecord {
    const group = this.state.durable.groups[name];
    if (group === undefined) throw new Error(`no group ${name}`);
    return group;
  }

  lease(name = 'db'): Lease {
    const { lease } = this.group(name);
    if (lease === null) throw new Error(`${name} has no lease`);
    return lease;
  }

  get events(): NewEvent[] {
    return this.effects.flatMap((effect) => (effect.kind === 'event' ? [effect.event] : []));
  }

  get eventKinds(): string[] {
    return this.events.map((event) => event.kind);
  }

  /** The parameters of the last step's event with this code; undefined if there is none. */
  eventParams(code: string): NewEvent['params'] {
    return this.events.find((event) => event.code === code)?.params;
  }

  get decision(): NewDecision | undefined {
    return this.effects.flatMap((effect) => (effect.kind === 'decision' ? [effect.decision] : []))[0];
  }

  get wokenNodes(): string[] {
    return this.effects.flatMap((effect) => (effect.kind === 'nudge' ? [effect.node] : []));
  }
}
