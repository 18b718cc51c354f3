/** The conclusions that are drawn for each database after every event. */
import type { Effect, Outcome } from '../events.ts';
import { currentOwner } from '../leases/lease.ts';
import { isOver } from '../leases/things.ts';
import type { ClusterState } from '../state.ts';
import { type Database, isDatabase, isMultiPrimary, primaryOf, promoterOf } from './databases.ts';
import { followHandover } from './handover.ts';
import { withRoles } from './life.ts';
import { isReporting } from './presence.ts';
import { withEnd } from './promotions.ts';
import { followBootstrap } from './quorum.ts';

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
