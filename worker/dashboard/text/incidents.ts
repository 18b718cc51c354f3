/** Texts for an incident: a summary and its steps. */

import type { Ordered } from '../../../messages/order.ts';
import type { Incident } from '../../../schemas/api/incident.ts';
import type { ClusterEvent } from '../../../schemas/events.ts';
import { are, localTimes, names } from './format.ts';

/** When the groups were last served. Coordinators of 0.1.0 report only when the incident opened. */
export const beganAt = ({ lastServedAt, openedAt }: Incident): string => lastServedAt ?? openedAt;

/** `alice fell silent, bob took over db and web` */
export function storyText(incident: Incident): string {
  const { group, groups = [group], unserved = groups, state, from, to, cause, fenced } = incident;
  const all = groups.toSorted();
  if (state === 'open') {
    const again = all.filter((name) => !unserved.includes(name));
    return `${are(unserved.toSorted())} not served${again.length === 0 ? '' : `; ${are(again)} again`}`;
  }
  if (to === null) return `${are(all)} stopped after a failure`;
  if (from === null) return `${names(all)} came up on ${to}`;
  // each of several groups may have been on another node
  if (from === to)
    return all.length === 1 ? `${group} failed on ${from} and came back` : `${names(all)} were out, and came back`;
  // each of several groups may have gone to another node
  const taken = all.length === 1 ? `${to} took over ${group}` : `${names(all)} were taken over`;
  if (fenced !== undefined) return `${from} was fenced, ${taken}`;
  if (cause === 'lease-expired') return `${from} fell silent, ${taken}`;
  if (cause === 'declared-dead') return `${from} was declared dead, ${taken}`;
  return all.length === 1
    ? `${group} failed on ${from}, ${to} took over`
    : `${from} gave up ${names(all)}, which others took over`;
}

/** A line of the timeline. Simultaneous events of several groups, and repeats within one epoch, are merged. */
interface Step {
  readonly at: string;
  readonly text: string;
}

type MergedEvent = ClusterEvent & { readonly groups: readonly string[]; readonly times: number };

/** Events that repeat other steps or do not help the reader. */
const OMITTED: readonly string[] = ['group.waiting', 'group.released', 'resource.restarting', 'node.new-incarnation'];
/** Events of one kind within this time are merged. */
const TOGETHER_MS = 500;

export function stepsOf(timeline: readonly ClusterEvent[], fencing: readonly ClusterEvent[] = []): Step[] {
  const steps: MergedEvent[] = [];
  for (const event of [...fencing, ...timeline].sort((a, b) => Date.parse(a.at) - Date.parse(b.at))) {
    if (OMITTED.includes(event.kind)) continue;
    const index = steps.findIndex((one) => isSame(one, event));
    const same = steps[index];
    if (same === undefined) steps.push({ ...event, groups: event.group === undefined ? [] : [event.group], times: 1 });
    else steps[index] = merged(same, event);
  }
  const hasSeveralGroups = new Set(timeline.flatMap(({ group }) => group ?? [])).size > 1;
  return steps.map((event) => ({ at: event.at, text: stepText(event, hasSeveralGroups) }));
}

function isSame(one: MergedEvent, event: ClusterEvent): boolean {
  if (one.kind !== event.kind || one.node !== event.node || one.resource !== event.resource) return false;
  if (event.resource !== undefined) return one.group === event.group && one.epoch === event.epoch;
  return event.group !== undefined && Date.parse(event.at) - Date.parse(one.at) < TOGETHER_MS;
}

function merged(same: MergedEvent, { group, detail }: ClusterEvent): MergedEvent {
  const isNew = group !== undefined && !same.groups.includes(group);
  return { ...same, detail, times: same.times + 1, groups: isNew ? [...same.groups, group] : same.groups };
}

function stepText(event: MergedEvent, hasSeveralGroups: boolean): string {
  const { kind, node = 'a node', resource, detail, groups, times, params = {} } = event;
  const { order, reason: quoted = order?.reason ?? '' }: Ordered & { reason?: string } = params;
  const what = names(groups);
  const it = groups.length > 1 ? 'them' : 'it';
  switch (kind) {
    case 'node.lost':
      return `${node} counts as lost`;
    case 'node.declared-dead':
      return `${node}: ${localTimes(detail, undefined, quoted)}`;
    case 'node.returned':
      return `${node} is back`;
    case 'node.maintenance':
      return `${node} goes into maintenance`;
    case 'group.lease-expired':
      return `The lease of ${node} on ${what} expires${'unfenced' in params ? '' : `: another node may start ${it}`}`;
    case 'group.granted':
      return `${node} takes ${what}`;
    case 'group.running':
      return `${what} ${groups.length > 1 ? 'run' : 'runs'} on ${node}`;
    case 'group.failed-on-node':
      return `${node} gives up ${what}`;
    case 'group.failed':
      return `No node is left for ${what}`;
    case 'group.retried':
      return `${node} may try ${what} again`;
    case 'resource.failed':
      return `${resource}${hasSeveralGroups ? ` of ${what}` : ''} fails on ${node}${times > 1 ? `, ${times} times` : ''}: ${detail}`;
    default:
      return [...groups, ...(resource === undefined ? [] : [resource]), localTimes(detail, undefined, quoted)].join(
        ': ',
      );
  }
}
