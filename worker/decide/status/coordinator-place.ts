/** Does the coordinator run on a node of the cluster, or behind an address that the cluster moves? Then nobody takes over from that node. */
import type { Status } from '../../../schemas/api/api.ts';
import type { CoordinatorPlace } from '../../../schemas/api/warnings.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { ClusterState } from '../model/state.ts';

/**
 * @param machine that of the coordinator; undefined: it has none.
 * @param config whose addresses count: that in force, or a new one.
 * @returns undefined when nothing speaks for it.
 */
export function coordinatorPlace(
  { durable, volatile }: ClusterState,
  machine: string | undefined,
  config: Config | null = durable.config,
): CoordinatorPlace | undefined {
  const members = Object.entries(volatile.nodes).filter(([name]) => durable.nodes[name]?.removed === false);
  const node = machine === undefined ? undefined : members.find(([, live]) => live.machine === machine)?.[0];
  const used = new Set(members.map(([, live]) => live.coordinatorAddress));
  const addresses = Object.values(config?.groups ?? {}).flatMap(({ name, resources }) =>
    resources.flatMap((resource) =>
      resource.type === 'vip' ? [{ address: resource.address.replace(/\/.*/, ''), group: name }] : [],
    ),
  );
  const address = addresses.find((one) => used.has(one.address));
  if (node === undefined && address === undefined) return undefined;
  return { ...(node === undefined ? {} : { node }), ...(address === undefined ? {} : { address }) };
}

/** The status with that taken into account: groups of that node have no takeover. */
export function withPlace(status: Status, place: CoordinatorPlace | undefined): Status {
  if (place === undefined) return status;
  const groups = Object.entries(status.groups).map(([name, group]) => {
    const { owner, outage } = group;
    const dies = owner !== null && (owner === place.node || owner === status.groups[place.address?.group ?? '']?.owner);
    if (!dies || outage === undefined) return [name, group];
    // what speaks against an outage alone comes first
    const reason = outage.survives ? `the coordinator dies with ${owner}` : outage.reason;
    return [name, { ...group, outage: { ...outage, takeover: false, ...(reason === undefined ? {} : { reason }) } }];
  });
  return { ...status, coordinator: place, groups: Object.fromEntries(groups) };
}
