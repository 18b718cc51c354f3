/** Derives the progress and result of operations from the state of groups and nodes. */

import { isAtWork } from '../../../messages/operations.ts';
import { reasonText } from '../../../messages/reasons.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import { because } from '../../../schemas/phrases.ts';
import { instancesOn, runsEverywhere } from '../instances/instances.ts';
import { unfitness } from '../instances/scores.ts';
import { causeText } from '../instances/words.ts';
import { currentOwner, isRestarting } from '../leases/lease.ts';
import { lostSince } from '../leases/liveness.ts';
import { handsOff, maintenance, startBlocker } from '../leases/maintenance.ts';
import { promisingNodes } from '../leases/voters.ts';
import type { Effect, Outcome } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import { iso, withDurable, withoutKeys } from '../model/records.ts';
import type { ClusterState, GroupRecord, Pause } from '../model/state.ts';
import { failureInForce } from '../placement/failure.ts';
import { rank } from '../placement/ranking.ts';
import { handoverFailure } from '../reconcile/handover.ts';
import { awaitsStandby, leavingFirst, reasonToLeave } from '../reconcile/release.ts';
import { groupState, objectionText, silenceOf, waitReasons } from '../status/group-state.ts';
import { mayLiveOn } from '../status/outage.ts';
import { progressEverywhere } from './instance-progress.ts';

export function endOperations(before: ClusterState, now: number): Outcome {
  let operations = before.durable.operations;
  const effects: Effect[] = [];
  for (const operation of Object.values(operations)) {
    // A group drill tracks its own moves.
    if (!isAtWork(operation) || operation.roundTrip !== undefined) continue;
    const next = advance(before, operation, now);
    if (next.state === operation.state && next.progress === operation.progress) continue;
    if (next.state === 'running') {
      operations = { ...operations, [operation.id]: next };
      continue;
    }
    operations = withoutKeys(operations, [operation.id]);
    effects.push(...endOf(next, now));
  }
  if (operations === before.durable.operations) return { state: before, effects };
  return { state: withDurable(before, { operations }), effects };
}

/** The record and the event of a finished operation. */
function endOf(operation: Operation, now: number): Effect[] {
  const { id, kind, state, progress, group, node, drill, roundTrip, trial } = operation;
  // A failed coordinator drill is only a warning, because no service has failed.
  const severity = state !== 'failed' ? 'info' : drill === undefined ? 'error' : 'warning';
  const about = { group: group ?? undefined, node: node ?? undefined };
  const type = trial !== undefined ? 'trial' : (drill ?? roundTrip) !== undefined ? 'drill' : kind;
  const scheduled = operation.scheduled !== undefined;
  return [
    { kind: 'operation', operation: { ...operation, finishedAt: iso(now) } },
    event(now, 'operation.finished', { ...about, severity, id, type, state, progress, scheduled }),
  ];
}

/** Ends an operation that is running. */
export function finish(state: ClusterState, ended: Operation, now: number): Outcome {
  const operations = withoutKeys(state.durable.operations, [ended.id]);
  const { generation, restored } = state.durable;
  // C7: an older copy would still roll back or start the operation. A new generation lets nodes expose it as stale.
  const outdates = (ended.trial ?? ended.scheduled) !== undefined && restored === null;
  return {
    // mutant: confirmation-keeps-generation
    state: withDurable(state, { operations, generation: generation + (outdates ? 1 : 0) }),
    effects: endOf(ended, now),
  };
}

