/** Changes of the document that would get round the promotion scores, or round the lease of a promoted instance. They have to wait for a stop. */
import type { Config } from '../../../schemas/document/config.ts';
import { promotableOf, promotedBy } from '../../../schemas/document/promotion.ts';
import { formerNames } from '../documents/successors.ts';
import { ownerNamed } from '../leases/lease.ts';
import { isGone } from '../leases/liveness.ts';
import type { ClusterState } from '../state.ts';
import { promoterOf } from './store.ts';

/** @returns why this document cannot follow the one in force now, and what to do. */
export function obstacleToPromotion(state: ClusterState, next: Config, now: number): string | undefined {
  const groups = Object.values(next.groups);
  if (groups.every((group) => promotableOf(group) === undefined)) return undefined;
  const former = formerNames(state, next);
  const declared = (name: string | undefined) => (name === undefined ? undefined : state.durable.config?.groups[name]);

  /** Scores are asked at a grant, and an owner starts a new resource without one. */
  function ofPromoter(name: string, instances: string): string | undefined {
    const [was, instancesWere] = [former.get(name), former.get(instances)];
    if (instancesWere !== undefined && promotedBy(declared(was)).includes(instancesWere)) return undefined;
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
    const [before, after] = [promotableOf(declared(was))?.id, promotableOf(next.groups[name])?.id];
    if (was === undefined || before === undefined || after === undefined || before === after) return undefined;
    const members = Object.entries(state.durable.groups[was]?.roles?.members ?? {});
    if (members.every(([node, { role }]) => role === 'stopped' || isGone(state, node, now))) return undefined;
    return `the running instances of ${name} know each other by the id ${before}: keep it (\`id: ${before}\`), or \`holdfast group stop ${was}\` first`;
  }

  return groups
    .flatMap((group) => [ofInstances(group.name), ...promotedBy(group).map((one) => ofPromoter(group.name, one))])
    .find((obstacle) => obstacle !== undefined);
}
