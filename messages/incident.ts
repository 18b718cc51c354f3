/** Texts for incidents and changes of owner. */

import type { Decision } from '../schemas/api/decisions.ts';
import type { Incident, IncidentStory } from '../schemas/api/incident.ts';

/** The previous and the new owner: `alice -> bob`. */
export function ownersText({ from, to }: Incident): string {
  if (to === null || to === from) return from ?? '-';
  return from === null ? to : `${from} -> ${to}`;
}

export function endText({ outageMs }: Incident): string {
  return outageMs === null ? 'not over yet' : `over; outage ${(outageMs / 1_000).toFixed(2)} s at most`;
}

/** When the incident's first outage began. Older coordinators report only the last renewal. */
export function begunAt({ incident, lastRenewalAt, outages = [] }: IncidentStory): string {
  const served = [incident, ...outages].flatMap(({ lastServedAt }) => lastServedAt ?? []);
  return served.toSorted()[0] ?? lastRenewalAt ?? incident.openedAt;
}

/** The signed offset from the start of the incident, in seconds. */
export function sinceText(at: string, begun: string): string {
  const seconds = (Date.parse(at) - Date.parse(begun)) / 1_000;
  return `${seconds < 0 ? '-' : '+'}${Math.abs(seconds).toFixed(2)} s`;
}

/** Why the lease was free. */
export function causeText(grant: Decision): string {
  const from = grant.from ?? 'the previous owner';
  switch (grant.cause) {
    case undefined:
      return 'granted';
    case 'first-start':
      return 'first start';
    case 'released':
      return `node ${from} released it`;
    case 'lease-expired':
      return `the lease of ${from} expired: it stopped renewing`;
    case 'declared-dead':
      return `${from} was ${grant.fenced ? `fenced by ${grant.fenced.via}` : 'declared dead by an operator'}`;
    default:
      return grant.cause satisfies never;
  }
}
