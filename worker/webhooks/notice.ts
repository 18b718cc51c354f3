/** Builds the notice for an event, adding cause and outage from the event's grant. */

import type { Decision } from '../../schemas/api/decisions.ts';
import type { Incident } from '../../schemas/api/incident.ts';
import { ATTENTION, type Delivery, FAILOVER, type Notice } from '../../schemas/api/webhook.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import { someOf } from '../../schemas/phrases.ts';
import type { Outcome } from '../cluster/incident-records.ts';
import type { RecordedEvent } from '../cluster/records.ts';
import { endsAlarm, FORMATS, outageText, readable } from './formats/index.ts';
import type { Subscription } from './store.ts';

/** Events about one grant: their notices carry its cause and outage. */
const OF_A_GRANT: readonly string[] = ['group.granted', 'group.running', 'group.degraded'];

/** @param origin where people reach the coordinator. */
export function noticeOf(cluster: string, { event, grant, lease }: RecordedEvent, origin: string): Notice {
  const base = `${origin}/v1/clusters/${cluster}`;
  const { seq, kind, group } = event;
  const change = grant !== null && OF_A_GRANT.includes(kind) ? changeOf(grant) : {};
  return {
    schema: 'holdfast/notice/v1',
    cluster,
    ...event,
    summary: summaryOf(cluster, event, change),
    ...(lease === undefined ? {} : { lease }),
    ...change,
    links: {
      events: `${base}/events?after=${seq - 1}`,
      ...(group === undefined ? {} : { why: `${base}/groups/${group}/why` }),
      page: pageOf(cluster, origin, group === undefined ? '' : `/groups/${group}`),
    },
  };
}

/** The coordinator's page about the cluster, or about a part of it: `/groups/GROUP`, `/incidents/ID`. */
export function pageOf(cluster: string, origin: string, part = ''): string {
  return `${origin}/#/${cluster}${part}`;
}

type Change = Pick<Notice, 'cause' | 'from' | 'to' | 'outageMs'>;

function changeOf(grant: Decision): Change {
  const { cause, from, node, lastRenewalAt, runningAt } = grant;
  // After a release, the last renewal does not show when the owner stopped serving.
  const since = grant.lastServedAt ?? (cause === 'released' ? null : lastRenewalAt);
  return {
    ...(cause === undefined ? {} : { cause }),
    from: grant.lastServedBy ?? from ?? null,
    to: node,
    outageMs: since === null || runningAt === null ? null : Math.max(0, Date.parse(runningAt) - Date.parse(since)),
  };
}

function summaryOf(cluster: string, event: ClusterEvent, change: Change): string {
  const { kind, group, node, resource, detail } = event;
  const what = [group, resource].filter((part) => part !== undefined).join('/');
  const subject = [what, node].filter((part) => part !== undefined && part !== '').join(' on ');
  const moved =
    change.from !== undefined && change.from !== null && change.from !== change.to ? ` (from ${change.from})` : '';
  const outage =
    kind !== 'group.granted' && typeof change.outageMs === 'number' ? `; ${outageText(change.outageMs)}` : '';
  const head = [kind, subject].filter((part) => part !== '').join(' ');
  return `${cluster}: ${head}${moved}: ${detail}${outage}`;
}

/** From this many failovers within an hour, the notice includes their count. */
const OFTEN = 3;

