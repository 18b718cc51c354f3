/** The picture of one outage as data: who had the group, how long nobody had it and why, what started when. Every figure also stands in words. */

import { begunAt } from '../../../messages/incident.ts';
import type { Decision } from '../../../schemas/api/decisions.ts';
import type { Incident, IncidentStory } from '../../../schemas/api/incident.ts';
import { names, number } from './names.ts';
import { seconds } from './times.ts';

/** What takes less is no part of an explanation. */
const SHOWN_MS = 50;

/** Milliseconds since the first group of the incident was last served. */
export interface Outage {
  readonly group: string;
  readonly from: string | null;
  readonly to: string | null;
  readonly beganMs: number;
  /** Null: it goes on. */
  readonly endedMs: number | null;
  /** The grant in which it ran again; null: none yet, or nobody took it. */
  readonly takenMs: number | null;
  /** Where one resource was up and the next began to start. */
  readonly cuts: readonly number[];
  /** Grants in which it did not come up. */
  readonly triesMs: readonly number[];
  readonly legend: readonly { readonly kind: 'nobody' | 'starts'; readonly text: string }[];
}

export function outagesOf(story: IncidentStory): Outage[] {
  const t0 = Date.parse(begunAt(story));
  return (story.outages ?? [story.incident]).map((incident) => {
    const grants = story.grants.filter(({ group }) => group === incident.group);
    return outageOf(incident, grants, t0);
  });
}

function outageOf(incident: Incident, grants: readonly Decision[], t0: number): Outage {
  const { group, from, to, cause, outageMs, closedAt, lastServedAt } = incident;
  const since = (at: string) => Date.parse(at) - t0;
  // coordinators of the first release do not say it of each group
  const beganMs = lastServedAt === undefined ? 0 : since(lastServedAt);
  const endedMs = outageMs === null ? null : Math.max(beganMs + outageMs, closedAt === null ? 0 : beganMs);
  const last = grants.at(-1);
  const taken = endedMs === null || last?.runningAt == null ? undefined : last;
  const takenMs = taken === undefined ? null : Math.max(beganMs, since(taken.at));
  const tries = grants.filter((grant) => grant !== taken);
  const { starts = [] } = taken ?? {};
  let up = takenMs ?? 0;
  const cuts = starts.slice(0, -1).map(({ ms }) => {
    up += ms;
    return up;
  });
  const shown = {
    group,
    from,
    to,
    beganMs,
    endedMs,
    takenMs,
    cuts: cuts.filter((ms) => endedMs !== null && ms < endedMs),
    triesMs: tries.map(({ at }) => since(at)),
  };
  if (takenMs === null || endedMs === null || taken === undefined) {
    const text =
      tries.length === 0
        ? 'no node could run it'
        : `tried ${number(tries.length, 'time')}, on ${names([...new Set(tries.map(({ node }) => node))])}`;
    return { ...shown, legend: [{ kind: 'nobody', text }] };
  }
  const waited = seconds(takenMs - beganMs);
  const why =
    cause === 'lease-expired' ? `until it was sure that ${from} had let go` : `until ${taken.node} could take it`;
  const stops = (taken.stops ?? [])
    .filter(({ ms }) => ms >= SHOWN_MS)
    .map(({ resource, ms }) => `${resource} ${seconds(ms)}`);
  const each = starts.filter(({ ms }) => ms >= SHOWN_MS).map(({ resource, ms }) => `${resource} ${seconds(ms)}`);
  return {
    ...shown,
    legend: [
      { kind: 'nobody', text: `${waited} ${why}${stops.length === 0 ? '' : `, with its stop: ${stops.join(', ')}`}` },
      {
        kind: 'starts',
        text: `${seconds(endedMs - takenMs)} for the start${each.length === 0 ? '' : ` (${each.join(', ')})`}`,
      },
    ],
  };
}
