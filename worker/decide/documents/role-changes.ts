/**
 * Changes of the document that would get round the promotion scores or the lease of a promoted instance, or end the last copy of the data. They have to
 * wait for a stop, however the document comes into force: by `apply`, a rollback, the end of a trial, or the confirmation of restored data.
 */
import type { Config } from '../../../schemas/document/config.ts';
import { promotableOf, promotedBy } from '../../../schemas/document/promotion.ts';
import { thingNames } from '../../../schemas/resources/index.ts';
import { instanceOn } from '../instances/instances.ts';
import { lastCopyAmong } from '../instances/rolling.ts';
import { lastCopyText } from '../instances/words.ts';
import { hasOlderConfig } from '../leases/history.ts';
import { ownerNamed } from '../leases/lease.ts';
import { isGone } from '../leases/liveness.ts';
import { declaredThings } from '../leases/things.ts';
import { isDatabase, promoterOf } from '../model/databases.ts';
import type { Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { withDurable } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { formerNames } from './successors.ts';

/** @returns why this document cannot follow the one in force now, and what to do. */
export function obstacleToPromotion(state: ClusterState, next: Config, now: number): string | undefined {
  const groups = Object.values(next.groups);
  if (groups.every((group) => promotableOf(group) === undefined)) return undefined;
  const former = formerNames(state, next);
  const declared = (name: string | undefined) => (name === undefined ? undefined : state.durable.config?.groups[name]);

  /** Scores are asked at a grant, and an owner starts a new resource without one. */
  function ofPromoter(name: string, instances: string): string | undefined {
    const [was, instancesWere] = [former.get(name), former.get(instances)];
    if (was !== undefined && [instances, instancesWere].some((one) => promotes(state, was, one))) return undefined;
    const owner = was === undefined ? undefined : ownerNamed(state, was, now);
    if (owner !== undefined && declared(was) === undefined)
      return `${was} was removed, and ${owner} has not stopped it yet: apply this when \`holdfast status\` no longer shows it`;
    if (owner !== undefined)
      return `${name} would promote ${instances} on ${owner}, where it runs, even if that instance lacks writes: \`holdfast group stop ${was}\` first, or put \`promote\` into a new group`;
    // a lease covers the promotion by the name of the instances, so it would not hold the new group back
    const earlier =
      instancesWere === undefined || instancesWere === instances ? undefined : promoterOf(state, instancesWere);
    if (earlier === undefined || ownerNamed(state, earlier.name, now) === undefined) return undefined;
    return `${instancesWere} is renamed while its promotion goes from ${earlier.name} to ${name}, so two instances could be promoted: apply one change at a time`;
  }

  /** Agents name their attributes by the id, so a standby with the new one would not hear that it has fallen behind. */
  function ofInstances(name: string): string | undefined {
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
      ofInstances(group.name),
      ofDroppedNodes(state, former.get(group.name), group.on, now),
      ...promotedBy(group).map((one) => ofPromoter(group.name, one)),
    ])
    .find((obstacle) => obstacle !== undefined);
}

/** The instance on a node that the document drops is stopped, which ends data that is only in its memory. */
function ofDroppedNodes(state: ClusterState, was: string | undefined, on: readonly string[], now: number) {
  const { groups, nodes, config } = state.durable;
  const database = was === undefined ? undefined : groups[was];
  if (database === undefined || !isDatabase(database)) return undefined;
  const promoter = promoterOf(state, database.name) ?? database;
  if (database.desired === 'stopped' || promoter.desired === 'stopped') return undefined;
  const listed = config?.groups[database.name]?.on ?? [];
  const dropped = listed.filter((node) => !on.includes(node) && nodes[node]?.removed === false);
  const node = lastCopyAmong(state, database, dropped, now);
  return node && `keep ${node} in \`on\` until there is a primary: ${lastCopyText(database.name, node, promoter.name)}`;
}

/** True if the group promotes these instances now. C7: what its owner reports counts before a document that may be old. */
function promotes(state: ClusterState, name: string, instances: string | undefined): boolean {
  const { groups, config } = state.durable;
  const { lease = null } = groups[name] ?? {};
  const reported = hasOlderConfig(state) && lease?.released === false && lease.things;
  const things = reported || declaredThings(config?.groups[name]);
  return instances !== undefined && thingNames({ type: 'promote', group: instances }).every((thing) => thing in things);
}

/** C7: the id by which the instances run, while the nodes have a later document than this data. */
function reportedId(state: ClusterState, name: string, wanted: string | undefined, now: number): string | undefined {
  if (!hasOlderConfig(state)) return undefined;
  const reported = Object.keys(state.volatile.nodes).flatMap(
    (node) => instanceOn(state, name, node, now)?.resources ?? [],
  );
  const declared = new Set(state.durable.config?.groups[name]?.resources.map(({ id }) => id));
  const ids = reported.map(({ id }) => id);
  return ids.find((id) => id === wanted) ?? ids.find((id) => !declared.has(id));
}

/** C7: why the restored document cannot take the place of the later one by which the nodes work. */
export function obstacleToRestored(state: ClusterState, now: number): string | undefined {
  const { config, revision } = state.durable;
  // mutant: promotion/confirm-history
  const obstacle = config !== null && hasOlderConfig(state) ? obstacleToPromotion(state, config, now) : undefined;
  return (
    obstacle && `the restored revision ${revision} cannot be put in force: ${obstacle}; or apply the newest document`
  );
}

/** Takes a confirmation back that came before the nodes had reported what stands against it. */
export function holdRestore(state: ClusterState, now: number): Outcome {
  const { restored } = state.durable;
  const reason = restored?.confirmed === true ? obstacleToRestored(state, now) : undefined;
  if (restored === null || reason === undefined) return { state, effects: [] };
  return {
    state: withDurable(state, { restored: { ...restored, confirmed: false } }),
    effects: [event(now, 'coordinator.restored/confirmation-revoked', { reason })],
  };
}
