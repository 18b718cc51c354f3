/** Minimal agents: the product's lease keeper and transport, without resources. Their leases never expire. */
import { randomUUID } from 'node:crypto';
import {
  attemptOf,
  compose,
  type KeepEffect,
  type KeepEvent,
  type KeepState,
  keep,
  nextDue,
} from '../../node-agent/leases/index.ts';
import { newKeep } from '../../node-agent/leases/keeper/keeper.ts';
import { type Identity, Transport } from '../../node-agent/link/index.ts';
import { LEASE_PROFILES } from '../../schemas/lease-timing.ts';
import { BenchNode } from './agent.ts';
import { administer } from './renewers.ts';
import type { Server } from './workerd.ts';

/** A whole number, as the keeper's clock has it. */
const clock = () => Math.floor(performance.now());
const silent = { info: () => undefined, warn: () => undefined };

export class HerdAgent {
  /** When the coordinator renewed the lease of this agent, ms. */
  readonly renewedMs: number[] = [];
  readonly #transport: Transport;
  #keep: KeepState;
  #timer: NodeJS.Timeout | undefined;

  constructor(identity: Identity) {
    const { node } = identity;
    const incarnation = randomUUID();
    const fresh = {
      epochs: {},
      groups: {},
      leases: {},
      promises: {},
      abstentions: {},
      frees: false,
      abstainAfterMs: 0,
      longestPromise: { ms: 0, untilMs: 0 },
    };
    const known = { node, incarnation, timing: LEASE_PROFILES.default, revision: 0, history: null, coordinator: null };
    this.#keep = newKeep({ ...fresh, ...known, quarantineEndMs: 0 }, clock());
    this.#transport = new Transport({
      identity,
      incarnation,
      log: silent,
      onReply: (reply) => {
        if (reply.leases.some(({ verdict }) => verdict === 'renewed')) this.renewedMs.push(performance.now());
        this.#on({ type: 'reply', reply });
      },
      onRefused: (problem) => this.#on({ type: 'refused', problem }),
      backoff: { onRejected: () => undefined, reset: () => undefined, remainingMs: 0 },
      onWake: () => this.#on({ type: 'report-now' }),
      onTransportChange: () => this.#on({ type: 'transport-changed' }),
      onLost: (id) => this.#on({ type: 'lost-report', id }),
      onRenewals: (renewals) => this.#on({ type: 'renewals', renewals }),
      onClusterKey: async () => undefined,
      onMember: async () => undefined,
      keys: async () => [],
    });
  }

  start(): void {
    this.#transport.start();
    this.#wait();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#transport.close();
  }

  get isConnected(): boolean {
    return this.#transport.way === 'websocket';
  }

  /** Fakes a fresh promise from the other agent, because only the coordinator is measured. */
  #promised(nowMs: number): KeepState {
    const { leases, timing } = this.#keep;
    const deadlineMs = nowMs + timing.leaseMs;
    const longer = Object.entries(leases).map(([group, lease]) => {
      const promised = Object.fromEntries(lease.voters.names.map((name) => [name, deadlineMs]));
      return [group, { ...lease, deadlineMs, promised }];
    });
    return { ...this.#keep, leases: Object.fromEntries(longer) };
  }

  #on(event: KeepEvent): void {
    const nowMs = clock();
    const { state, effects } = keep(this.#promised(nowMs), event, nowMs);
    this.#keep = state;
    for (const effect of effects) this.#execute(effect);
    this.#wait();
  }

  #execute(effect: KeepEffect): void {
    if (effect.kind === 'configure') {
      const groups = new Set(
        effect.config.groups.filter(({ on }) => on[0] === this.#keep.node).map(({ name }) => name),
      );
      setImmediate(() => this.#on({ type: 'claimable', groups }));
    }
    if (effect.kind !== 'arm') return;
    const { group, epoch, voters } = effect;
    setImmediate(() => this.#on({ type: 'armed', group, epoch, version: voters.version }));
  }

  #wait(): void {
    clearTimeout(this.#timer);
    const due = nextDue(this.#keep, clock());
    this.#timer = setTimeout(() => this.#due(), Math.max(1, due - clock()));
  }

  #due(): void {
    const nowMs = clock();
    this.#keep = keep(this.#promised(nowMs), { type: 'tick' }, nowMs).state;
    if (nowMs >= this.#keep.nextReportMs) {
      const attempt = attemptOf(this.#keep, nowMs);
      const { state, report } = compose(this.#keep, randomUUID(), '0.0.0-bench', { peers: null }, nowMs);
      this.#keep = state;
      this.#transport.send(report, attempt, state.timing.renewMs * 2);
    }
    this.#wait();
  }
}

/** A new cluster of two nodes and one group, which the first of them is to run. */
export async function pair(server: Server, cluster: string): Promise<HerdAgent[]> {
  const base = `/v1/clusters/${cluster}`;
  await administer(server, 'POST', '/v1/clusters', { name: cluster });
  const agents: HerdAgent[] = [];
  for (const node of [new BenchNode('n1'), new BenchNode('n2')]) {
    const { token } = await administer(server, 'POST', `${base}/nodes/${node.name}/token`);
    const { clusterKey } = await administer(server, 'POST', `${base}/agent/enrol`, node.enrolment(cluster, token));
    agents.push(new HerdAgent(node.identity(`${server.origin}/`, cluster, clusterKey)));
  }
  const document = `cluster: ${cluster}\nnodes: [n1, n2]\ngroups:\n  web:\n    on: [n1, n2]\n    resources:\n      - vip: 192.0.2.1/24\n`;
  await administer(server, 'PUT', `${base}/config`, document, 'application/yaml');
  return agents;
}
