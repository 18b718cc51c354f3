/** What a node is told of the other instances and the attributes, with each reply. */
import type { Reply } from '../../../schemas/wire/reply.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import type { InstanceRole, RoleView } from '../../../schemas/wire/roles.ts';
import { groupOfLease } from '../documents/group-names.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone } from '../leases/liveness.ts';
import type { ClusterState } from '../state.ts';
import { promoterOf } from './store.ts';

/** Only a node that reports roles gets any, so an older agent never does. */
export function rolesFor(state: ClusterState, report: Report, now: number): Pick<Reply, 'roles'> {
  const views = (report.roles ?? []).flatMap(({ group }) => viewOf(state, group, report.node, now) ?? []);
  return views.length === 0 ? {} : { roles: views };
}

/** @param group as nodes call it. */
function viewOf(state: ClusterState, group: string, asker: string, now: number): RoleView | undefined {
  const { name = '', roles } = groupOfLease(state.durable, group) ?? {};
  const own = roles?.members[asker];
  if (roles === undefined || own === undefined) return undefined;
  const promoter = promoterOf(state, name);
  const owner = promoter === undefined ? undefined : currentOwner(state, promoter, now);
  const instances = (state.durable.config?.groups[name]?.on ?? []).map((node): InstanceRole => {
    const { role = 'stopped', since = 0, prepared = 0 } = roles.members[node] ?? {};
    return { node, role: node !== owner && isGone(state, node, now) ? 'stopped' : role, since, prepared };
  });
  const { life, version, attributes, writer } = roles;
  const before = promoter?.lease?.before;
  const isHandedOver =
    before?.how === 'released' &&
    before.owner === writer &&
    writer !== owner &&
    instances.some(({ node, role }) => node === writer && role === 'unpromoted') &&
    promoter?.failures[writer] === undefined;
  return {
    ...{ group, life, version, instances, attributes: [...attributes] },
    ...{ session: own.session, stored: own.stored, refused: own.refused },
    ...(isHandedOver ? { handedOverBy: writer } : {}),
  };
}
