/**
 * The coordinator's core: one function from a state and an event to the next state and its effects. After each event `settle` draws the same conclusions:
 * which nodes are lost, which leases have expired, the state of each group, which operations have ended, who should report at once.
 */

import { isServed } from '../../messages/takeover.ts';
import { inTurn } from '../../schemas/in-turn.ts';
import { type BrokenInvariant, brokenText, INVARIANT_REPEAT_MS } from '../../schemas/invariants.ts';
import type { Report } from '../../schemas/wire/report.ts';
import { holdRestore } from './documents/role-changes.ts';
import { nodesWith, updateInstances } from './instances/instances.ts';
import { isTargetUnfit } from './instances/scores.ts';
import { brokenInvariant } from './invariants.ts';
import { endRestore, inDoubt, restoredAgain, restoreTimes } from './leases/history.ts';
import { currentOwner, freedom, takeoverMs, timingOf } from './leases/lease.ts';
import { findLost, isGone, liveNode, lostSince, patienceMs } from './leases/liveness.ts';
import { endPauses, maintenance, pauseTimes, shiftTimes, staysAsItIs } from './leases/maintenance.ts';
import { doubtMs } from './leases/short.ts';
import { isOver, updateThings } from './leases/things.ts';
import { updateVoters, voterTimes } from './leases/voters.ts';
import { shiftOperations } from './model/clock-shift.ts';
import type { CoordinatorEvent, Effect, Outcome } from './model/events.ts';
import { asPeopleSay, groupOfLease, leaseName, verdictsForNodes } from './model/group-names.ts';
import { event } from './model/outcome.ts';
import { iso, withDurable, withGroup, withLease, withoutKeys, withVolatile } from './model/records.ts';
import type { ClusterState, Durable, GroupRecord } from './model/state.ts';
import { onAction } from './operations/actions.ts';
import { followDrill } from './operations/drill.ts';
import { followGroupDrills, groupDrillTimes } from './operations/group-drill.ts';
import { dropAcceptedLosses } from './operations/move.ts';
import { endOperations } from './operations/operations.ts';
import { beginScheduled, dropScheduled, scheduleTimes } from './operations/schedule.ts';
import { followTrial, trialTimes } from './operations/trial.ts';
import { failureInForce, failureTimes, forgetFailures } from './placement/failure.ts';
import { outlookOf } from './placement/outlook.ts';
import { updatePrerequisites } from './placement/prerequisites.ts';
import { objectionsByGroups } from './placement/rules.ts';
import { onClock, onLate, suspectAll } from './reconcile/clock.ts';
import { followDatabases } from './reconcile/databases.ts';
import { failBack, failBackTimes } from './reconcile/failback.ts';
import { giveWay, giveWayTimes } from './reconcile/giving-way.ts';
import { handoverTimes, isPreparingHandover } from './reconcile/handover.ts';
import { concernsOthers, sameCandidate } from './reconcile/nudges.ts';
import { passOver, passOverTimes } from './reconcile/pass-over.ts';
import { beginTurns, turnTimes, updateTurns } from './reconcile/turns.ts';
import { tellUnmet, unmetTimes } from './reconcile/unmet-needs.ts';
import { onRelease, onReport } from './report.ts';
import { updateGroupStates } from './status/group-changes.ts';

export function emptyState(cluster: string, history: string, instance: string, now: number): ClusterState {
  return {
    durable: {
      cluster,
      history,
      generation: 1,
      revision: 0,
      config: null,
      nodes: {},
      groups: {},
      operations: {},
      restored: null,
      highestEpochs: {},
    },
    volatile: freshVolatile(instance, now),
  };
}

function freshVolatile(instance: string, now: number): ClusterState['volatile'] {
  return {
    instance,
    startedAt: now,
    doubtUntil: 0,
    lastEventAt: now,
    renewalCount: 0,
    nodes: {},
    renewals: {},
    lastRefusals: {},
    toldRefusals: {},
    expired: {},
    better: {},
    givesWay: {},
    awaited: {},
  };
}

/**
 * C4: the times of the last renewals are lost with the previous instance, so T_C counts from now; or from an earlier restart that no renewal has
 * followed.
 * @param heldAt what the previous instance has stored of `allHeldAt`.
 */
