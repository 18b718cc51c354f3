/** The links between parts as the order inside a group, or as `with`, `after`, `apart` and `near` between groups. */
import type { Judgement } from '../../draft.ts';
import { type After, type Cluster, type Plan, type Plans, writtenOf } from './cluster.ts';
import { type Link, type OrderLink, type PlaceLink, statementOf } from './links.ts';
import type { Part } from './parts.ts';
import { leadOf } from './places.ts';
import { scoreText } from './values.ts';

/** The two ends of a link. */
interface Ends {
  readonly plan: Plan;
  readonly other: Plan;
}

/** It is weighed against the locations, or depends on what is. */
export const isPreference = (link: Link) => (link.kind === 'place' ? Number.isFinite(link.score) : link.mixed === true);

export function relate(cluster: Cluster, plans: Plans, links: readonly Link[]): void {
  const orders = links.filter((link) => link.kind === 'order');
  const ordered = new Set(
    orders.flatMap(({ dependent, on }) => [`${dependent.index} ${on.index}`, `${on.index} ${dependent.index}`]),
  );
  const firstsOf = Map.groupBy(
    orders.filter(({ constraint }) => constraint?.oneOfSeveral),
    ({ constraint, dependent }) => `${constraint?.id} ${dependent.index}`,
  );
  // an optional order is the first to go where they make a circle, and orders between a start and a stop look at the places
  const rank = (link: Link) =>
    link.kind === 'place' ? (isBetweenClones(link) ? 2 : 0) : link.optional || link.mixed ? 3 : 1;
  const apply = (link: Link, plan?: Plan, other?: Plan): Judgement => {
    if (plan === undefined || other === undefined) return ['not needed', 'what it names is no resource in Holdfast'];
    const ends = { plan, other };
    const { index } = link.dependent;
    if (link.kind === 'place') return ofPlace(cluster, plans, link, ends, ordered.has(`${index} ${link.on.index}`));
    if (plan.head === other.head) return ofOrderInside(cluster, link, ends);
    return ofOrder(link, ends, (firstsOf.get(`${link.constraint?.id} ${index}`)?.length ?? 0) > 1);
  };
  for (const link of links.toSorted((a, b) => rank(a) - rank(b))) {
    const plan = plans.get(link.dependent);
    const [verdict, what] = apply(link, plan, plans.get(link.on));
    if (link.constraint) cluster.findings.push({ ...statementOf(link.constraint), verdict, what, group: plan?.name });
  }
}

const isBetweenClones = ({ dependent, on }: Link) => dependent.runs === 'everywhere' && on.runs === 'everywhere';

/**
 * Does `plan` wait for `other`, maybe by way of further groups?
 * @param forInstances a group also waits for the instances that it runs with; an optional order of those gives way to that.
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

/** Adds the order, or widens the one that is there. @returns false: it would close a circle. */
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

function ofOrderInside(cluster: Cluster, { dependent, on, only, mixed }: OrderLink, { plan, other }: Ends): Judgement {
  if (dependent === on) return ['not needed', 'Holdfast starts and promotes it in this order'];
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

function ofOrder(link: OrderLink, ends: Ends, isOneOfSeveral: boolean): Judgement {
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
      `${other.name} starts only where ${plan.name} runs, so ${plan.name} starts first, and also runs without it`,
    ];
  if (!isAdded)
    return optional
      ? ['differently', `${other.name} waits for ${plan.name}, so the two start in that order`]
      : ['not possible', `${other.name} and ${plan.name} would wait for each other: divide one of the two groups`];
  const rule = `${plan.name} has after: ${other.name}${optional ? ', optional' : ''}${only === undefined ? '' : `, only: ${only}`}`;
  if (isOneOfSeveral)
    return [
      'not possible',
      `\`after\` cannot wait for one of several groups; ${rule}, so it also starts when none runs`,
    ];
  if (constraint?.strength === 'serialize') return ['differently', `${rule}, which puts them into one fixed order`];
  if (optional || only === 'stop') return ['over', rule];
  return [
    'differently',
    `${rule}; it runs on when ${other.name} restarts or stops, where Pacemaker restarted or stopped it too`,
  ];
}

/** "Start A, then stop B" and the reverse describe a change of places between two that avoid each other. */
function ofMixedOrder({ plan, other }: Ends): Judgement {
  const avoids = (one: Plan, two: Plan) => (one.head.near.get(two.head) ?? 0) < 0;
  if (plan.apart.has(other) || other.apart.has(plan))
    return ['over', '`apart` stops the one before the other starts on its node'];
  if (avoids(plan, other) || avoids(other, plan))
    return ['differently', 'by `near`, a group leaves the node of the other one only after that is up'];
  return [
    'not possible',
    '`after` orders starts against starts and stops against stops; use `apart` if the two must not meet',
  ];
}

