/** The cells of the placement map. An owner is solid, a successor dashed, an ineligible node hatched. */
import { needsConfirmDead } from '../../../messages/devices.ts';
import { isFailoverSuspended, isServed, serviceOf, successor } from '../../../messages/takeover.ts';
import type { Group, View } from '../view.ts';
import { shortReason } from './blockers.ts';
import { shortSpan } from './format.ts';

export interface Cell {
  /** `none`: the node is not a candidate for the group. */
  readonly style: 'has' | 'changes' | 'next' | 'can' | 'cannot' | 'none';
  readonly word: string;
  readonly detail?: string;
  /** Nobody serves the group, and this node is one of the reasons. */
  readonly isAlarm?: boolean;
}

const NOTHING: Cell = { style: 'none', word: 'not a candidate' };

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
    return { style: 'cannot', word: 'cannot', detail: shortReason(candidate), isAlarm: isDown(group) };
  if (group.state === 'stopped') return { style: 'can', word: 'could run it' };
  if (isFailoverSuspended(group, view.status.nodes)) return { style: 'can', word: 'no failover now' };
  const next = successor(group);
  if (next !== node) return { style: 'can', word: next === undefined ? 'could run it' : `after ${next}` };
  if (needsConfirmDead(group, view.status)) return { style: 'can', word: 'is next', detail: 'after confirm-dead' };
  return { style: 'next', word: 'is next', ...(group.owner === null ? {} : { detail: `if ${group.owner} fails` }) };
}

function ownerCell({ status }: View, group: Group): Cell {
  const detail = `for ${shortSpan(Date.parse(status.at) - Date.parse(group.since))}`;
  if (group.state === 'starting' || group.state === 'stopping' || group.state === 'moving')
    return { style: 'changes', word: group.state, detail };
  if (status.nodes[group.owner ?? '']?.state === 'lost') return { style: 'changes', word: 'unknown', detail };
  const word = group.reasonCode === 'owner-too-old' ? 'agent too old' : 'failed here';
  if (isDown(group)) return { style: 'cannot', word, isAlarm: true };
  return { style: 'has', word: group.state === 'degraded' ? 'runs in part' : 'runs here', detail };
}

type Instance = NonNullable<Group['everywhere']>['nodes'][string];

function instanceCell(instance: Instance | undefined): Cell {
  if (instance === undefined) return NOTHING;
  const { served, state, reason, role } = instance;
  if (served && role !== undefined) return { style: 'has', word: 'runs here', detail: role };
  if (served) return { style: 'has', word: isServed(state ?? undefined) ? 'runs here' : 'served' };
  if (state === 'starting' || state === 'stopping') return { style: 'changes', word: state };
  return { style: 'cannot', word: 'not served', detail: reason === undefined ? 'silent' : 'see why', isAlarm: true };
}
