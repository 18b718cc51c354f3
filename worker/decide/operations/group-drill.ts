/**
 * A group drill moves the group to another node, monitors it there, moves it back, and records the timings. The
 * coordinator drives every step, so the group returns even if the command line has exited.
 */

import { firstFailingCheckText } from '../../../messages/checks.ts';
import { isAtWork } from '../../../messages/operations.ts';
import { isServed } from '../../../messages/takeover.ts';
import type { Operation, RoundTrip } from '../../../schemas/api/api.ts';
import { formatElapsed } from '../../../schemas/duration.ts';
import { foldSteps } from '../../../schemas/fold-steps.ts';
import { DRILL_TIMEOUT_MS } from '../../../schemas/limits.ts';
import { because } from '../../../schemas/phrases.ts';
import { isDataVerified } from '../leases/history.ts';
import { currentOwner } from '../leases/lease.ts';
import type { GroupDrill, Outcome } from '../model/events.ts';
import { refuse } from '../model/outcome.ts';
import { isEqual, iso, withUpdatedOperation } from '../model/records.ts';
import type { ClusterState, GroupRecord } from '../model/state.ts';
import { relationsOf } from '../placement/relations.ts';
import { groupState } from '../status/group-state.ts';
import { onHarmlessMove, onMove, refusalByDocument } from './move.ts';
import { finish, progressOf } from './operations.ts';

/** A dependent group that is still waiting after this time is assumed to have no node. */
const PLACED_WITHIN_MS = 30_000;

type Drill = Operation & { readonly roundTrip: RoundTrip };

function activeDrills({ durable }: ClusterState): Drill[] {
  return Object.values(durable.operations).filter((one): one is Drill => one.roundTrip !== undefined && isAtWork(one));
}

export function newRoundTrip(stayMs: number, now: number): RoundTrip {
  return { stayMs, phase: 'out', since: iso(now), home: null, along: [], moves: [], findings: [] };
}

export function onGroupDrill(
  state: ClusterState,
  group: GroupRecord,
  { to, stayMs, operation: id, order }: GroupDrill & { readonly operation: string },
  now: number,
): Outcome {
  const cannot = (why: string) => refuse(state, 'not-possible', why);
  const ruledOut = refusalByDocument(state, group.name, to);
  if (ruledOut !== undefined) return ruledOut;
  const other = activeDrills(state).find((one) => one.group === group.name);
  if (other !== undefined)
    return cannot(`a drill of ${group.name} is under way; \`holdfast op wait ${other.id}\` follows it`);
  const home = currentOwner(state, group, now);
  const problem = problemOf(state, group, now);
  if (home === undefined || problem !== undefined)
    return cannot(`${problem ?? `${group.name} runs nowhere`}; a drill needs a healthy group`);
  const moved = onHarmlessMove(state, group, { to, operation: id, order }, now);
  const operation = moved.state.durable.operations[id];
  if (moved.refused !== undefined || operation === undefined) return moved;
  const along = [...dependantsOf(state, group.name)].filter((name) => isServed(state.durable.groups[name]?.shown));
  const roundTrip = { ...newRoundTrip(stayMs, now), home, along };
  return { ...moved, state: withUpdatedOperation(moved.state, { ...operation, roundTrip }) };
}

function dependantsOf(state: ClusterState, name: string, found = new Set<string>()): Set<string> {
  for (const dependant of relationsOf(state, name).dependants)
    if (!found.has(dependant)) dependantsOf(state, dependant, found.add(dependant));
  return found;
}

/** Why the group is unhealthy, or undefined if it is healthy. */
function problemOf(state: ClusterState, group: GroupRecord, now: number): string | undefined {
  const owner = currentOwner(state, group, now);
  const where = owner === undefined ? '' : ` on ${owner}`;
  const { state: shown, reason } = groupState(state, group, now);
  if (shown !== 'running') return `${group.name} is ${shown}${where}${because(reason)}`;
  const unhealthy = firstFailingCheckText(group.run?.resources ?? []);
  return unhealthy === undefined ? undefined : `${group.name} runs${where}, but ${unhealthy}`;
}

