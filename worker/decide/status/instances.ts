/** The state of an `everywhere` group and of each instance, for `status` and `why`. */

import { clauses, quote } from '../../../messages/reason-parts.ts';
import { reasonText } from '../../../messages/reasons.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Status } from '../../../schemas/api/api.ts';
import type { Candidate, Reason } from '../../../schemas/api/decisions.ts';
import { because, namesText } from '../../../schemas/phrases.ts';
import {
  instanceOn,
  instanceSentence,
  instanceText,
  isHealthyOn,
  isServedOn,
  nodesWith,
  outsideOfQuorum,
  runsEverywhere,
  servingNodes,
} from '../instances/instances.ts';
import { isNeededForFailover } from '../instances/rolling.ts';
import { timingOf } from '../leases/lease.ts';
import { awaitsFirstReport, isGone } from '../leases/liveness.ts';
import { inForce } from '../leases/maintenance.ts';
import { isDatabase, promoterOf } from '../model/databases.ts';
import { iso, nodesOf } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { awaitedOn } from '../placement/instance-order.ts';
import { canRunInstance, instanceViolations, OUT_OF_SERVICE } from '../placement/rules.ts';
import { successorProblem } from '../reconcile/handover.ts';
import { countedNodes } from '../reconcile/rollout.ts';
import { type Shown, shownAs } from './reason-codes.ts';

/** The `after` groups that block the start on the node. */
function waitsOn(state: ClusterState, group: GroupRecord, node: string, now: number): Reason[] {
  if (group.desired === 'stopped') return [];
  return awaitedOn(state, group, node, now).map((name) => {
    const { shown = 'stopped' } = state.durable.groups[name] ?? {};
    const isElsewhere = isServed(shown) && runsEverywhere(state, name);
    return { rule: 'waits-for', group: name, state: shown, ...(isElsewhere ? { detail: `not on ${node}` } : {}) };
  });
}

/** Why the node does not serve the group. `short` omits the node's name, for tables. */
function problemOn(state: ClusterState, group: GroupRecord, node: string, now: number) {
  if (isServedOn(state, group, node, now)) return undefined;
  const [first] = instanceViolations(state, group, node, now);
  const report = instanceOn(state, group.name, node, now);
  const awaited = first === undefined && report?.state !== 'failed' ? waitsOn(state, group, node, now) : [];
  if (awaited.length > 0) {
    const short = awaited.map((reason) => reasonText(reason)).join(' and ');
    return { short, sentence: { text: `${node} ${short}` } };
  }
  const outside = first === undefined ? outsideOfQuorum(group, node) : undefined;
  if (outside !== undefined) {
    const short = outside === 'partitioned' ? 'has no quorum' : 'is catching up with the others';
    return { short, sentence: { text: `the instance on ${node} ${short}` } };
  }
  const about = { group: group.name, node };
  if (first !== undefined) return { short: reasonText(first, about), sentence: quote(`${node} `, first, about) };
  if (report !== undefined) return { short: instanceText(report), sentence: { text: instanceSentence(node, report) } };
  return { short: 'has yet to start it', sentence: { text: `${node} has yet to start it` } };
}

/** Describes the node that blocks a rollout, and the fix. Undefined if no node is waiting. */
export function rolloutBlockerText(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const { turn = null } = group.everywhere ?? {};
  const waiting = nodesOf(state, group.name).filter(
    (node) => node !== turn?.node && instanceOn(state, group.name, node, now)?.waits === true,
  );
  const blocked = turn === null ? undefined : successorProblem(state, group, turn.node, now);
  if (blocked !== undefined) return `the change waits on ${turn?.node}: ${blocked}`;
  const failover = turn === null ? undefined : failoverWaitText(state, group, turn.node, now);
  if (failover !== undefined || waiting.length === 0) return failover;
  const who = namesText(waiting);
  if (turn === null) {
    if (inForce(group.pause, now) !== null) return undefined;
    const node = countedNodes(state, group, now).find((one) => !isHealthyOn(state, group, one, now));
    const report = node === undefined ? undefined : instanceOn(state, group.name, node, now);
    if (node === undefined || report === undefined) return `the change waits on ${who} until every node is healthy`;
    return `the change waits on ${who}: ${instanceSentence(node, report)}; fix that, or \`holdfast node drain ${node}\` to continue without it`;
  }
  const { node } = turn;
  const since = iso(turn.since);
  const problem = problemOn(state, group, node, now);
  // The instance is restarting.
  if (problem === undefined || canRunInstance(state, group.name, node, now))
    return `${node} has been applying the change since ${since}${because(problem?.sentence.text)}; ${who} ${waiting.length === 1 ? 'follows' : 'follow'}`;
  const advice = isGone(state, node, now)
    ? `it continues when ${node} is back; or, if that is switched off, after \`holdfast confirm-dead ${node}\``
    : `fix that, or apply a document that does: ${node} gets it first`;
  return `the change waits on ${who} for ${node}, which began it at ${since}: ${problem.sentence.text}; ${advice}`;
}

function failoverWaitText(state: ClusterState, group: GroupRecord, node: string, now: number): string | undefined {
  if (!isDatabase(group) || instanceOn(state, group.name, node, now)?.waits !== true) return undefined;
  if (!isNeededForFailover(state, group, node, now)) return undefined;
  const promoter = promoterOf(state, group.name)?.name;
  return `the change waits on ${node} until there is a healthy primary: \`holdfast why ${promoter}\``;
}

