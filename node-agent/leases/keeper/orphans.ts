/** Orphans: resources that run here without a lease. Pure, as keeper.ts. */
import type { KeepState, OrphanTolerance } from './state.ts';

/**
 * @param isAdopted the incarnation is older than this agent. Its guard has cleaned up after earlier leases, so a person
 * started the orphan, perhaps on purpose (the group is paused).
 * @returns why an orphan of the group is left running; undefined if it has to be stopped.
 */
export function orphanTolerance(
  { observed, epochs, instance }: Pick<KeepState, 'observed' | 'epochs' | 'instance'>,
  group: string,
  isAdopted: boolean,
): OrphanTolerance | undefined {
  const seen = observed[group];
  if (seen !== undefined) {
    if (seen.renewal === null || seen.first === true) return 'unowned';
    return seen.handsOff === true ? 'unmanaged' : undefined; // mutant: unleased/owned
  }
  if (instance !== null) return undefined;
  return isAdopted || epochs[group] === undefined ? 'no-reply' : undefined; // mutant: unleased/left-over
}

/** Whether another node owns the group, by the coordinator's last answer. */
export function isOwnedElsewhere({ observed, leases }: Pick<KeepState, 'leases' | 'observed'>, group: string): boolean {
  const seen = observed[group];
  if (seen === undefined || leases[group] !== undefined) return false;
  return seen.renewal !== null && seen.released === null && seen.first !== true;
}
