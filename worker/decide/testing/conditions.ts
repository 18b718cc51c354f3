/** For tests: a cluster whose nodes report whether they meet the needs of its groups. */
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { NEEDS_STEADY_MS } from '../../../schemas/limits.ts';
import { needDeclaration } from '../../../schemas/resources/conditions.ts';
import { REPORTS_NEEDS } from '../../../schemas/wire/capabilities.ts';
import type { NeedsStatus } from '../../../schemas/wire/report.ts';
import { ClusterWithAgents, ruled, SOON_MS } from './cluster-with-agents.ts';

const pace = { everyMs: 1_000, timeoutMs: 1_000, fall: 3, rise: 2 };
export const needs = [needDeclaration.parse({ kind: 'service', unit: 'haproxy.service', ...pace })];
export const unmet = [{ need: 'service haproxy', reason: 'it is inactive' }];

type Rules = Partial<Omit<GroupConfig, 'name'>>;

/** Groups with needs, whose status each node reports. The nodes' clocks are one hour behind the coordinator's. */
export class Conditions {
  readonly cluster: ClusterWithAgents;
  /** The unmet needs that an unhealthy node reports. */
  lacks: NeedsStatus['unmet'] = unmet;
  readonly #healthy = new Map<string, boolean>();

  constructor(groups: Record<string, Rules> = { db: {} }) {
    this.cluster = new ClusterWithAgents(
      ruled(Object.fromEntries(Object.entries(groups).map(([name, rules]) => [name, { needs, ...rules }]))),
    );
  }

  /** These nodes meet all needs, or not, from now on. */
  set(nodes: Record<string, boolean>): this {
    for (const [node, healthy] of Object.entries(nodes)) {
      const agent = this.cluster.agent(node);
      if (this.#healthy.get(node) === healthy) continue;
      this.#healthy.set(node, healthy);
      const sinceMs = this.cluster.now - 3_600_000;
      const groups = Object.keys(this.cluster.state.durable.config?.groups ?? {});
      const { lacks } = this;
      agent.reportFields = {
        abilities: [REPORTS_NEEDS],
        get standings() {
          const { revision } = clock.state.durable;
          return groups.map((group) => ({ group, revision, sinceMs, unmet: healthy ? [] : lacks }));
        },
        get sentMs() {
          return clock.now - 3_600_000;
        },
      };
    }
    const clock = this.cluster;
    return this;
  }

  /** All meet them, and db is up on alice. */
  static steady(groups?: Record<string, Rules>): Conditions {
    const conditions = new Conditions(groups).set({ alice: true, bob: true, carol: true });
    conditions.cluster.runFor(NEEDS_STEADY_MS + SOON_MS);
    return conditions;
  }
}
