/** Which instances of a database are reachable, and which nodes have a replica. */

import { PROMOTES } from '../../../schemas/wire/capabilities.ts';
import type { Report } from '../../../schemas/wire/report.ts';
import { isRefusedBy } from '../model/conditions.ts';
import { type Database, primaryOf } from '../model/databases.ts';
import { leaseName } from '../model/group-names.ts';
import { supports } from '../model/records.ts';
import type { Member } from '../model/role-state.ts';
import type { ClusterState } from '../model/state.ts';
import { isGone } from './liveness.ts';

/** True if the node still reports its role: it is neither lost nor removed, and still has an instance. */
export function isReporting(state: ClusterState, database: Database, node: string, now: number): boolean {
  const record = state.durable.nodes[node];
  if (record?.removed !== false || database.roles.members[node] === undefined || isGone(state, node, now)) return false;
  if (!supports(record, PROMOTES)) return false;
  // an agent that has just started may report before it has found its instance
  const isRefused = isRefusedBy(state, node, database.name);
  return !isRefused || leaseName(database) in (state.volatile.nodes[node]?.replication ?? {});
}

export function isRunning(state: ClusterState, database: Database, node: string, now: number): boolean {
  return database.roles.members[node]?.role !== 'stopped' && isReporting(state, database, node, now);
}

/** For a node that no longer reports: a stopped instance may have started since, by the view that its node has stored. */
export function mayBeRunning({ role, mayFollow }: Member): boolean {
  return role !== 'stopped' || mayFollow?.length !== 0;
}

/** True if the last primary has stopped or is lost. The promotion of a lost one stays open until it has a successor. */
export function isPrimaryGone(state: ClusterState, database: Database, now: number): boolean {
  const primary = primaryOf(database.roles);
  return primary === undefined ? database.roles.promotion !== undefined : !isReporting(state, database, primary, now);
}

/** True if the node can be expected to detach its instance from a primary in a moment. */
export function canDetach(state: ClusterState, database: Database, node: string, now: number): boolean {
  const { members, promotion, poll } = database.roles;
  if (promotion?.hasEnded !== true) return false;
  const { error, polled } = members[node]?.probe ?? {};
  return isReporting(state, database, node, now) && (error === undefined || polled !== poll);
}

/** The nodes of `on`, and a primary that the document has dropped, until it has handed over. */
export function instanceNodes({ durable }: ClusterState, { name, roles }: Database): readonly string[] {
  const { on = [] } = durable.config?.groups[name] ?? {};
  const primary = primaryOf(roles);
  return primary === undefined || on.includes(primary) ? on : [...on, primary];
}

/** The other nodes with a replica, even if lost, drained or refusing. After a restore any node may have one. */
export function otherReplicas(state: ClusterState, database: Database, except: string): string[] {
  const { members, restoredAt } = database.roles;
  return instanceNodes(state, database).filter((node) => {
    const hasCopy = members[node] !== undefined || restoredAt !== undefined;
    return node !== except && hasCopy && state.durable.nodes[node]?.removed === false;
  });
}

/** False if a primary has been healthy since the node was removed, or dropped by the document. */
export function mayBeNewest({ standing, dropped }: Member): boolean {
  return standing === 'current' || standing === 'suspect' || dropped?.isOutdated !== true;
}

/**
 * The removed or dropped nodes that may have the newest replica. A dropped node stops its instance and loses in-memory
 * data; a removed node gets no such order. Restored data lacks later members, so then all of `on` counts.
 */
function droppedReplicas(state: ClusterState, database: Database): string[] {
  const { members, isDoubted, restoredCopies = [] } = database.roles;
  const listed = instanceNodes(state, database);
  const isRemoved = (node: string) => state.durable.nodes[node]?.removed !== false;
  const isCounted = (node: string) => {
    const member = members[node];
    if (member === undefined) return isDoubted;
    return mayBeNewest(member) && (member.probe?.persistence !== 'none' || (isRemoved(node) && mayBeRunning(member)));
  };
  const known = new Set([...Object.keys(members), ...restoredCopies, ...listed]);
  return [...known].filter((node) => (!listed.includes(node) || isRemoved(node)) && isCounted(node));
}

/** The removed or never joined nodes that count as a replica only because `on` lists them after a restore. */
export function presumedReplicas(state: ClusterState, database: Database): string[] {
  const { members, restoredCopies = [] } = database.roles;
  return droppedReplicas(state, database).filter(
    (node) => members[node] === undefined && !restoredCopies.includes(node),
  );
}

/** The nodes whose replicas must be compared with this node's after a crash. */
export function rivalReplicas(state: ClusterState, database: Database, node: string): string[] {
  return [...otherReplicas(state, database, node), ...droppedReplicas(state, database).filter((one) => one !== node)];
}

/**
 * This node, and the removed or dropped nodes that may replicate from it, also through each other. Nobody can detach those, and they pass its data on to their
 * own followers.
 */
export function withRelays(state: ClusterState, database: Database, node: string): string[] {
  const { members, writer } = database.roles;
  const managed = otherReplicas(state, database, node);
  const relays = Object.keys(members).filter((one) => one !== writer && !managed.includes(one));
  const sources = new Set([node]);
  for (const source of sources)
    for (const relay of relays) if (members[relay]?.mayFollow?.includes(source) !== false) sources.add(relay);
  return [...sources];
}

/** True if a later report of this node has changed the stored roles. Unlike `overtaken`, this outlasts a restart of the coordinator. */
export function precedesStoredRoles({ durable }: ClusterState, { node, incarnation, sentMs }: Report): boolean {
  const newest = durable.nodes[node]?.rolesAt;
  return newest?.incarnation === incarnation && sentMs !== undefined && sentMs < newest.sentMs;
}

/** True until the node has acknowledged this coordinator instance. Earlier reports may be of any age. */
export function mayBeLate({ volatile }: ClusterState, node: string): boolean {
  return volatile.nodes[node]?.hasReportedKeys !== true;
}
