/** Guards the deletion of a cluster. Owners outlive their coordinator, so a running group could never be stopped. */
import { someOf } from '../../../schemas/phrases.ts';
import { nodesWith } from '../instances/instances.ts';
import { isOver } from '../leases/exclusive-keys.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { membersOf, nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';

const NODES_ARE_OFF = 'If every node is off for good: --accept-risk=not-really-off';

/**
 * @param nodesAreOff the operator's assertion, which counts only while no node reports.
 * @returns why the cluster cannot be deleted now, and what to do; undefined if it can.
 */
export function deletionProblem(state: ClusterState, nodesAreOff: boolean, now: number): string | undefined {
  const problem = runningProblem(state, now);
  if (problem === undefined) return undefined;
  const alive = membersOf(state).filter((node) => !isGone(state, node, now));
  if (alive.length === 0) return nodesAreOff ? undefined : `${problem}. ${NODES_ARE_OFF}`;
  if (!nodesAreOff) return problem;
  return `not every node is off: ${someOf(alive, ', ')} may still report, and ${problem}`;
}

function runningProblem(state: ClusterState, now: number): string | undefined {
  if (state.durable.restored !== null)
    return 'the coordinator’s data was restored, and it does not know yet what runs: `holdfast status` says what it waits for';
  const groups = Object.values(state.durable.groups).flatMap((group) => {
    const why = whyMayRun(state, group, now);
    return why === undefined ? [] : [`${group.name} (${why})`];
  });
  if (groups.length === 0) return orphanProblem(state);
  return `groups run or may run: ${someOf(groups, ', ')}. Stop them first: apply the document with \`groups: {}\`, or \`holdfast group stop GROUP\` for each; for a lost node that is off, \`holdfast confirm-dead NODE\``;
}

/** Includes orphans of groups that were removed from the document. */
function orphanProblem(state: ClusterState): string | undefined {
  for (const node of membersOf(state)) {
    const [orphan] = liveNode(state, node)?.leftovers ?? [];
    if (orphan !== undefined)
      return `${node} still has an orphan of ${orphan.group}: ${orphan.reason}. \`holdfast doctor\` there says how to end it`;
  }
  return undefined;
}

function whyMayRun(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const members = membersOf(state);
  const owner = group.lease === null || isOver(state, group, now) ? [] : [group.lease.owner];
  const nodes = [...new Set([...owner, ...nodesWith(group)])];
  if (nodes.length > 0) return `on ${nodes.join(' and ')}`;
  // A started group briefly runs nowhere between two owners.
  const on = nodesOf(state, group.name);
  return group.desired === 'started' && on.some((node) => members.includes(node)) ? 'not stopped' : undefined;
}
