/**
 * A drill evaluates this node's leases as if the coordinator were unreachable, to show whether all needed promises
 * arrive in time. It only reads the keeper's state, so no decision can depend on it. Pure, as keeper.ts.
 */
import { noticesOutageMs } from '../../../schemas/lease-timing.ts';
import type { DrillFindings, DrillOrder } from '../../../schemas/wire/drill.ts';
import { lastsUntil } from './paused.ts';
import type { KeepState, OwnedLease } from './state.ts';

/** Only this many stops are reported with their voters, so that the leases always fit into the report. */
const MAX_EXPLAINED = 20;

/** A lease as it would be without the coordinator. */
interface DrillLease {
  readonly epoch: number;
  /** The required voters. An outage adds none. */
  readonly needs: readonly string[];
  /** The expiry of their promises, and of the lease. */
  readonly promised: OwnedLease['promised'];
  readonly endMs: number;
}

export interface Drill {
  readonly order: DrillOrder;
  readonly sinceMs: number;
  readonly untilMs: number;
  /** By group. A lease is removed once its group would have stopped. */
  readonly leases: Readonly<Record<string, DrillLease>>;
  readonly stops: DrillFindings['stops'];
}

export function beginDrill(order: DrillOrder, state: KeepState, nowMs: number): Drill {
  return advanceDrill({ order, sinceMs: nowMs, untilMs: nowMs + order.leftMs, leases: {}, stops: [] }, state, nowMs);
}

/**
 * Call after every keeper event. No promise arrives between two calls, so a late call gives the same result.
 * A lease that begins during the drill, as after a planned move, is evaluated from then on.
 */
export function advanceDrill(drill: Drill, state: KeepState, nowMs: number): Drill {
  const leases: Record<string, DrillLease> = {};
  const stops = [...drill.stops];
  for (const [group, lease] of Object.entries(state.leases)) {
    if (lease.phase === 'lost' || lease.phase === 'stuck' || state.groups[group]?.requiresUplink === true) continue;
    if (stops.some((stop) => stop.group === group)) continue;
    const known = drill.leases[group];
    if (known?.epoch !== lease.epoch) {
      if (lease.armed && nowMs < drill.untilMs) leases[group] = initialLease(state, lease);
      continue;
    }
    const stopMs = known.endMs - state.timing.stopMs;
    if (stopMs <= Math.min(nowMs, drill.untilMs))
      stops.push({
        group,
        afterMs: Math.max(0, Math.round(stopMs - drill.sinceMs)),
        silent: known.needs.filter((voter) => (known.promised[voter] ?? 0) <= known.endMs),
      });
    else leases[group] = advanced(drill, state, lease, known);
  }
  return { ...drill, leases, stops };
}

function initialLease({ node }: KeepState, lease: OwnedLease): DrillLease {
  const { epoch, promised, voters } = lease;
  const needs = voters.names.filter((voter) => voter !== node && voters.abstaining?.includes(voter) !== true);
  return { epoch, promised, needs, endMs: lastsUntil(lease) };
}

function advanced(drill: Drill, state: KeepState, { promised, voters }: OwnedLease, known: DrillLease): DrillLease {
  const needs = known.needs.filter(
    (voter) => voters.names.includes(voter) && !wouldAbstain(drill, state, voter, promised[voter] ?? 0),
  );
  const endMs = Math.max(known.endMs, Math.min(...needs.map((voter) => promised[voter] ?? 0)));
  return { ...known, needs, promised, endMs };
}

/** True if the voter has replied to a request that, in an outage, would have made it abstain. */
function wouldAbstain({ order, sinceMs }: Drill, { timing }: KeepState, voter: string, promisedMs: number): boolean {
  const askedMs = promisedMs - timing.leaseMs;
  if (order.delayed?.nodes.includes(voter) === true) return askedMs >= sinceMs + order.delayed.afterMs;
  return order.abstainers.includes(voter) && askedMs >= sinceMs + noticesOutageMs(timing);
}

/** The findings for the next report. Call `advanceDrill` with the same time first. */
export function findingsOf({ order, sinceMs, untilMs, stops }: Drill, nowMs: number): DrillFindings {
  const reported = stops.map(({ silent, ...stop }, at) => (at < MAX_EXPLAINED ? { ...stop, silent } : stop));
  const forMs = Math.round(Math.min(nowMs, untilMs) - sinceMs);
  return { id: order.id, forMs, isOver: nowMs >= untilMs, stops: reported };
}
