/** Finds groups that a move or drain would leave without a node. Unattended operations check this first. */

import { isViolation, reasonText } from '../../../messages/reasons.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Reason } from '../../../schemas/api/decisions.ts';
import { runsEverywhere, servingNodes } from '../instances/instances.ts';
import { lacksStandbys } from '../instances/redundancy.ts';
import { currentOwner } from '../leases/lease.ts';
import { isSilent, lostSince } from '../leases/liveness.ts';
import { nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { yieldingOn } from '../placement/displacement.ts';
import { projectionOf } from '../placement/projection.ts';
import { rank } from '../placement/ranking.ts';
import { leadersOf, relationsOf } from '../placement/relations.ts';
import { nodeViolations } from '../placement/rules.ts';
import { violationsText, waitReasons } from '../status/group-state.ts';

/**
 * Explains why a group that runs `with` the leader cannot follow it, or why a preempted group has no other node.
 * @param drained the node being drained. A group that can run only there is expected to stop.
 */
export function strandedByMove(
  state: ClusterState,
  leader: string,
  to: string,
  now: number,
  drained?: string,
): string | undefined {
  for (const name of relationsOf(state, leader).dependants) {
    const group = state.durable.groups[name];
    if (group === undefined || !isServedInPart(state, group, now) || !leadersOf(state, name).includes(leader)) continue;
    const nodes = nodesOf(state, name);
    if (nodes.every((node) => node === drained)) continue;
    const against = nodes.includes(to) ? nodeViolations(state, group, to, now) : [{ rule: 'not-listed' } as const];
    const why = against.map((reason) => reasonText(reason, { group: name, node: to })).join('; ');
    const stranded =
      why === ''
        ? strandedByMove(state, name, to, now, drained)
        : `${name} runs with ${leader} and could not follow it: ${to} ${why}`;
    if (stranded !== undefined) return stranded;
  }
  const preempted = yieldingOn(state, leader, to, now, projectionOf(state, now)).find(
    (name) => !hasOtherNode(state, name, leader, [to, drained], now),
  );
  return preempted === undefined
    ? undefined
    : `${preempted} would give way to ${leader} on ${to}, and has no other node`;
}

/** True if the group is served, in whole or in part. */
function isServedInPart(state: ClusterState, group: GroupRecord, now: number): boolean {
  const { shown, run, lease } = group;
  if (shown !== 'waiting') return isServed(shown);
  return currentOwner(state, group, now) !== undefined && run?.epoch === lease?.epoch && isServed(run?.state);
}

/** True if the group can start on a node outside `taken`, once the claimant has left its current node. */
function hasOtherNode(
  state: ClusterState,
  name: string,
  claimant: string,
  taken: readonly (string | undefined)[],
  now: number,
): boolean {
  const group = state.durable.groups[name];
  if (group === undefined || !isServedInPart(state, group, now)) return true;
  const passes = (reason: Reason) => !isViolation(reason) || (reason.rule === 'not-apart' && reason.group === claimant);
  return rank(state, group, now, { asked: true }).some(
    ({ node, reasons }) => !taken.includes(node) && isSteady(state, node, now) && reasons.every(passes),
  );
}

/** Explains why a group needs this node. A group that can run only there is expected to stop, and does not count. */
export function strandedByDrain(state: ClusterState, node: string, now: number): string | undefined {
  for (const group of Object.values(state.durable.groups)) {
    const nodes = nodesOf(state, group.name);
    if (group.desired === 'stopped' || nodes.length < 2 || !nodes.includes(node)) continue;
    if (lacksStandbys(state, group.name, [node], now)) return `${group.name} would have too few synchronous standbys`;
    const why = runsEverywhere(state, group.name)
      ? lastInstance(state, group, node, now)
      : noOtherNode(state, group, node, now);
    if (why !== undefined) return why;
  }
  return undefined;
}

function isSteady(state: ClusterState, node: string, now: number): boolean {
  const isReady = state.durable.nodes[node]?.mode === 'ready';
  return isReady && lostSince(state, node, now) === undefined && !isSilent(state, node, now);
}

function lastInstance(state: ClusterState, { name }: GroupRecord, node: string, now: number): string | undefined {
  const serving = servingNodes(state, name, now);
  const isLast = serving.includes(node) && !serving.some((other) => other !== node && isSteady(state, other, now));
  return isLast ? `no other node serves ${name}` : undefined;
}

function noOtherNode(state: ClusterState, group: GroupRecord, node: string, now: number): string | undefined {
  const owner = currentOwner(state, group, now);
  if (owner !== undefined && owner !== node && isSteady(state, owner, now)) return undefined;
  // The group does not need a node that could not take it over anyway.
  if (owner !== node && nodeViolations(state, group, node, now).length > 0) return undefined;
  // A colocated group is checked together with its leader.
  if (leadersOf(state, group.name).length > 0) return undefined;
  const missing = owner === node ? waitReasons(state, group.name, now) : [];
  if (missing.length > 0)
    return `${group.name} could not start anywhere else: it ${missing.map((reason) => reasonText(reason)).join('; ')}`;
  const others = rank(state, group, now, { asked: true }).filter((candidate) => candidate.node !== node);
  const next = others.find((candidate) => candidate.eligible && isSteady(state, candidate.node, now));
  if (next !== undefined) return strandedByMove(state, group.name, next.node, now, node);
  const silent = others.filter(({ eligible }) => eligible).map((candidate) => `${candidate.node} is silent`);
  const ineligible = others.filter(({ eligible }) => !eligible);
  const against = violationsText(ineligible, group.name);
  return `no other node can take ${group.name}: ${[...silent, against].filter((part) => part !== '').join('; ')}`;
}
