/** Texts for the predicted impact of a failure or an action on a group. */

import type { Failures, Simulation } from '../../../schemas/api/api.ts';
import { preciseSpan, seconds } from './format.ts';

export type Impact = Pick<
  Failures['failures'][number]['groups'][string],
  'how' | 'to' | 'interruptedMs' | 'minInterruptedMs'
>;

export const isDownThen = ({ how }: Pick<Impact, 'how'>): boolean => how === 'down';

/** The impact on one group of a simulation. */
export function impactOf({ how, after, interruptedMs, minInterruptedMs }: Simulation['groups'][string]): Impact {
  return { how, to: after?.owner ?? null, interruptedMs, minInterruptedMs };
}

/** @returns the predicate of the group, and for how long it is not served. */
export function impactText({ how, to, ...gap }: Impact): readonly [text: string, out: string | undefined] {
  switch (how) {
    case 'down':
      return ['would not be served', undefined];
    case 'stays':
      return ['would stay as it is', undefined];
    case 'stops':
      return ['would stop', undefined];
    case 'restarts':
      return ['would restart', outText(gap)];
    case 'moves':
    case 'fails-over':
      return [`would go to ${to ?? 'another node'}`, outText(gap)];
    case 'starts':
      return [`would start on ${to ?? 'another node'}`, undefined];
    default:
      return how satisfies never;
  }
}

function outText({ interruptedMs, minInterruptedMs }: Pick<Impact, 'interruptedMs' | 'minInterruptedMs'>): string {
  if (interruptedMs !== null) return `out for about ${preciseSpan(interruptedMs)}`;
  return minInterruptedMs === undefined ? 'for how long is not known' : `out for at least ${seconds(minInterruptedMs)}`;
}
