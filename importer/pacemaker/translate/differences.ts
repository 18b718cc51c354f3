/**
 * Reports where a finished plan may be placed otherwise than by Pacemaker. Pacemaker passes scores along colocations in
 * both directions, so only simple shapes count as equivalent. test/import/placement.test.ts checks them with `crm_simulate`.
 */
import { FAILBACK, type Finding, findingOf, type PlacementJudgement, placedDifferently } from '../../draft.ts';
import { isFalse, isTrue } from '../../settings.ts';
import { type Cluster, isDropped, type Plan, type Plans } from './cluster.ts';
import { stickinessOf } from './grouping.ts';
import { type ColocationLink, type Link, type OrderLink, statementOf } from './links.ts';
import { isPromotableInstance, type Part } from './parts.ts';
import { failbackReason, leadOf } from './placement.ts';

const usableNodes = ({ on }: Plan) => on.filter(({ state }) => state !== 'standby');
const outermostOf = ({ primitive, group, wrapper }: Part) => wrapper ?? group ?? primitive;
const hasScores = ({ head }: Plan) => head.scores.size > 0;
const hasRole = ({ head }: Plan) => head.parts.some(({ runs }) => runs === 'role');

export function differencesOfPlan(cluster: Cluster, plan: Plan, all: readonly Plan[]): PlacementJudgement[] {
  const { parts } = cluster;
  const notes: PlacementJudgement[] = [];
  const differs = (what: string, affectsPlacement = true) =>
    notes.push(affectsPlacement ? placedDifferently(what) : ['differently', what]);
  if (plan.on.length === 0 || plan.parts.some((part) => parts.hasNoLocation(part)))
    differs('its constraints allow no node, so it stays stopped: choose its `on` before you start it', false);
  const failback = failbackReason(cluster, plan, all);
  if (failback !== undefined)
    differs(`failback: ${FAILBACK}, because of ${failback}; Pacemaker failed back at once`, false);
  const usable = usableNodes(plan);
  const failsBackNow = leadOf(plan, usable) > stickinessOf(cluster, plan.parts);
  if (plan.isFree && usable.length > 1 && usable.length < plan.on.length && failsBackNow !== (failback !== undefined))
    differs('`failback` follows the scores of the two best nodes; with a node in standby, Pacemaker decides otherwise');
  const hasTie = new Set(plan.on.map((node) => plan.scores.get(node) ?? 0)).size < plan.on.length;
  const loadsUnevenly = (other: Plan) =>
    other.isFree || (other.everywhere && !other.stopped && other.on.length < cluster.nodes.length);
  // A fence device counts towards its node's load too.
  const hasRival =
    all.some((other) => other !== plan && loadsUnevenly(other)) ||
    parts.all.some((part) => part.runs === 'once' && isDropped(cluster, part) && !plan.parts.includes(part));
  if (plan.isFree && hasTie && hasRole(plan) && hasScores(plan))
    differs('`on` breaks ties; Pacemaker promotes by the order of the instances');
  else if (plan.isFree && hasTie && hasRival)
    differs(
      stickinessOf(cluster, plan.parts) === 0
        ? 'the group stays where it runs, and `on` breaks ties; without stickiness Pacemaker moves it to balance the nodes'
        : '`on` breaks ties; Pacemaker chooses the node with the fewest resources',
    );
  if (plan.head !== plan)
    differs(
      `a separate group colocated with ${plan.head.name}, because ${plan.stopped ? 'it was stopped' : 'that group is full'}; its failure does not move ${plan.head.name}`,
      plan.everywhere,
    );
  if (
    plan.parts.length > 1 &&
    hasScores(plan) &&
    plan.parts.some((part) => isFalse(parts.meta(part, 'critical')?.value))
  )
    differs('the locations and stickiness of non-critical resources count for the whole group');
  if (plan.everywhere && plan.parts.length > 1 && plan.on.some((node) => (plan.scores.get(node) ?? 0) > 0))
    differs(
      'it runs on every node of `on`; with location scores, Pacemaker can leave an instance of a cloned group stopped',
    );
  const isConstrained = (one: Plan) =>
    one.parts.length > 1 ||
    one.scoredBy.size > 0 ||
    [one.with, one.after, one.apart, one.near].some(({ size }) => size > 0);
  if (plan.isFree && all.length > 1 && !all.some(isConstrained))
    differs(
      'it has no constraints, so it may run apart from the other resources; if they belong together, make them one group',
      false,
    );
  return notes;
}

