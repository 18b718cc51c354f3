/** Agents that are too old for health checks receive and run their resources without the checks. */
import type { Config } from '../../../schemas/document/config.ts';
import { CHECKS } from '../../../schemas/wire/capabilities.ts';
import type { ClusterState } from '../model/state.ts';

/** The nodes that have such an agent and a group with checks. */
export function uncheckedNodes({ durable }: ClusterState, config: Config | null): string[] {
  const groups = Object.values(config?.groups ?? {}).filter((group) => group.resources.some(({ check }) => check));
  const named = new Set(groups.flatMap(({ on }) => on));
  return [...named].filter((name) => {
    const { agentVersion = null, abilities = [] } = durable.nodes[name] ?? {};
    return agentVersion !== null && !abilities.includes(CHECKS);
  });
}
