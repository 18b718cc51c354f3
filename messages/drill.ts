/** Texts for the result of a drill. */
import type { Drilled, DrilledGroup } from '../schemas/api/drill.ts';
import { formatElapsed } from '../schemas/duration.ts';
import { because, namesText, someOf } from '../schemas/phrases.ts';

/** Groups that a coordinator outage would have stopped, although the document does not ask for that. */
export function wouldStop({ groups }: Pick<Drilled, 'groups'>): string[] {
  return Object.keys(groups).filter((name) => groups[name]?.verdict === 'stops' && groups[name].wanted !== true);
}

/** Groups for which the drill has no result. */
export function withoutResult({ groups }: Pick<Drilled, 'groups'>): string[] {
  return Object.keys(groups).filter((name) => groups[name]?.verdict === 'unknown');
}

/** `would have stopped after 12.4s: bob gave no promise` */
export function drillVerdictText({ verdict, afterMs, wanted, reason, needs }: DrilledGroup): string {
  switch (verdict) {
    case 'goes-on':
      return `keeps running${because(reason)}${needs === undefined ? '' : `; not without ${namesText(needs)}, whose agents are too old to abstain`}`;
    case 'stops': {
      const after = afterMs === undefined ? '' : ` after ${formatElapsed(afterMs)}`;
      return `${wanted === true ? 'stops' : 'would have stopped'}${after}${because(reason)}`;
    }
    case 'unknown':
      return `has no result${because(reason)}`;
    case 'idle':
      return `did not run${because(reason)}`;
    default:
      return verdict satisfies never;
  }
}

/** The result in one sentence, worst group first. */
export function drilledText(drilled: Pick<Drilled, 'groups'>): string {
  const { groups } = drilled;
  const lines = [...wouldStop(drilled), ...withoutResult(drilled)].flatMap((name) => {
    const group = groups[name];
    return group === undefined ? [] : [`${name} ${drillVerdictText(group)}`];
  });
  return lines.length === 0 ? 'every group that should survive would have kept running' : someOf(lines, '; ');
}
