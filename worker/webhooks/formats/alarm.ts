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
 * The subject: there is one open alarm for each, and only events about the same subject end it. That a group runs does not end an alarm about
 * its data; no event ends that of a split brain. A renamed group keeps its alarm.
 */
export function subjectOf({ kind, group, lease = group, node, resource, incident, seq, detail = '' }: About): string {
  // that the group runs does not mend the operation
  if (kind === 'operation.finished' && isUnattended(detail)) return `operation-${seq}`;
  if (incident !== undefined) return `incident/${incident}`;
  if (kind === 'copy.split-brain') return `split-brain/${lease}/${resource}`;
  // one alarm for everything that a node refuses, ended when it refuses nothing
  if (['node.refuses', 'node.accepts', 'agent.state-not-writable'].includes(kind)) return `refuses/${node}`;
  if (kind.startsWith('copy.')) return `copy/${lease}/${resource}/${node}`;
  if (kind.startsWith('agent.watchdog-')) return `watchdog/${node}`;
  if (lease !== undefined) return `group/${lease}`;
  return node === undefined ? kind : `node/${node}`;
}

/** An event that neither opens nor ends an alarm is not sent to such a receiver. */
export const concernsAlarm = ({ kind, severity }: Pick<Notice, 'kind' | 'severity'>): boolean =>
  severity !== 'info' || endsAlarm(kind);
