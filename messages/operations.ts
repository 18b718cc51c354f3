/** Operations in words, for events, the command line and the dashboard. */
import type { Operation, Trial } from '../schemas/api/api.ts';

/** What is done to what: `move of db to bob`. */
export function title(operation: Operation): string {
  if (operation.drill !== undefined) return 'drill';
  if (operation.trial !== undefined) return `trial of revision ${operation.trial.revision}`;
  if (operation.roundTrip !== undefined) return `drill of ${operation.group}`;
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

/** Whether it waits for its time. */
export const isUpcoming = ({ state, scheduled }: Operation): boolean =>
  state === 'running' && scheduled?.waits === true;

/** Whether it changes groups or nodes now: a drill of the coordinator and a trial only let time pass. */
export function isAtWork(operation: Operation): boolean {
  const { state, drill, trial } = operation;
  return state === 'running' && drill === undefined && trial === undefined && !isUpcoming(operation);
}

export function trialText({ revision, backTo, until }: Trial): string {
  return `revision ${revision} is not confirmed: the document of revision ${backTo} returns at ${until}`;
}

/** The heading of such a text: `scheduled move failed: db`. @param of the group or node. */
export function finishedTitle(finished: string, of: string | undefined): string {
  const [outcome = ''] = finished.split(':');
  if (outcome === 'trial failed') return 'a document was not confirmed';
  return of === undefined ? outcome : `${outcome}: ${of}`;
}

/** Whether such a text tells of an operation that ends while nobody watches it. */
export const isUnattended = (finished: string): boolean => /^(scheduled|trial) /.test(finished);
