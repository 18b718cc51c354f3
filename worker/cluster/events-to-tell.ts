/** What the webhooks' object reads of a cluster's event log. */
import { asNodesSay } from '../decide/index.ts';
import type { Durable } from '../decide/model/state.ts';
import type { Incidents } from './incident-records.ts';
import type { Ended } from './incident-spans.ts';
import type { RecordedEvent, Records } from './records.ts';

/** The last event that was read. */
export interface Taken {
  readonly taken: number;
  readonly takenAt: string | null;
}

export interface EventsToTell {
  readonly newest: number;
  /** The log was restored and no longer has the last event read, whose number may be reused. */
  readonly restored: boolean;
  readonly events: readonly RecordedEvent[];
  /** The outages that these events ended. */
  readonly ended: readonly Ended[];
}

type Sources = { readonly records: Records; readonly incidents: Incidents; readonly durable: Durable };

/** Events after the last one that was read. */
export function eventsToTell(
  { records, incidents, durable }: Sources,
  { taken, takenAt }: Taken,
  limit: number,
): EventsToTell {
  const newest = records.newestEvent();
  const at = records.eventsBySeq([taken]).get(taken)?.at;
  const restored = newest < taken || (takenAt !== null && at !== undefined && at !== takenAt);
  const events = records.eventsWithGrants(taken, limit).map((recorded) => {
    const { group } = recorded.event;
    const lease = group === undefined ? undefined : asNodesSay(durable, group);
    return lease === group || lease === undefined ? recorded : { ...recorded, lease };
  });
  return { newest, restored, events, ended: incidents.endedBetween(taken + 1, events.at(-1)?.event.seq ?? 0) };
}
