/** Nodes whose agents cannot look at checks: they are told the resources without them, and run them all the same. */
import type { Config } from '../../../schemas/document/config.ts';
import { CHECKS } from '../../../schemas/wire/abilities.ts';
import type { ClusterState } from '../model/state.ts';

/** Those of the document whose groups have checks. */
export function uncheckedNodes({ durable }: ClusterState, config: Config | null): string[] {
  const groups = Object.values(config?.groups ?? {}).filter((group) => group.resources.some(({ check }) => check));
  const named = new Set(groups.flatMap(({ on }) => on));
  return [...named].filter((name) => {
    const { agentVersion = null, abilities = [] } = durable.nodes[name] ?? {};
    return agentVersion !== null && !abilities.includes(CHECKS);
  });
}
