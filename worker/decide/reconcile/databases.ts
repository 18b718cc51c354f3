/** The conclusions that are drawn for each database after every event. */

import { withEnd } from '../instances/promotions.ts';
import { followBootstrap } from '../instances/quorum.ts';
import { currentOwner } from '../leases/lease.ts';
import { withRoles } from '../leases/role-lifetime.ts';
import { isReporting } from '../leases/role-presence.ts';
import { isOver } from '../leases/things.ts';
import { type Database, isDatabase, isMultiPrimary, primaryOf, promoterOf } from '../model/databases.ts';
import type { Effect, Outcome } from '../model/events.ts';
import type { ClusterState } from '../model/state.ts';
import { followHandover } from './handover.ts';

export function followDatabases(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  for (const { name } of Object.values(before.durable.groups).filter(isDatabase))
    for (const step of isMultiPrimary(state, name) ? [followBootstrap] : [endSilentPromotion, followHandover]) {
      const database = state.durable.groups[name];
      if (!isDatabase(database)) continue;
      const outcome = step(state, database, now);
      state = outcome.state;
      effects.push(...outcome.effects);
    }
  return { state, effects };
}

/** Ends a promotion whose node does not report its end, once the lease proves it. Until then the primary may live on promises. */
function endSilentPromotion(state: ClusterState, database: Database, now: number): Outcome {
  const hasEnded = state.durable.restored === null && isEndProven(state, database, now);
  return withRoles(state, database, hasEnded ? withEnd(database.roles, true) : database.roles);
}

function isEndProven(state: ClusterState, database: Database, now: number): boolean {
  const { roles } = database;
  const promoter = promoterOf(state, database.name);
  const primary = primaryOf(roles);
  if (primary !== undefined)
    return (
      promoter?.lease != null &&
      !isReporting(state, database, primary, now) &&
      (promoter.lease.owner !== primary || isOver(state, promoter, now))
    );
  // a restore, or a node that was the primary, shows that there was a promotion of which there is no record
  const members = Object.values(roles.members);
  const isUnrecorded = roles.promotion === undefined && (roles.isDoubted || members.some(({ isHeld }) => isHeld));
  const owner = promoter && currentOwner(state, promoter, now);
  const isVacant = owner === undefined || roles.members[owner]?.role === 'promoting';
  return isUnrecorded && isVacant && !members.some(({ role }) => role === 'promoted');
}
