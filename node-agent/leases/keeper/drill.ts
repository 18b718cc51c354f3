/**
 * A drill judges the leases of this node as if the coordinator had been away since it began: does every promise that would be needed come in time? It only
 * reads the keeper's state and is no part of it, so nothing that the keeper decides can depend on a drill. Pure, as keeper.ts.
 */
import { noticesOutageMs } from '../../../schemas/limits.ts';
import type { DrillFindings, DrillOrder } from '../../../schemas/wire/drill.ts';
import { lastsUntil } from './paused.ts';
import type { KeepState, OwnedLease } from './state.ts';

/** Only so many stops are told with their voters, so that the leases always fit into the report. */
const EXPLAINED = 20;

/** A lease as it would be without the coordinator. */
interface Judged {
  readonly epoch: number;
  /** The voters that it needs: in an outage none is added. */
  readonly needs: readonly string[];
  /** When their promises end, and the lease. */
  readonly promised: OwnedLease['promised'];
  readonly endMs: number;
}

export interface Drill {
  readonly order: DrillOrder;
  readonly sinceMs: number;
  readonly untilMs: number;
  /** By group; no more when it would have stopped. */
  readonly leases: Readonly<Record<string, Judged>>;
  readonly stops: DrillFindings['stops'];
}

export function beginDrill(order: DrillOrder, state: KeepState, nowMs: number): Drill {
  return judge({ order, sinceMs: nowMs, untilMs: nowMs + order.leftMs, leases: {}, stops: [] }, state, nowMs);
}

/**
 * To be called after every event of the keeper: between two calls no promise has come, so how late a call is does not matter.
 * A lease that begins meanwhile, as after a planned move, is judged from then on.
 */
export function judge(drill: Drill, state: KeepState, nowMs: number): Drill {
  const leases: Record<string, Judged> = {};
  const stops = [...drill.stops];
  for (const [group, lease] of Object.entries(state.leases)) {
    if (lease.phase === 'lost' || lease.phase === 'stuck' || state.groups[group]?.requiresUplink === true) continue;
    if (stops.some((stop) => stop.group === group)) continue;
    const known = drill.leases[group];
    if (known?.epoch !== lease.epoch) {
      if (lease.armed && nowMs < drill.untilMs) leases[group] = begun(state, lease);
      continue;
    }
    const stopMs = known.endMs - state.timing.stopMs;
    if (stopMs <= Math.min(nowMs, drill.untilMs))
      stops.push({
        group,
        afterMs: Math.max(0, Math.round(stopMs - drill.sinceMs)),
        silent: known.needs.filter((voter) => (known.promised[voter] ?? 0) <= known.endMs),
      });
    else leases[group] = goesOn(drill, state, lease, known);
  }
  return { ...drill, leases, stops };
}

function begun({ node }: KeepState, lease: OwnedLease): Judged {
  const { epoch, promised, voters } = lease;
  const needs = voters.names.filter((voter) => voter !== node && voters.abstaining?.includes(voter) !== true);
  return { epoch, promised, needs, endMs: lastsUntil(lease) };
}

function goesOn(drill: Drill, state: KeepState, { promised, voters }: OwnedLease, known: Judged): Judged {
  const needs = known.needs.filter(
    (voter) => voters.names.includes(voter) && !wouldAbstain(drill, state, voter, promised[voter] ?? 0),
  );
  const endMs = Math.max(known.endMs, Math.min(...needs.map((voter) => promised[voter] ?? 0)));
  return { ...known, needs, promised, endMs };
}

/** Has the voter answered a question that would have asked it to abstain? */
function wouldAbstain({ order, sinceMs }: Drill, { timing }: KeepState, voter: string, promisedMs: number): boolean {
  const askedMs = promisedMs - timing.leaseMs;
  if (order.delayed?.nodes.includes(voter) === true) return askedMs >= sinceMs + order.delayed.afterMs;
  return order.abstainers.includes(voter) && askedMs >= sinceMs + noticesOutageMs(timing);
}

/** What the next report says, after `judge` at this time. */
export function findingsOf({ order, sinceMs, untilMs, stops }: Drill, nowMs: number): DrillFindings {
  const told = stops.map(({ silent, ...stop }, at) => (at < EXPLAINED ? { ...stop, silent } : stop));
  const forMs = Math.round(Math.min(nowMs, untilMs) - sinceMs);
  return { id: order.id, forMs, isOver: nowMs >= untilMs, stops: told };
}
