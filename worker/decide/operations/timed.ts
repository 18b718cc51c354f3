/** What a coordinator is to do by the clock. Data that replaces its own may lack some of that, and then people have to hear of it. */

import type { Spare } from '../../../schemas/wire/spare.ts';
import type { Effect } from '../model/events.ts';
import { event } from '../model/outcome.ts';
import type { Durable } from '../model/state.ts';
import { upcoming } from './schedule.ts';
import { onTrial } from './trial.ts';

type Timed = NonNullable<Spare['timed']>;

export function timedOf(durable: Durable): Timed {
  const timed = upcoming(durable).map(({ operation, what, at }) => ({ operation, what: `the ${what} at ${at}` }));
  const tried = onTrial(durable);
  if (tried === undefined) return timed;
  return [...timed, { operation: tried.id, what: `the rollback of the unconfirmed revision ${tried.trial.revision}` }];
}

/** An event for each of these that the data lacks. Those that it has end by themselves, as after any restore. */
export function forgotten(timed: Timed, { operations }: Durable, now: number): Effect[] {
  return timed
    .filter(({ operation }) => !Object.hasOwn(operations, operation))
    .map(({ operation, what }) => event(now, 'operation.finished/lost', { id: operation, title: what }));
}