export function restart(before: Durable, instance: string, now: number, heldAt?: number): Outcome {
  const durable: Durable = {
    ...before,
    generation: before.generation + 1, // mutant: history/generation-counted
    restored: restoredAgain(before.restored, now),
  };
  const fresh = freshVolatile(instance, now);
  const waitMs = doubtMs({ durable, volatile: fresh });
  const volatile = { ...fresh, doubtUntil: now + waitMs, heldAt };
  // mutant: restart-doubt, restart-doubt/once
  const suspected = suspectAll({ durable, volatile }, now, { again: false });
  // a time in the future was written before the clock stepped back
  const backMs = (since: number) => Math.max(0, since - now);
  const state = shiftOperations(shiftTimes(suspected, backMs), backMs);
  return { state, effects: [event(now, 'coordinator.started', { until: iso(now + waitMs) })] };
}

export function decide(before: ClusterState, happened: CoordinatorEvent, now: number): Outcome {
  const clock = onClock(before, now);
  const outcome = decideUnchecked(before, clock, happened, now);
  const broken = brokenInvariant(clock.state, happened, outcome, now);
  if (broken === undefined) return outcome;
  if (happened.type === 'report' && happened.report.claims.length > 0) {
    // a grant that is refused does not cost the node its renewals and its other claims
    const { report } = happened;
    const others = report.claims.filter(({ group }) => group !== broken.group);
    const claims = others.length < report.claims.length ? others : [];
    const rest = decide(before, { ...happened, report: { ...report, claims } }, now);
    const raised = raise(rest.state, broken, happened.type, now);
    return { ...rest, state: raised.state, effects: [...rest.effects, ...raised.effects] };
  }
  const refused = refuseEvent(clock.state, happened, broken, now);
  return { ...refused, effects: [...clock.effects, ...refused.effects] };
}

/** Keeps the state before an event that breaks an invariant. Expiries, releases and an order to stop still count. */
export function refuseEvent(
  before: ClusterState,
  happened: CoordinatorEvent,
  broken: BrokenInvariant,
  now: number,
): Outcome {
  const detail = brokenText(broken, happened.type);
  const report = happened.type === 'report' ? asPeopleSay(before.durable, happened.report) : undefined;
  const steps: ((state: ClusterState) => Outcome)[] = [
    ...(report?.releases.map((release) => (state: ClusterState) => onRelease(state, report, release, now)) ?? []),
    ...(happened.type === 'group-stop' ? [(state: ClusterState) => onAction(state, happened, now)] : []),
    (state) => findLost(state, now),
    (state) => findExpired(state, now),
    (state) => raise(state, broken, happened.type, now),
  ];
  const outcome = inTurn(before, steps, (state, step) => step(state));
  if (happened.type === 'report') {
    const isToStop = (group: GroupRecord | undefined) =>
      group?.desired === 'stopped' && !staysAsItIs(before, group, now);
    const leases = happened.report.leases
      .filter(({ group }) => isToStop(groupOfLease(before.durable, group)))
      .map(({ group, epoch }) => ({ verdict: 'refused', group, epoch, reason: 'stopped by an operator' }) as const);
    return { ...outcome, verdicts: { problem: { code: 'malformed', detail }, leases, grants: [], refused: [] } };
  }
  return happened.type === 'group-stop' ? outcome : { ...outcome, refused: { code: 'internal', detail } };
}

/** An event that is refused comes again every second. */
function raise(state: ClusterState, { invariant, group }: BrokenInvariant, trigger: string, now: number): Outcome {
  const [key, period] = [`invariant/${invariant}/${group}`, String(Math.floor(now / INVARIANT_REPEAT_MS))];
  if (state.volatile.lastRefusals[key] === period) return { state, effects: [] };
  const about = group === undefined ? undefined : groupOfLease(state.durable, group)?.name;
  return {
    state: withVolatile(state, { lastRefusals: { ...state.volatile.lastRefusals, [key]: period } }),
    effects: [event(now, 'invariant.broken', { group: about, invariant, trigger })],
  };
}

function decideUnchecked(before: ClusterState, clock: Outcome, happened: CoordinatorEvent, now: number): Outcome {
  const outcome = handle(clock.state, happened, now);
  if (outcome.refused !== undefined) return { ...outcome, effects: [...clock.effects, ...outcome.effects] };
  const quiet =
    happened.type === 'drill' ||
    (happened.type === 'report' &&
      outcome.state.durable === before.durable &&
      before.durable.restored === null &&
      sameCandidate(before, outcome.state, happened.report.node) &&
      (happened.report.roles === undefined || !isPreparingHandover(before)));
  const settled = quiet ? { state: outcome.state, effects: [] } : settle(before, outcome.state, now);
  const accepted = happened.type === 'report' && outcome.verdicts?.problem === undefined ? happened.report : undefined;
  const drilled = followDrill(before, settled.state, accepted, now);
  const effects = [...clock.effects, ...outcome.effects, ...settled.effects, ...drilled.effects];
  return { ...outcome, state: drilled.state, effects };
}

