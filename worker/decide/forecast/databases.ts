/** Databases in a forecast. Its agents report no probes, so each instance is taken to stay as fit for a promotion as it is now. */

import { objectionToPromotion } from '../instances/eligibility.ts';
import { needsDecision } from '../instances/words.ts';
import { isDatabase, isMultiPrimary, promoterOf } from '../model/databases.ts';
import { withGroup } from '../model/records.ts';
import type { Member } from '../model/role-state.ts';
import type { ClusterState } from '../model/state.ts';

export function withoutProbes(before: ClusterState, now: number): ClusterState {
  let state = before;
  for (const database of Object.values(before.durable.groups).filter(isDatabase)) {
    const promoter = promoterOf(before, database.name);
    if (isMultiPrimary(before, database.name) || promoter === undefined) continue;
    const members = Object.entries(database.roles.members).map(([node, member]): [string, Member] => {
      if (member.probe === undefined) return [node, member];
      const objection = objectionToPromotion({ state: before, promoter, database, node, now });
      const isFit = objection === undefined || !needsDecision(objection);
      return [node, { ...member, probe: undefined, standing: isFit ? member.standing && 'current' : 'stale' }];
    });
    state = withGroup(state, { ...database, roles: { ...database.roles, members: Object.fromEntries(members) } });
  }
  return state;
}
