/** Detects a coordinator that runs on a cluster node or behind a cluster address. That node then has no failover. */
import type { Status } from '../../../schemas/api/api.ts';
import type { CoordinatorPlace } from '../../../schemas/api/warnings.ts';
import type { Config } from '../../../schemas/document/config.ts';
import type { ClusterState } from '../model/state.ts';
import { outageCause } from './reason-codes.ts';

/**
 * @param machine the coordinator's machine id, if it has one.
 * @param config the document whose addresses are checked.
 * @returns undefined if no dependency is detected.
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

/** Adds the dependency to the status, and marks that node's groups as having no takeover. */
export function withPlace(status: Status, place: CoordinatorPlace | undefined): Status {
  if (place === undefined) return status;
  const groups = Object.entries(status.groups).map(([name, group]) => {
    const { owner, outage } = group;
    const dies = owner !== null && (owner === place.node || owner === status.groups[place.address?.group ?? '']?.owner);
    if (!dies || outage === undefined) return [name, group];
    // The reason why the group would not survive an outage takes precedence.
    const cause = outage.survives && outageCause('hosts-coordinator', `the coordinator dies with ${owner}`);
    return [name, { ...group, outage: { ...outage, takeover: false, ...cause } }];
  });
  return { ...status, coordinator: place, groups: Object.fromEntries(groups) };
}
