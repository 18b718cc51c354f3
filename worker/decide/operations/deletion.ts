/** Whether a cluster may be deleted. Owners outlive their coordinator, so a group that runs at the deletion would run on with nobody to stop or move it. */
import { someOf } from '../../../schemas/phrases.ts';
import { nodesWith } from '../instances/instances.ts';
import { isGone, liveNode } from '../leases/liveness.ts';
import { isOver } from '../leases/things.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';

const NODES_ARE_OFF = 'If every node is off for good: --accept-risk=not-really-off';

/**
 * @param nodesAreOff an operator says so. That counts only while no node reports.
 * @returns why the cluster may not be deleted now, and what to do; undefined: it may.
 */
export function deletionProblem(state: ClusterState, nodesAreOff: boolean, now: number): string | undefined {
  const problem = whatMayRun(state, now);
  if (problem === undefined) return undefined;
  const alive = membersOf(state).filter((node) => !isGone(state, node, now));
  if (alive.length === 0) return nodesAreOff ? undefined : `${problem}. ${NODES_ARE_OFF}`;
  if (!nodesAreOff) return problem;
  return `not every node is off: ${someOf(alive, ', ')} may still report, and ${problem}`;
}

export function membersOf({ durable }: ClusterState): string[] {
  return Object.values(durable.nodes).flatMap(({ name, removed }) => (removed ? [] : [name]));
}

function whatMayRun(state: ClusterState, now: number): string | undefined {
  if (state.durable.restored !== null)
    return 'the coordinator’s data was restored, and it does not know yet what runs: `holdfast status` says what it waits for';
  const groups = Object.values(state.durable.groups).flatMap((group) => {
    const why = whyMayRun(state, group, now);
    return why === undefined ? [] : [`${group.name} (${why})`];
  });
  if (groups.length === 0) return whatIsLeft(state);
  return `groups run or may run: ${someOf(groups, ', ')}. Stop them first: apply the document with \`groups: {}\`, or \`holdfast group stop GROUP\` for each; for a lost node that is off, \`holdfast confirm-dead NODE\``;
}

/** Also of groups that have left the document. */
function whatIsLeft(state: ClusterState): string | undefined {
  for (const node of membersOf(state)) {
    const [left] = liveNode(state, node)?.leftovers ?? [];
    if (left !== undefined)
      return `${node} still has something of ${left.group}: ${left.reason}. \`holdfast doctor\` there says how to end it`;
  }
  return undefined;
}

function whyMayRun(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const members = membersOf(state);
  const owner = group.lease === null || isOver(state, group, now) ? [] : [group.lease.owner];
  const nodes = [...new Set([...owner, ...nodesWith(group)])];
  if (nodes.length > 0) return `on ${nodes.join(' and ')}`;
  // between two owners it runs nowhere for a moment
  const on = state.durable.config?.groups[group.name]?.on ?? [];
  return group.desired === 'started' && on.some((node) => members.includes(node)) ? 'not stopped' : undefined;
}
