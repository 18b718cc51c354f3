/** Which running resources a new declaration of a group stops. Used by agents, and by plans to predict it. */
import type { Dependence } from '../resources/index.ts';

export interface Member {
  /** The same key is the same resource. */
  readonly key: string;
  readonly dependence?: Dependence | undefined;
}

/** @returns the keys of `before` that must stop: those missing from `after`, and those whose dependencies change. */
export function resourcesToStop(before: readonly Member[], after: readonly Member[]): ReadonlySet<string> {
  const [was, is] = [needsOf(before), needsOf(after)];
  return new Set(
    before.flatMap(({ key, dependence }) => {
      const [old, now] = [was.get(key), is.get(key)];
      if (old === undefined || now === undefined) return [key];
      const isSame = old.size === now.size && [...old].every((needed) => now.has(needed));
      return dependence === 'independent' || isSame ? [] : [key];
    }),
  );
}

/** The possible dependencies of each key: all earlier members that others can depend on. */
function needsOf(members: readonly Member[]): Map<string, Set<string>> {
  const needed = new Set<string>();
  return new Map(
    members.map(({ key, dependence }) => {
      const own = new Set(needed);
      if (dependence === undefined) needed.add(key);
      return [key, own];
    }),
  );
}
