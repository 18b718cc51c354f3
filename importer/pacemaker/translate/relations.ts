/** Translates links into the order within a group, or into `with`, `after`, `apart` and `near` between groups. */
import { findingOf, type PlacementJudgement, placedDifferently } from '../../draft.ts';
import { type After, type Cluster, type Plan, type Plans, writtenOf } from './cluster.ts';
import { type ColocationLink, type Link, type OrderLink, statementOf } from './links.ts';
import type { Part } from './parts.ts';
import { leadOf } from './placement.ts';
import { scoreText } from './values.ts';

/** The two ends of a link. */
interface Ends {
  readonly plan: Plan;
  readonly other: Plan;
}

/** `preferred` links depend on location scores, directly or through `near`, and must be applied after them. */
export const phaseOf = (link: Link) =>
  (link.kind === 'colocation' ? Number.isFinite(link.score) : link.mixed) ? 'preferred' : 'mandatory';

export function relate(cluster: Cluster, plans: Plans, links: readonly Link[]): void {
  const orders = links.filter((link) => link.kind === 'order');
  const ordered = new Set(
    orders.flatMap(({ dependent, on }) => [`${dependent.index} ${on.index}`, `${on.index} ${dependent.index}`]),
  );
  const firstsOf = Map.groupBy(
    orders.filter(({ constraint }) => constraint?.oneOfSeveral),
    ({ constraint, dependent }) => `${constraint?.id} ${dependent.index}`,
  );
  // Optional orders come last, so that a cycle drops them first. Mixed orders need the colocations to be known.
  const rank = (link: Link) =>
    link.kind === 'colocation' ? (isBetweenClones(link) ? 2 : 0) : link.optional || link.mixed ? 3 : 1;
  const apply = (link: Link, plan?: Plan, other?: Plan): PlacementJudgement => {
    if (plan === undefined) return ['not needed', 'it constrains a resource that is dropped'];
    if (other === undefined)
      return placedDifferently(`${link.on.primitive.id} is dropped, so ${plan.name} no longer depends on it`);
    const ends = { plan, other };
    const { index } = link.dependent;
    if (link.kind === 'colocation')
      return ofColocation(cluster, plans, link, ends, ordered.has(`${index} ${link.on.index}`));
    if (plan.head === other.head) return ofOrderInside(cluster, link, ends);
    return ofOrder(link, ends, (firstsOf.get(`${link.constraint?.id} ${index}`)?.length ?? 0) > 1);
  };
  for (const link of links.toSorted((a, b) => rank(a) - rank(b))) {
    const plan = plans.get(link.dependent);
    const judgement = apply(link, plan, plans.get(link.on));
    if (link.constraint)
      cluster.findings.push(findingOf({ ...statementOf(link.constraint), group: plan?.name }, judgement));
  }
}

const isBetweenClones = ({ dependent, on }: Link) => dependent.runs === 'everywhere' && on.runs === 'everywhere';

/**
 * True if `plan` waits for `other`, directly or transitively.
 * @param forInstances also count the implicit wait for colocated clones, which overrides a clone's optional order.
 */
function waitsFor(plan: Plan, other: Plan, phase: 'start' | 'stop', forInstances = true): boolean {
  const reached = new Set([plan]);
  for (const one of reached) {
    for (const next of one.everywhere ? [] : [...one.with, ...one.promotes])
      if (forInstances || !next.everywhere) reached.add(next);
    for (const [next, { only = phase }] of one.after) if (only === phase) reached.add(next);
  }
  return reached.has(other);
}

/** Adds the order or strengthens an existing one. @returns false if it would create a cycle. */
function addOrder({ plan, other }: Ends, wanted: After): boolean {
  const known = plan.after.get(other);
  const after =
    known === undefined
      ? wanted
      : { optional: known.optional && wanted.optional, only: known.only === wanted.only ? known.only : undefined };
  if (known?.optional === after.optional && known.only === after.only) return true;
  const phases = after.only === undefined ? (['start', 'stop'] as const) : [after.only];
  if (phases.some((phase) => waitsFor(other, plan, phase, !(after.optional && plan.everywhere)))) return false;
  plan.after.set(other, after);
  return true;
}