export function differencesOfLinks(cluster: Cluster, plans: Plans, links: readonly Link[]): Finding[] {
  const all = [...new Set(plans.values())];
  const colocations = links.filter(
    (link) => link.kind === 'colocation' && link.constraint !== undefined && link.score !== 0,
  );
  const primariesOf = Map.groupBy(colocations, ({ dependent }) => outermostOf(dependent));
  /** True if each resource from this one on is colocated with at most one other, without a cycle. */
  const isChain = (first: Part) => {
    const reached = new Set([outermostOf(first)]);
    for (const resource of reached) {
      const [link, another] = primariesOf.get(resource) ?? [];
      if (another !== undefined || (link !== undefined && reached.has(outermostOf(link.on)))) return false;
      if (link !== undefined) reached.add(outermostOf(link.on));
    }
    return true;
  };
  const differenceOf = (link: Link, plan: Plan, other: Plan) => {
    if (link.kind === 'order') return ofOrder(cluster, link, plan, other);
    // A preference has its verdict already.
    if (Number.isFinite(link.score)) return undefined;
    if (!isChain(link.dependent))
      return 'several colocations bind this resource; Pacemaker resolved them one by one, and could choose another node or none';
    const { dependent, on } = link;
    if (dependent.group !== undefined && dependent.group.members[0] !== dependent.primitive)
      return `it now binds the whole group ${plan.name}; Pacemaker placed the earlier members without it`;
    if (hasScores(plan) && primariesOf.has(outermostOf(on)) && (dependent.group ?? on.group) !== undefined)
      return `each location and stickiness counts once for ${plan.head.name}; along a chain of groups, Pacemaker skips or repeats some`;
    if (plan.head === other.head) return ofMerged(cluster, link, plan.head);
    return link.score > 0 ? ofWith(plan, other) : ofApart(cluster, plan, other, all);
  };
  return links.flatMap((link) => {
    const [plan, other] = [plans.get(link.dependent), plans.get(link.on)];
    if (link.constraint === undefined || plan === undefined || other === undefined) return [];
    const what = differenceOf(link, plan, other);
    return what === undefined
      ? []
      : findingOf({ ...statementOf(link.constraint), group: plan.name }, placedDifferently(what));
  });
}

function ofOrder(
  { parts }: Cluster,
  { dependent, on, optional, only }: OrderLink,
  plan: Plan,
  other: Plan,
): string | undefined {
  if (optional || only === 'stop' || plan.head === other.head) return undefined;
  const isInterleaved = dependent.wrapper && on.wrapper && isTrue(parts.meta(dependent, 'interleave')?.value);
  if (isInterleaved && (!other.everywhere || plan.on.some((node) => !other.on.includes(node))))
    return `with interleave, Pacemaker ran ${plan.name} only on the nodes that ran ${other.name}`;
  if (usableNodes(other).length < 2 || other.apart.size > 0 || other.stopped)
    return `${other.name} can be left without a node, and Pacemaker then stopped ${plan.name} too`;
  return undefined;
}

function ofMerged(cluster: Cluster, { dependent, on, constraint }: ColocationLink, plan: Plan): string | undefined {
  if (
    (on.runs === 'role' && constraint?.withRole !== 'Promoted') ||
    (dependent.runs === 'role' && constraint?.role !== 'Promoted')
  )
    return 'it names no role, so any DRBD instance satisfied it; now it applies to the Primary';
  if (plan.bans.has(outermostOf(dependent).id) || Number.isFinite(plan.bans.get(outermostOf(on).id)))
    return `negative location scores now count for the whole group ${plan.name}; Pacemaker applied them to each resource`;
  if (!hasScores(plan)) return undefined;
  if (dependent.wrapper !== undefined || (on.wrapper !== undefined && on.runs !== 'role'))
    return `the locations and stickiness of the clone now count in full for ${plan.head.name}`;
  const hasOtherScores = plan.named.size > 1 || stickinessOf(cluster, plan.parts) > 0;
  if (on.runs === 'role' && plan.named.has(outermostOf(on).id) && hasOtherScores)
    return 'the clone’s locations now weigh as much as the scores of its dependents, which Pacemaker can count twice';
  if (cluster.parts.optIn)
    return `${plan.head.name} uses only nodes that all its resources may use; Pacemaker ran some of them alone`;
  return undefined;
}

function ofWith(plan: Plan, other: Plan): string | undefined {
  if (!other.everywhere)
    return `${plan.name} does not affect the node of ${other.name}; in Pacemaker it did until ${other.name} had started`;
  if (other.parts.some(isPromotableInstance))
    return `${plan.name} no longer affects which instance of ${other.name} is promoted`;
  return hasRole(plan) ? `Pacemaker added the scores of ${other.name} to the promotion scores` : undefined;
}

function ofApart(cluster: Cluster, plan: Plan, other: Plan, all: readonly Plan[]): string | undefined {
  const preferOppositeNodes =
    cluster.nodes.length === 2 && plan.on[0] !== other.on[0] && failbackReason(cluster, other, all) !== undefined;
  return preferOppositeNodes && !hasRole(plan) && !hasRole(other)
    ? undefined
    : `${other.name} chooses its node alone; Pacemaker also weighed the locations and stickiness of ${plan.name}`;
}
