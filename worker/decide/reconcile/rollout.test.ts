/** Whatever happens to the nodes, a change takes down one at a time. */
import { deepEqual, equal } from 'node:assert/strict';
import { test } from 'node:test';
import { declare } from '../../../schemas/resources/index.ts';
import { type ClusterWithAgents, ruled, SOON_MS, settledEverywhere } from '../testing/cluster-with-agents.ts';
import { random } from '../testing/random.ts';

const NODES = ['alice', 'bob', 'carol'];
const STEPS = 400;
const web = (version: number) => ({
  everywhere: true as const,
  resources: [declare({ type: 'service', id: 'web', unit: `web-${version}-.service` })],
});

/** An address that runs with the group. It leaves a node before a change stops the instance there. */
const entry = { with: ['web'] };

class Chaos {
  readonly cluster: ClusterWithAgents = settledEverywhere({ web: web(0), entry });
  readonly #chance: () => number;
  #version = 0;
  /** Each node’s reported state in this and earlier rounds; `away` if it did not report. */
  #reported: ReadonlyMap<string, string>[] = [];

  constructor(seed: number) {
    this.#chance = random(seed);
  }

  #pick = <T>(list: readonly T[]): T => list[Math.floor(this.#chance() * list.length)] as T;

  #upset(): void {
    const { cluster } = this;
    const node = this.#pick(NODES);
    const agent = cluster.agent(node);
    const mode = cluster.state.durable.nodes[node]?.mode;
    const operation = `o${cluster.now}`;
    this.#pick([
      () => cluster.handle({ type: 'apply', config: ruled({ web: web(++this.#version), entry }) }),
      () => cluster.handle({ type: 'group-restart', group: 'web', operation }),
      () => agent.instances.failing.set('web', `web-${this.#version}-`),
      () => agent.instances.failing.clear(),
      () => (agent.alive ? cluster.cutOff(node) : cluster.cutOff(node, false)),
      () => (agent.alive ? cluster.kill(node) : cluster.reboot(node)),
      () => cluster.handle(mode === 'ready' ? { type: 'node-standby', node, operation } : { type: 'node-ready', node }),
      () => cluster.restart(`i${cluster.now}`),
    ])();
  }

  #states(): Map<string, string> {
    return new Map(
      NODES.map((node) => [node, this.cluster.agent(node).instances.running.get('web')?.state ?? 'stopped']),
    );
  }

  step(): void {
    const { cluster } = this;
    if (this.#chance() < 0.05) this.#upset();
    const before = this.#states();
    const reported = NODES.map(
      (node) => [node, cluster.agent(node).alive ? (before.get(node) ?? '') : 'away'] as const,
    );
    this.#reported = [new Map(reported), ...this.#reported].slice(0, 3);
    const done = new Map(NODES.map((node) => [node, cluster.agent(node).instances.takenDown.length]));
    cluster.round(300);
    const down = NODES.filter((node) => cluster.agent(node).instances.takenDown.length > (done.get(node) ?? 0));
    for (const node of down.filter((one) => before.get(one) === 'running')) {
      const others = NODES.filter((one) => one !== node && this.#counts(one));
      const unhealthy = others.filter((one) =>
        this.#reported.every((reported) => !['running', 'away'].includes(reported.get(one) ?? 'away')),
      );
      deepEqual(unhealthy, [], `${node} is taken down`);
    }
    const turns = NODES.filter((node) => cluster.agent(node).instances.hasTurn('web'));
    equal(turns.length <= 1, true, `${turns.join(' and ')} hold the slot`);
  }

  /** A node that is away or out of service does not block the rollout. */
  #counts(node: string): boolean {
    return this.cluster.agent(node).alive && this.cluster.state.durable.nodes[node]?.mode === 'ready';
  }

  /** Repairs all faults. */
  calm(): void {
    for (const node of NODES) {
      const agent = this.cluster.agent(node);
      agent.instances.failing.clear();
      if (!agent.alive) this.cluster.cutOff(node, false);
      this.cluster.handle({ type: 'node-ready', node });
    }
    this.cluster.runFor(20 * SOON_MS);
  }

  get versions(): (string | null | undefined)[] {
    return NODES.map((node) => this.cluster.agent(node).instances.running.get('web')?.declared);
  }
}

for (let seed = 1; seed <= 20; seed++)
  test(`seed ${seed}: one node holds the slot, none stops while another is unhealthy, and all are updated in the end`, () => {
    const chaos = new Chaos(seed);
    for (let step = 0; step < STEPS; step++) chaos.step();
    chaos.calm();
    const wanted = JSON.stringify(chaos.cluster.state.durable.config?.groups.web?.resources);
    deepEqual(chaos.versions, [wanted, wanted, wanted]);
    equal(chaos.cluster.group('web').everywhere?.turn, null);
    equal(chaos.cluster.group('web').shown, 'running');
  });
