/** The result of a forecast, as the API gives it. */

import { isServed, lacksSuccessor } from '../../../messages/takeover.ts';
import type { SimulatedEnd, Simulation, Status } from '../../../schemas/api/api.ts';
import { formatDuration } from '../../../schemas/duration.ts';
import { firstNames } from '../../../schemas/phrases.ts';
import { statusOf } from '../cluster-status.ts';
import { changedMembers } from '../documents/members.ts';
import { lacksStandbys } from '../instances/redundancy.ts';
import { timingOf } from '../leases/lease.ts';
import { abstentionDelayMs } from '../leases/outage-windows.ts';
import { iso, mapValues } from '../model/records.ts';
import type { ClusterState } from '../model/state.ts';
import { windowsOfGroups } from '../status/outage-windows.ts';
import type { Liveness, WhatIf } from './assume.ts';
import { presentStatus } from './assume.ts';
import type { Downtime, Interruptions } from './interruptions.ts';

export interface Ending {
  readonly whatIf: WhatIf;
  readonly before: ClusterState;
  readonly after: ClusterState;
  readonly beganAt: number;
  readonly endedAt: number;
  /** `horizon` and `unfinished`: the cluster was still changing when the forecast reached its time or work limit. */
  readonly how: 'settled' | 'horizon' | 'unfinished';
  readonly alive: ReadonlyMap<string, Liveness>;
  readonly ledger: Interruptions;
  /** In a coordinator outage: the groups at its start, those that keep running, and why the others stop. */
  readonly outage: Outage | undefined;
}

interface Outage {
  readonly shown: Status['groups'];
  readonly goesOn: ReadonlyMap<string, { readonly starts: boolean }>;
  readonly ends: ReadonlyMap<string, string>;
}

type Shown = Status['groups'][string];
type SimulatedGroup = Simulation['groups'][string];
type Interruption = Pick<SimulatedGroup, 'interruptedMs' | 'minInterruptedMs' | 'interruption'>;

export function simulationOf(ending: Ending): Simulation {
  const { whatIf, before, after, beganAt, endedAt } = ending;
  const shownBefore = presentStatus(before, beganAt).groups;
  const assumed = { ...after, volatile: { ...after.volatile, assumedDown: whatIf.down } };
  const shownAfter =
    ending.outage === undefined ? statusOf(assumed, endedAt).groups : withoutCoordinator(ending.outage, after);
  const groups: Simulation['groups'] = {};
  for (const name of new Set([...Object.keys(shownBefore), ...Object.keys(shownAfter)]))
    groups[name] = groupOf(ending, name, shownBefore[name], withBlockedCommits(ending, name, shownAfter[name]));
  return {
    schema: 'holdfast/simulation/v1',
    cluster: before.durable.cluster,
    at: iso(beganAt),
    revision: before.durable.revision,
    assumed: {
      down: [...new Set(whatIf.down)],
      standby: [...new Set(whatIf.standby)],
      ...(whatIf.maintenance && { maintenance: [...whatIf.maintenance] }),
      ...(whatIf.remove && { remove: [...whatIf.remove] }),
      move: [...whatIf.move],
      stop: [...whatIf.stop],
      coordinatorDown: whatIf.coordinatorDown,
      document: whatIf.config !== null,
    },
    simulatedMs: endedAt - beganAt,
    settled: ending.how === 'settled',
    ...(ending.outage === undefined ? {} : { absence: absenceOf(ending, ending.outage) }),
    groups,
    down: Object.keys(groups).filter((name) => groups[name]?.how === 'down'),
    warnings: warningsOf(ending, groups, shownAfter),
  };
}

/** A primary whose commits wait for a missing standby serves no writer. Model agents do not replicate. */
function withBlockedCommits(
  { whatIf, before, beganAt }: Ending,
  name: string,
  after: Shown | undefined,
): Shown | undefined {
  const absent = [...whatIf.down, ...whatIf.standby, ...(whatIf.remove ?? [])];
  const isAffected = absent.length > 0 && after !== undefined && isServed(after.state);
  if (!isAffected || !lacksStandbys(before, name, absent, beganAt)) return after;
  return { ...after, state: 'waiting', reason: 'too few synchronous standbys are left, so commits block' };
}

/** `unnoticedMs` is for an owner that was about to renew, `stoppedMs` for one that has just renewed. */
function absenceOf({ before, after }: Ending, { goesOn }: Outage): NonNullable<Simulation['absence']> {
  const { leaseMs, stopMs, renewMs } = timingOf(after);
  const promised = Object.keys(before.durable.groups).filter(
    (name) => after.durable.config?.groups[name]?.requires === null,
  );
  return {
    unnoticedMs: Math.max(0, leaseMs - stopMs - renewMs),
    stoppedMs: leaseMs - stopMs,
    goesOn: [...goesOn.keys()],
    ...windowsOfGroups(after, promised),
  };
}

