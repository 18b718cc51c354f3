/** Placement rules for a group that promotes. Its implied `with` ensures that the instance runs on the node. */

import { refuses } from '../../../messages/refusals.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import type { GroupConfig } from '../../../schemas/document/config.ts';
import { promotableOf } from '../../../schemas/document/promotion.ts';
import type { DeclarationOf } from '../../../schemas/resources/index.ts';
import { allowsPromotion, scoreOf } from '../../../schemas/wire/roles.ts';
import { currentOwner } from '../leases/lease.ts';
import { isRunning } from '../leases/role-presence.ts';
import { attributeOf, type Database, databasesOf, isDatabase, primaryOf, scoreAttribute } from '../model/databases.ts';
import { computedOnce } from '../model/memo.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { acceptsLoss, type PromotionViolation, promotionViolation } from './eligibility.ts';
import { isLasting, violationText } from './messages.ts';
import { probedOn } from './standbys.ts';

/** More than `prefer` and `on` together. An owner that may be promoted gets it too, and so keeps its lead. */
const HIGHEST_SCORE = 900;

const NONE: readonly Reason[] = [];

/** Cached: most groups have none, and every node is evaluated for every group. */
const promotionsOf = computedOnce((config: GroupConfig) =>
  config.resources.filter((one): one is DeclarationOf<'promote'> => one.type === 'promote'),
);

/** The promotion score of a node's instance, as its agent wrote it. @param instances the group that runs them. */
export function scoreOn(state: ClusterState, instances: string, node: string): string | undefined {
  const roles = state.durable.groups[instances]?.roles;
  return roles && attributeOf(roles, node, scoreAttribute(state, instances));
}

export function scoreViolations(
  state: ClusterState,
  promoter: GroupRecord,
  config: GroupConfig,
  node: string,
  now: number,
): readonly Reason[] {
  const promotions = promotionsOf(config);
  if (promotions.length === 0 || currentOwner(state, promoter, now) === node) return NONE;
  return promotions.flatMap(({ id, group: instances }): Reason[] => {
    const database = state.durable.groups[instances];
    if (!isDatabase(database)) return [];
    const against = (detail: string): Reason[] => [refuses('not-promotable', id, detail)];
    const other = promotedAlready(state, promoter, database, node);
    if (other !== undefined) return against(`the instance on ${other} is promoted already`);
    const candidate = { state, promoter, database, node, now };
    const violation = promotionViolation(candidate);
    if (violation === undefined) return [];
    const refusal = refuses('not-promotable', id, violationText(violation, candidate, config.on));
    return [
      violation.kind === 'score' && awaitsElection(state, database, node)
        ? { ...refusal, awaitsElection: true }
        : refusal,
    ];
  });
}

/**
 * With `rep_mode: async` and more than two nodes, heartbeat:pgsql scores no standby while a primary runs. Afterwards
 * the streaming standbys elect the one with the newest data (`have_master_right`). For `status` only.
 */
function awaitsElection({ durable }: ClusterState, { name, roles }: Database, node: string): boolean {
  const { id, params } = promotableOf(durable.config?.groups[name]) ?? {};
  if (params?.rep_mode === 'sync' || roles.promotion?.synchronous !== undefined) return false;
  const isCurrent = primaryOf(roles) !== undefined && roles.members[node]?.standing === 'current';
  return isCurrent && attributeOf(roles, node, `${id}-data-status`) === 'STREAMING|ASYNC';
}

/** True if the primary is gone and a move's target cannot be promoted. The move would block nodes and operators. */
export function isTargetIneligible(state: ClusterState, promoter: GroupRecord, now: number): boolean {
  const { target } = promoter;
  if (target === null) return false;
  if (target.acceptsLoss !== true) return lastingViolation(state, promoter, target.node, now) !== undefined;
  if (currentOwner(state, promoter, now) !== undefined) return false;
  return databasesOf(state, promoter.name).some((database) => {
    if (acceptsLoss(promoter, database, target.node)) return false;
    const violation = promotionViolation({ state, promoter, database, node: target.node, now });
    // a forced primary may never get a score
    return violation !== undefined && (violation.kind === 'score' || isLasting(violation));
  });
}

/** The lasting reason, if any, why the node cannot take a group that has no owner. */
export function lastingViolation(
  state: ClusterState,
  promoter: GroupRecord,
  node: string,
  now: number,
): PromotionViolation | undefined {
  if (currentOwner(state, promoter, now) !== undefined) return undefined;
  return databasesOf(state, promoter.name)
    .map((database) => promotionViolation({ state, promoter, database, node, now }))
    .find((violation) => violation !== undefined && isLasting(violation));
}

/** Before the first grant, no guard stops an instance that another cluster manager promoted. Later it is an orphan. */
function promotedAlready(
  { durable }: ClusterState,
  { lease }: GroupRecord,
  { roles: { members } }: Database,
  node: string,
): string | undefined {
  if (lease !== null) return undefined;
  return Object.keys(members).find((one) => {
    const record = durable.nodes[one];
    return one !== node && members[one]?.role === 'promoted' && record?.removed === false && !record.declaredDead;
  });
}

/**
 * Favours the best successor: by position once the lease has expired, then by promotion score. This never outranks the
 * owner or the target of a move.
 */
export function scorePreference(
  state: ClusterState,
  promoter: GroupRecord,
  config: GroupConfig,
  node: string,
  now: number,
): Reason | undefined {
  const [first] = promotionsOf(config);
  const database = state.durable.groups[first?.group ?? ''];
  if (!isDatabase(database) || promoter.target !== null) return undefined;
  const own = scoreOn(state, database.name, node);
  if (!allowsPromotion(own)) return undefined;
  const owner = currentOwner(state, promoter, now);
  const { promotion } = database.roles;
  const positionOn = (one: string) => {
    const { sample } = (owner === undefined && probedOn(state, database, one)) || {};
    return sample !== undefined && sample.timeline === promotion?.timeline ? (sample.position ?? 0) : 0;
  };
  const isBetter = (other: string) =>
    other !== owner &&
    isRunning(state, database, other, now) &&
    promotionViolation({ state, promoter, database, node: other, now }) === undefined &&
    (positionOn(other) - positionOn(node) ||
      (scoreOf(scoreOn(state, database.name, other)) ?? -1) - (scoreOf(own) ?? 0)) > 0;
  if (node !== owner && config.on.some(isBetter)) return undefined;
  return { rule: 'prefer', entry: `promotion score ${own}`, weight: HIGHEST_SCORE };
}
