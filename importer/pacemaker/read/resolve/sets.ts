/** Resource sets become pairs, as Pacemaker's scheduler reads them. Each function yields lazily, because two sets can make very many. */
import { booleanOf } from '../spellings.ts';
import type { ResourceSet } from '../written.ts';

/** Two resources, each with the set that gives it a role or an action. */
export interface Link {
  readonly one: string;
  readonly oneSet: ResourceSet;
  readonly other: string;
  readonly otherSet: ResourceSet;
}

export function isSequential(set: ResourceSet): boolean {
  return booleanOf(set.options.get('sequential')) !== false;
}

/** Each member with the next one, or with all later ones. */
export function* within(set: ResourceSet, reach: 'next' | 'all'): Generator<Link> {
  for (const [index, one] of set.members.entries())
    for (const other of set.members.slice(index + 1, reach === 'next' ? index + 2 : undefined))
      yield { one, oneSet: set, other, otherSet: set };
}

export type End = 'first' | 'last' | 'all';

function end({ members }: ResourceSet, which: End): readonly string[] {
  if (which === 'all') return members;
  return which === 'first' ? members.slice(0, 1) : members.slice(-1);
}

export function* between(oneSet: ResourceSet, oneEnd: End, otherSet: ResourceSet, otherEnd: End): Generator<Link> {
  for (const one of end(oneSet, oneEnd))
    for (const other of end(otherSet, otherEnd)) yield { one, oneSet, other, otherSet };
}

export function reversed({ one, oneSet, other, otherSet }: Link): Link {
  return { one: other, oneSet: otherSet, other: one, otherSet: oneSet };
}
