/** Colocations and orders as links between two parts. A Pacemaker group is a colocation and an order between each member and the next. */
import type { Finding } from '../../draft.ts';
import { isFalse } from '../../resources/index.ts';
import type { Action, Colocation, Configuration, Constraint, Order, Role, Score } from '../model.ts';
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

/** @param isDropped Holdfast needs nothing for this part. */
export function linksOf(configuration: Configuration, parts: Parts, isDropped: (part: Part) => boolean) {
  const links: Link[] = linksOfGroups(parts);
  const findings: Finding[] = [];
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'colocation' && constraint.kind !== 'order') continue;
    const link = constraint.kind === 'colocation' ? placeLink(constraint, parts) : orderLink(constraint, parts);
    const needless = (what: string) => findings.push({ ...statementOf(constraint), verdict: 'not needed', what });
    const lone = link && [link.dependent, link.on].find((part) => isDropped(part) && part.group === undefined);
    if (link === undefined)
      needless('it names a resource that the configuration does not have, so Pacemaker ignores it');
    else if (lone !== undefined) needless(`${lone.primitive.id} is no resource in Holdfast`);
    else links.push(link);
  }
  return { links, findings };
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
    ...{ dependent, on, constraint, optional: strength !== 'mandatory' },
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
