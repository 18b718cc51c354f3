/** Which instances of a database are in sync, and whether it takes writes without some of them. */
import { instanceNodes, isRunning } from '../leases/role-presence.ts';
import { type Database, databasesOf, isMultiPrimary, primaryOf } from '../model/databases.ts';
import type { ClusterState } from '../model/state.ts';
import { probedOn } from './standbys.ts';

/** Without a probe, or without a primary to replicate from, a running instance counts as in sync. */
export function isInSync(state: ClusterState, database: Database, node: string, now: number): boolean {
  if (!isRunning(state, database, node, now)) return false;
  const { probe, role, standing = 'current' } = database.roles.members[node] ?? {};
  const hasLink = probe === undefined || probedOn(state, database, node)?.sample?.link === 'up';
  if (isMultiPrimary(state, database.name)) return role === 'promoted' && hasLink && probe?.condition === undefined;
  return primaryOf(database.roles) === undefined || (hasLink && standing === 'current');
}

/**
 * True if, without the `absent` nodes, commits would wait for a synchronous standby. A successor is assumed to require
 * as many standbys as the present primary.
 */
export function lacksStandbys(state: ClusterState, promoter: string, absent: readonly string[], now: number): boolean {
  return databasesOf(state, promoter).some((database) => {
    const primary = primaryOf(database.roles) ?? '';
    const { synchronous = [], requiredStandbys = 1 } = probedOn(state, database, primary)?.sample ?? {};
    if (synchronous.length === 0 || requiredStandbys === 0) return false;
    const remains = (node: string) =>
      !absent.includes(node) && state.durable.nodes[node]?.mode === 'ready' && isInSync(state, database, node, now);
    if (!absent.includes(primary)) return synchronous.filter(remains).length < requiredStandbys;
    return instanceNodes(state, database).filter(remains).length - 1 < requiredStandbys;
  });
}

/** True if a primary's commits wait for this node. heartbeat:pgsql drops a stopped standby at its next monitor. */
export function isOnlySynchronousStandby(state: ClusterState, promoter: string, node: string): boolean {
  return databasesOf(state, promoter).some((database) => {
    const { synchronous = [] } = probedOn(state, database, primaryOf(database.roles) ?? '')?.sample ?? {};
    return synchronous.length === 1 && synchronous[0] === node;
  });
}