function handle(state: ClusterState, happened: CoordinatorEvent, now: number): Outcome {
  switch (happened.type) {
    case 'report':
      return reported(state, happened.report, now);
    case 'tick':
      return { state, effects: [] };
    case 'late': {
      const late = onLate(state, happened.byMs, now);
      // an engine that slept expects to be late, and has nothing to warn of
      return happened.slept === true ? { ...late, effects: [] } : late;
    }
    default:
      return onAction(state, happened, now);
  }
}

function reported(state: ClusterState, report: Report, now: number): Outcome {
  const outcome = onReport(state, asPeopleSay(state.durable, report), now);
  const { verdicts } = outcome;
  return verdicts === undefined ? outcome : { ...outcome, verdicts: verdictsForNodes(outcome.state.durable, verdicts) };
}

function operationTimes(state: ClusterState, now: number): number[] {
  return [...trialTimes(state, now), ...scheduleTimes(state, now), ...groupDrillTimes(state, now)];
}

/** Whether an operation waits for a time. That time is stored, so a restart does not put it off. */
export function hasDeadline(state: ClusterState, now: number): boolean {
  return operationTimes(state, now).length > 0;
}

/** Whether only operations need a tick: no node lives, and no wait runs that a restart would begin anew. */
export function hasOnlyDeadlines(state: ClusterState, now: number): boolean {
  return nextTick(withDurable(state, { operations: {} }), now) === null;
}

/** @returns when the next tick is due, in ms of the coordinator's clock; null: none is. */
export function nextTick(state: ClusterState, now: number): number | null {
  const timing = timingOf(state);
  const times: number[] = [];
  for (const node of Object.values(state.durable.nodes)) {
    if (node.removed || node.lost) continue;
    // a node whose agent never ran is never lost, see findLost
    if (node.agentVersion === null && state.volatile.nodes[node.name] === undefined) continue;
    const seen = state.volatile.nodes[node.name]?.lastSeenAt ?? state.volatile.startedAt;
    times.push(seen + patienceMs(state, node.name) + 1);
    const readyAt = state.volatile.nodes[node.name]?.readyAt ?? 0;
    if (readyAt > now) times.push(readyAt);
  }
  // while no node lives, these would only write events: no timer keeps the object awake for that
  const anyone = Object.keys(state.volatile.nodes).some((node) => lostSince(state, node, now) === undefined);
  if (anyone) times.push(...pauseTimes(state));
  for (const group of Object.values(state.durable.groups)) {
    if (anyone) times.push(...failureTimes(group, now));
    if (group.lease === null || group.lease.released || state.volatile.expired[group.name] === group.lease.epoch)
      continue;
    const free = freedom(group.lease, state.volatile.renewals[group.name], timing, now);
    times.push(free.free ? now : free.until);
  }
  times.push(...operationTimes(state, now));
  times.push(...failBackTimes(state, now));
  times.push(...giveWayTimes(state, now));
  if (anyone) times.push(...unmetTimes(state, now));
  if (anyone) times.push(...turnTimes(state, now));
  if (anyone) times.push(...handoverTimes(state, now));
  times.push(...voterTimes(state, now));
  if (anyone) times.push(...passOverTimes(state));
  times.push(...restoreTimes(state, now));
  if (inDoubt(state, now)) times.push(state.volatile.doubtUntil);
  return times.length === 0 ? null : Math.max(now + 1, Math.min(...times));
}

