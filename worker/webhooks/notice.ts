/** Makes the notice that a webhook sends for an event: the event, with cause and outage from the grant that it belongs to. */

import type { Decision } from '../../schemas/api/decisions.ts';
import type { Incident } from '../../schemas/api/incident.ts';
import { type Delivery, FAILOVER, type Notice } from '../../schemas/api/webhook.ts';
import type { ClusterEvent } from '../../schemas/events.ts';
import { someOf } from '../../schemas/phrases.ts';
import type { Outcome } from '../cluster/incident-records.ts';
import type { RecordedEvent } from '../cluster/records.ts';
import { outageText, readable } from './formats/index.ts';

/** Events about one grant: their notices carry its cause and outage. */
const OF_A_GRANT: readonly string[] = ['group.granted', 'group.running', 'group.degraded'];

/** @param origin where people reach the coordinator. */
export function noticeOf(cluster: string, { event, grant, lease }: RecordedEvent, origin: string): Notice {
  const base = `${origin}/v1/clusters/${cluster}`;
  const { seq, kind, severity, detail, at, group, node, resource, epoch } = event;
  const change = grant !== null && OF_A_GRANT.includes(kind) ? changeOf(grant) : {};
  return {
    schema: 'holdfast/notice/v1',
    cluster,
    seq,
    kind,
    severity,
    summary: summaryOf(cluster, event, change),
    detail,
    at,
    ...(group === undefined ? {} : { group }),
    ...(lease === undefined ? {} : { lease }),
    ...(node === undefined ? {} : { node }),
    ...(resource === undefined ? {} : { resource }),
    ...(epoch === undefined ? {} : { epoch }),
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
  // an owner that releases a group stopped serving it at some time before: its last renewal does not tell when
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

/** So many within an hour are told: something keeps failing. */
const OFTEN = 3;

/**
 * One notice for one failover, when it is over.
 * @param told of it: `each` has the outages of its groups, which may have gone to different nodes.
 */
export function failoverNotice(
  cluster: string,
  { incident, each, last, times }: Omit<Extract<Outcome, { kind: 'over' }>, 'incident'> & { incident: Incident },
  origin: string,
): Notice {
  const { id, group, groups = [group], cause, outageMs, openedAt, closedAt } = incident;
  const base = `${origin}/v1/clusters/${cluster}`;
  const { from } = incident;
  const ways = Map.groupBy(each, (one) => wayText(one, each.length));
  const isOne = ways.size < 2;
  // without a new grant it runs again where it was
  const to = isOne ? (incident.to ?? from) : null;
  const reasons = [...new Set((isOne ? [incident] : each).map(reasonOf))];
  const reason = [...reasons, ...(times < OFTEN ? [] : [`${times} failovers within an hour`])].join('; ');
  const said = [...ways.values()].map((ones) => {
    const of = ones.map((one) => one.group);
    return `${someOf(of, ', ')} ${ones[0] === undefined ? '' : wayText(ones[0], of.length)}`;
  });
  const detail = isOne ? reason : `${said.join('; ')}: ${reason}`;
  const way = isOne ? `${from === null || from === to ? ':' : ''} ${wayText(incident)}` : `: ${said.join('; ')}`;
  const outage = outageMs === null ? '' : `; ${outageText(outageMs)}`;
  return {
    schema: 'holdfast/notice/v1',
    cluster,
    seq: last,
    kind: FAILOVER,
    severity: 'warning',
    summary: `${cluster}: ${FAILOVER} of ${someOf(groups, ', ')}${way}: ${reason}${outage}`,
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

function wayText({ from, to }: Incident, groups = 1): string {
  const now = to ?? from;
  if (from !== null && from !== now) return `from ${from} to ${now}`;
  return `${groups === 1 ? 'runs' : 'run'} again${now === null ? '' : ` on ${now}`}`;
}

/** Why, without the names of events. */
function reasonOf({ cause, from, trigger, openedAt }: Incident): string {
  if (cause === 'lease-expired') return `${from ?? 'its node'} stopped answering`;
  if (cause === 'declared-dead') return `${from ?? 'its node'} was declared dead`;
  return readable(trigger.replace(/(^|; )[a-z]+\.[a-z-]+(?: on [^ :]+)?: /, '$1'), openedAt);
}

/** What `webhook test` sends. */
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

/** In the place of a notice that the receiver refused: without what may have been the reason. */
export function refusedNotice(webhook: string, refused: Notice, { detail: answer }: Pick<Delivery, 'detail'>): Notice {
  const { schema, cluster, seq, kind, severity, at, links, group, node } = refused;
  const what = [kind, group, node].filter((part) => part !== undefined).join(' ');
  const detail = `this receiver refused a notice (${answer}): ${what}. See: holdfast webhook deliveries ${webhook}`;
  return { schema, cluster, seq, kind: 'test.ping', severity, summary: `${cluster}: ${detail}`, detail, at, links };
}
