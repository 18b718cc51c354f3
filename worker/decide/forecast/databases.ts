/** Databases in a forecast. Its agents report no probes, so each instance is taken to stay as fit for a promotion as it is now. */
import { withGroup } from '../records.ts';
import { isDatabase, isMultiPrimary, promoterOf } from '../roles/databases.ts';
import { objectionToPromotion } from '../roles/eligibility.ts';
import type { Member } from '../roles/state.ts';
import { needsDecision } from '../roles/words.ts';
import type { ClusterState } from '../state.ts';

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
