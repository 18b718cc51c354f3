/**
 * Blocks changes that would bypass promotion scores or a promoted instance's lease, or destroy the last replica, until
 * the group is stopped. This covers `apply`, rollbacks, the end of a trial and the confirmation of restored data.
 */
import type { Config } from '../../../schemas/document/config.ts';
import { promotableOf, promotedBy } from '../../../schemas/document/promotion.ts';
import { exclusiveKeyNames } from '../../../schemas/resources/index.ts';
import { instanceOn } from '../instances/instances.ts';
import { lastReplicaText } from '../instances/messages.ts';
import { lastReplicasAmong } from '../instances/rolling.ts';
import { declaredKeys } from '../leases/exclusive-keys.ts';
import { hasOlderConfig } from '../leases/history.ts';
import { ownerNamed } from '../leases/lease.ts';
import { isGone } from '../leases/liveness.ts';
import { isDatabase, promoterOf } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withDurable } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { formerNames } from './successors.ts';

/** @returns why this document cannot replace the current one now, and what to do. */
export function roleChangeBlocker(state: ClusterState, next: Config, now: number): string | undefined {
  const groups = Object.values(next.groups);
  if (groups.every((group) => promotableOf(group) === undefined)) return undefined;
  const former = formerNames(state, next);
  const declared = (name: string | undefined) => (name === undefined ? undefined : state.durable.config?.groups[name]);

  /** Promotion scores are checked at a grant, but an owner starts an added resource without a new grant. */
  function promoterBlocker(name: string, instances: string): string | undefined {
    const [was, instancesWere] = [former.get(name), former.get(instances)];
    if (was !== undefined && [instances, instancesWere].some((one) => promotes(state, was, one))) return undefined;
    const owner = was === undefined ? undefined : ownerNamed(state, was, now);
    if (owner !== undefined && declared(was) === undefined)
      return `${was} was removed, and ${owner} has not stopped it yet: apply this when \`holdfast status\` no longer shows it`;
    if (owner !== undefined)
      return `${name} would promote ${instances} on ${owner}, where it runs, even if that instance lacks writes: \`holdfast group stop ${was}\` first, or put \`promote\` into a new group`;
    // A lease covers the promotion under the instances' old name, so it would not block the new group.
    const earlier =
      instancesWere === undefined || instancesWere === instances ? undefined : promoterOf(state, instancesWere);
    if (earlier === undefined || ownerNamed(state, earlier.name, now) === undefined) return undefined;
    return `${instancesWere} is renamed while its promotion goes from ${earlier.name} to ${name}, so two instances could be promoted: apply one change at a time`;
  }

  /** OCF agents name attributes by resource id, so a standby with a new id would not learn that it is behind. */
  function instanceIdBlocker(name: string): string | undefined {
    const was = former.get(name);
    const after = promotableOf(next.groups[name])?.id;
    const before =
      (was === undefined ? undefined : reportedId(state, was, after, now)) ?? promotableOf(declared(was))?.id;
    if (was === undefined || before === undefined || after === undefined || before === after) return undefined;
    const members = Object.entries(state.durable.groups[was]?.roles?.members ?? {});
    if (members.every(([node, { role }]) => role === 'stopped' || isGone(state, node, now))) return undefined;
    return `the running instances of ${name} know each other by the id ${before}: keep it (\`id: ${before}\`), or \`holdfast group stop ${was}\` first`;
  }

  return groups
    .flatMap((group) => [
      instanceIdBlocker(group.name),
      droppedNodeBlocker(state, former.get(group.name), group.on, now),
      ...promotedBy(group).map((one) => promoterBlocker(group.name, one)),
    ])
    .find((blocker) => blocker !== undefined);
}

/** Dropping a node stops its instance, which destroys data that exists only in its memory. */
function droppedNodeBlocker(state: ClusterState, was: string | undefined, on: readonly string[], now: number) {
  const { groups, nodes, config } = state.durable;
  const database = was === undefined ? undefined : groups[was];
  if (database === undefined || !isDatabase(database)) return undefined;
  const promoter = promoterOf(state, database.name) ?? database;
  if (database.desired === 'stopped' || promoter.desired === 'stopped') return undefined;
  const listed = config?.groups[database.name]?.on ?? [];
  const dropped = listed.filter((node) => !on.includes(node) && nodes[node]?.removed === false);
  const [node] = lastReplicasAmong(state, database, dropped, now);
  return (
    node &&
    `keep ${node} in \`on\` until there is a primary: ${lastReplicaText({ state, promoter, database, node, now })}`
  );
}

/** True if the group promotes these instances now. C7: the owner's report overrides a stale document. */
function promotes(state: ClusterState, name: string, instances: string | undefined): boolean {
  const { groups, config } = state.durable;
  const { lease = null } = groups[name] ?? {};
  const reported = hasOlderConfig(state) && lease?.released === false && lease.things;
  const keys = reported || declaredKeys(config?.groups[name]);
  return (
    instances !== undefined && exclusiveKeyNames({ type: 'promote', group: instances }).every((key) => key in keys)
  );
}

/** C7: the resource id that the instances report, while the nodes have a newer document than the coordinator. */
function reportedId(state: ClusterState, name: string, wanted: string | undefined, now: number): string | undefined {
  if (!hasOlderConfig(state)) return undefined;
  const reported = Object.keys(state.volatile.nodes).flatMap(
    (node) => instanceOn(state, name, node, now)?.resources ?? [],
  );
  const declared = new Set(state.durable.config?.groups[name]?.resources.map(({ id }) => id));
  const ids = reported.map(({ id }) => id);
  return ids.find((id) => id === wanted) ?? ids.find((id) => !declared.has(id));
}

/** C7: why the restored document cannot replace the newer one that the nodes use. */
export function restoredConfigBlocker(state: ClusterState, now: number): string | undefined {
  const { config, revision } = state.durable;
  // mutant: promotion/confirm-history
  const blocker = config !== null && hasOlderConfig(state) ? roleChangeBlocker(state, config, now) : undefined;
  return (
    blocker && `the restored revision ${revision} cannot be put in force: ${blocker}; or apply the newest document`
  );
}

/** Revokes `confirm-history` if later reports show that the restored document is unsafe. */
export function holdRestore(state: ClusterState, now: number): Outcome {
  const { restored } = state.durable;
  const reason = restored?.confirmed === true ? restoredConfigBlocker(state, now) : undefined;
  if (restored === null || reason === undefined) return { state, effects: [] };
  return {
    state: withDurable(state, { restored: { ...restored, confirmed: false } }),
    effects: [event(now, 'coordinator.restored/confirmation-revoked', { reason })],
  };
}