function ofOrderInside(
  cluster: Cluster,
  { dependent, on, only, mixed }: OrderLink,
  { plan, other }: Ends,
): PlacementJudgement {
  if (dependent === on)
    return on.runs === 'role'
      ? ['not needed', 'Holdfast starts and promotes it in this order']
      : ['not possible', 'it orders a resource after itself: remove it'];
  if (mixed) return ['not possible', `both are in the group ${plan.name}, which starts and stops as a whole`];
  const isKept =
    plan === other ? plan.parts.indexOf(on) < plan.parts.indexOf(dependent) : !waitsFor(other, plan, 'start');
  if (isKept) return ['over', `the order of the resources in ${plan.name}`];
  const isDemotion = only === 'stop' && writtenOf(cluster, dependent)?.promote !== undefined;
  if (isDemotion && writtenOf(cluster, on)?.vip !== undefined)
    return ['over', 'the addresses of a group stay until its instance is demoted'];
  const [first, second] = [on, dependent].map(({ primitive }) => primitive.id);
  return only === 'stop'
    ? ['differently', `a group stops in the reverse order of its start, so ${first} stops before ${second}`]
    : ['not possible', `other constraints start ${second} before ${first}: choose the order in ${plan.name}`];
}

function ofOrder(link: OrderLink, ends: Ends, isOneOfSeveral: boolean): PlacementJudgement {
  const { plan, other } = ends;
  const { dependent, on, constraint, only } = link;
  if (link.mixed) return ofMixedOrder(ends);
  if (isInstanceOf(dependent, on)) return ['not needed', 'only an instance that runs is promoted'];
  // each node has its own Secondary, so the order is not about the group that holds the Primary
  if (on.runs === 'role' && (only === 'stop' ? constraint?.nextAction === 'stop' : constraint?.firstAction === 'start'))
    return ['differently', `Holdfast brings DRBD up by itself; ${plan.name} does not wait for it`];
  const optional = link.optional || isOneOfSeveral;
  const isAdded = addOrder(ends, { optional, only });
  if (!isAdded && plan.everywhere && addOrder(ends, { optional: true, only }))
    return [
      'differently',
      `${other.name} starts only where ${plan.name} runs, so ${plan.name} starts first and independently`,
      'placement',
    ];
  if (!isAdded)
    return optional
      ? ['differently', `${other.name} waits for ${plan.name}, so the two start in that order`, 'placement']
      : ['not possible', `${other.name} and ${plan.name} would wait for each other: divide one of the two groups`];
  const rule = `${plan.name} has after: ${other.name}${optional ? ', optional' : ''}${only === undefined ? '' : `, only: ${only}`}`;
  if (isOneOfSeveral)
    return [
      'not possible',
      `\`after\` cannot wait for any one of several groups; ${rule}, so it starts even if none runs`,
    ];
  if (constraint?.strength === 'serialize') return ['differently', `${rule}, which puts them into one fixed order`];
  if (optional || only === 'stop') return ['over', rule];
  return [
    'differently',
    `${rule}; it keeps running when ${other.name} restarts or stops, whereas Pacemaker restarted or stopped both`,
  ];
}

/** "Start A, then stop B" and its reverse describe a handover between two anti-colocated resources. */
function ofMixedOrder({ plan, other }: Ends): PlacementJudgement {
  const avoids = (one: Plan, two: Plan) => (one.head.near.get(two.head) ?? 0) < 0;
  if (plan.apart.has(other) || other.apart.has(plan))
    return ['over', '`apart` stops one group before the other starts on its node'];
  if (avoids(plan, other) || avoids(other, plan))
    return ['differently', 'with `near`, a group leaves the other group’s node only after that group has started'];
  return ['not possible', '`after` cannot order a start against a stop; use `apart` to separate the groups'];
}

function ofColocation(
  cluster: Cluster,
  plans: Plans,
  link: ColocationLink,
  ends: Ends,
  isOrdered: boolean,
): PlacementJudgement {
  const { score, constraint, on } = link;
  const { plan, other } = ends;
  if (score === 0) return ['not needed', 'a score of 0 changes nothing'];
  if (constraint?.attribute !== undefined)
    return [
      'not possible',
      `colocation by the attribute ${constraint.attribute} is not supported: restrict \`on\` of both`,
    ];
  if (constraint?.role === 'Unpromoted' && link.dependent.wrapper !== undefined)
    return ['not possible', 'unpromoted instances run on every node of `on`: restrict that instead'];
  if (constraint?.withRole === 'Unpromoted' && on.wrapper !== undefined) {
    const role = cluster.parts.named(constraint.with, 'Promoted').find(({ runs }) => runs === 'role');
    const primary = role && plans.get(role);
    if (primary !== undefined && !plan.everywhere) return besideUnpromoted(score, ends, primary);
  }
  if (plan.head === other.head) return ofColocationInside(link, plan, isOrdered);
  if (plan.everywhere) return ofClone(score, ends);
  if (other.everywhere) return besideClone(link, ends);
  if (score === -Infinity) {
    if (other.apart.has(plan))
      return ['differently', `${other.name} already yields to ${plan.name}, and only one of the two can`, 'placement'];
    plan.apart.add(other);
    return ['over', `${plan.name} has apart: ${other.name}, with givesWay`];
  }
  if (score === Infinity) {
    if (waitsFor(other, plan, 'start'))
      return ['not possible', `${other.name} and ${plan.name} would follow each other: make them one group`];
    plan.with.add(other);
    return ['over', `${plan.name} has with: ${other.name}`];
  }
  const needless = whyNotNear(cluster, plan.head, other.head, score);
  if (needless !== undefined)
    return placedDifferently(`it is dropped, because ${needless}; Pacemaker added ${score} to the scores of both`);
  plan.head.near.set(other.head, score);
  const rule = `${plan.head.name} has near: ${score < 0 ? 'not ' : ''}${other.head.name}`;
  return [
    'differently',
    `${rule}; it overrides the order of \`on\`, whereas Pacemaker added ${score} to the location scores`,
    'placement',
  ];
}

