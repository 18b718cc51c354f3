/**
 * Expands aliases and merge keys (`<<: *defaults`). YAML 1.2 dropped merge keys, but they are unambiguous and common in
 * Compose files. The library's own expansion scans the whole document for each alias, which would block the coordinator
 * for seconds.
 */
import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Node,
  type Pair,
  Scalar,
  YAMLMap,
  YAMLSeq,
} from 'yaml';
import { plainValue } from '../text.ts';

export const MERGE = '<<';

/** No valid document is nested deeper, and parsing time grows quadratically with the depth. */
export const MAX_DEPTH = 100;
/** Limits expanded keys and values to about the size of a document: a few nested aliases could expand to millions. */
const MAX_EXPANDED = 50_000;

/** Why an alias or merge cannot be expanded, and where. */
interface AliasError {
  readonly node: unknown;
  readonly detail: string;
}

/** Expands the document in place. @returns the first error. */
export function expandAliases(document: Document): AliasError | undefined {
  const expander = new Expander();
  expander.expand(document.contents);
  return expander.problem;
}

/** An anchor precedes its aliases, so its node is already expanded when an alias refers to it. */
class Expander {
  problem: AliasError | undefined;
  readonly #anchors = new Map<string, Node>();
  /** The ancestors of the current node. */
  readonly #ancestors = new Set<unknown>();
  #budget = MAX_EXPANDED;

  /** @returns the node with its aliases expanded. */
  expand(node: unknown): unknown {
    if (this.problem !== undefined) return node;
    if (isAlias(node)) {
      const named = this.#resolve(node);
      return named !== undefined && this.#charge(named, node) ? copyAt(named, node) : node;
    }
    if (!isNode(node)) return node;
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, node);
    this.#ancestors.add(node);
    if (isSeq(node)) node.items = node.items.map((item) => this.expand(item));
    if (isMap(node)) {
      for (const pair of node.items) {
        this.expand(pair.key);
        if (!isMerge(pair)) pair.value = this.expand(pair.value);
      }
      if (node.items.some(isMerge)) this.#merge(node);
    }
    this.#ancestors.delete(node);
    return node;
  }

  #resolve(alias: Alias): Node | undefined {
    const { source } = alias;
    const named = this.#anchors.get(source);
    if (named === undefined) this.#refuse(alias, `the alias *${source} has no anchor &${source} before it`);
    else if (this.#ancestors.has(named)) this.#refuse(alias, `the alias *${source} is inside its own anchor`);
    else return named;
    return undefined;
  }

  #merge(map: YAMLMap): void {
    const own = map.items.filter((pair) => !isMerge(pair));
    const names = new Set(own.map(nameOf));
    for (const { value } of map.items.filter(isMerge)) {
      // the first merged mapping that has a key wins
      for (const one of isSeq(value) ? value.items : [value]) {
        const source = isAlias(one) ? this.#resolve(one) : this.expand(one);
        if (this.problem !== undefined) return;
        if (!isMap(source)) {
          this.#refuse(one, '`<<` takes a mapping by its alias, as in `<<: *defaults`, or a list of such');
          return;
        }
        for (const pair of source.items) {
          if (names.has(nameOf(pair))) continue;
          names.add(nameOf(pair));
          if (!this.#charge(pair, one)) return;
          own.push(pair);
        }
      }
    }
    map.items = own;
  }

  /** Charges the subtree to the expansion budget, and stops as soon as that is exhausted. */
  #charge(part: unknown, at: unknown, depth = 0): boolean {
    if (depth > MAX_DEPTH) this.#refuse(at, 'with its aliases expanded, the document is nested too deeply');
    else if (--this.#budget < 0)
      this.#refuse(at, `the aliases expand to more than ${MAX_EXPANDED} keys and values; write them out`);
    else if (isPair(part)) return this.#charge(part.value, at, depth);
    else return !(isMap(part) || isSeq(part)) || part.items.every((item) => this.#charge(item, at, depth + 1));
    return false;
  }

  #refuse(node: unknown, detail: string): void {
    this.problem ??= { node, detail };
  }
}

/** A shallow copy of the node with the position of the alias. */
function copyAt(node: Node, { range }: Alias): Node {
  if (isScalar(node)) return Object.assign(new Scalar(node.value), { source: node.source, type: node.type, range });
  if (isMap(node)) return Object.assign(new YAMLMap(), { items: node.items, range });
  return isSeq(node) ? Object.assign(new YAMLSeq(), { items: node.items, range }) : node;
}

/** Also accepts a quoted `<<`, as some versions of `yq` write it. No real key has that name. */
const isMerge = ({ key }: Pair): boolean => isScalar(key) && key.value === MERGE;

/** The normalized key, so that a mapping's own `on` overrides a merged one that YAML 1.1 rewrote as `true`. */
function nameOf({ key }: Pair): string {
  const name = isScalar(key) ? plainValue(String(key.value)) : '';
  return /^true$/i.test(name) ? 'on' : name;
}