export function followGroupDrills(before: ClusterState, now: number): Outcome {
  return foldSteps(before, activeDrills(before), (state, drill) => followPhases(state, drill, now));
}

/** A phase may begin and end in the same event. */
function followPhases(state: ClusterState, drill: Drill, now: number): Outcome {
  const first = follow(state, drill, now);
  const next = activeDrills(first.state).find(({ id }) => id === drill.id);
  if (next === undefined || next.roundTrip.phase === drill.roundTrip.phase) return first;
  const rest = followPhases(first.state, next, now);
  return { state: rest.state, effects: [...first.effects, ...rest.effects] };
}

function follow(state: ClusterState, drill: Drill, now: number): Outcome {
  const group = state.durable.groups[drill.group ?? ''];
  const abort = (why: string) => finish(state, { ...drill, state: 'cancelled', progress: `aborted: ${why}` }, now);
  if (state.durable.restored !== null) return abort('the coordinator’s data was restored');
  if (group === undefined || state.durable.config?.groups[group.name] === undefined)
    return abort('the group is no longer in the configuration');
  if (group.desired === 'stopped') return abort(`an operator has stopped ${group.name}`);
  if (group.target !== null && group.target.operation !== drill.id)
    return abort(`another operation moves ${group.name} to ${group.target.node}`);
  if (state.durable.nodes[drill.node ?? '']?.mode === 'standby') return abort(`an operator has drained ${drill.node}`);
  const { phase } = drill.roundTrip;
  if (phase === 'out' || phase === 'back') return followMove(state, drill, group, now);
  return isDataVerified(state, now) ? followStay(state, drill, group, now) : { state, effects: [] };
}

function followMove(state: ClusterState, drill: Drill, group: GroupRecord, now: number): Outcome {
  const { roundTrip } = drill;
  const { state: how, progress } = progressOf(state, drill, now);
  if (how === 'running' && now >= deadlineOf(drill)) {
    const finding = `the move to ${drill.node} has not arrived within ${formatElapsed(DRILL_TIMEOUT_MS)}, and continues without the drill: ${progress}`;
    return end(state, drill, [...roundTrip.findings, finding], currentOwner(state, group, now), now);
  }
  if (how === 'running')
    return changed(
      state,
      drill,
      `${roundTrip.phase === 'out' ? 'moving' : 'moving back'} to ${drill.node}: ${progress}`,
    );
  const next = { ...roundTrip, phase: roundTrip.phase === 'out' ? 'away' : 'home', since: iso(now) } as const;
  if (how !== 'succeeded') return changed(state, drill, progress, { ...next, findings: [...next.findings, progress] });
  const { before } = group.lease ?? {};
  const resources = group.run?.resources ?? [];
  const isOrderly = before?.how === 'released';
  const move = {
    from: before?.owner ?? roundTrip.home ?? '',
    to: drill.node ?? '',
    outageMs: Math.max(0, now - Date.parse(roundTrip.since)),
    stops: Object.entries((isOrderly && group.stopMs) || {}).map(([resource, ms]) => ({ resource, ms })),
    starts: resources.flatMap(({ id: resource, startMs: ms }) => (ms === undefined ? [] : [{ resource, ms }])),
  };
  const findings = isOrderly ? next.findings : [...next.findings, `${group.name} ${progress}`];
  return changed(state, drill, progress, { ...next, moves: [...next.moves, move], findings });
}

