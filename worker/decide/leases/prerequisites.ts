/**
 * `after` under a running lease. Only a grant obeys `after`, and a document may move a prerequisite (a disk, a mount, an agent) out of an owned group into
 * one that it is `after`. The owner would then restart the services behind it without it. So the lease records the prerequisite, and the owner defers the
 * group's starts until the other group runs it.
 */
import type { Config, GroupConfig } from '../../../schemas/document/config.ts';
import { waitedFor } from '../../../schemas/document/relations.ts';
import { dependenceOf, isNeeded, thingNames } from '../../../schemas/resources/index.ts';
import { DEFERS_STARTS } from '../../../schemas/wire/abilities.ts';
import { isServed } from '../../../schemas/words/takeover.ts';
import type { Outcome } from '../events.ts';
import { runOn } from '../everywhere/instances.ts';
import { staysAsItIs } from '../operations/pause.ts';
import { outlookOf } from '../placement/outlook.ts';
import { goingTo } from '../placement/related.ts';
import { withGroup } from '../records.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import { coveredElsewhere, declaredThings } from './things.ts';

/** Records the prerequisites that the next document takes out of the group. {@link updateAwaited} drops those that need no wait. */
export function withAwaited({ durable }: ClusterState, group: GroupRecord, next: GroupConfig | undefined): GroupRecord {
  const { lease } = group;
  if (lease === null || lease.released) return group;
  if (durable.nodes[lease.owner]?.abilities?.includes(DEFERS_STARTS) !== true) return group;
  const { resources = [] } = durable.config?.groups[group.name] ?? {};
  const kept = declaredThings(next);
  const prerequisites = resources.filter((resource) => dependenceOf(resource) === undefined).flatMap(thingNames);
  const left = prerequisites.filter((thing) => kept[thing] === undefined);
  if (left.length === 0) return group;
  return { ...group, lease: { ...lease, awaited: [...new Set([...(lease.awaited ?? []), ...left])] } };
}

export function updateAwaited(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    if (group.lease?.awaited === undefined) continue;
    const { awaited, ...lease } = group.lease;
    const left = awaited.filter((thing) => awaitedGroup(before, group, thing, now) !== undefined);
    if (left.length === awaited.length) continue;
    state = withGroup(state, { ...group, lease: left.length === 0 ? lease : { ...lease, awaited: left } });
  }
  return { state, effects: [] };
}

/** The groups for which the owner defers the starts of this one. */
export function awaitedGroups(state: ClusterState, group: GroupRecord, now: number): string[] {
  const { awaited = [] } = group.lease ?? {};
  return [...new Set(awaited.flatMap((thing) => awaitedGroup(state, group, thing, now) ?? []))];
}

/** @returns the group that has the prerequisite now, if this one is `after` it and it does not run the prerequisite yet. */
function awaitedGroup(
  state: ClusterState,
  { name, lease }: GroupRecord,
  thing: string,
  now: number,
): string | undefined {
  const { config } = state.durable;
  if (config === null || lease === null || lease.released) return undefined;
  const hasIt = (other: string) => declaredThings(config.groups[other])[thing] !== undefined;
  if (hasIt(name) || config.groups[name]?.everywhere === true) return undefined;
  const optional = waitedFor(config.groups, name, 'start').filter((order) => order.optional === true);
  const coming = optional.map(({ group }) => group).filter((other) => isGoingToRun(state, other, now));
  const taker = [...requiredBy(config, name), ...coming].find(hasIt);
  return taker === undefined || runsThing(state, taker, thing, lease.owner, now) ? undefined : taker;
}

/** An optional `after` never waits for a group that is stopped, paused, has failed or has no node. */
function isGoingToRun(state: ClusterState, name: string, now: number): boolean {
  const group = state.durable.groups[name];
  return group !== undefined && goingTo(outlookOf(state, now), name).length > 0 && !staysAsItIs(state, group, now);
}

/** The groups that have to run before this one starts, directly or through others. */
function requiredBy({ groups }: Config, name: string): string[] {
  const found = new Set([name]);
  for (const each of found)
    for (const { group, optional } of waitedFor(groups, each, 'start')) if (optional !== true) found.add(group);
  return [...found].slice(1);
}

/** @param waiting the node that defers its starts. Of a group that runs everywhere its own instance counts, if it has one. */
function runsThing(state: ClusterState, name: string, thing: string, waiting: string, now: number): boolean {
  const group = state.durable.groups[name];
  const config = state.durable.config?.groups[name];
  const declared = config?.resources.find((resource) => thingNames(resource).includes(thing));
  if (group === undefined || config === undefined || declared === undefined) return false;
  // until the old group has let go of it, a report with its id is about another resource
  if (coveredElsewhere(state, group, now).some((covered) => covered.thing === thing)) return false;
  const nodes = config.everywhere === true && config.on.includes(waiting) ? [waiting] : config.on;
  return nodes.some((node) => {
    const run = runOn(state, group, node, now);
    const reported = run?.resources.find(({ id }) => id === declared.id);
    if (reported === undefined || !isServed(run?.state)) return false;
    return reported.state === 'running' || !isNeeded(declared.policy);
  });
}
