/**
 * Which node may be granted a group that promotes, by the promotion scores. That the instance runs there is the group's implied `with`.
 *
 * A real node reports its role with or before the state of its instance. A node without a role is one of a forecast, and counts as healthy.
 */
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { promotableOf } from '../../../schemas/document/promotion.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { NEWER_WRITES_RISK } from '../../../schemas/wire/copies.ts';
import { allowsPromotion, scoreName, scoreOf } from '../../../schemas/wire/roles.ts';
import { currentOwner } from '../leases/lease.ts';
import { isGone } from '../leases/liveness.ts';
import { computedOnce } from '../memo.ts';
import type { ClusterState, GroupRecord } from '../state.ts';
import type { Roles } from './state.ts';
import { promoterOf } from './store.ts';

/** More than `prefer` and `on` together, less than being the owner. */
const HIGHEST_SCORE = 900;

const NONE: readonly Reason[] = [];

/** Most groups have none, and every node is judged for every group. */
const promotionsOf = computedOnce((config: GroupConfig) =>
  config.resources.filter((one): one is DeclarationOf<'promote'> => one.type === 'promote'),
);

/** The promotion score of a node's instance, as its agent wrote it. @param instances the group that runs them. */
export function scoreOn({ durable }: ClusterState, instances: string, node: string): string | undefined {
  const name = scoreName(promotableOf(durable.config?.groups[instances])?.id ?? '');
  return durable.groups[instances]?.roles?.attributes.find((one) => one.node === node && one.name === name)?.value;
}

export function objectionsByScore(
  state: ClusterState,
  group: GroupRecord,
  config: GroupConfig,
  node: string,
  now: number,
): readonly Reason[] {
  const promotions = promotionsOf(config);
  if (promotions.length === 0 || currentOwner(state, group, now) === node) return NONE;
  return promotions.flatMap(({ id, group: instances }): Reason[] => {
    const roles = state.durable.groups[instances]?.roles;
    const detail = roles && (rival(state, group, roles, node) ?? unfit(state, group, instances, roles, node));
    return detail === undefined ? [] : [{ rule: 'refuses', resource: id, detail, promotion: true }];
  });
}

/** Before the first grant no guard ends an instance that another cluster manager has promoted. Later such a one is a stray. */
function rival(
  { durable }: ClusterState,
  { lease }: GroupRecord,
  { members }: Roles,
  node: string,
): string | undefined {
  if (lease !== null) return undefined;
  const other = Object.keys(members).find((one) => {
    const record = durable.nodes[one];
    return one !== node && members[one]?.role === 'promoted' && record?.removed === false && !record.declaredDead;
  });
  return other === undefined ? undefined : `the instance on ${other} is promoted already`;
}

function unfit(
  state: ClusterState,
  { name, lease, target }: GroupRecord,
  instances: string,
  { members, isDoubted }: Roles,
  node: string,
): string | undefined {
  const role = members[node]?.role;
  if (role === 'promoted' && (lease === null || isDoubted)) return undefined;
  if (role === 'stopped') return 'its instance does not run';
  if (target?.node === node && target.acceptsLoss === true) return undefined;
  const anyway = `if the newest data is lost for good: \`holdfast move ${name} --to ${node} --accept-risk=${NEWER_WRITES_RISK}\``;
  if (isDoubted) return `the coordinator’s data was restored, so nobody knows whether it has every write; ${anyway}`;
  const score = scoreOn(state, instances, node);
  if (role === undefined || allowsPromotion(score)) return undefined;
  if (score === undefined) return 'its agent has given it no promotion score yet';
  const hasWritten = lease !== null && (lease.released || lease.expired === true);
  return `its promotion score is ${score}, so it may lack writes${hasWritten ? `; ${anyway}` : ''}`;
}

/** Speaks for the nodes with the highest score among those that could take over. The owner is not outranked by them, nor is the target of a move. */
export function inFavourByScore(
  state: ClusterState,
  group: GroupRecord,
  config: GroupConfig,
  node: string,
  now: number,
): Reason | undefined {
  const [first] = promotionsOf(config);
  if (first === undefined || group.target !== null) return undefined;
  const own = scoreOn(state, first.group, node);
  if (!allowsPromotion(own)) return undefined;
  const owner = currentOwner(state, group, now);
  const { members = {} } = state.durable.groups[first.group]?.roles ?? {};
  const isHigher = (other: string) =>
    other !== owner &&
    members[other]?.role !== 'stopped' &&
    !isGone(state, other, now) &&
    (scoreOf(scoreOn(state, first.group, other)) ?? -1) > (scoreOf(own) ?? 0);
  if (node !== owner && config.on.some(isHigher)) return undefined;
  return { rule: 'prefer', entry: `promotion score ${own}`, weight: HIGHEST_SCORE };
}

/** Is the instance on this node promoted, while the others run and none of them may be promoted yet? A rolling change waits for one then. */
export function awaitsSuccessor(state: ClusterState, { name, roles }: GroupRecord, node: string, now: number): boolean {
  const promoter = roles === undefined ? undefined : promoterOf(state, name);
  if (promoter === undefined || currentOwner(state, promoter, now) !== node) return false;
  const others = (state.durable.config?.groups[promoter.name]?.on ?? []).filter(
    (other) => other !== node && roles?.members[other]?.role === 'unpromoted' && !isGone(state, other, now),
  );
  return others.length > 0 && !others.some((other) => allowsPromotion(scoreOn(state, name, other)));
}