/** The status of the groups after the leases have expired, with no coordinator to grant new ones. */
function withoutCoordinator({ shown, goesOn, ends }: Outage, { durable }: ClusterState): Status['groups'] {
  const then = (name: string, { state: _, reason: __, ...group }: Shown): Shown => {
    const alone = { ...group, owner: null, candidates: [] };
    if (durable.groups[name]?.desired === 'stopped') return { ...alone, state: 'stopped' };
    const why = ends.get(name);
    const because = why === undefined ? '' : `; ${why}`;
    const reason = `the coordinator is unreachable: no lease is renewed or granted${because}`;
    return { ...alone, state: 'waiting', reason };
  };
  return mapValues(shown, (group, name): Shown => {
    const stands = goesOn.get(name);
    if (stands === undefined) return then(name, group);
    const { reason: _, ...started } = group;
    return stands.starts ? { ...started, state: 'running', candidates: [] } : { ...group, candidates: [] };
  });
}

function groupOf(ending: Ending, name: string, before: Shown | undefined, after: Shown | undefined): SimulatedGroup {
  const entry = ending.ledger.entry(name);
  const { durable } = ending.after;
  const wanted = durable.groups[name]?.desired === 'started' && durable.config?.groups[name] !== undefined;
  const how = endOf(before, wanted ? after : undefined, entry);
  const reason = after?.reason === undefined ? {} : { reason: after.reason };
  return {
    before: before === undefined ? null : { state: before.state, owner: before.owner },
    after: after === undefined ? null : { state: after.state, owner: after.owner, ...reason },
    how,
    ...interruptionOf(ending, name, how, entry),
    candidates: (how === 'down' ? undefined : entry.lastGrant?.candidates.slice()) ?? after?.candidates ?? [],
  };
}

/** @param after undefined if the group is not meant to run at the end. */
function endOf(before: Shown | undefined, after: Shown | undefined, entry: Downtime): SimulatedEnd {
  if (after === undefined) return before?.owner == null ? 'stays' : 'stops';
  if (!isServed(after.state)) return 'down';
  if (before === undefined || !isServed(before.state)) return 'starts';
  if (before.owner === after.owner) return entry.interrupted ? 'restarts' : 'stays';
  return entry.lastGrant?.cause === 'released' ? 'moves' : 'fails-over';
}

const seconds = (ms: number) => `${(ms / 1_000).toFixed(1)} s`;

function starts({ startsKnown, startedMs }: Downtime): string {
  return startsKnown ? `its start, ${seconds(startedMs)} when last measured` : 'its start, of unknown duration';
}

/** A shorter wait is message latency, and is not mentioned. */
const MIN_SHOWN_WAIT_MS = 100;

/** The downtime of an orderly stop and start. */
function stopAndStarts(entry: Downtime): Interruption {
  const { waitedMs, stoppedMs, startedMs, stopsKnown, startsKnown } = entry;
  const besidesMs = waitedMs - stoppedMs;
  const wait = besidesMs < MIN_SHOWN_WAIT_MS ? '' : `${seconds(besidesMs)} until a node can take it, `;
  if (stopsKnown && startsKnown)
    return {
      interruptedMs: waitedMs + startedMs,
      interruption: `${wait}its stop, ${seconds(stoppedMs)}, and ${starts(entry)}`,
    };
  if (!stopsKnown && !startsKnown)
    return { interruptedMs: null, interruption: 'its stop and start, of unknown duration' };
  const interruption = startsKnown
    ? `at least ${seconds(startedMs)} (its start when last measured), plus its stop, of unknown duration`
    : `at least ${seconds(stoppedMs)} (its stop when last measured), plus its start, of unknown duration`;
  return { interruptedMs: null, minInterruptedMs: startsKnown ? startedMs : stoppedMs, interruption };
}

function interruptionOf(
  { whatIf, before, after }: Ending,
  name: string,
  how: SimulatedEnd,
  entry: Downtime,
): Interruption {
  const notKnown = (interruption: string) => ({ interruptedMs: null, interruption });
  switch (how) {
    case 'stays':
      return { interruptedMs: 0, interruption: 'none' };
    case 'restarts':
    case 'moves':
      return stopAndStarts(entry);
    case 'fails-over':
      if (entry.lastGrant?.fenced !== undefined)
        return {
          interruptedMs: null,
          minInterruptedMs: entry.waitedMs + entry.startedMs,
          interruption: `${seconds(entry.waitedMs)}, the time that ${entry.lastGrant.fenced.via} needs to fence ${entry.lastGrant.from}, and ${starts(entry)}`,
        };
      return {
        interruptedMs: entry.startsKnown ? entry.waitedMs + entry.startedMs : null,
        interruption: `at most ${seconds(entry.waitedMs)} until its lease has expired and a node can take it, and ${starts(entry)}`,
      };
    case 'starts':
      return notKnown(`not served now; served after ${seconds(entry.waitedMs)} and ${starts(entry)}`);
    case 'stops':
      return notKnown('stopped as requested');
    case 'down': {
      const lease = before.durable.groups[name]?.lease;
      if (!whatIf.coordinatorDown) return notKnown('until an operator intervenes or a wait ends');
      const { failoverWithinMs: afterMs = null, fenceable } = windowsOfGroups(after, [name]).windows ?? {};
      if (lease == null || !whatIf.down.includes(lease.owner) || afterMs === null)
        return notKnown('until the coordinator is back');
      return notKnown(
        `until the coordinator is back; if ${lease.owner} is lost after the first ${formatDuration(afterMs)}, also until it boots or is ${fenceable ? 'fenced' : 'confirmed dead'}`,
      );
    }
    default:
      return how satisfies never;
  }
}

