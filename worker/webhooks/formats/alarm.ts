/** What an alarm is about, and which events end it: for receivers that keep alarms open. */

import { isUnattended } from '../../../messages/operations.ts';
import type { Notice } from '../../../schemas/api/webhook.ts';

/** Events that end the alarm about the same group, node or copy. */
const ENDING: readonly string[] = [
  'group.running',
  'group.stopped',
  'node.returned',
  'node.removed',
  'node.accepts',
  'copy.current',
  'agent.watchdog-free',
];

export const endsAlarm = (kind: string): boolean => ENDING.includes(kind);

type About = Pick<Notice, 'kind' | 'group' | 'lease' | 'node' | 'resource' | 'incident'> &
  Partial<Pick<Notice, 'seq' | 'detail'>>;

/**
 * The deduplication key of an alarm. Only an event with the same key resolves it, so a running group does not resolve
 * an alarm about its replica, and nothing resolves a split brain. A renamed group keeps its key.
 */
export function subjectOf({ kind, group, lease = group, node, resource, incident, seq, detail = '' }: About): string {
  // A running group must not resolve the alarm of a failed operation.
  if (kind === 'operation.finished' && isUnattended(detail)) return `operation-${seq}`;
  if (incident !== undefined) return `incident/${incident}`;
  if (kind === 'copy.split-brain') return `split-brain/${lease}/${resource}`;
  // All refusals of a node share one alarm, which is resolved when none is left.
  if (['node.refuses', 'node.accepts', 'agent.state-not-writable'].includes(kind)) return `refuses/${node}`;
  if (kind.startsWith('copy.')) return `copy/${lease}/${resource}/${node}`;
  if (kind.startsWith('agent.watchdog-')) return `watchdog/${node}`;
  if (lease !== undefined) return `group/${lease}`;
  return node === undefined ? kind : `node/${node}`;
}

/** An event that neither opens nor ends an alarm is not sent to such a receiver. */
export const concernsAlarm = ({ kind, severity }: Pick<Notice, 'kind' | 'severity'>): boolean =>
  severity !== 'info' || endsAlarm(kind);
