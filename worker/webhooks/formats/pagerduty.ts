/**
 * PagerDuty Events API v2: https://developer.pagerduty.com/docs/send-alert-event. A finished failover is sent as a
 * change event, which pages nobody: https://developer.pagerduty.com/docs/send-change-event
 */
import { FAILOVER, type Notice } from '../../../schemas/api/webhook.ts';
import { concernsAlarm, endsAlarm, subjectOf } from './alarm.ts';
import type { Format } from './format.ts';
import { truncate } from './truncate.ts';

const MAX_SUMMARY = 1_024;
const MAX_KEY = 255;

const ALERTS = /\/v2\/enqueue$/;

/** The URL for change events. Undefined if the receiver is not PagerDuty itself and accepts only alerts. */
function changesAt(url: URL): string | undefined {
  return ALERTS.test(url.pathname)
    ? new URL(`${url.pathname.replace(ALERTS, '/v2/change/enqueue')}${url.search}`, url).href
    : undefined;
}

function linksOf({ links: { page, ...others } }: Notice): { text: string; href: string }[] {
  const links = Object.entries(others).flatMap(([text, href]) => (href === undefined ? [] : [{ text, href }]));
  return page === undefined ? links : [{ text: 'Open in Holdfast', href: page }, ...links];
}

export const pagerduty: Format = {
  takes: concernsAlarm,
  body: (notice, { key, url }) => {
    const { page } = notice.links;
    const payload = { summary: truncate(notice.summary, MAX_SUMMARY), timestamp: notice.at, custom_details: notice };
    if (notice.kind === FAILOVER && changesAt(new URL(url)) !== undefined)
      return { routing_key: key, payload: { ...payload, source: notice.cluster }, links: linksOf(notice) };
    return {
      routing_key: key,
      event_action: endsAlarm(notice.kind) ? 'resolve' : 'trigger',
      dedup_key: `holdfast/${notice.cluster}/${subjectOf(notice)}`.slice(0, MAX_KEY),
      payload: {
        ...payload,
        source: notice.node ?? notice.cluster,
        severity: notice.severity === 'error' ? 'critical' : notice.severity,
        component: notice.resource ?? notice.group ?? notice.node ?? notice.cluster,
        group: notice.cluster,
        class: notice.kind,
      },
      ...(page === undefined ? {} : { client: 'Holdfast', client_url: page }),
      links: linksOf(notice),
    };
  },
  endpoint: (url, kind) => (kind === FAILOVER ? changesAt(url) : undefined) ?? url.href,
  keepsAlarms: true,
  key: {
    needed: true,
    pattern: /^[A-Za-z0-9]{20,64}$/,
    is: 'the integration key of an Events API v2 integration, 32 letters and digits',
  },
};
