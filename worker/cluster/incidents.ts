/**
 * Describes an incident from the event log and the stored decisions. Only its first and last event are stored for it (incident-spans.ts), so
 * incidents go as far back as the log. Pure.
 */

import { paramsOf } from '../../messages/events/index.ts';
import type { Decision } from '../../schemas/api/decisions.ts';
import type { Incident, IncidentStory } from '../../schemas/api/incident.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import type { TimedSpan } from './incident-spans.ts';

/** From the event that opened the outage of a group to the one that ended it. */
export interface Span {
  readonly group: string;
  /** When the group was last served or one of its resources failed, if that precedes the opening event. */
  readonly signAt: string | null;
  readonly opening: ClusterEvent;
  readonly closing: ClusterEvent | null;
  readonly servedBy?: string | null;
  /** The document that changed the group just before. */
  readonly applied?: Incident['applied'] | null;
}

/** @param grants the grants since the outage began, oldest first. The group recovered under the last one. */
export function incidentOf(span: Span, grants: readonly Decision[]): Incident {
  const { group, signAt, opening, closing, servedBy = null } = span;
  const [first] = grants;
  const ended = closing === null ? undefined : grants.at(-1);
  const signs = [opening.at, signAt, first?.lastServedAt ?? first?.lastRenewalAt];
  const begun = Math.min(...signs.flatMap((at) => (at == null ? [] : Date.parse(at))));
  // a lost node is not the fault of a document that was applied before
  const applied = first?.cause === 'lease-expired' || first?.cause === 'declared-dead' ? null : (span.applied ?? null);
  const by =
    applied === null ? '' : `revision ${applied.revision}${applied.by === null ? '' : `, applied by ${applied.by}`}; `;
  return {
    id: `inc_${opening.seq}`,
    group,
    state: closing === null ? 'open' : 'over',
    openedAt: opening.at,
    closedAt: closing?.at ?? null,
    trigger: `${by}${opening.kind}${opening.node === undefined ? '' : ` on ${opening.node}`}: ${opening.detail}`,
    triggerDetail: `${by}${opening.detail}`,
    cause: ended?.cause ?? null,
    ...(first?.fenced && { fenced: first.fenced }),
    from: servedBy ?? first?.from ?? opening.node ?? null,
    to: ended?.node ?? null,
    outageMs: closing === null ? null : Math.max(0, servedAt(closing, ended) - begun),
    lastServedAt: new Date(begun).toISOString(),
    ...(applied === null ? {} : { applied }),
  };
}

/** Merges the outages of several groups into one incident: the trigger of the first, the rest of the longest. */
export function mergeOutages(first: Incident, longest: Incident, outages: readonly TimedSpan[]): Incident {
  const { id, openedAt, trigger, triggerDetail, applied } = first;
  const { applied: _, ...worst } = longest;
  const groups = outages.map((outage) => outage.service_group);
  const unserved = outages.filter(({ closing }) => closing === null).map((outage) => outage.service_group);
  return {
    ...worst,
    id,
    openedAt,
    trigger,
    triggerDetail,
    ...(applied === undefined ? {} : { applied }),
    groups,
    ...(unserved.length === 0 || unserved.length === groups.length ? {} : { unserved }),
  };
}

/** When the group was served again, which is shortly before the closing event. Webhooks use the same time. */
function servedAt(closing: ClusterEvent, ended: Decision | undefined): number {
  const runs = closing.kind !== 'group.stopped' && closing.epoch === ended?.epoch;
  return Date.parse((runs ? ended?.runningAt : null) ?? closing.at);
}

/**
 * The events of an incident: all about the group, and those about its nodes that concern no group.
 * @param initialName the group's name when the incident began; by default its current name.
 */
export function timelineOf(
  incident: Incident,
  grants: readonly Decision[],
  events: readonly ClusterEvent[],
  initialName = incident.group,
): ClusterEvent[] {
  const begun = Date.parse(incident.applied?.at ?? incident.lastServedAt ?? incident.openedAt);
  const nodes = new Set([incident.from, incident.to, ...grants.map(({ node }) => node)]);
  let name = initialName;
  let renamedAt = '';
  return events.filter((event) => {
    const { at, group, node } = event;
    // released clients reject an incident with a kind that they do not know
    if (/^(invariant\.|slot\.|resource\.warning)/.test(event.kind)) return false;
    // groups may have swapped names in one document: follow only one step
    const isRenamed = paramsOf(event, 'config.applied/renamed')?.from === name;
    if (at !== renamedAt && group !== undefined && isRenamed) [name, renamedAt] = [group, at];
    const isOwn = node === undefined ? event.kind === 'config.applied' : nodes.has(node);
    return Date.parse(at) >= begun && (group === name || (group === undefined && isOwn));
  });
}

export type Story = Omit<IncidentStory, 'schema' | 'alerts'>;
