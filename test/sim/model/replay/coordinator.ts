/**
 * The product's coordinator with its clock: `decide`, `restart`, `buildReply`. The product would choose the voters from
 * the nodes present; here the model chooses them, and they are written into the state at each grant and change.
 */
import { type Config, NO_RULES } from '../../../../schemas/document/config.ts';
import type { LeaseTiming } from '../../../../schemas/lease-timing.ts';
import { DEFAULT_POLICY } from '../../../../schemas/resources/index.ts';
import type { Reply } from '../../../../schemas/wire/reply.ts';
import type { Report } from '../../../../schemas/wire/report.ts';
import { buildReply, type ClusterState, decide, emptyState, restart } from '../../../../worker/decide/index.ts';
import { leaseAvailability, timingOf } from '../../../../worker/decide/leases/lease.ts';
import { eligibleVoters, newestVoters } from '../../../../worker/decide/leases/voters.ts';
import type { Lease } from '../../../../worker/decide/model/state.ts';
import { GROUP } from './guard.ts';

const HOUR_MS = 3_600_000;

/** Why the code refuses a step: one of its own rules, or no message to attempt the step with. */
export type Refusal = string;

/** The result of one report. */
interface ReportResult {
  readonly reply: Reply;
  /** By which rules a claim was refused. */
  readonly reasons: readonly string[];
}

export class ReplayCoordinator {
  state: ClusterState;
  readonly #names: readonly string[];
  #offsetMs = 1_700_000_000_000;
  #instances = 1;

  constructor(names: readonly string[], timing: LeaseTiming, nowMs: number) {
    this.#names = names;
    const address = { type: 'vip', id: 'ip', address: '192.0.2.10/24', times: {}, policy: DEFAULT_POLICY } as const;
    const config: Config = {
      cluster: 'shop',
      nodes: [...names],
      labels: {},
      timing,
      groups: { [GROUP]: { name: GROUP, on: [...names], resources: [address], ...NO_RULES } },
    };
    this.state = emptyState('shop', 'h1', 'i1', this.#wall(nowMs));
    for (const node of names) this.handle({ type: 'enrol', node, publicKey: `key of ${node}` }, nowMs);
    this.handle({ type: 'apply', config }, nowMs);
  }

  /** @returns a function that restores the current state. */
  save(): () => void {
    const { state } = this;
    const offsetMs = this.#offsetMs;
    return () => {
      this.state = state;
      this.#offsetMs = offsetMs;
    };
  }

  #wall(nowMs: number): number {
    return nowMs + this.#offsetMs;
  }

  get lease(): Lease | null {
    return this.state.durable.groups[GROUP]?.lease ?? null;
  }

  /** True if the lease may be granted, by the coordinator's clock. */
  free(nowMs: number): boolean {
    return leaseAvailability(this.lease, this.state.volatile.renewals[GROUP], timingOf(this.state), this.#wall(nowMs))
      .free;
  }

  /** The nodes that may be granted the lease. */
  get eligible(): readonly string[] {
    return eligibleVoters(this.lease) ?? this.#names;
  }

  get newest(): number | undefined {
    return this.lease === null ? undefined : newestVoters(this.lease).version;
  }

  handle(event: Parameters<typeof decide>[1], nowMs: number): ReturnType<typeof decide> {
    const before = this.lease;
    const outcome = decide(this.state, event, this.#wall(nowMs));
    this.state = outcome.state;
    const { lease } = this;
    const same = before?.epoch === lease?.epoch && before?.voters.version === lease?.voters.version;
    if (lease?.pendingVoters != null && !(same && before?.pendingVoters != null))
      this.#withLease({ pendingVoters: null });
    return outcome;
  }

  #withLease(change: Partial<Lease>): void {
    const { durable } = this.state;
    const group = durable.groups[GROUP];
    if (group?.lease == null) return;
    const groups = { ...durable.groups, [GROUP]: { ...group, lease: { ...group.lease, ...change } } };
    this.state = { ...this.state, durable: { ...durable, groups } };
  }

  receive(report: Report, nowMs: number): ReportResult {
    this.state = { ...this.state, volatile: { ...this.state.volatile, lastRefusals: {} } };
    const { verdicts, effects } = this.handle({ type: 'report', report }, nowMs);
    const none = { problem: undefined, leases: [], grants: [], refused: [] };
    const reply = buildReply(this.state, report, verdicts ?? none, this.#wall(nowMs));
    const reasons = effects.flatMap((effect) =>
      effect.kind === 'decision' && effect.decision.kind === 'refusal'
        ? effect.decision.reasons.map((reason) =>
            reason.rule === 'lease-runs' ? `lease-runs, ${reason.clock}` : reason.rule,
          )
        : [],
    );
    return { reply, reasons: reply.problem === undefined ? reasons : [reply.problem.code] };
  }

  /** A claim arrives. Its node is made the only candidate, because placement is not under test. */
  receiveClaim(report: Report, voters: readonly string[], nowMs: number): ReportResult {
    const { config } = this.state.durable;
    const epoch = this.lease?.epoch;
    this.#listOnly(report.node);
    const { reply, reasons } = this.receive(report, nowMs);
    this.state = { ...this.state, durable: { ...this.state.durable, config } };
    const [grant] = reply.grants;
    if (grant === undefined || grant.epoch === epoch) return { reply, reasons };
    const first = { version: 1, names: [...voters] };
    this.#withLease({ voters: first });
    return { reply: { ...reply, grants: [{ ...grant, voters: first }] }, reasons };
  }

  #listOnly(name: string): void {
    const { durable } = this.state;
    const { config } = durable;
    const group = config?.groups[GROUP];
    if (config === null || group === undefined) return;
    const alone = { ...config, groups: { ...config.groups, [GROUP]: { ...group, on: [name] } } };
    this.state = { ...this.state, durable: { ...durable, config: alone } };
  }

  changeVoters(names: readonly string[]): Refusal | undefined {
    const { lease } = this;
    if (lease === null || lease.released || lease.provenDeadAt !== null || lease.pendingVoters !== null)
      return 'not-now';
    if (lease.confirmedAt === null) return 'not-confirmed';
    this.#withLease({ pendingVoters: names });
    return undefined;
  }

  /** Backdates the node's last report, because `confirm-dead` is refused for a node that has just reported. */
  backdateLastReport(node: string, forMs: number): void {
    const { volatile } = this.state;
    const live = volatile.nodes[node];
    if (live === undefined) return;
    const nodes = { ...volatile.nodes, [node]: { ...live, lastSeenAt: live.lastSeenAt - forMs } };
    this.state = { ...this.state, volatile: { ...volatile, nodes } };
  }

  confirmDead(node: string, atOnce: boolean, nowMs: number): Refusal | undefined {
    const outcome = this.handle({ type: 'confirm-dead', node }, nowMs);
    if (outcome.refused !== undefined) return outcome.refused.code;
    if (this.lease?.provenDeadAt === null) return 'not-proven';
    return atOnce && !this.free(nowMs) ? 'waits-longer' : undefined;
  }

  restart(nowMs: number): void {
    this.#instances += 1;
    this.state = restart(this.state.durable, `i${this.#instances}`, this.#wall(nowMs)).state;
  }

  stepClock(direction: 1 | -1, nowMs: number): void {
    this.#offsetMs += direction * HOUR_MS;
    this.handle({ type: 'tick' }, nowMs);
  }
}
