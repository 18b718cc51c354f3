/**
 * Colocated resources become one group, because in Pacemaker too a dependent that cannot run moves them all. A group is
 * split if a part of it was stopped, or if it has too many resources.
 */

import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../../schemas/limits.ts';
import { Partition } from '../../collections.ts';
import type { WrittenResource } from '../../draft.ts';
import { Names } from '../../names.ts';
import { ImportError } from '../../source.ts';
import { addScores, parseScore } from '../model.ts';
import { type Cluster, isDropped, Plan, type Plans, writtenOf } from './cluster.ts';
import type { ColocationLink, Link, OrderLink } from './links.ts';
import { isPromotableInstance, type Part } from './parts.ts';

/** Ordering the parts of a group takes quadratic time. */
const MAX_TOGETHER = 512;

/** Ignores promoted roles: a promotable clone's stickiness applies to its instances only. */
export function stickinessOf({ parts }: Cluster, of: readonly Part[]): number {
  return of
    .filter(({ runs }) => runs !== 'role')
    .reduce((sum, part) => addScores(sum, parseScore(parts.meta(part, 'resource-stickiness')?.value)), 0);
}

/** True if the link puts its two parts into one group. */
function joins(cluster: Cluster, { dependent, on, score, constraint }: ColocationLink): boolean {
  if (constraint === undefined) return true;
  if (dependent.runs === 'everywhere' || on.runs === 'everywhere') return false;
  const { attribute, influence, role, withRole } = constraint;
  if (attribute !== undefined || influence === false || role === 'Unpromoted' || withRole === 'Unpromoted')
    return false;
  // Guides colocate an address with the promoted instance by a large finite score, and mean it as mandatory.
  return (
    score === Infinity || (on.runs === 'role' && withRole === 'Promoted' && score > stickinessOf(cluster, [dependent]))
  );
}

export function groupsOf(cluster: Cluster, links: readonly Link[]): Plans {
  const sets = new Partition<Part>();
  for (const link of links) if (link.kind === 'colocation' && joins(cluster, link)) sets.join(link.dependent, link.on);
  const inside = Map.groupBy(
    links.filter(({ dependent, on }) => sets.of(dependent) === sets.of(on)),
    ({ on }) => sets.of(on),
  );
  const names = new Names();
  const plans = new Map<Part, Plan>();
  for (const together of new Set(cluster.parts.all.map((part) => sets.of(part)))) {
    if (together.every((part) => isDropped(cluster, part))) continue;
    if (together.length > MAX_TOGETHER)
      throw new ImportError(
        `${together.length} resources are colocated; the limit is ${MAX_TOGETHER}`,
        'divide them',
        together[0]?.primitive.at,
      );
    const own = inside.get(together) ?? [];
    const sequence = sequenceOf(cluster, together, own);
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

/** The parts that were disabled or have no allowed node, and their dependents. */
function stoppedOf({ parts }: Cluster, sequence: readonly Part[], links: readonly Link[]): Set<Part> {
  const binding = links.filter((link) =>
    link.kind === 'colocation' ? link.score > 0 : !link.optional && link.only !== 'stop' && link.mixed !== true,
  );
  const dependents = Map.groupBy(binding, ({ on }) => on);
  const stopped = new Set(sequence.filter((part) => parts.isStopped(part) || parts.hasNoLocation(part)));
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

/** The id of the clone or first Pacemaker group, or else of the most descriptive resource. */
function nameOf(cluster: Cluster, parts: readonly Part[], isHead: boolean): string {
  const kept = parts.filter((part) => !isDropped(cluster, part));
  const [first] = kept;
  if (first?.group !== undefined && first.group.members.length > 1 && isPromotableInstance(first))
    return first.primitive.id;
  const plain = kept.filter(({ runs }) => runs !== 'role');
  const wrapper = first?.runs === 'everywhere' ? first.wrapper : plain.find(({ group }) => group !== undefined)?.group;
  if (isHead && wrapper !== undefined) return wrapper.id;
  const promoted = kept.find((part) => writtenOf(cluster, part)?.promote !== undefined);
  if (promoted !== undefined) return `${promoted.primitive.id}-primary`;
  return (plain.find((part) => writtenOf(cluster, part)?.vip === undefined) ?? plain[0] ?? first)?.primitive.id ?? '';
}

/** The default start order: storage from the bottom up, then addresses, then services. */
function layerOf(written: WrittenResource | undefined): number {
  const agent = written?.ocf?.agent ?? '';
  if (written?.drbd !== undefined) return 0;
  if (/:(?:iscsi|Raid1|mdraid|crypt|LVM|LVM-activate|ZFS)$/.test(agent)) return 1;
  if (written?.mount !== undefined || agent.endsWith(':Filesystem')) return 2;
  if (written?.promote !== undefined) return 3;
  return written?.vip === undefined ? 5 : 4;
}

/** A mount comes before those inside it. */
function depthOf(written: WrittenResource | undefined): number {
  const { mount } = written ?? {};
  return (typeof mount === 'string' ? mount.split(' ')[1] : mount?.directory)?.split('/').length ?? 0;
}

/** Of two conflicting orders, the one with the lower value is kept. */
function weakness({ optional, only }: OrderLink): number {
  return (only === 'stop' ? 2 : 0) + (optional ? 1 : 0);
}

/** The order in which the parts of one group start. @param links the links among these parts. */
function sequenceOf(cluster: Cluster, parts: readonly Part[], links: readonly Link[]): Part[] {
  const before = Map.groupBy(links, ({ dependent }) => dependent);
  const left = new Set(parts.toSorted((a, b) => a.index - b.index));
  const sequence: Part[] = [];
  /** The part with the lowest key starts next. */
  const keyOf = (part: Part): number[] => {
    const open = (before.get(part) ?? []).filter(({ on }) => on !== part && left.has(on));
    const orders = open.filter((link): link is OrderLink => link.kind === 'order' && link.mixed !== true);
    const continuesGroup = part.group !== undefined && part.group === sequence.at(-1)?.group;
    return [
      orders.reduce((most, order) => Math.max(most, 4 - weakness(order)), 0),
      layerOf(writtenOf(cluster, part)),
      depthOf(writtenOf(cluster, part)),
      continuesGroup ? 0 : 1,
      open.length > 0 ? 1 : 0,
      part.group === undefined ? 1 : 0,
    ];
  };
  while (left.size > 0) {
    const { part } = [...left]
      .map((one) => ({ part: one, key: keyOf(one) }))
      .reduce((best, one) => (isLower(one.key, best.key) ? one : best));
    left.delete(part);
    sequence.push(part);
  }
  return sequence;
}

function isLower(one: readonly number[], other: readonly number[]): boolean {
  const index = one.findIndex((value, at) => value !== other[at]);
  return (one[index] ?? 0) < (other[index] ?? 0);
}
