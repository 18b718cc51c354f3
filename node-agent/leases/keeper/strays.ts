/** Strays: what runs here without a lease. Pure, as keeper.ts. */
import type { KeepState, StrayTolerance } from './state.ts';

/**
 * @param goesOn the incarnation is older than this agent. Its guard has removed what an earlier lease left behind, so a person started what runs now,
 * perhaps on purpose (the group is paused).
 * @returns why a stray of the group is left alone; undefined: it has to be stopped.
 */
export function toleratedStray(
  { observed, epochs, instance }: Pick<KeepState, 'observed' | 'epochs' | 'instance'>,
  group: string,
  goesOn: boolean,
): StrayTolerance | undefined {
  const seen = observed[group];
  if (seen !== undefined) {
    if (seen.renewal === null || seen.first === true) return 'unowned';
    return seen.handsOff === true ? 'unmanaged' : undefined; // mutant: unleased/owned
  }
  if (instance !== null) return undefined;
  return goesOn || epochs[group] === undefined ? 'unheard' : undefined; // mutant: unleased/left-over
}

/** Whether another node owns the group, by the coordinator's last answer. */
export function isOwnedElsewhere({ observed, leases }: Pick<KeepState, 'leases' | 'observed'>, group: string): boolean {
  const seen = observed[group];
  if (seen === undefined || leases[group] !== undefined) return false;
  return seen.renewal !== null && seen.released === null && seen.first !== true;
}
