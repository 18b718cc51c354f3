/** Colocations and orders as links between two parts. A Pacemaker group implies both between adjacent members. */
import { type Finding, findingOf, type Judgement } from '../../draft.ts';
import { isFalse } from '../../resources/index.ts';
import type { Action, Colocation, Configuration, Constraint, Order, Role, Score } from '../model.ts';
import { type Cluster, isDropped } from './cluster.ts';
import { isPromotableInstance, type Part, type Parts } from './parts.ts';
import { valueIn } from './values.ts';

interface Between {
  readonly dependent: Part;
  readonly on: Part;
  /** Absent for adjacent members of a Pacemaker group. */
  readonly constraint?: Colocation | Order;
}

export interface ColocationLink extends Between {
  readonly kind: 'colocation';
  readonly score: Score;
  readonly constraint?: Colocation;
}

/** `dependent` starts after `on`, and stops before it. */
export interface OrderLink extends Between {
  readonly kind: 'order';
  readonly optional: boolean;
  readonly only?: 'start' | 'stop';
  /** The link orders a start against a stop, so it does not affect the order within a group. */
  readonly mixed?: true;
  readonly constraint?: Order;
}

export type Link = ColocationLink | OrderLink;

export const statementOf = ({ kind, id, at }: Constraint) => ({ at, old: `${kind} ${id}` });

export const UNDECLARED: Judgement = [
  'not possible',
  'it names a resource that the import has not read: add or correct the declaration, or remove the constraint',
];

/** The resources that a constraint names, the dependent first. */
export function resourcesIn(constraint: Constraint): string[] {
  if (constraint.kind === 'order') return [constraint.next, constraint.first];
  return constraint.kind === 'colocation' ? [constraint.resource, constraint.with] : [constraint.resource];
}

/** @returns in `missing`, the parts that depend on an unreadable resource, each with that resource's name. */
export function linksOf(cluster: Cluster) {
  const { configuration, parts } = cluster;
  const links: Link[] = linksOfGroups(parts);
  const findings: Finding[] = [];
  const missing = new Map<Part, string>();
  for (const constraint of configuration.constraints) {
    if (constraint.kind !== 'colocation' && constraint.kind !== 'order') continue;
    const link = constraint.kind === 'colocation' ? colocationLink(constraint, parts) : orderLink(constraint, parts);
    if (link !== undefined) links.push(link);
    else {
      const [dependent = '', on = ''] = resourcesIn(constraint);
      const binds = constraint.kind === 'order' ? constraint.strength === 'mandatory' : constraint.score === Infinity;
      if (binds) for (const part of parts.named(dependent)) missing.set(part, on);
      findings.push(findingOf(statementOf(constraint), UNDECLARED));
    }
  }
  return { links: [...links, ...bridges(links, (part) => isDropped(cluster, part))], findings, missing };
}

/** Preserves orders across dropped parts: `fs`, `MailTo`, `web` still starts `web` after `fs`. */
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
    // A Holdfast group can have only one promotable agent.
    const together = !isFalse(valueIn(group.meta, 'collocated')) && !isPromotableInstance(dependent);
    const ordered = !isFalse(valueIn(group.meta, 'ordered'));
    return [
      ...(together ? [{ kind: 'colocation' as const, dependent, on, score: Infinity }] : []),
      ...(together || ordered ? [{ kind: 'order' as const, dependent, on, optional: !ordered }] : []),
    ];
  });
}

function colocationLink(constraint: Colocation, parts: Parts): ColocationLink | undefined {
  const [dependent] = parts.named(constraint.resource, constraint.role);
  // A mandatory colocation needs the whole group; any other applies as soon as its first member runs.
  const on = parts.named(constraint.with, constraint.withRole).at(constraint.score === Infinity ? -1 : 0);
  return dependent && on && { kind: 'colocation', dependent, on, score: constraint.score, constraint };
}

const isStart = (action: Action) => action === 'start' || action === 'promote';
const roleOf = (action: Action): Role => (action === 'promote' || action === 'demote' ? 'Promoted' : 'Started');

function orderLink(constraint: Order, parts: Parts): OrderLink | undefined {
  const { firstAction, nextAction, strength, symmetrical } = constraint;
  const first = parts.named(constraint.first, roleOf(firstAction));
  const next = parts.named(constraint.next, roleOf(nextAction));
  // "Stop A, then stop B" is the inverse of "start B, then start A".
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

/** Marks a clone as `once` if it is colocated with a resource that runs once, which limits it to one instance. */
export function narrowClones(configuration: Configuration, parts: Parts): void {
  const links = configuration.constraints.flatMap((one) =>
    one.kind === 'colocation' && one.score === Infinity && one.attribute === undefined
      ? (colocationLink(one, parts) ?? [])
      : [],
  );
  const dependents = Map.groupBy(links, ({ on }) => on);
  // The loop also visits the parts that it appends.
  const single = parts.all.filter(({ runs }) => runs !== 'everywhere');
  for (const on of single)
    for (const { dependent, constraint } of dependents.get(on) ?? []) {
      const { wrapper } = dependent;
      // DRBD runs on several nodes, unless the constraint names its Primary
      if (on.runs === 'role' && constraint?.withRole !== 'Promoted') continue;
      if (dependent.runs !== 'everywhere' || wrapper?.kind !== 'clone' || wrapper.promotable) continue;
      for (const part of parts.named(wrapper.id)) {
        part.runs = 'once';
        single.push(part);
      }
    }
}