function settle(original: ClusterState, changed: ClusterState, now: number): Outcome {
  const effects: Effect[] = [];
  let state = changed;
  const step = (outcome: Outcome) => {
    state = outcome.state;
    effects.push(...outcome.effects);
  };
  step(endPauses(state, now));
  // before a restore can end: it ends trials, scheduled operations and moves that accept a loss
  step(followTrial(state, now));
  step(dropScheduled(state, now));
  step(dropAcceptedLosses(state, now));
  step(holdRestore(state, now));
  step(findLost(state, now));
  step(endRestore(state, now));
  step(findExpired(state, now));
  step(dropRemovedGroups(state, now));
  step(updateThings(state, now));
  step(updateVoters(state, now));
  step(updateInstances(state, now));
  step(updatePrerequisites(state, now));
  step(updateTurns(state, now));
  step(passOver(state, now));
  step(endTargets(state, now));
  step(giveWay(state, now));
  step(beginTurns(state, now));
  step(tellUnmet(state, now));
  step(failBack(state, now));
  step(beginScheduled(state, now));
  step(followDatabases(state, now));
  step(updateGroupStates(state, now));
  step(forgetFailures(state, now));
  const undrilled = state;
  step(followGroupDrills(state, now));
  // a drill may have begun its move back
  if (state !== undrilled) step(updateGroupStates(state, now));
  step(endOperations(state, now));
  if (concernsOthers(original, state, now))
    for (const [name, live] of Object.entries(state.volatile.nodes))
      if (live.ended === null) effects.push({ kind: 'nudge', node: name });
  return { state, effects };
}

function findExpired(before: ClusterState, now: number): Outcome {
  let state = before;
  const effects: Effect[] = [];
  const timing = timingOf(before);
  for (const group of Object.values(before.durable.groups)) {
    const { lease } = group;
    if (lease === null || lease.released || state.volatile.expired[group.name] === lease.epoch) continue;
    if (!freedom(lease, state.volatile.renewals[group.name], timing, now).free) continue;
    state = withVolatile(state, { expired: { ...state.volatile.expired, [group.name]: lease.epoch } });
    // the event was written by an earlier instance
    if (lease.expired === true) continue;
    state = withLease(state, group, { expired: true });
    const about = { node: lease.owner, group: group.name, epoch: lease.epoch };
    effects.push(
      lease.provenDeadAt === null
        ? event(now, 'group.lease-expired', { ...about, forMs: takeoverMs(lease, timing) })
        : event(now, 'group.lease-expired/declared-dead', about),
    );
  }
  return { state, effects };
}

function dropRemovedGroups(state: ClusterState, now: number): Outcome {
  const gone = Object.values(state.durable.groups).filter(
    (group) =>
      state.durable.config?.groups[group.name] === undefined &&
      isOver(state, group, now) && // mutant: removed-group
      nodesWith(group).length === 0,
  );
  if (gone.length === 0) return { state, effects: [] };
  // a group that gets this name later must begin above this epoch
  const highest = { ...state.durable.highestEpochs };
  for (const group of gone) {
    const name = leaseName(group);
    highest[name] = Math.max(highest[name] ?? 0, group.lease?.epoch ?? 0); // mutant: epoch-grows/removed-group
  }
  const names = gone.map(({ name }) => name);
  const groups = withoutKeys(state.durable.groups, names);
  return {
    state: withDurable(state, { groups, highestEpochs: highest }),
    // this ends the alarms about the group
    effects: gone
      .filter(({ shown }) => shown !== 'stopped')
      .map(({ name, lease }) => event(now, 'group.stopped/removed', { group: name, epoch: lease?.epoch })),
  };
}

/** Ends moves that have arrived, or whose target can no longer take the group: it goes where placement says. */
function endTargets(before: ClusterState, now: number): Outcome {
  let state = before;
  for (const group of Object.values(before.durable.groups)) {
    const { target, lease } = group;
    if (target === null) continue;
    // not by the lease alone: an expired one from before the move may name its target
    const arrived = currentOwner(state, group, now) === target.node && isServed(group.run?.state);
    const elsewhere = lease !== null && lease.owner !== target.node && lease.epoch > target.aboveEpoch;
    const impossible =
      failureInForce(group, target.node, now) !== undefined ||
      state.durable.nodes[target.node]?.mode !== 'ready' ||
      maintenance(state, target.node, now) !== null ||
      liveNode(state, target.node)?.leaving === true ||
      isGone(state, target.node, now) ||
      isTargetUnfit(state, group, now) ||
      !(state.durable.config?.groups[group.name]?.on.includes(target.node) ?? false) ||
      objectionsByGroups(state, group, target.node, now, { asked: true, outlook: outlookOf(state, now) }).length > 0;
    if (arrived || elsewhere || impossible) state = withGroup(state, { ...group, target: null });
  }
  return { state, effects: [] };
}
