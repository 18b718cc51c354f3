/** The catalogue of the coordinator's events. A decision names a code and its parameters; the text is made here. */
import type { ClusterEvent, EventKind } from '../../schemas/events.ts';
import { MAX_DETAIL_LENGTH } from '../../schemas/limits.ts';
import { CLUSTER_EVENTS } from './cluster.ts';
import { GROUP_EVENTS } from './groups.ts';
import { NODE_EVENTS } from './nodes.ts';

export const EVENTS = { ...CLUSTER_EVENTS, ...GROUP_EVENTS, ...NODE_EVENTS };

export type EventCode = keyof typeof EVENTS;
type Params<Code extends EventCode> = Parameters<(typeof EVENTS)[Code]['text']>[0];
/** Fields of the event itself, which `params` does not repeat. */
type Subject = Partial<Pick<ClusterEvent, 'node' | 'group' | 'resource' | 'epoch' | 'severity'>>;
export type EventFacts<Code extends EventCode> = Subject & Params<Code>;

/** An event before it is stored. */
export interface NewEvent extends Readonly<Omit<ClusterEvent, 'seq' | 'at'>> {
  /** By the coordinator's clock. */
  readonly at: number;
  /** Set for an agent's event, so that one that arrives twice is stored once. */
  readonly id?: string | undefined;
}

export function newEvent<Code extends EventCode>(at: number, code: Code, facts: EventFacts<Code>): NewEvent {
  const entry = EVENTS[code];
  const { node, group, resource, epoch, severity = entry.severity, ...rest }: Subject = facts;
  const kind = code.split('/')[0] as EventKind;
  const detail = truncate(entry.text(facts as never));
  // a resource's output is in `detail` only: it would double the size of the stored event
  const bounded = (key: string, value: unknown) =>
    key === 'output' ? undefined : typeof value === 'string' ? truncate(value) : value;
  const params: ClusterEvent['params'] = JSON.parse(JSON.stringify(rest, bounded));
  return { at, kind, severity, node, group, resource, epoch, code, params, detail };
}

/** Any cut, also an earlier one, may split a surrogate pair, which strict JSON parsers reject. */
function truncate(text: string): string {
  return (text.length <= MAX_DETAIL_LENGTH ? text : `${text.slice(0, MAX_DETAIL_LENGTH - 1)}…`).toWellFormed();
}

/** The parameters of an event if it has this code. An event that an earlier release stored may lack any of them. */
export function paramsOf<Code extends EventCode>(event: Pick<ClusterEvent, 'code' | 'params'>, code: Code) {
  return event.code === code ? ((event.params ?? {}) as Partial<Omit<Params<Code>, keyof Subject>>) : undefined;
}
