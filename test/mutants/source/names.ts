/** Finds stale names in replacement code. A mutant that fails its test because of a rename proves nothing. */
import type { Marker, Source } from './markers.ts';
import { contains, descendants, type Node } from './tree.ts';

/** A string, a key, a member or a variable. */
const NAME = /'[^']*'|"[^"]*"|\b[a-z_]\w*(?=:)|(?<=[^.]\.|->)(?<member>#?[a-z_]\w*)|\b(?<variable>[a-z_]\w*)/gi;
/** Other strings are data, not names. */
const WORD = /^['"#]?\w+(-\w+)*['"]?$/;

const BUILT_IN = new Set([
  ...'true false null undefined NULL Infinity this new void await continue return if try catch'.split(' '),
  ...'Boolean String Math Promise Object Buffer Map Set'.split(' '),
  ...[Math, Promise, Buffer, Array.prototype, Map.prototype].flatMap((owner) => Object.getOwnPropertyNames(owner)),
]);

/**
 * A variable has to occur in the node's function or at the top level, and a member anywhere in the file. A key or a
 * one-word string often belongs to an imported type, so it may occur anywhere in the product.
 */
export function staleNames(replacement: string, node: Node, { source, product }: Marker): string[] {
  return [...replacement.matchAll(NAME)]
    .filter(({ 0: name, groups }) => {
      if (BUILT_IN.has(name) || !WORD.test(name)) return false;
      if (groups?.variable !== undefined) return !isInScope(name, node, source);
      const pattern = new RegExp(`(?<!\\w)${name}(?!\\w)`);
      const texts = groups?.member === undefined ? product : [source.code];
      return !texts.some((text) => pattern.test(text));
    })
    .map(([name]) => name);
}

function isInScope(variable: string, node: Node, { root, code }: Source): boolean {
  const otherFunctions = descendants(root)
    .filter((other) => other.kind === 'function' && !contains(other, node))
    // the name of a function is visible outside it
    .map(({ start, end }) => ({ start: code.indexOf('(', start), end }));
  return code
    .matchAll(new RegExp(`(?<![^.]\\.|->)\\b${variable}\\b`, 'g'))
    .some(({ index }) => !otherFunctions.some((other) => contains(other, { start: index, end: index })));
}
