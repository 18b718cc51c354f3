/** Caches, sets and orders that several readers need. */

/** Computes the value of each key once. */
export function memoized<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const known = new Map<Key, Value>();
  return (key) => {
    const value = known.get(key) ?? compute(key);
    known.set(key, value);
    return value;
  };
}

/** One item per key: the last one, at the position of the first. */
export function distinctBy<Item>(items: readonly Item[], keyOf: (item: Item) => string): Item[] {
  return [...new Map(items.map((item) => [keyOf(item), item])).values()];
}

export const wordSet = (words: string): ReadonlySet<string> => new Set(words.split(/\s+/));

/** Puts each item after its dependencies and otherwise keeps the order. Tolerates cycles. */
export function dependenciesFirst<Item>(items: readonly Item[], dependenciesOf: (item: Item) => Item[]): Item[] {
  const seen = new Set<Item>();
  const visit = (item: Item): Item[] => {
    if (seen.has(item)) return [];
    seen.add(item);
    return [...dependenciesOf(item).flatMap(visit), item];
  };
  return items.flatMap(visit);
}

/** A map from a table whose keys may each list several keywords. */
export function keywordMap<Value>(table: Readonly<Record<string, Value>>): ReadonlyMap<string, Value> {
  return new Map(Object.entries(table).flatMap(([words, value]) => words.split(/\s+/).map((word) => [word, value])));
}

/** The document writes a single entry without a list, and omits an empty list. */
export const oneOrList = <Entry>(entries: Entry[]) => (entries.length > 1 ? entries : entries[0]);

/** Disjoint sets. Each item starts in a set of its own. */
export class Partition<Item> {
  readonly #sets = new Map<Item, Item[]>();

  /** Returns the same array for all members of a set. */
  of(item: Item): Item[] {
    const set = this.#sets.get(item) ?? [item];
    this.#sets.set(item, set);
    return set;
  }

  join(one: Item, other: Item): void {
    const [small = [], large = []] = [this.of(one), this.of(other)].sort((a, b) => a.length - b.length);
    if (small === large) return;
    for (const item of small) this.#sets.set(item, large);
    large.push(...small);
  }
}