function warningsOf(ending: Ending, groups: Simulation['groups'], after: Status['groups']): string[] {
  const { whatIf, before, alive, how } = ending;
  const of = (verdict: Liveness) => [...alive].filter(([, found]) => found === verdict).map(([name]) => name);
  const assumedLost = of('silent').filter((name) => !whatIf.down.includes(name));
  const assumedAlive = of('unheard').filter((name) => !whatIf.down.includes(name));
  return [
    ...whatIf.down
      .filter((name) => alive.get(name) === undefined || alive.get(name) === 'gone')
      .map((name) => `${name} is already not reporting, so its failure changes nothing`),
    ...assumedLost.map((name) => `${name} has just missed its renewals and is assumed lost`),
    ...assumedAlive.map(
      (name) => `the coordinator has just started and has no report from ${name}, which is assumed alive`,
    ),
    ...(whatIf.coordinatorDown ? lostLater(ending) : lastNodes(groups, after)),
    ...fencings(ending),
    ...notYetJoined(ending),
    ...unknownPolicies(ending),
    ...(whatIf.coordinatorDown ? [] : failbacks(ending)),
    ...(how === 'settled' ? [] : [unfinished(ending)]),
    ...(before.durable.restored === null
      ? []
      : ['the coordinator’s data was restored: newer state on the nodes is not simulated']),
  ];
}

/** A1: warns where a group survives only because a lost voter had the time to abstain. */
function lostLater({ whatIf, after, outage }: Ending): string[] {
  const goOn = Object.values(after.durable.groups).filter(({ name }) => outage?.goesOn.has(name) === true);
  return whatIf.down.flatMap((node) => {
    const names = goOn.filter(({ lease }) => lease?.voters.names.includes(node) === true).map(({ name }) => name);
    const delayMs = abstentionDelayMs(after, node);
    if (names.length === 0 || delayMs === null) return [];
    return [
      `${node} is assumed to be lost at least ${formatDuration(delayMs)} after the coordinator; any earlier, ${names.join(', ')} may stop`,
    ];
  });
}

/** Warns of groups that no other node could take over. */
function lastNodes(groups: Simulation['groups'], after: Status['groups']): string[] {
  const exposed = Object.keys(groups).filter((name) => after[name]?.owner != null && lacksSuccessor(after[name]));
  const byOwner = Map.groupBy(exposed, (name) => after[name]?.owner);
  return [...byOwner].map(
    ([owner, names]) => `${owner} would be the last node for ${firstNames(names)}: no takeover left`,
  );
}

function fencings({ before, after }: Ending): string[] {
  return Object.values(after.durable.nodes).flatMap(({ name, power }) =>
    power?.order?.phase === 'proven' && before.durable.nodes[name]?.power?.order?.since !== power.order.since
      ? `${power.order.via} would switch ${name} off; its power device is assumed to keep working`
      : [],
  );
}

function notYetJoined({ whatIf, before }: Ending): string[] {
  const missing = (whatIf.config?.nodes ?? []).filter((name) => before.durable.nodes[name]?.removed !== false);
  return missing.map((name) => `${name} is named in the document, but has not joined`);
}

/** Warns of new resources that have not passed a preflight on every node. */
function unknownPolicies({ whatIf, before }: Ending): string[] {
  const known = before.durable.config?.groups ?? {};
  const changed = Object.values(whatIf.config?.groups ?? {}).filter(({ name, on, resources }) => {
    if (on.every((node) => whatIf.preflight?.get(node)?.has(name) === true)) return false;
    const now = known[name];
    return (
      now === undefined ||
      changedMembers(now.resources, resources).size > 0 ||
      on.some((node) => !now.on.includes(node))
    );
  });
  if (changed.length === 0) return [];
  const names = firstNames(changed.map(({ name }) => name));
  return [`whether the nodes allow and can run the changes to ${names} is unknown until they are applied`];
}

/** Moves that are due only after the forecast. */
function failbacks({ after }: Ending): string[] {
  return Object.entries(after.volatile.better).flatMap(([group, { node, since }]) => {
    const waitMs = after.durable.config?.groups[group]?.failbackMs ?? null;
    return waitMs === null
      ? []
      : [`${group} moves back to ${node} later, not before ${iso(since + waitMs)} (failback)`];
  });
}

function unfinished({ how, beganAt, endedAt }: Ending): string {
  const reached = `after ${seconds(endedAt - beganAt)}`;
  return how === 'horizon'
    ? `the cluster has not settled ${reached}, the time limit of the simulation`
    : `the simulation stopped ${reached} because the cluster is large: later events are not included`;
}
