/** The lists of policy.yaml: one for each type of resource that has one, then those of checks and routes. */
import { ALL_KINDS } from '../../schemas/resources/index.ts';
import type { NodeGroup } from '../../schemas/wire/reply.ts';
import { type AllowList, type ListName, ROUTE_LIST, resourceType } from '../resources/index.ts';
import { CHECK_LIST } from './probe-targets.ts';

const RESOURCE_LISTS = ALL_KINDS.flatMap((type) => {
  const { allowList } = resourceType(type);
  return allowList === undefined ? [] : [[type, allowList] as const];
});

export const LIST_TYPES = { ...Object.fromEntries(RESOURCE_LISTS), check: CHECK_LIST, route: ROUTE_LIST } as Readonly<
  Record<ListName, AllowList>
>;
export const LISTS = Object.keys(LIST_TYPES) as readonly ListName[];

/** For the help and the completion of `policy allow` and `join --allow`. */
export const TYPE_OPTIONS = RESOURCE_LISTS.map(([key, { option }]) => ({ key, ...option }));
export const TYPE_FORMS = TYPE_OPTIONS.map(({ key, value }) => `${key}=${value}`).join(', ');

/** The lists whose defaults must be read from the machine for these groups. Always includes `vip`. */
export function listsUsedBy(groups: readonly Pick<NodeGroup, 'resources'>[]): ListName[] {
  const used = new Set<string>(groups.flatMap(({ resources }) => resources.map(({ type }) => type)));
  return LISTS.filter((list) => list === 'vip' || used.has(list));
}
