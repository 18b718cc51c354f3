/** What somebody asked for: while it goes on, and when it has just ended. */

import { title } from '../../../messages/operations.ts';
import type { Operation } from '../../../schemas/api/api.ts';
import type { View } from '../view.ts';
import { sentence } from './names.ts';
import { ownTimes } from './times.ts';

/** How long a result stays in the heading. */
const TOLD_MS = { succeeded: 15_000, failed: 60_000 };

export function operationText(operation: Operation, { status }: View): { title: string; text: string } {
  const { kind, group, node, progress, restart } = operation;
  const text = `${sentence(ownTimes(progress), status)}.`;
  if (restart !== undefined) return { title: `${group} restarts`, text };
  if (operation.roundTrip !== undefined) return { title: `${group} is in a drill`, text };
  switch (kind) {
    case 'move':
      return { title: `${group} is moving${node === null ? '' : ` to ${node}`}`, text };
    case 'standby':
      return { title: `${node} is being drained`, text };
    case 'stop':
      return { title: `${group} is being stopped`, text };
    case 'start':
      return { title: `${group} is starting`, text };
    default:
      return kind satisfies never;
  }
}

/** What somebody asked for, when it has just ended. @param of a group; left out: of any. */
export function ended({ status, operations }: View, of?: string): string {
  const now = Date.parse(status.at);
  const last = operations.find(({ state, finishedAt, group, drill }) => {
    if (drill !== undefined || (of !== undefined && group !== of)) return false;
    const told = TOLD_MS[state === 'succeeded' ? 'succeeded' : 'failed'];
    return finishedAt !== null && now - Date.parse(finishedAt) < told;
  });
  if (last === undefined) return '';
  const what = ` The ${title({ ...last, node: last.kind === 'standby' ? last.node : null, ...(last.restart && { restart: {} }) })}`;
  if (last.state === 'succeeded') return `${what} is done.`;
  return last.state === 'cancelled' ? `${what} was taken back.` : `${what} failed: ${ownTimes(last.progress)}.`;
}
