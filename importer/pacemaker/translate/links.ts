/** Colocations and orders as links between two parts. A Pacemaker group is a colocation and an order between each member and the next. */
import type { Finding } from '../../draft.ts';
import { isFalse } from '../../resources/index.ts';
import type { Action, Colocation, Configuration, Constraint, Order, Role, Score } from '../model.ts';
import { type Cluster, isDropped } from './cluster.ts';
import { isPromotableInstance, type Part, type Parts } from './parts.ts';
import { valueIn } from './values.ts';

interface Between {
  readonly dependent: Part;
  readonly on: Part;
  /** Left out: the two follow each other in a Pacemaker group. */
  readonly constraint?: Colocation | Order;
}

export interface PlaceLink extends Between {
  readonly kind: 'place';
  readonly score: Score;
  readonly constraint?: Colocation;
}

/** `dependent` starts after `on`, and stops before it. */
export interface OrderLink extends Between {
  readonly kind: 'order';
  readonly optional: boolean;
  readonly only?: 'start' | 'stop';
  /** It orders a start against a stop, which says nothing about the sequence in a group. */
  readonly mixed?: true;
  readonly constraint?: Order;
}

export type Link = PlaceLink | OrderLink;

export const statementOf = ({ kind, id, at }: Constraint) => ({ at, old: `${kind} ${id}` });

/** The resources that a constraint names, the dependent first. */
export function resourcesIn(constraint: Constraint): string[] {
  if (constraint.kind === 'order') return [constraint.next, constraint.first];
  return constraint.kind === 'colocation' ? [constraint.resource, constraint.with] : [constraint.resource];
}

/** @returns in `lacking`, the parts that depend on an unreadable resource, each with that resource's name. */
export function linksOf(cluster: Cluster) {
  const { configuration, parts } = cluster;
  const links: Link[] = linksOfGroups(parts);
  const findings: Finding[] = [];
  const lacking = new Map<Part, string>();
  const isIncomplete = configuration.findings.some(({ verdict }) => verdict === 'not possible');
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'colocation' && constraint.kind !== 'order') continue;
    const link = constraint.kind === 'colocation' ? placeLink(constraint, parts) : orderLink(constraint, parts);
    if (link !== undefined) links.push(link);
    else if (isIncomplete) {
      const [dependent = '', on = ''] = resourcesIn(constraint);
      const binds = constraint.kind === 'order' ? constraint.strength === 'mandatory' : constraint.score === Infinity;
      if (binds) for (const part of parts.named(dependent)) lacking.set(part, on);
      const what = 'it names a resource that the import has not read: correct the line that declares it';
      findings.push({ ...statementOf(constraint), verdict: 'not possible', what });
    } else {
      const what = 'it names a resource that the configuration does not have, so Pacemaker ignores it';
      findings.push({ ...statementOf(constraint), verdict: 'not needed', what });
    }
  }
  return { links: [...links, ...bridges(links, (part) => isDropped(cluster, part))], findings, lacking };
}

/** Orders that pass through dropped parts, as orders between what remains: `fs`, `MailTo`, `web` still starts `web` after `fs`. */
function bridges(links: readonly Link[], isDropped: (part: Part) => boolean): OrderLink[] {
  const orders = links.filter((link): link is OrderLink => link.kind === 'order' && link.mixed !== true);
  const before = Map.groupBy(orders, ({ dependent }) => dependent);
  return orders
    .filter(({ dependent, on }) => isDropped(on) && !isDropped(dependent))
    .flatMap((order) => {
      const reached = new Map([[order.on, order.optional]]);
      for (const [part, optional] of reached)
        for (const next of (isDropped(part) && before.get(part)) || [])
          if (!reached.has(next.on)) reached.set(next.on, optional || next.optional);
      return [...reached].flatMap(([on, optional]) => (isDropped(on) ? [] : [{ ...order, on, optional }]));
    });
}

function linksOfGroups(parts: Parts): Link[] {
  return parts.all.flatMap((dependent, index): Link[] => {
    const { group, runs } = dependent;
    // a member of a promotable group has two parts
    const on = [parts.all[index - 1], parts.all[index - 2]].find((part) => part?.runs === runs);
    if (group === undefined || on?.group !== group) return [];
    // a group has one promotable agent
    const together = !isFalse(valueIn(group.meta, 'collocated')) && !isPromotableInstance(dependent);
    const ordered = !isFalse(valueIn(group.meta, 'ordered'));
    return [
      ...(together ? [{ kind: 'place' as const, dependent, on, score: Infinity }] : []),
      ...(together || ordered ? [{ kind: 'order' as const, dependent, on, optional: !ordered }] : []),
    ];
  });
}

function placeLink(constraint: Colocation, parts: Parts): PlaceLink | undefined {
  const [dependent] = parts.named(constraint.resource, constraint.role);
  const on = parts.named(constraint.with, constraint.withRole).at(-1);
  return dependent && on && { kind: 'place', dependent, on, score: constraint.score, constraint };
}

const isStart = (action: Action) => action === 'start' || action === 'promote';
const roleOf = (action: Action): Role => (action === 'promote' || action === 'demote' ? 'Promoted' : 'Started');

function orderLink(constraint: Order, parts: Parts): OrderLink | undefined {
  const { firstAction, nextAction, strength, symmetrical } = constraint;
  const first = parts.named(constraint.first, roleOf(firstAction));
  const next = parts.named(constraint.next, roleOf(nextAction));
  // "stop A, then stop B" is the way back of "start B, then start A"
  const isStop = !isStart(firstAction) && !isStart(nextAction);
  const [dependent] = isStop ? first : next;
  const on = (isStop ? next : first).at(-1);
  if (dependent === undefined || on === undefined) return undefined;
  return {
    kind: 'order',
    dependent,
    on,
    constraint,
    optional: strength !== 'mandatory',
    ...(symmetrical ? {} : { only: isStop ? 'stop' : 'start' }),
    ...(isStart(firstAction) === isStart(nextAction) ? {} : { mixed: true }),
  };
}

/** A clone that has to run beside a resource which runs once can have only one instance. Marks such parts as `once`. */
export function narrowClones(configuration: Configuration, parts: Parts): void {
  const links = configuration.constraints.flatMap((one) =>
    one.kind === 'colocation' && one.score === Infinity && one.attribute === undefined
      ? (placeLink(one, parts) ?? [])
      : [],
  );
  const dependents = Map.groupBy(links, ({ on }) => on);
  // what is added while the list is gone through is visited as well
  const single = parts.all.filter(({ runs }) => runs !== 'everywhere');
  for (const on of single)
    for (const { dependent, constraint } of dependents.get(on) ?? []) {
      const { around } = dependent;
      // DRBD runs on several nodes, unless the constraint names its Primary
      if (on.runs === 'role' && constraint?.withRole !== 'Promoted') continue;
      if (dependent.runs !== 'everywhere' || around?.kind !== 'clone' || around.promotable) continue;
      for (const part of parts.named(around.id)) {
        part.runs = 'once';
        single.push(part);
      }
    }
}
