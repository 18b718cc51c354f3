/**
 * What Pacemaker kept on one node becomes one group: there, too, a dependent that cannot run takes all of them to another node.
 * Two things divide such a group: a part of it was stopped, or it has more resources than a group may have.
 */
import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../../schemas/limits.ts';
import { Names } from '../../names.ts';
import { ImportError } from '../../source.ts';
import { type Cluster, Plan, type Plans, writtenOf } from './cluster.ts';
import type { Link, PlaceLink } from './links.ts';
import { isPromotableInstance, type Part } from './parts.ts';
import { sequenceOf } from './sequence.ts';
import { added, scoreOf } from './values.ts';

/** Sorting them takes the square of their number. */
const MAX_TOGETHER = 512;

/** That of a promotable clone keeps its instances on their nodes, and not the promoted role. */
export function stickinessOf({ parts }: Cluster, of: readonly Part[]): number {
  return of
    .filter(({ runs }) => runs !== 'role')
    .reduce((sum, part) => added(sum, scoreOf(parts.meta(part, 'resource-stickiness')?.value)), 0);
}

/** Does the link put its two parts into one group? */
export function joins(cluster: Cluster, { dependent, on, score, constraint }: PlaceLink): boolean {
  if (constraint === undefined) return true;
  if (dependent.runs === 'everywhere' || on.runs === 'everywhere') return false;
  const { attribute, influence, role, withRole } = constraint;
  if (attribute !== undefined || influence === false || role === 'Unpromoted' || withRole === 'Unpromoted')
    return false;
  // guides write a large number for the address of a promoted instance, and mean that it follows
  return (
    score === Infinity || (on.runs === 'role' && withRole === 'Promoted' && score > stickinessOf(cluster, [dependent]))
  );
}

export function groupsOf(cluster: Cluster, links: readonly Link[]): Plans {
  const setOf = new Map(cluster.parts.all.map((part) => [part, [part]]));
  for (const link of links) {
    const [small = [], large = []] = [link.dependent, link.on]
      .map((part) => setOf.get(part) ?? [])
      .sort((a, b) => a.length - b.length);
    if (small === large || link.kind !== 'place' || !joins(cluster, link)) continue;
    for (const part of small) setOf.set(part, large);
    large.push(...small);
  }
  const inside = Map.groupBy(
    links.filter(({ dependent, on }) => setOf.get(dependent) === setOf.get(on)),
    ({ on }) => setOf.get(on),
  );
  const names = new Names();
  const plans = new Map<Part, Plan>();
  for (const together of new Set(setOf.values())) {
    if (together.every((part) => isDropped(cluster, part))) continue;
    if (together.length > MAX_TOGETHER)
      throw new ImportError(
        `${together.length} resources have to run on one node; an import takes ${MAX_TOGETHER}`,
        'divide them',
        together[0]?.primitive.at,
      );
    const own = inside.get(together) ?? [];
    const sequence = sequenceOf(
      together.toSorted((a, b) => a.index - b.index),
      own,
      (part) => writtenOf(cluster, part),
    );
    for (const plan of divided(cluster, sequence, stoppedOf(cluster, sequence, own), names))
      for (const part of plan.parts) plans.set(part, plan);
  }
  const { size } = new Set(plans.values());
  if (size > MAX_GROUPS)
    throw new ImportError(
      `the resources make ${size} groups, and Holdfast runs at most ${MAX_GROUPS}`,
      'divide them among several clusters',
    );
  return plans;
}

const isDropped = ({ translations }: Cluster, part: Part) => translations.get(part)?.is === 'dropped';

/** What people stopped, and what Pacemaker stopped with it. */
function stoppedOf({ parts }: Cluster, sequence: readonly Part[], links: readonly Link[]): Set<Part> {
  const binding = links.filter((link) =>
    link.kind === 'place' ? link.score > 0 : !link.optional && link.only !== 'stop' && link.mixed !== true,
  );
  const dependents = Map.groupBy(binding, ({ on }) => on);
  const stopped = new Set(sequence.filter((part) => parts.isStopped(part) || parts.hasNoPlace(part)));
  for (const part of stopped) for (const { dependent } of dependents.get(part) ?? []) stopped.add(dependent);
  return stopped;
}

/** Each further group runs with the first one, and after the one before it. */
function divided(cluster: Cluster, sequence: readonly Part[], stopped: ReadonlySet<Part>, names: Names): Plan[] {
  const plans: Plan[] = [];
  for (const isStopped of [false, true]) {
    const parts = sequence.filter((part) => stopped.has(part) === isStopped);
    for (let from = 0; from < parts.length; from += MAX_RESOURCES_PER_GROUP) {
      const some = parts.slice(from, from + MAX_RESOURCES_PER_GROUP);
      if (some.every((part) => isDropped(cluster, part))) continue;
      const [head, previous] = [plans[0], plans.at(-1)];
      const plan = new Plan(names.take(nameOf(cluster, some, head === undefined)), some, isStopped, head);
      if (head !== undefined && !plan.everywhere) plan.with.add(head);
      if (previous !== undefined) plan.after.set(previous, { optional: false });
      plans.push(plan);
    }
  }
  return plans;
}

/** That of the clone or of the first Pacemaker group, else of the first resource that says what the group is for. */
function nameOf(cluster: Cluster, parts: readonly Part[], isHead: boolean): string {
  const kept = parts.filter((part) => !isDropped(cluster, part));
  const [first] = kept;
  if (first?.group !== undefined && first.group.members.length > 1 && isPromotableInstance(first))
    return first.primitive.id;
  const plain = kept.filter(({ runs }) => runs !== 'role');
  const around = first?.runs === 'everywhere' ? first.around : plain.find(({ group }) => group !== undefined)?.group;
  if (isHead && around !== undefined) return around.id;
  const promoted = kept.find((part) => writtenOf(cluster, part)?.promote !== undefined);
  if (promoted !== undefined) return `${promoted.primitive.id}-primary`;
  return (plain.find((part) => writtenOf(cluster, part)?.vip === undefined) ?? plain[0] ?? first)?.primitive.id ?? '';
}
