/** Events and notices that 0.1.0 stored have only a text. These patterns match its wording, and never change. */
import type { ClusterEvent } from '../../schemas/events.ts';
import type { EventCode } from '../events/index.ts';

type Coded = Pick<ClusterEvent, 'code' | 'params'>;

/** Adds a code to an event without one, and those parameters that a decision depends on. */
export function withCode<Event extends Coded & { kind: string; detail: string }>(event: Event): Event {
  return event.code === undefined ? { ...event, code: event.kind, ...readText(event.kind, event.detail) } : event;
}

function readText(kind: string, detail: string): Coded & { code?: EventCode } {
  if (kind === 'node.refuses' && detail.startsWith('could start nothing: ')) return { code: 'node.refuses/all' };
  const from = kind === 'config.applied' ? / renamed from (\S+)$/.exec(detail)?.[1] : undefined;
  if (from !== undefined) return { code: 'config.applied/renamed', params: { from } };
  if (kind !== 'operation.finished') return {};
  const [, scheduled, type, state] = /^(scheduled )?(\w+) (\w+):/.exec(detail) ?? [];
  if (type === 'operation') return { code: 'operation.finished/lost' };
  return { params: { type, state, scheduled: scheduled !== undefined } };
}