/** Waits for the end of the stay, and for the group and its dependants to be up. Then moves back, or ends the drill. */
function followStay(state: ClusterState, drill: Drill, group: GroupRecord, now: number): Outcome {
  const { phase, stayMs, home, along } = drill.roundTrip;
  const since = Date.parse(drill.roundTrip.since);
  const owner = currentOwner(state, group, now);
  const found = new Set(drill.roundTrip.findings);
  const going = (progress: string) => changed(state, drill, progress, { ...drill.roundTrip, findings: [...found] });
  if (found.size === 0 && (owner !== drill.node || !isServed(group.shown)))
    found.add(
      `${group.name} did not stay up on ${drill.node}${because(group.failures[drill.node ?? '']?.reason ?? group.run?.reason)}`,
    );
  const stayUntil = phase === 'away' && found.size === 0 ? since + stayMs : since;
  if (now < stayUntil) return going(`${group.name} runs on ${owner}, and moves back at ${iso(stayUntil)}`);
  const hasTime = now < deadlineOf(drill);
  const others = along
    .flatMap((name) => state.durable.groups[name] ?? [])
    .filter(({ desired }) => desired === 'started');
  const coming = [group, ...others].filter((one) => isComingUp(one, now - Math.max(since, group.since)));
  if (coming.length > 0 && hasTime) return going(`waiting for ${coming.map(({ name }) => name).join(', ')} to come up`);
  const unhealthy = [...(found.size === 0 ? [group] : []), ...others.filter(({ shown }) => !isServed(shown))];
  for (const problem of unhealthy.flatMap((one) => problemOf(state, one, now) ?? [])) found.add(problem);
  if (phase === 'home' || owner === home || owner === undefined) return end(state, drill, [...found], owner, now);
  const back = onMove(state, group, { to: home, operation: drill.id, order: drill.order }, now);
  if (!hasTime) {
    // Hours later, nobody expects another interruption.
    const why = back.refused?.detail ?? 'the coordinator missed the deadline';
    return end(state, drill, [...found, `it could not move back: ${why}`], owner, now);
  }
  if (back.refused !== undefined) return going(`waiting to move back: ${back.refused.detail}`);
  const roundTrip: RoundTrip = { ...drill.roundTrip, phase: 'back', since: iso(now), findings: [...found] };
  const progress = `moving back to ${home}`;
  return {
    state: withUpdatedOperation(back.state, { ...drill, node: home, progress, roundTrip }),
    effects: back.effects,
  };
}

function isComingUp({ shown }: GroupRecord, afterMs: number): boolean {
  return shown === 'waiting' ? afterMs < PLACED_WITHIN_MS : !isServed(shown) && shown !== 'failed';
}

function deadlineOf({ roundTrip: { phase, since, stayMs } }: Drill): number {
  return Date.parse(since) + (phase === 'away' ? stayMs : 0) + DRILL_TIMEOUT_MS;
}

function end(state: ClusterState, drill: Drill, findings: string[], owner: string | undefined, now: number): Outcome {
  const { moves } = drill.roundTrip;
  const measured = moves.map(({ to, outageMs }) => `to ${to} in ${formatElapsed(outageMs)}`).join(', back ');
  const place = owner === undefined ? `${drill.group} runs nowhere` : `${drill.group} is on ${owner}`;
  const progress = findings.length === 0 ? `${drill.group} moved ${measured}` : `${findings.join('; ')}. Now ${place}`;
  const how = findings.length === 0 ? 'succeeded' : 'failed';
  return finish(state, { ...drill, state: how, progress, roundTrip: { ...drill.roundTrip, findings } }, now);
}

/** Stores the drill only if something differs: each change costs a written row. */
function changed(state: ClusterState, drill: Drill, progress: string, roundTrip = drill.roundTrip): Outcome {
  const isSame = progress === drill.progress && isEqual(roundTrip, drill.roundTrip);
  return { state: isSame ? state : withUpdatedOperation(state, { ...drill, progress, roundTrip }), effects: [] };
}

/** The future deadlines of all group drills. */
export function groupDrillTimes(state: ClusterState, now: number): number[] {
  return activeDrills(state)
    .flatMap((drill) => {
      const since = Date.parse(drill.roundTrip.since);
      const changedAt = Math.max(since, state.durable.groups[drill.group ?? '']?.since ?? since);
      return [since + drill.roundTrip.stayMs, changedAt + PLACED_WITHIN_MS, deadlineOf(drill)];
    })
    .filter((at) => at > now);
}
