/** For tests: three nodes with power devices for each other. Alice runs `db`; the tests answer the orders. */
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { ABSTAINS, FENCES_POWER } from '../../../schemas/wire/capabilities.ts';
import type { DeviceReport, FenceOrder, FenceResult } from '../../../schemas/wire/power.ts';
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { statusOf } from '../cluster-status.ts';
import { nextTick } from '../controllers.ts';
import type { CoordinatorEvent, Effect, Outcome } from '../model/events.ts';
import { mapValues } from '../model/records.ts';
import { config, TAKEOVER_MS, TestCluster } from './cluster.ts';

const NODES = ['alice', 'bob', 'carol'];
export const POWER = { fence: 'watchdog', powerFenced: true } as const;
export const ABSTAINED = [{ group: 'db', owner: 'alice', incarnation: 'alice-1', epoch: 1 }];

export function deviceFor(node: string, fields: Partial<DeviceReport> = {}): DeviceReport {
  return { node, entry: `bmc-${node}`, agents: ['fence_ipmilan'], state: 'on', identity: `id-${node}`, ...fields };
}

export function powerFacts(node: string): Partial<Report> {
  const devices = NODES.filter((one) => one !== node).map((one) => deviceFor(one));
  return { devices, hardware: { ids: [`id-${node}`] }, contacts: [] };
}

interface ScriptedNode {
  isUp: boolean;
  bootedAt: number;
  fields: Partial<Report>;
  reply?: Reply | undefined;
}

export class PowerCluster {
  readonly cluster: TestCluster;
  readonly effects: Effect[] = [];
  readonly #nodes = new Map<string, ScriptedNode>();

  /** @param fields by node: what it reports from the start. */
  constructor(rules: Partial<GroupConfig> = POWER, fields: Record<string, Partial<Report>> = {}, more = {}) {
    const plain = config({ db: NODES, ...more });
    this.cluster = new TestCluster({ ...plain, groups: mapValues(plain.groups, (one) => ({ ...one, ...rules })) });
    for (const node of NODES) {
      const own = {
        incarnation: `${node}-1`,
        machine: `boot-1-${node}`,
        abilities: [FENCES_POWER, ABSTAINS],
        ...powerFacts(node),
        ...fields[node],
      };
      this.#nodes.set(node, { isUp: true, bootedAt: this.cluster.now - 3_600_000, fields: own });
    }
    this.run(10);
  }

  node(name: string): ScriptedNode {
    const node = this.#nodes.get(name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  /** From now on these nodes report these fields. */
  set(names: string, fields: Partial<Report>): void {
    for (const name of names.split(' ')) Object.assign(this.node(name).fields, fields);
  }

  lose(...names: string[]): void {
    for (const name of names) Object.assign(this.node(name), { isUp: false, reply: undefined });
  }

  boot(name: string, fields: Partial<Report> = {}): void {
    Object.assign(this.node(name), { isUp: true, reply: undefined, bootedAt: this.cluster.now });
    this.set(name, { incarnation: `${name}-2`, machine: `boot-2-${name}`, epochs: { db: 1 }, ...fields });
  }

  /** Each node reports once a second, renews its leases and claims what it is invited to. Ticks come only when due. */
  run(seconds: number): void {
    for (let second = 0; second < seconds; second++) {
      const due = nextTick(this.cluster.state, this.cluster.now);
      this.cluster.now += 1_000;
      if (due !== null && due <= this.cluster.now) this.handle({ type: 'tick' });
      for (const name of NODES) if (this.node(name).isUp) this.report(name);
    }
  }

  report(name: string, fields: Partial<Report> = {}): void {
    const node = this.node(name);
    const { leases: verdicts = [], grants = [], observed = [] } = node.reply ?? {};
    const leases = [...verdicts.filter((one) => one.verdict === 'renewed'), ...grants].map(
      ({ group, epoch, voters }) => ({
        group,
        epoch,
        voters: (voters ?? this.cluster.lease(group).voters).version,
      }),
    );
    const claims = observed
      .filter(({ group, claim }) => claim !== 'never' && !leases.some((one) => one.group === group))
      .map(({ group, renewal }) => ({ group, renewal, seenForMs: TAKEOVER_MS }));
    const sentMs = this.cluster.now - node.bootedAt;
    node.reply = this.cluster.report(name, { sentMs, leases, claims, ...node.fields, ...fields });
    this.effects.push(...this.cluster.effects);
  }

  handle(event: CoordinatorEvent): Outcome {
    const outcome = this.cluster.handle(event);
    this.effects.push(...outcome.effects);
    return outcome;
  }

  edit(change: (groups: Record<string, GroupConfig>) => void): void {
    const edited = structuredClone(this.cluster.state.durable.config ?? config({}));
    change(edited.groups);
    this.handle({ type: 'apply', config: edited });
  }

  /** The orders in the latest replies. */
  get orders(): (FenceOrder & { via: string })[] {
    return [...this.#nodes].flatMap(([via, { reply }]) => (reply?.fence ? [{ ...reply.fence, via }] : []));
  }

  /** Runs until an executor has an order. */
  nextOrder(): FenceOrder & { via: string } {
    for (let second = 0; second < 120; second++) {
      const [order] = this.orders;
      if (order !== undefined) return order;
      this.run(1);
    }
    throw new Error(`no order: ${this.status.groups.db?.reason}`);
  }

  answer(outcome: FenceResult['outcome'], detail?: string): void {
    const { id, via } = this.nextOrder();
    this.report(via, { fenced: { id, outcome, detail } });
  }

  fence(node = 'alice', via: string | null = null): Outcome {
    return this.handle({ type: 'node-fence', node, via, operation: `op-${this.cluster.now}` });
  }

  get status() {
    return statusOf(this.cluster.state, this.cluster.now);
  }

  power(node = 'alice') {
    return this.status.nodes[node]?.power;
  }

  /** The holder of the latest lease of `db`. */
  get holder(): string {
    return this.cluster.lease().owner;
  }

  events(code: string) {
    return this.effects.flatMap((effect) =>
      effect.kind === 'event' && effect.event.code === code ? [effect.event] : [],
    );
  }

  get lastOperation() {
    return this.effects.findLast((effect) => effect.kind === 'operation')?.operation;
  }
}