function ofPlace(cluster: Cluster, plans: Plans, link: PlaceLink, ends: Ends, isOrdered: boolean): Judgement {
  const { score, constraint, on } = link;
  const { plan, other } = ends;
  if (score === 0) return ['not needed', 'a score of 0 changes nothing'];
  if (constraint?.attribute !== undefined)
    return [
      'not possible',
      `groups are related by their node, not by the attribute ${constraint.attribute}: restrict both by \`on\``,
    ];
  if (constraint?.role === 'Unpromoted' && link.dependent.around !== undefined)
    return ['not possible', 'unpromoted instances run on every node of `on`: restrict that instead'];
  if (constraint?.withRole === 'Unpromoted' && on.around !== undefined) {
    const role = cluster.parts.named(constraint.with, 'Promoted').find(({ runs }) => runs === 'role');
    const primary = role && plans.get(role);
    if (primary !== undefined && !plan.everywhere) return besideUnpromoted(score, ends, primary);
  }
  if (plan.head === other.head) return ofPlaceInside(link, plan, isOrdered);
  if (plan.everywhere) return ofClone(score, ends);
  if (other.everywhere) return besideClone(link, ends);
  if (score === -Infinity) {
    if (other.apart.has(plan))
      return ['differently', `${other.name} gives way to ${plan.name} already, and only one of the two can`];
    plan.apart.add(other);
    return ['over', `${plan.name} has apart: ${other.name}, and gives way`];
  }
  if (score === Infinity) {
    if (waitsFor(other, plan, 'start'))
      return ['not possible', `${other.name} and ${plan.name} would follow each other: make them one group`];
    plan.with.add(other);
    return ['over', `${plan.name} has with: ${other.name}`];
  }
  const pointless = whyNotNear(cluster, plan.head, other.head, score);
  if (pointless !== undefined) return ['not needed', pointless];
  plan.head.near.set(other.head, score);
  const rule = `${plan.head.name} has near: ${score < 0 ? 'not ' : ''}${other.head.name}`;
  return [
    'differently',
    `${rule}; it outranks the order of \`on\`, where Pacemaker added ${score} to the scores of the locations`,
  ];
}

function whyNotNear({ nodes }: Cluster, plan: Plan, other: Plan, score: number): string | undefined {
  const allowed = (one: Plan) => nodes.filter((node) => (one.scores.get(node) ?? 0) >= 0);
  if (allowed(plan).length < 2 || !allowed(plan).some((node) => allowed(other).includes(node)))
    return 'the locations leave no choice';
  if (leadOf(plan, nodes) > Math.abs(score)) return `the locations of ${plan.name} outweigh it`;
  const isBound = (one: Plan, two: Plan) => one.leader !== undefined && (one === plan || waitsFor(one, two, 'start'));
  if (isBound(plan, other) || isBound(other, plan) || plan.apart.has(other) || other.apart.has(plan))
    return 'mandatory constraints decide whether the two share a node';
  return undefined;
}

function ofPlaceInside({ score }: PlaceLink, plan: Plan, isOrdered: boolean): Judgement {
  if (score < 0)
    return score === -Infinity
      ? ['not possible', `other constraints keep the two together in ${plan.name}: divide that group`]
      : ['not needed', `other constraints keep the two together in ${plan.name}`];
  if (score !== Infinity)
    return [
      'differently',
      `one group, ${plan.name}: they always run together, not only by a score of ${scoreText(score)}`,
    ];
  return isOrdered
    ? ['over', `one group, ${plan.name}`]
    : ['differently', `one group, ${plan.name}, which also gives them an order`];
}

function besideUnpromoted(score: number, { plan, other }: Ends, primary: Plan): Judgement {
  if (plan.head === primary.head)
    return score === Infinity
      ? ['not possible', `other constraints keep it with the promoted instance in ${primary.name}: divide that group`]
      : ['not needed', `it runs with the promoted instance, in ${primary.name}`];
  if (score < 0) {
    plan.head.near.set(primary.head, Math.min(-score, Number.MAX_SAFE_INTEGER));
    return [
      'differently',
      `${plan.head.name} has near: ${primary.head.name}; it avoids the other nodes only while it can`,
    ];
  }
  if (other.everywhere) plan.with.add(other);
  if (score === Infinity) plan.apart.add(primary);
  else plan.head.near.set(primary.head, -score);
  return [
    'differently',
    `${plan.name} runs beside an instance, and ${score === Infinity ? 'apart from' : 'if it can not near'} ${primary.name}`,
  ];
}

/** The dependent runs everywhere. */
function ofClone(score: number, ends: Ends): Judgement {
  const { plan, other } = ends;
  if (Number.isFinite(score))
    return ['not needed', `${plan.name} runs on all its nodes, so a preference changes nothing`];
  if (score < 0 || !other.everywhere)
    return ['not possible', `${plan.name} runs on each node of \`on\`, whatever else runs there: restrict its \`on\``];
  plan.with.add(other);
  const order = addOrder(ends, { optional: false }) ? ' and starts after it' : '';
  return ['differently', `${plan.name} has only nodes of ${other.name}${order}; it runs on where that fails`];
}

/** The dependent runs once, the other everywhere. */
function besideClone({ score, dependent, on }: PlaceLink, { plan, other }: Ends): Judgement {
  if (score < 0)
    return ['not possible', `${other.name} runs on each of its nodes: keep ${plan.name} off them by its \`on\``];
  if (isInstanceOf(dependent, on)) return ['not needed', 'only an instance that runs is promoted'];
  plan.with.add(other);
  const rule = `${plan.name} has with: ${other.name}`;
  return score === Infinity
    ? ['differently', `${rule}; when that runs on no node, ${plan.name} stays where it is instead of stopping`]
    : ['differently', `${rule}, so it starts only where that runs; in Pacemaker this was a preference`];
}

const isInstanceOf = (role: Part, instance: Part) => role.runs === 'role' && role.primitive === instance.primitive;
