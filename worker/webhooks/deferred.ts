/** Sends deferred notices: a failover when it is over, and an alert when its problem has lasted long enough. */
import type { Status } from '../../schemas/api/api.ts';
import { ATTENTION, FAILOVER, type Notice } from '../../schemas/api/webhook.ts';
import type { Outcome } from '../cluster/incident-records.ts';
import type { Ended } from '../cluster/incident-spans.ts';
import type { Result } from '../cluster/result.ts';
import { joined, judge, messageKey, resolvedNotice } from './attention.ts';
import type { DeferredStore } from './deferred-store.ts';
import { FORMATS } from './formats/index.ts';
import { failoverNotice, receives } from './notice.ts';
import type { Source, Subscription } from './store.ts';

/** The cluster that the webhooks belong to. */
interface ClusterReader {
  outcome(opening: number): Promise<Result<Outcome>>;
  status(): Promise<Result<Status>>;
}

type Filter = Pick<Subscription, 'events' | 'format'>;

/** A deferred notice and the filter for its recipients. */
export interface Addressed {
  readonly notice: Notice;
  readonly isFor: (webhook: Filter) => boolean;
}

/** Queues the notices and calls `settle`, in one transaction. */
type Commit = (notices: readonly Addressed[], settle: () => void) => void;

const keepsAlarms = ({ format }: Pick<Subscription, 'format'>) => FORMATS[format].keepsAlarms === true;

/** Selects the subscribers of `attention` that do not receive the event itself. */
const wantsAlert =
  (notice: Notice): Addressed['isFor'] =>
  (webhook) =>
    webhook.events.includes(ATTENTION) && !receives(webhook, notice.kind);

/**
 * Updates the deferred notices for a new event.
 * @param ended the outages that end in this batch of events.
 * @returns the notices to send now: resolutions of alerts that were sent.
 */
export function trackEvent(deferred: DeferredStore, notice: Notice, ended: readonly Ended[], now: number): Addressed[] {
  const wasAlerted = deferred.follow(notice, now);
  const outage = ended.find(({ closing }) => closing === notice.seq);
  const runs = outage !== undefined && notice.kind !== 'group.stopped';
  if (outage !== undefined) deferred.ended(outage.opening, now, wasAlerted && runs);
  if (!wasAlerted) return [];
  const isFor = wantsAlert(notice);
  // Chat receivers get the failover notice instead, once for all groups.
  return [{ notice: resolvedNotice(notice), isFor: (webhook) => isFor(webhook) && (!runs || keepsAlarms(webhook)) }];
}

/**
 * Sends the notices that are due. Call it after all events have been read.
 * @returns true if newer events must be read first.
 */
export async function sendDeferred(
  { cluster, origin, taken }: Pick<Source, 'cluster' | 'origin' | 'taken'>,
  deferred: DeferredStore,
  reader: ClusterReader,
  now: number,
  commit: Commit,
): Promise<boolean> {
  let waits = false;
  // An incident with several outages is reported once, with the first.
  const done = new Set<number>();
  for (const opening of deferred.outages(now)) {
    if (done.has(opening)) continue;
    const outcome = valueIn(await reader.outcome(opening));
    if (outcome.kind === 'open') deferred.drop([opening]);
    else if (outcome.kind === 'settling') deferred.postponeOutage(opening, now + outcome.forMs);
    else if (outcome.last > taken) waits = true;
    else {
      const { incident, outages } = outcome;
      const due =
        incident === null
          ? []
          : [ofFailover(failoverNotice(cluster, { ...outcome, incident }, origin), deferred.wasAlerted(outages))];
      commit(due, () => deferred.drop([opening, ...outages]));
      for (const one of outages) done.add(one);
    }
  }
  await sendDueAlerts(deferred, reader, now, commit);
  return waits;
}

/** @param wasAlerted an alert was sent and resolved during the incident. */
function ofFailover(notice: Notice, wasAlerted: boolean): Addressed {
  return {
    notice,
    isFor: (webhook) =>
      wasAlerted && keepsAlarms(webhook)
        ? webhook.events.includes(FAILOVER) && !webhook.events.includes(ATTENTION)
        : webhook.events.includes(FAILOVER) || (wasAlerted && webhook.events.includes(ATTENTION)),
  };
}

async function sendDueAlerts(
  deferred: DeferredStore,
  reader: ClusterReader,
  now: number,
  commit: Commit,
): Promise<void> {
  const alerts = deferred.alerts(now);
  if (alerts.length === 0) return;
  const status = valueIn(await reader.status());
  const due: Notice[] = [];
  const waiting: Notice[] = [];
  let againAt = Number.POSITIVE_INFINITY;
  for (const alert of alerts) {
    const judgement = judge(alert, status, now);
    if (judgement.kind === 'alert') due.push(judgement.notice);
    else if (judgement.kind === 'forget') deferred.forget(alert);
    else {
      waiting.push(alert);
      againAt = Math.min(againAt, now + judgement.forMs);
    }
  }
  if (waiting.length > 0) deferred.postpone(waiting, now, againAt);
  // Alarm receivers get one notice for each group; chat receivers get one for all groups.
  const addressed = (notices: readonly Notice[], asAlarms: boolean): Addressed[] =>
    notices.map((notice) => ({ notice, isFor: (to) => keepsAlarms(to) === asAlarms && wantsAlert(notice)(to) }));
  const sets = Object.values(Object.groupBy(due, messageKey)) as [Notice, ...Notice[]][];
  if (due.length > 0)
    commit([...addressed(sets.map(joined), false), ...addressed(due, true)], () => {
      for (const notice of due) deferred.markSent(notice);
    });
}

/** Unwraps a result of the cluster, or throws its problem. */
export function valueIn<T>(result: Result<T>): T {
  if (!result.ok) throw new Error(result.problem.detail);
  return result.value;
}