/** The notice for a finished failover. `each` has the outages of its groups, which may have different new owners. */
export function failoverNotice(
  cluster: string,
  { incident, each, last, times }: Omit<Extract<Outcome, { kind: 'over' }>, 'incident'> & { incident: Incident },
  origin: string,
): Notice {
  const { id, group, groups = [group], cause, outageMs, openedAt, closedAt } = incident;
  const base = `${origin}/v1/clusters/${cluster}`;
  const { from } = incident;
  const moves = Map.groupBy(each, (one) => moveText(one, each.length));
  const isOne = moves.size < 2;
  // Without a new grant, the group was recovered in place.
  const to = isOne ? (incident.to ?? from) : null;
  const reasons = [...new Set((isOne ? [incident] : each).map(reasonOf))];
  const reason = [...reasons, ...(times < OFTEN ? [] : [`${times} failovers within an hour`])].join('; ');
  const moveTexts = [...moves.values()].map((ones) => {
    const of = ones.map((one) => one.group);
    return `${someOf(of, ', ')} ${ones[0] === undefined ? '' : moveText(ones[0], of.length)}`;
  });
  const detail = isOne ? reason : `${moveTexts.join('; ')}: ${reason}`;
  const move = isOne ? `${from === null || from === to ? ':' : ''} ${moveText(incident)}` : `: ${moveTexts.join('; ')}`;
  const outage = outageMs === null ? '' : `; ${outageText(outageMs)}`;
  return {
    schema: 'holdfast/notice/v1',
    cluster,
    seq: last,
    kind: FAILOVER,
    severity: 'warning',
    summary: `${cluster}: ${FAILOVER} of ${someOf(groups, ', ')}${move}: ${reason}${outage}`,
    detail,
    at: closedAt ?? openedAt,
    group,
    ...(to === null ? {} : { node: to, to }),
    ...(cause === null ? {} : { cause }),
    from,
    outageMs,
    incident: id,
    groups,
    links: {
      events: `${base}/events?after=${Number(id.slice('inc_'.length)) - 1}`,
      why: `${base}/groups/${group}/why`,
      page: pageOf(cluster, origin, `/incidents/${id}`),
    },
  };
}

function moveText({ from, to }: Incident, groups = 1): string {
  const now = to ?? from;
  if (from !== null && from !== now) return `from ${from} to ${now}`;
  return `${groups === 1 ? 'runs' : 'run'} again${now === null ? '' : ` on ${now}`}`;
}

/** The cause of an incident, without event kinds. */
function reasonOf({ cause, fenced, from, trigger, triggerDetail = trigger, openedAt }: Incident): string {
  if (fenced !== undefined) return `${from ?? 'its node'} was fenced by ${fenced.via}`;
  if (cause === 'lease-expired') return `${from ?? 'its node'} stopped answering`;
  if (cause === 'declared-dead') return `${from ?? 'its node'} was declared dead`;
  return readable(triggerDetail, openedAt);
}

/** The notice that `webhook test` sends. */
export function testNotice(cluster: string, origin: string, at: string): Notice {
  return {
    schema: 'holdfast/notice/v1',
    cluster,
    seq: 0,
    kind: 'test.ping',
    severity: 'info',
    summary: `${cluster}: a test of this webhook; nothing has happened`,
    detail: 'sent by `holdfast webhook test`',
    at,
    links: { events: `${origin}/v1/clusters/${cluster}/events`, page: pageOf(cluster, origin) },
  };
}

/** Replaces a notice that the receiver rejected. It omits the detail, which may have caused the rejection. */
export function refusedNotice(webhook: string, refused: Notice, { detail: answer }: Pick<Delivery, 'detail'>): Notice {
  const { schema, cluster, seq, kind, severity, at, links, group, node } = refused;
  const what = [kind, group, node].filter((part) => part !== undefined).join(' ');
  const detail = `this receiver refused a notice (${answer}): ${what}. See: holdfast webhook deliveries ${webhook}`;
  return { schema, cluster, seq, kind: 'test.ping', severity, summary: `${cluster}: ${detail}`, detail, at, links };
}

/** True if the webhook gets events of this kind as they occur. */
export function receives({ events, format }: Pick<Subscription, 'events' | 'format'>, kind: string): boolean {
  const hasEventPatterns = events.some((pattern) => pattern !== FAILOVER && pattern !== ATTENTION);
  return wants(events, kind) || (hasEventPatterns && endsAlarm(kind) && FORMATS[format].needsResolutions === true);
}

/** The event filter of a webhook. @param patterns event kinds, prefixes such as `group.*`, or `*`. */
export function wants(patterns: readonly string[], kind: string): boolean {
  return patterns.some(
    (pattern) =>
      pattern === '*' || pattern === kind || (pattern.endsWith('.*') && kind.startsWith(pattern.slice(0, -1))),
  );
}
