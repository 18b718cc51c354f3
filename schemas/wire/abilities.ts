/**
 * What an agent and its guard can do beyond the first release. An agent names its abilities with each report; a coordinator ignores those it does not
 * know, and sends an agent only what it can read and do.
 */
import type { ResourceDeclaration } from '../resources/index.ts';
import { missingCapabilities } from '../resources/index.ts';

export { PROBES_REPLICATION } from '../resources/ocf.ts';
export { PROMOTES } from '../resources/promote.ts';
export { RUNS_SCRIPTS } from '../resources/script.ts';
export { KNOWS_PATIENCE, ROUTES } from '../resources/vip.ts';

/** The guard resets the node whenever a lease of the group ends without an orderly stop. */
export const RESETS_ALWAYS = 'resets-always';
/** A resource that moves to another group goes on running there (C8). */
export const PASSES_THINGS = 'passes-things';
/** The guard leaves a paused group alone, however long the coordinator is away (O6). */
export const RESTS_PAUSED = 'rests-paused';
/** A new document restarts only what it changes and what depends on that (restarts.ts); other agents restart everything from the first difference on. */
export const RESTARTS_FEWEST = 'restarts-fewest';
/** The agent obeys `startsDeferred` of a group. */
export const DEFERS_STARTS = 'defers-starts';
/** Before a document is applied, it tells which resources it could not run (examine.ts). */
export const EXAMINES = 'examines';
/** It keeps what a new coordinator needs when this one is lost (spare.ts), and knows the problem `gathering`. */
export const KEEPS_SPARE = 'keeps-spare';
/** It carries out the `check` of a resource. */
export const CHECKS = 'checks';
/** It looks at the `needs` of groups and reports them. */
export const TELLS_NEEDS = 'tells-needs';
/** It runs groups with `everywhere: true`, which have no lease. */
export const RUNS_EVERYWHERE = 'runs-everywhere';
/** It restarts a group, or one resource of it, by order. */
export const RESTARTS = 'restarts';
/** It keeps leases shorter than 1.5 s, as in the profile `lan`; others refuse such a timing, and the whole answer with it. */
export const SHORT_LEASES = 'short-leases';
/** It judges its leases in a drill (drill.ts). */
export const DRILLS = 'drills';
/** It abstains from the leases of an owner that the coordinator does not answer (A1). */
export const ABSTAINS = 'abstains';
/** It abstains only after `outage.abstainAfter`. */
export const DELAYS_ABSTENTION = 'delays-abstention';
/** It releases a lease that the coordinator asks about and of which it has nothing (O5). */
export const RELEASES_ON_REQUEST = 'releases-on-request';
/** Not an ability, but sent with them, because every coordinator accepts these: the running guard is of another version than the agent. */
export const OLD_GUARD = 'old-guard';

/** True if the agent may be sent the resource. */
export function knowsType(abilities: readonly string[], declared: ResourceDeclaration): boolean {
  return missingCapabilities(abilities, declared).every(({ omit }) => omit === 'keys');
}

/** The declaration without the keys that the agent would reject. */
export function asKnownBy(abilities: readonly string[], declared: ResourceDeclaration): ResourceDeclaration {
  const known = { ...declared };
  if (!abilities.includes(CHECKS)) delete known.check;
  for (const { omit, keys = [] } of missingCapabilities(abilities, declared))
    if (omit === 'keys') for (const key of keys) Reflect.deleteProperty(known, key);
  return known;
}