/** The operation with its current progress or result. */
export function advance(state: ClusterState, operation: Operation, now: number): Operation {
  const ended = (outcome: 'succeeded' | 'failed', progress: string): Operation => ({
    ...operation,
    state: outcome,
    progress,
  });
  if (operation.kind === 'standby') {
    if (state.durable.nodes[operation.node ?? '']?.mode !== 'standby') {
      const problem = handoverFailure(state, { node: operation.node });
      const stays = `${problem}; the database stays on ${operation.node}, which is not drained`;
      return ended('failed', problem === undefined ? 'the node was made ready again meanwhile' : stays);
    }
    const left = Object.values(state.durable.groups).filter(
      (group) => currentOwner(state, group, now) === operation.node,
    );
    const unleased =
      lostSince(state, operation.node ?? '', now) === undefined ? instancesOn(state, operation.node ?? '', now) : [];
    if (left.length + unleased.length === 0) return ended('succeeded', `${operation.node} runs nothing`);
    const window = maintenance(state, operation.node ?? '', now);
    return window !== null
      ? { ...operation, progress: maintenanceText(operation.node ?? '', window) }
      : {
          ...operation,
          progress: `waiting for ${[...left.map((group) => heldText(state, group, now)), ...unleased].join(', ')}`,
        };
  }
  const group = state.durable.groups[operation.group ?? ''];
  if (group === undefined || state.durable.config?.groups[group.name] === undefined) {
    return operation.kind === 'stop'
      ? ended('succeeded', 'the group is gone')
      : ended('failed', 'the group is no longer in the configuration');
  }
  if (runsEverywhere(state, group.name))
    return { ...operation, ...progressEverywhere(state, group, { ...operation, kind: operation.kind }, now) };
  const owner = currentOwner(state, group, now);
  const kept = handsOff(state, group, now);
  const going = (progress: string): Operation => ({
    ...operation,
    progress: kept === undefined ? progress : `waiting: ${reasonText(kept, { group: group.name })}`,
  });
  const silence = silenceOf(state, group, now);
  switch (operation.kind) {
    case 'stop':
      if (group.desired === 'started') return ended('failed', 'the group was started again meanwhile');
      if (owner !== undefined) return going(silence ?? `${owner} is stopping it`);
      return (
        silentOwnerProgress(state, group, now, going, (why) => ended('failed', why)) ??
        ended('succeeded', `${stoppedText(group)}${followersText(state, group)}`)
      );
    case 'start':
      if (group.desired === 'stopped') return ended('failed', 'the group was stopped again meanwhile');
      if (group.restarting?.operation === operation.id && isRestarting(state, group, now))
        return going(silence ?? restartingText(group, owner));
      if (isServed(group.shown)) return ended('succeeded', `${runsText(group)} on ${owner}`);
      if (group.shown === 'failed') return ended('failed', failedText(state, group, now));
      return going(owner === undefined ? takerText(state, group, now) : (silence ?? startingText(group, owner)));
    case 'move':
      if (owner === operation.node) {
        if (isServed(group.shown)) return ended('succeeded', `${runsText(group)} on ${owner}${takenByForce(group)}`);
        return going(silence ?? startingText(group, owner));
      }
      if (group.target?.operation !== operation.id) {
        const unfit = unfitness(state, group, operation.node ?? '', now);
        const why =
          failureText(group, operation.node, now) || because(handoverFailure(state) ?? (unfit && causeText(unfit)));
        return ended(
          'failed',
          owner === undefined
            ? `${operation.node} can no longer take it${why}`
            : `${operation.node} could not take it${why}; ${owner} has it`,
        );
      }
      return going(
        owner === undefined
          ? arrivalText(state, group, operation, now)
          : (silence ?? departureText(state, group, operation, owner, now)),
      );
    default:
      return operation.kind satisfies never;
  }
}

/** The progress of a stop after lease expiry, if the owner may still run the group on promises. */
function silentOwnerProgress(
  state: ClusterState,
  group: GroupRecord,
  now: number,
  going: (progress: string) => Operation,
  failed: (why: string) => Operation,
): Operation | undefined {
  const { lease } = group;
  if (lease === null || !mayLiveOn(state, group)) return undefined;
  const voters = promisingNodes(state, group, now);
  if (voters.length > 0)
    return going(
      `${lease.owner} has not received the order: it still runs the group on the promise of ${voters.join(', ')}`,
    );
  // The owner needs every voter's promise, and a voter in contact would have reported its own.
  const hasReportingVoter = lease.voters.names.some(
    (node) => node !== lease.owner && lostSince(state, node, now) === undefined,
  );
  if (hasReportingVoter) return undefined;
  return failed(
    `nobody knows whether it is down: ${lease.owner} may still run it, and neither it nor any other voter reports; when it is off: \`holdfast confirm-dead ${lease.owner}\``,
  );
}

/** Includes the progress that a long start reports. */
function startingText({ run }: GroupRecord, owner: string): string {
  return `${owner} is starting it${run?.state === 'starting' && run.reason !== undefined ? `: ${run.reason}` : ''}`;
}

/** Includes the resources' progress, or the cause of the last failed attempt. */
function restartingText({ run }: GroupRecord, owner: string | undefined): string {
  const why = run?.reason === undefined || isServed(run.state) ? '' : `: ${run.reason}`;
  return `${owner} is restarting it${why}`;
}

