/** Alerts for Alertmanager's API v2, as Prometheus sends them: https://prometheus.io/docs/alerting/latest/alerts_api/ */
import type { Notice } from '../../../schemas/api/webhook.ts';
import { concernsAlarm, endsAlarm, subjectOf } from './alarm.ts';
import { CREDENTIALS, type Format } from './format.ts';
import { textOf, titleOf } from './title.ts';

const PATH = '/api/v2/alerts';
const HOUR_MS = 3_600_000;
/**
 * The expiry of an alert that an event resolves. Alerts are sent only once, so without `endsAt` they would expire after
 * `resolve_timeout` (5 minutes) while the problem lasts.
 */
const STANDS_MS = 365 * 24 * HOUR_MS;
/** The expiry of an alert that no event resolves. */
const POINT_MS = 24 * HOUR_MS;
/** The expiry for finished failovers and tests. It exceeds `group_interval`, so that a notification is sent first. */
const SHORT_MS = HOUR_MS / 4;
/**
 * Resolutions are backdated by this much. When Alertmanager merges two alerts, it keeps the later `endsAt` unless the new
 * one has passed by its own clock (`Alert.Merge`).
 */
const MAX_CLOCK_SKEW_MS = 5 * 60_000;

type Label = 'incident' | 'group' | 'node' | 'resource' | 'via';

/** By the first part of an alarm's subject: the alert's name, and the labels that identify the subject. */
const ALERTS: Readonly<Record<string, readonly [name: string, ...labels: Label[]]>> = {
  incident: ['HoldfastFailover', 'incident', 'group'],
  'split-brain': ['HoldfastSplitBrain', 'group', 'resource'],
  refuses: ['HoldfastNodeRefuses', 'node'],
  copy: ['HoldfastCopyBehind', 'group', 'node', 'resource'],
  warning: ['HoldfastResourceWarning', 'group', 'node', 'resource'],
  watchdog: ['HoldfastWatchdogTaken', 'node'],
  device: ['HoldfastPowerDevice', 'node', 'via'],
  fence: ['HoldfastFencing', 'node'],
  slot: ['HoldfastSlotOverdue', 'node'],
  group: ['HoldfastGroup', 'group'],
  node: ['HoldfastNode', 'node'],
};

/** Alertmanager identifies an alert by its labels, so they must be stable for one subject. */
function labelsOf(notice: Notice): Record<string, string> {
  const { cluster, group, lease = group, node, resource, incident, kind } = notice;
  const [about = kind, , via] = subjectOf(notice).split('/');
  const alert = ALERTS[about];
  if (alert === undefined) return { alertname: 'HoldfastEvent', cluster, kind };
  const [alertname, ...names] = alert;
  // A warning's subject has the group's current name.
  const values = { incident, group: about === 'warning' ? group : lease, node, resource, via };
  const labels: Record<string, string> = { alertname, cluster };
  for (const name of names) if (values[name] !== undefined) labels[name] = values[name];
  return labels;
}

function lastsMs(notice: Notice): number {
  if (notice.incident !== undefined || notice.kind === 'test.ping') return SHORT_MS;
  return subjectOf(notice).includes('/') ? STANDS_MS : POINT_MS;
}

export const alertmanager: Format = {
  takes: concernsAlarm,
  body: (notice, _, now) => {
    const labels = labelsOf(notice);
    const common = {
      annotations: { summary: titleOf(notice), description: textOf(notice) },
      generatorURL: notice.links.page ?? notice.links.events,
    };
    const present = notice.severity === 'error' ? 'critical' : 'warning';
    const begins = {
      labels: { ...labels, severity: present },
      ...common,
      // Alertmanager rejects an alert that starts after its end.
      startsAt: new Date(Math.min(Date.parse(notice.at), now)).toISOString(),
      endsAt: new Date(now + lastsMs(notice)).toISOString(),
    };
    const ends = (severity: string) => ({
      labels: { ...labels, severity },
      ...common,
      endsAt: new Date(now - MAX_CLOCK_SKEW_MS).toISOString(),
    });
    // Severity is a label, for routing. One subject may therefore have an alert of each severity.
    if (endsAlarm(notice.kind)) return [ends('critical'), ends('warning')];
    return notice.kind === 'group.degraded' && present === 'warning' ? [ends('critical'), begins] : [begins];
  },
  keepsAlarms: true,
  needsResolutions: true,
  maxClockSkewMs: MAX_CLOCK_SKEW_MS,
  key: CREDENTIALS,
  endpoint: (url) => {
    const base = url.pathname.replace(/\/+$/, '');
    return new URL(`${base.endsWith(PATH) ? base : base + PATH}${url.search}`, url).href;
  },
};