function whyNotNear({ nodes }: Cluster, plan: Plan, other: Plan, score: number): string | undefined {
  const allowed = (one: Plan) => nodes.filter((node) => one.allows(node));
  if (allowed(plan).length < 2 || !allowed(plan).some((node) => allowed(other).includes(node)))
    return 'the locations leave no choice';
  if (leadOf(plan, nodes) > Math.abs(score)) return `the locations of ${plan.name} outweigh it`;
  const isBound = (one: Plan, two: Plan) => one.leader !== undefined && (one === plan || waitsFor(one, two, 'start'));
  if (isBound(plan, other) || isBound(other, plan) || plan.apart.has(other) || other.apart.has(plan))
    return 'mandatory constraints decide whether the two share a node';
  return undefined;
}

function ofColocationInside({ score }: ColocationLink, plan: Plan, isOrdered: boolean): PlacementJudgement {
  if (score < 0)
    return score === -Infinity
      ? ['not possible', `other constraints keep the two together in ${plan.name}: divide that group`]
      : placedDifferently(`it is dropped, because other constraints keep the two together in ${plan.name}`);
  if (score !== Infinity)
    return [
      'differently',
      `one group, ${plan.name}: the colocation with score ${scoreText(score)} is now mandatory`,
      'placement',
    ];
  return isOrdered
    ? ['over', `one group, ${plan.name}`]
    : ['differently', `one group, ${plan.name}, which also gives them an order`];
}

function besideUnpromoted(score: number, { plan, other }: Ends, primary: Plan): PlacementJudgement {
  if (plan.head === primary.head)
    return score === Infinity
      ? ['not possible', `other constraints keep it with the promoted instance in ${primary.name}: divide that group`]
      : placedDifferently(`it is dropped, because the resource runs with the promoted instance, in ${primary.name}`);
  if (score < 0) {
    plan.head.near.set(primary.head, Math.min(-score, Number.MAX_SAFE_INTEGER));
    return ['differently', `${plan.head.name} has near: ${primary.head.name}, which is only a preference`, 'placement'];
  }
  if (other.everywhere) plan.with.add(other);
  if (score === Infinity) plan.apart.add(primary);
  else plan.head.near.set(primary.head, -score);
  return [
    'differently',
    `${plan.name} runs with an instance, and ${score === Infinity ? 'apart from' : 'preferably not near'} ${primary.name}`,
    'placement',
  ];
}

/** The dependent runs everywhere. */
function ofClone(score: number, ends: Ends): PlacementJudgement {
  const { plan, other } = ends;
  if (Number.isFinite(score)) return placedDifferently(`it is dropped, because ${plan.name} runs on all its nodes`);
  if (score < 0 || !other.everywhere)
    return ['not possible', `${plan.name} runs on each node of \`on\`, whatever else runs there: restrict its \`on\``];
  plan.with.add(other);
  const order = addOrder(ends, { optional: false }) ? ' and starts after it' : '';
  return ['differently', `${plan.name} uses only nodes of ${other.name}${order}; it keeps running if that fails`];
}

/** The dependent runs once, the other everywhere. */
function besideClone({ score, dependent, on }: ColocationLink, { plan, other }: Ends): PlacementJudgement {
  if (score < 0)
    return ['not possible', `${other.name} runs on each of its nodes: keep ${plan.name} off them by its \`on\``];
  if (isInstanceOf(dependent, on)) return ['not needed', 'only an instance that runs is promoted'];
  plan.with.add(other);
  const rule = `${plan.name} has with: ${other.name}`;
  return score === Infinity
    ? ['differently', `${rule}; if that group runs nowhere, ${plan.name} keeps running instead of stopping`]
    : ['differently', `${rule}, so it starts only where that runs; in Pacemaker this was a preference`, 'placement'];
}

const isInstanceOf = (role: Part, instance: Part) => role.runs === 'role' && role.primitive === instance.primitive;
