/** Which groups could run on two nodes at once, by their document and by what their owners have reported (messages/risk.ts). */
import type { Risk } from '../../../schemas/api/warnings.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { riskOf } from '../../../schemas/document/risk.ts';
import { thingsOf } from '../../../schemas/resources/index.ts';
import { freeAtOnce } from '../leases/lease.ts';
import { lostSince } from '../leases/liveness.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';

function outsideOf(group: GroupRecord | undefined): string[] {
  return (group?.run?.resources ?? []).filter(({ outside }) => outside === true).map(({ id }) => id);
}

/** The risk that `status` shows. With `failover: manual` there is none while the owner is alive, because no other node starts the group. */
export function riskNow(state: ClusterState, group: GroupRecord, now: number): Risk | undefined {
  const config = state.durable.config?.groups[group.name];
  if (config === undefined || group.desired === 'stopped') return undefined;
  const risk = riskOf(config, new Set(outsideOf(group)));
  if (risk === undefined || config.failover === 'automatic') return risk;
  const { lease } = group;
  const silent = lease !== null && !freeAtOnce(lease) && lostSince(state, lease.owner, now) !== undefined;
  return silent ? { ...risk, manual: true } : undefined;
}

/** The risk that a new document brings. Reports on a resource count for the same resource in it. */
export function riskOfNext(
  group: GroupRecord | undefined,
  before: GroupConfig | undefined,
  next: GroupConfig,
): Risk | undefined {
  if (next.failover === 'manual') return undefined;
  const identity = (config: GroupConfig | undefined, id: string) => {
    const resource = config?.resources.find((one) => one.id === id);
    return resource === undefined ? '' : JSON.stringify(thingsOf(resource));
  };
  return riskOf(next, new Set(outsideOf(group).filter((id) => identity(before, id) === identity(next, id))));
}