function failureText(group: GroupRecord, node: string | null, now: number): string {
  const failure = failureInForce(group, node ?? '', now);
  return failure === undefined ? '' : `: ${failure.resource} failed there (${failure.reason})`;
}

function arrivalText(state: ClusterState, group: GroupRecord, { node }: Operation, now: number): string {
  const first = waitReasons(state, group.name, now);
  return first.length === 0 ? `waiting for ${node} to take it` : first.map((reason) => reasonText(reason)).join('; ');
}

function departureText(
  state: ClusterState,
  group: GroupRecord,
  { node }: Operation,
  owner: string,
  now: number,
): string {
  const missing =
    reasonToLeave(state, group.name, now) === undefined ? waitReasons(state, group.name, now, node ?? '') : [];
  if (missing.length > 0) return `${owner} keeps it: it ${missing.map((reason) => reasonText(reason)).join('; ')}`;
  if (awaitsStandby(state, group.name, now)) return `${owner} keeps it until the standby has caught up`;
  const others = leavingFirst(state, group.name, now);
  const first = others.length === 0 ? '' : `, after ${others.join(', ')}`;
  return `waiting for ${owner} to stop and release${first}`;
}

/** How the group was stopped. */
function stoppedText({ lease }: GroupRecord): string {
  if (lease === null) return 'stopped; it never ran';
  if (lease.released) return lease.forced === true ? byForce(lease.owner, 'forced') : 'stopped and released';
  return byForce(lease.owner, lease.provenDeadAt === null ? 'lease-expired' : 'declared-dead');
}

/** The groups that stop because they run `with` this one. */
function followersText(state: ClusterState, { name }: GroupRecord): string {
  const wanted = followers(state, name).filter((other) => state.durable.groups[other]?.desired === 'started');
  return wanted.length === 0 ? '' : `; down with it: ${[...new Set(wanted)].join(', ')}`;
}

/** The recursion ends because a document with a cycle is refused. */
function followers(state: ClusterState, name: string): string[] {
  const direct = Object.values(state.durable.config?.groups ?? {}).filter((other) => other.with.includes(name));
  return direct.flatMap((other) => [other.name, ...followers(state, other.name)]);
}

/** How the previous owner lost the lease. Empty after an orderly release. */
function takenByForce({ lease }: GroupRecord): string {
  const before = lease?.before;
  return before === undefined || before.how === 'released' ? '' : `, taken over ${byForce(before.owner, before.how)}`;
}

function byForce(owner: string, how: 'forced' | 'lease-expired' | 'declared-dead'): string {
  switch (how) {
    case 'forced':
      return `by force: ${owner} lost its lease`;
    case 'lease-expired':
      return `by force: the lease of ${owner} expired`;
    case 'declared-dead':
      return `by force: ${owner} was declared dead`;
    default:
      return how satisfies never;
  }
}

function runsText({ shown }: GroupRecord): string {
  return shown === 'degraded' ? 'runs degraded' : 'runs';
}

/** `node ready` ends the drain as well as the maintenance, so the suggested command drains again. */
function maintenanceText(node: string, { until, reason }: Pause): string {
  return `it begins when the maintenance of ${node} is over, ${iso(until)} (${reason}); at once: \`holdfast node ready ${node} && holdfast node drain ${node}\``;
}

/** The name of a group that is still on the node, with its blocker. */
function heldText(state: ClusterState, group: GroupRecord, now: number): string {
  const kept = handsOff(state, group, now);
  return kept === undefined ? group.name : `${group.name} (${reasonText(kept, { group: group.name })})`;
}

function failedText(state: ClusterState, group: GroupRecord, now: number): string {
  const blocker = handsOff(state, group, now) ?? startBlocker(state, group, now);
  if (blocker !== undefined) return reasonText(blocker, { group: group.name });
  return `no node is left that could run it: ${objectionText(rank(state, group, now, { exceptOwner: true }), group.name)}`;
}

/** The progress of a start while the group has no owner. */
function takerText(state: ClusterState, group: GroupRecord, now: number): string {
  const { state: shown, reason } = groupState(state, group, now);
  if (reason === undefined) return 'waiting for a node to take it';
  if (state.durable.restored !== null || waitReasons(state, group.name, now).length > 0) return reason;
  return shown === 'waiting' ? `no node can take it: ${reason}` : 'waiting for a node to take it';
}
