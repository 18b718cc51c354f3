/** What the map says of a group on a node. Solid: it runs there. Dashed: would take over. Hatched: cannot. */
import { isServed, serviceOf, staysPut, successor } from '../../../messages/takeover.ts';
import type { Group, View } from '../view.ts';
import { briefly } from './objections.ts';
import { shortSpan } from './times.ts';

export interface Cell {
  /** `none`: the group is not meant for this node. */
  readonly look: 'has' | 'changes' | 'next' | 'can' | 'cannot' | 'none';
  readonly word: string;
  readonly detail?: string;
  /** Nobody serves the group, and this node is one of the reasons. */
  readonly isAlarm?: boolean;
}

const NOTHING: Cell = { look: 'none', word: 'not meant for it' };

const CHANGES = { starting: 'starting', stopping: 'stopping', moving: 'moving' } as const;

export function isDown(group: Group): boolean {
  return serviceOf(group) === 'down' || group.halted?.kind === 'hold';
}

export function cellOf(view: View, name: string, node: string): Cell {
  const group = view.status.groups[name];
  if (group === undefined) return NOTHING;
  if (group.everywhere !== undefined) return instanceCell(group.everywhere.nodes[node]);
  if (group.owner === node) return ownerCell(view, group);
  const candidate = group.candidates.find((one) => one.node === node);
  if (candidate === undefined) return NOTHING;
  if (!candidate.eligible)
    return { look: 'cannot', word: 'cannot', detail: briefly(candidate), isAlarm: isDown(group) };
  if (group.state === 'stopped') return { look: 'can', word: 'could run it' };
  if (staysPut(group, view.status.nodes)) return { look: 'can', word: 'not meanwhile' };
  const next = successor(group);
  if (next !== node) return { look: 'can', word: next === undefined ? 'could run it' : `after ${next}` };
  return { look: 'next', word: 'is next', ...(group.owner === null ? {} : { detail: `if ${group.owner} fails` }) };
}

function ownerCell({ status }: View, group: Group): Cell {
  const detail = `for ${shortSpan(Date.parse(status.at) - Date.parse(group.since))}`;
  if (group.state === 'starting' || group.state === 'stopping' || group.state === 'moving')
    return { look: 'changes', word: CHANGES[group.state], detail };
  if (status.nodes[group.owner ?? '']?.state === 'lost') return { look: 'changes', word: 'nobody knows', detail };
  if (isDown(group)) return { look: 'cannot', word: 'failed here', isAlarm: true };
  return { look: 'has', word: group.state === 'degraded' ? 'runs in part' : 'runs here', detail };
}

type Instance = NonNullable<Group['everywhere']>['nodes'][string];

function instanceCell(instance: Instance | undefined): Cell {
  if (instance === undefined) return NOTHING;
  const { served, state, reason, role } = instance;
  if (served && role !== undefined) return { look: 'has', word: 'runs here', detail: role };
  if (served) return { look: 'has', word: isServed(state ?? undefined) ? 'runs here' : 'served' };
  if (state === 'starting' || state === 'stopping') return { look: 'changes', word: CHANGES[state] };
  return { look: 'cannot', word: 'not served', detail: reason === undefined ? 'silent' : 'see why', isAlarm: true };
}
