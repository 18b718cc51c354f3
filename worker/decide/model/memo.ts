/** Caches what is derived from a state. A state is never changed in place, so each derived value is computed once for it. */
import type { ClusterState, GroupRecord } from './state.ts';

/** @returns the same function, which computes the value of each object once. */
export function computedOnce<K extends object, T>(compute: (of: K) => Exclude<T, undefined>): (of: K) => T {
  const known = new WeakMap<K, T>();
  return (of) => {
    const before = known.get(of);
    if (before !== undefined) return before;
    const value = compute(of);
    known.set(of, value);
    return value;
  };
}

type Derive<T, Of = string> = (state: ClusterState, of: Of, now: number) => T;

/** @returns the same function, with its results cached by name for the latest state and moment. */
export function memoized<T>(derive: Derive<T>): Derive<T> {
  const known = new WeakMap<
    ClusterState,
    { readonly now: number; readonly values: Map<string, { readonly value: T }> }
  >();
  return (state, name, now) => {
    let of = known.get(state);
    if (of === undefined || of.now !== now) {
      of = { now, values: new Map() };
      known.set(state, of);
    }
    const before = of.values.get(name);
    if (before !== undefined) return before.value;
    const value = derive(state, name, now);
    of.values.set(name, { value });
    return value;
  };
}

/** Like {@link memoized}, for a value of a group. @param absent the value for a group that does not exist. */
export function memoizedByGroup<T>(absent: NoInfer<T>, derive: Derive<T, GroupRecord>): Derive<T> {
  return memoized((state, name, now) => {
    const group = state.durable.groups[name];
    return group === undefined ? absent : derive(state, group, now);
  });
}