/** @returns undefined: the group has a lease, or waits for one. */
export function everywhereState(state: ClusterState, group: GroupRecord, now: number): Shown | undefined {
  const { name } = group;
  const config = state.durable.config?.groups[name];
  if (config === undefined && nodesWith(group).length > 0) {
    const left = nodesWith(group).map((node) => stoppingText(state, group, node, now));
    return shownAs('stopping', 'group-removed', `removed from the configuration; ${left.join('; ')}`);
  }
  if (config === undefined || !runsEverywhere(state, name)) return undefined;
  // After a coordinator start, a node that has not reported yet may be running the group.
  if (config.on.some((node) => isUnknown(state, name, node, now))) return { state: group.shown };
  const serving = servingNodes(state, name, now);
  if (group.desired === 'stopped') {
    const up = nodesWith(group).filter((node) => instanceOn(state, name, node, now)?.state !== 'stopped');
    if (up.length === 0 && serving.length === 0) return shownAs('stopped', 'group-stopped', 'stopped by an operator');
    return shownAs('stopping', 'group-stopped', up.map((node) => stoppingText(state, group, node, now)).join('; '));
  }
  const missing = config.on.filter((node) => !serving.includes(node));
  const problems = missing.map((node) => ({ node, text: problemOn(state, group, node, now)?.sentence ?? node }));
  const isAside = (node: string) =>
    instanceViolations(state, group, node, now).some(({ rule }) => OUT_OF_SERVICE.has(rule));
  const { turn = null } = group.everywhere ?? {};
  // The holder of the rollout slot is expected to restart its instance.
  const changes = (node: string) => node === turn?.node && canRunInstance(state, name, node, now);
  const unexpected = problems.filter(({ node }) => !isAside(node) && !changes(node));
  const causes = clauses(problems.map(({ text }) => text));
  const starts = (node: string) =>
    canRunInstance(state, name, node, now) &&
    outsideOfQuorum(group, node) !== 'partitioned' &&
    waitsOn(state, group, node, now).every(isBrief);
  if (serving.length === 0) {
    if (missing.some(starts)) return shownAs('starting', 'instances-down', ...causes);
    const failed = missing.some((node) => ['failed', 'held'].includes(instanceOn(state, name, node, now)?.state ?? ''));
    return shownAs(failed ? 'failed' : 'waiting', 'instances-down', ...causes);
  }
  if (unexpected.length === 0) return { state: 'running' };
  const isBeginning = group.shown === 'starting' || group.shown === 'waiting';
  if (isBeginning && unexpected.every(({ node }) => starts(node)))
    return shownAs('starting', 'instances-down', ...causes);
  const others =
    unexpected.some(({ node }) => node === turn?.node) && rolloutBlockerText(state, group, now) !== undefined;
  return shownAs('degraded', 'instances-down', ...causes, ...(others ? ['; a change waits for that'] : []));
}

const isBrief = (reason: Reason) => reason.rule === 'waits-for' && ['starting', 'moving'].includes(reason.state);

function isUnknown(state: ClusterState, group: string, node: string, now: number): boolean {
  if (awaitsFirstReport(state, node, now)) return true;
  const { startedAt, nodes } = state.volatile;
  const isYoung = now - startedAt <= timingOf(state).leaseMs;
  const wasHere = state.durable.groups[group]?.everywhere?.nodes[node] !== undefined;
  return isYoung && wasHere && nodes[node]?.ended === null && nodes[node].instances?.[group] === undefined;
}

/** The progress of a node that must stop the group. */
function stoppingText(state: ClusterState, group: GroupRecord, node: string, now: number): string {
  if (!isGone(state, node, now))
    return `${node} ${instanceOn(state, group.name, node, now)?.state === 'stopped' ? 'has stopped it' : 'is stopping it'}`;
  return `${node} is lost and may still run it; if it is switched off: \`holdfast confirm-dead ${node}\``;
}

/** Each node with its violations. */
export function nodesAsCandidates(state: ClusterState, group: GroupRecord, now: number): Candidate[] {
  return nodesOf(state, group.name).map((node, index) => {
    const reasons = instanceViolations(state, group, node, now);
    return {
      node,
      eligible: reasons.length === 0,
      chosen: false,
      reasons: [...reasons, { rule: 'preference', position: index + 1 }],
    };
  });
}

type Nodes = NonNullable<Status['groups'][string]['everywhere']>;

/** The status of each instance. */
export function nodesShown(state: ClusterState, group: GroupRecord, now: number): Nodes {
  const on = nodesOf(state, group.name);
  const serving = servingNodes(state, group.name, now);
  const { turn = null } = group.everywhere ?? {};
  const held = rolloutBlockerText(state, group, now);
  const nodes = [...new Set([...on, ...nodesWith(group)])].map((node): [string, Nodes['nodes'][string]] => {
    const report = instanceOn(state, group.name, node, now);
    const reason = problemOn(state, group, node, now)?.short;
    return [
      node,
      {
        served: serving.includes(node),
        state: report?.state ?? null,
        ...(reason === undefined ? {} : { reason }),
        ...(report?.revision === undefined ? {} : { revision: report.revision }),
        ...(report?.waits === true ? { waits: true } : {}),
        resources: [...(report?.resources ?? [])],
      },
    ];
  });
  return {
    ...(turn === null ? {} : { turn: { node: turn.node, since: iso(turn.since) } }),
    ...(held === undefined ? {} : { heldUp: held }),
    nodes: Object.fromEntries(nodes),
  };
}
