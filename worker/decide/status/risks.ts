/** Finds groups that could run on two nodes at once, from their configuration and their owners' reports. */
import type { Risk } from '../../../schemas/api/warnings.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { riskOf } from '../../../schemas/document/risk.ts';
import { exclusiveKeysOf } from '../../../schemas/resources/index.ts';
import { freeAtOnce } from '../leases/lease.ts';
import { lostSince } from '../leases/liveness.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';

function outsideOf(group: GroupRecord | undefined): string[] {
  return (group?.run?.resources ?? []).filter(({ outside }) => outside === true).map(({ id }) => id);
}

/** The risk for `status`. With `failover: manual` no other node starts the group, so a live owner means no risk. */
export function riskNow(state: ClusterState, group: GroupRecord, now: number): Risk | undefined {
  const config = state.durable.config?.groups[group.name];
  if (config === undefined || group.desired === 'stopped') return undefined;
  const risk = riskOf(config, new Set(outsideOf(group)));
  if (risk === undefined || config.failover === 'automatic') return risk;
  const { lease } = group;
  const silent = lease !== null && !freeAtOnce(lease) && lostSince(state, lease.owner, now) !== undefined;
  return silent ? { ...risk, manual: true } : undefined;
}

/** The risk under a new document. Reports still apply to resources whose exclusive keys are unchanged. */
export function riskOfNext(
  group: GroupRecord | undefined,
  before: GroupConfig | undefined,
  next: GroupConfig,
): Risk | undefined {
  if (next.failover === 'manual') return undefined;
  const identity = (config: GroupConfig | undefined, id: string) => {
    const resource = config?.resources.find((one) => one.id === id);
    return resource === undefined ? '' : JSON.stringify(exclusiveKeysOf(resource));
  };
  return riskOf(next, new Set(outsideOf(group).filter((id) => identity(before, id) === identity(next, id))));
}
