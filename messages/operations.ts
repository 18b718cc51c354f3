/** Texts for operations, shared by events, the command line and the dashboard. */
import type { Operation, Trial } from '../schemas/api/api.ts';

/** The action and its target: `move of db to bob`. */
export function title(operation: Operation): string {
  if (operation.drill !== undefined) return 'drill';
  if (operation.trial !== undefined) return `trial of revision ${operation.trial.revision}`;
  if (operation.roundTrip !== undefined) return `drill of ${operation.group}`;
  if (operation.fence !== undefined) return `fencing of ${operation.node}`;
  switch (operation.kind) {
    case 'move':
      return `move of ${operation.group}${operation.node === null ? '' : ` to ${operation.node}`}`;
    case 'stop':
    case 'start': {
      const { restart } = operation;
      if (restart !== undefined)
        return `restart of ${restart.resource === undefined ? '' : `${restart.resource} in `}${operation.group}`;
      return `${operation.kind} of ${operation.group}`;
    }
    case 'standby':
      return `drain of ${operation.node}`;
    default:
      return operation.kind satisfies never;
  }
}

/** True if the operation is scheduled and has not begun. */
export const isUpcoming = ({ state, scheduled }: Operation): boolean =>
  state === 'running' && scheduled?.waits === true;

/** True if the operation is changing groups or nodes. A coordinator drill and a trial only wait. */
export function isAtWork(operation: Operation): boolean {
  const { state, drill, trial } = operation;
  return state === 'running' && drill === undefined && trial === undefined && !isUpcoming(operation);
}

export function trialText({ revision, backTo, until }: Trial): string {
  return `revision ${revision} is not confirmed: the document of revision ${backTo} returns at ${until}`;
}
