/** What happened, as one sentence, and the steps of it. */
import type { Incident } from '../../../schemas/api/incident.ts';
import type { ClusterEvent } from '../../../schemas/events.ts';
import { are, names } from './names.ts';
import { failure } from './objections.ts';
import { ownTimes } from './times.ts';

/** When its groups were last served; coordinators of the first release say only when that was noticed. */
export const beganAt = ({ lastServedAt, openedAt }: Incident): string => lastServedAt ?? openedAt;

/** `alice fell silent, bob took over db and web` */
export function storyText({ group, groups = [group], unserved = groups, state, from, to, cause }: Incident): string {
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
  if (cause === 'lease-expired') return `${from} fell silent, ${taken}`;
  if (cause === 'declared-dead') return `${from} was declared dead, ${taken}`;
  return all.length === 1
    ? `${group} failed on ${from}, ${to} took over`
    : `${from} gave up ${names(all)}, which others took over`;
}

/** One step of the story: the same at once of several groups, or over and over in one try, is one. */
export interface Step {
  readonly at: string;
  readonly text: string;
}

type Telling = ClusterEvent & { readonly groups: readonly string[]; readonly times: number };

/** Told by other steps, or by nothing that a reader could use. */
const UNTOLD: readonly string[] = ['group.waiting', 'group.released', 'resource.restarting', 'node.new-incarnation'];
/** Events of this distance and kind are told together. */
const TOGETHER_MS = 500;

export function stepsOf(timeline: readonly ClusterEvent[]): Step[] {
  const told: Telling[] = [];
  for (const event of timeline) {
    if (UNTOLD.includes(event.kind)) continue;
    const index = told.findIndex((one) => isSame(one, event));
    const same = told[index];
    if (same === undefined) told.push({ ...event, groups: event.group === undefined ? [] : [event.group], times: 1 });
    else told[index] = merged(same, event);
  }
  return told.map((event) => ({ at: event.at, text: stepText(event) }));
}

function isSame(one: Telling, event: ClusterEvent): boolean {
  if (one.kind !== event.kind || one.node !== event.node || one.resource !== event.resource) return false;
  if (event.resource !== undefined) return one.group === event.group && one.epoch === event.epoch;
  return event.group !== undefined && Date.parse(event.at) - Date.parse(one.at) < TOGETHER_MS;
}

function merged(same: Telling, { group, detail }: ClusterEvent): Telling {
  const isNew = group !== undefined && !same.groups.includes(group);
  return { ...same, detail, times: same.times + 1, groups: isNew ? [...same.groups, group] : same.groups };
}

function stepText(event: Telling): string {
  const { kind, node = 'a node', resource, detail, groups, times } = event;
  const what = names(groups);
  const it = groups.length > 1 ? 'them' : 'it';
  switch (kind) {
    case 'node.lost':
      return `${node} counts as lost`;
    case 'node.returned':
      return `${node} is back`;
    case 'node.maintenance':
      return `${node} goes into maintenance`;
    case 'group.lease-expired':
      return `It is certain that ${node} has let go of ${what}: another node may start ${it}`;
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
      return `${resource} fails on ${node}${times > 1 ? `, ${times} times` : ''}: ${failure(detail).replace(/, \d+ times/, '')}`;
    default:
      return [...groups, ...(resource === undefined ? [] : [resource]), ownTimes(detail)].join(': ');
  }
}
