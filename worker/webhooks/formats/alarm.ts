/** The subject of an alarm and the events that resolve it, for receivers that keep alarms open. */

import { paramsOf } from '../../../messages/events/index.ts';
import { withCode } from '../../../messages/legacy/events.ts';
import type { Notice } from '../../../schemas/api/webhook.ts';

/** Events that end the alarm about the same group, node or replica. */
const ENDING: readonly string[] = [
  'group.running',
  'group.stopped',
  'node.returned',
  'node.removed',
  'node.accepts',
  'node.fenced',
  'device.healthy',
  'slot.released',
  'resource.warning-cleared',
  'copy.current',
  'agent.watchdog-free',
];

export const endsAlarm = (kind: string): boolean => ENDING.includes(kind);

/** The result in a notice of the kind `operation.finished`. An older release may have queued it without a code. */
export function operationResult(notice: Notice) {
  const event = withCode(notice);
  const isLost = paramsOf(event, 'operation.finished/lost') !== undefined;
  return isLost
    ? { type: 'operation', state: 'failed', scheduled: true }
    : (paramsOf(event, 'operation.finished') ?? {});
}

/** True if the notice is about an operation that ends while no operator is watching. */
export function isUnattended(notice: Notice): boolean {
  const { type, scheduled } = operationResult(notice);
  return scheduled === true || type === 'trial';
}

/** A notice that resolves the alarm with this subject, instead of its own. */
type Resolution = Notice & { readonly resolves: string };

/**
 * The deduplication key of an alarm. Only an event with the same key resolves it, so a running group does not resolve
 * an alarm about its replica, and nothing resolves a split brain. A renamed group keeps its key.
 */
export function subjectOf(notice: Notice | Resolution): string {
  if ('resolves' in notice) return notice.resolves;
  const { kind, group, lease = group, node, resource, incident, seq, params = {} } = notice;
  // A running group must not resolve the alarm of a failed operation.
  if (kind === 'operation.finished' && isUnattended(notice)) return `operation-${seq}`;
  if (incident !== undefined) return `incident/${incident}`;
  if (kind === 'copy.split-brain') return `split-brain/${lease}/${resource}`;
  // All refusals of a node share one alarm, which is resolved when none is left.
  if (['node.refuses', 'node.accepts', 'agent.state-not-writable'].includes(kind)) return `refuses/${node}`;
  if (kind.startsWith('node.fenc')) return `fence/${node}`;
  // Nothing resolves it, because the device may have been removed.
  if (kind === 'device.unverified') return `unverified-${node}`;
  if (kind.startsWith('device.')) return `device/${node}/${'via' in params ? params.via : ''}`;
  if (kind.startsWith('slot.')) return `slot/${node}`;
  // A rename clears the warning under the old name, and raises it under the new one.
  if (kind.startsWith('resource.warning')) return `warning/${group}/${resource}/${node}`;
  if (kind.startsWith('copy.')) return `copy/${lease}/${resource}/${node}`;
  if (kind.startsWith('agent.watchdog-')) return `watchdog/${node}`;
  if (lease !== undefined) return `group/${lease}`;
  return node === undefined ? kind : `node/${node}`;
}

/** An event that neither opens nor ends an alarm is not sent to such a receiver. Of a fencing, only the result is. */
export const concernsAlarm = ({ kind, severity }: Pick<Notice, 'kind' | 'severity'>): boolean =>
  (severity !== 'info' && kind !== 'node.fencing') || endsAlarm(kind);

/** By event kind, the other subjects of its node that it resolves, because their own resolution may never come. */
const ALSO_RESOLVED: Readonly<Record<string, RegExp>> = {
  'node.removed': /^(refuses|copy|warning|watchdog|device|fence|slot)\//,
  'node.returned': /^fence\//,
  'device.healthy': /^fence\//,
};

export const resolvesOthers = ({ kind }: Notice): boolean => kind in ALSO_RESOLVED;

/** @param alarm a notice about the same node as the event. */
export const alsoResolves = (event: Notice, alarm: Notice): boolean =>
  ALSO_RESOLVED[event.kind]?.test(subjectOf(alarm)) === true;

/** Resolves the other open alarms of the event's node. @param earlier notices about that node, oldest first. */
export function resolutionsFor(event: Notice, earlier: readonly Notice[]): Resolution[] {
  const latest = new Map(earlier.filter((alarm) => alsoResolves(event, alarm)).map((one) => [subjectOf(one), one]));
  return [...latest].flatMap(([resolves, alarm]) => (endsAlarm(alarm.kind) ? [] : { ...alarm, ...event, resolves }));
}
