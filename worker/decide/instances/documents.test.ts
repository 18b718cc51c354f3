/** For any documents and failures: an owned resource never also runs without a lease, and the cluster converges. */
import { deepEqual } from 'node:assert/strict';
import { test } from 'node:test';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { LEASE_PROFILES } from '../../../schemas/lease-timing.ts';
import { declare } from '../../../schemas/resources/index.ts';
import { leaseName } from '../model/group-names.ts';
import { type ClusterWithAgents, ruled, SOON_MS, settledEverywhere } from '../testing/cluster-with-agents.ts';
import { random } from '../testing/random.ts';

const NODES = ['alice', 'bob', 'carol'];
const GROUPS = ['web', 'api'];
const STEPS = 250;
const ROUND_MS = 300;
const unit = (name: string) => declare({ type: 'service', id: name, unit: `${name}.service` });

class Documents {
  readonly cluster: ClusterWithAgents = settledEverywhere({ web: { resources: [unit('web'), unit('shared')] } });
  readonly #chance: () => number;
  readonly #off = new Set<string>();
  readonly #silentMs = new Map<string, number>();

  constructor(seed: number) {
    this.#chance = random(seed);
  }

  #pick = <T>(list: readonly T[]): T => list[Math.floor(this.#chance() * list.length)] as T;

  /** Each group runs everywhere, has one owner, or is left out; one unit is in one or the other. */
  #document(): Record<string, Partial<GroupConfig>> {
    const home = this.#pick(GROUPS);
    const entries = GROUPS.flatMap((name) => {
      const kind = this.#pick(['everywhere', 'one owner', 'none']);
      const on = this.#pick([NODES, NODES, ['alice', 'bob']]);
      const resources = [unit(name), ...(name === home ? [unit('shared')] : [])];
      if (kind === 'none') return [];
      return [[name, { on, resources, ...(kind === 'everywhere' ? { everywhere: true } : {}) }] as const];
    });
    return Object.fromEntries(entries);
  }

  #switch(node: string): void {
    const { cluster } = this;
    const wasOn = cluster.agent(node).alive;
    cluster.kill(node);
    cluster.agent(node).instances.reboot();
    if (wasOn) this.#off.add(node);
    else {
      cluster.reboot(node);
      this.#off.delete(node);
    }
  }

  #upset(): void {
    const { cluster } = this;
    const node = this.#pick(NODES);
    const { alive } = cluster.agent(node);
    const isReady = cluster.state.durable.nodes[node]?.mode === 'ready';
    const apply = () => cluster.handle({ type: 'apply', config: ruled(this.#document()) });
    this.#pick([
      apply,
      apply,
      () => this.#off.has(node) || cluster.cutOff(node, alive),
      () => this.#switch(node),
      () => cluster.restart(`i${cluster.now}`),
      () =>
        cluster.handle(
          isReady ? { type: 'node-standby', node, operation: `o${cluster.now}` } : { type: 'node-ready', node },
        ),
    ])();
  }

  /** A cut-off node stops its leased groups, and reports that later. */
  #endLeases(): void {
    for (const node of NODES) {
      const agent = this.cluster.agent(node);
      const silentMs = agent.alive ? 0 : (this.#silentMs.get(node) ?? 0) + ROUND_MS;
      this.#silentMs.set(node, silentMs);
      if (silentMs + ROUND_MS <= LEASE_PROFILES.default.leaseMs) continue;
      for (const [group, { epoch }] of agent.groups) agent.releases.push({ group, epoch, forced: true });
      agent.groups.clear();
    }
  }

  step(): void {
    if (this.#chance() < 0.05) this.#upset();
    this.cluster.round(ROUND_MS);
    this.#endLeases();
    for (const [name, { everywhere }] of Object.entries(this.cluster.state.durable.config?.groups ?? {})) {
      const { leased, unleased } = this.placesOf(name);
      if (everywhere !== true && leased.length > 0) deepEqual(unleased, [], `${name} also runs on ${leased.join()}`);
    }
  }

  placesOf(name: string): { readonly leased: string[]; readonly unleased: string[] } {
    const { cluster } = this;
    const id = leaseName(cluster.group(name));
    const hasOne = (node: string) => (cluster.agent(node).instances.running.get(id)?.declared ?? null) !== null;
    return {
      leased: NODES.filter((node) => cluster.agent(node).groups.has(id)),
      unleased: NODES.filter(hasOne),
    };
  }

  /** Reconnects every node. */
  calm(): void {
    for (const node of NODES) {
      if (!this.cluster.agent(node).alive) this.#switch(node);
      this.cluster.handle({ type: 'node-ready', node });
    }
    this.cluster.runFor(20 * SOON_MS);
  }
}

for (let seed = 1; seed <= 20; seed++)
  test(`seed ${seed}: nothing has an owner and runs elsewhere without a lease, and the last document takes effect`, () => {
    const documents = new Documents(seed);
    for (let step = 0; step < STEPS; step++) documents.step();
    documents.calm();
    const { config, groups } = documents.cluster.state.durable;
    deepEqual(Object.keys(groups).toSorted(), Object.keys(config?.groups ?? {}).toSorted());
    for (const { name, on, everywhere } of Object.values(config?.groups ?? {})) {
      const { leased, unleased } = documents.placesOf(name);
      deepEqual([leased.length, unleased], everywhere === true ? [0, [...on]] : [1, []], name);
      deepEqual(groups[name]?.shown, 'running', name);
    }
  });
