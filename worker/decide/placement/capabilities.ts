/** Features of a group that a node's agent does not support, and that it is therefore not sent. */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { missingCapabilities } from '../../../schemas/resources/index.ts';
import type { ClusterState } from '../model/state.ts';

/**
 * The first such feature, which makes the node ineligible. An owner keeps the group and runs the rest, because it could
 * not take the group back if a move failed.
 */
export function capabilityViolation({ durable }: ClusterState, group: string, node: string): Reason | undefined {
  const record = durable.nodes[node];
  if (record === undefined || record.agentVersion === null) return undefined;
  for (const resource of durable.config?.groups[group]?.resources ?? [])
    for (const { refusal } of missingCapabilities(record.abilities ?? [], resource))
      if (refusal !== undefined) return refuses('agent-too-old', resource.id, `its agent knows ${refusal}; upgrade it`);
  return undefined;
}
