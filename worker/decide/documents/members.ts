/** Which resources of a group its owner stops, starts and restarts for a new document. */
import { dependenceOf, exclusiveKeyNames, type ResourceDeclaration } from '../../../schemas/resources/index.ts';
import { RESTARTS_FEWEST } from '../../../schemas/wire/capabilities.ts';
import { resourcesToStop } from '../../../schemas/wire/restarts.ts';

type Resources = readonly ResourceDeclaration[];

/** Each list is in the group's order. */
export interface MemberChange {
  /** Removed resources. */
  readonly stops: Resources;
  /** Added resources. */
  readonly starts: Resources;
  /** The new declarations of resources that are changed, renamed, or restarted because an earlier one changes. */
  readonly restarts: Resources;
}

/** @param capabilities of the node that runs the group. */
export function memberChange(before: Resources, after: Resources, capabilities: readonly string[] = []): MemberChange {
  const changed = changedMembers(before, after);
  // The node treats a changed resource as a new one, although the id is the same.
  const members = (all: Resources, revision: string) =>
    all.map((one) => ({ key: changed.has(one.id) ? `${one.id} ${revision}` : one.id, dependence: dependenceOf(one) }));
  const [old, now] = [members(before, 'old'), members(after, 'new')];
  const first = old.findIndex(({ key }, index) => now[index]?.key !== key);
  const down = capabilities.includes(RESTARTS_FEWEST)
    ? resourcesToStop(old, now)
    : new Set(first < 0 ? [] : old.slice(first).map(({ key }) => key));
  const stopped = new Set(before.filter((_, index) => down.has(old[index]?.key ?? '')).map(({ id }) => id));
  const ids = new Set(after.map(({ id }) => id));
  const left = before.filter(({ id }) => stopped.has(id) && !ids.has(id));
  const added = after.filter(({ id }) => changed.has(id) && !stopped.has(id));
  // The owner identifies resources by id, so it stops a renamed resource under the old id first.
  const renamed = new Set(added.filter((one) => left.some((old) => isRenamed(old, one))));
  return {
    stops: left.filter((old) => !added.some((one) => isRenamed(old, one))),
    starts: added.filter((one) => !renamed.has(one)),
    restarts: after.filter((one) => stopped.has(one.id) || renamed.has(one)),
  };
}

function isRenamed(before: ResourceDeclaration, after: ResourceDeclaration): boolean {
  // An owner's `promote` changes only when the group of the instances is renamed (role-changes.ts).
  if (before.type === 'promote' && after.type === 'promote') return true;
  const keys = exclusiveKeyNames(before);
  return isSame({ ...before, id: after.id }, after) || exclusiveKeyNames(after).some((key) => keys.includes(key));
}

/** The ids of added, removed and changed resources. */
export function changedMembers(before: Resources, after: Resources): ReadonlySet<string> {
  const old = new Map(before.map((one) => [one.id, one]));
  const now = new Map(after.map((one) => [one.id, one]));
  return new Set([...old.keys(), ...now.keys()].filter((id) => !isSame(old.get(id), now.get(id))));
}

/** Equality without times, failure policy, `patienceMs` and check, which all change without a restart. */
export function isSame(a: ResourceDeclaration | undefined, b: ResourceDeclaration | undefined): boolean {
  const bare = { times: undefined, policy: undefined, patienceMs: undefined, check: undefined };
  return areEqual({ ...a, ...bare }, { ...b, ...bare });
}

/** Deep equality, whatever the order of keys. */
export function areEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) return false;
  if (Array.isArray(a) !== Array.isArray(b)) return false;
  const [one, other] = [a as Record<string, unknown>, b as Record<string, unknown>];
  return Object.keys({ ...one, ...other }).every((key) => areEqual(one[key], other[key]));
}

/** The owner's actions in one line. */
export function changeText({ stops, starts, restarts }: MemberChange, owner: string): string {
  const part = (verb: string, members: Resources) =>
    members.length === 0 ? [] : [`${verb} ${members.map(({ id }) => id).join(' and ')}`];
  const done = [...part('stops', stops), ...part('starts', starts), ...part('restarts', restarts)];
  if (done.length === 0) return 'no restart';
  return `${owner} ${done.join(', ')}${restarts.length === 0 ? '; no restart' : ''}`;
}
