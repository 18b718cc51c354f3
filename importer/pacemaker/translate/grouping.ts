/**
 * What Pacemaker kept on one node becomes one group: there, too, a dependent that cannot run takes all of them to another node.
 * Two things divide such a group: a part of it was stopped, or it has more resources than a group may have.
 */

import { MAX_GROUPS, MAX_RESOURCES_PER_GROUP } from '../../../schemas/limits.ts';
import { Partition } from '../../collections.ts';
import type { WrittenResource } from '../../draft.ts';
import { Names } from '../../names.ts';
import { ImportError } from '../../source.ts';
import { addScores, parseScore } from '../model.ts';
import { type Cluster, isDropped, Plan, type Plans, writtenOf } from './cluster.ts';
import type { Link, OrderLink, PlaceLink } from './links.ts';
import { isPromotableInstance, type Part } from './parts.ts';

/** Sorting them takes the square of their number. */
const MAX_TOGETHER = 512;

/** That of a promotable clone keeps its instances on their nodes, and not the promoted role. */
export function stickinessOf({ parts }: Cluster, of: readonly Part[]): number {
  return of
    .filter(({ runs }) => runs !== 'role')
    .reduce((sum, part) => addScores(sum, parseScore(parts.meta(part, 'resource-stickiness')?.value)), 0);
}

/** Does the link put its two parts into one group? */
function joins(cluster: Cluster, { dependent, on, score, constraint }: PlaceLink): boolean {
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
  const sets = new Partition<Part>();
  for (const link of links) if (link.kind === 'place' && joins(cluster, link)) sets.join(link.dependent, link.on);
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
        `${together.length} resources have to run on one node; an import takes ${MAX_TOGETHER}`,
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

/** Where the constraints leave it open: storage from the bottom up, then addresses, then services. */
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

/** Of two orders that contradict each other the earlier kind is kept. */
function weakness({ optional, only }: OrderLink): number {
  return (only === 'stop' ? 2 : 0) + (optional ? 1 : 0);
}

/** The order in which the parts of one group start. @param links the links among these parts. */
function sequenceOf(cluster: Cluster, parts: readonly Part[], links: readonly Link[]): Part[] {
  const before = Map.groupBy(links, ({ dependent }) => dependent);
  const left = new Set(parts.toSorted((a, b) => a.index - b.index));
  const sequence: Part[] = [];
  /** The lowest goes next. */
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
