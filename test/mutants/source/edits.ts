/** What a mutant does to the marked code. A path (tree.ts) starts at the anchor; an empty path is the anchor itself. */

export type Edit = { readonly path: string } & (
  | { readonly is: 'remove' }
  | { readonly is: 'set'; readonly code: string }
  | { readonly is: 'move'; readonly by: number }
);

/** Removes a statement, or an operand, argument, element or property with its separator. */
export function remove(path = ''): Edit {
  return { is: 'remove', path };
}

/** Replaces a node. In `code`, `$()` is that node and `$(PATH)` a part of it: `set('value', '$(left) + 1')`. */
export function set(path: string, code: string): Edit {
  return { is: 'set', path, code };
}

/** Replaces a node with one of its parts. */
export function keep(path: string, part: string): Edit {
  return set(path, `$(${part})`);
}

/** Makes the outermost condition constant. */
export function force(outcome: boolean): Edit {
  return set('condition', String(outcome));
}

/** Moves the statement down past so many others, or up if negative. */
export function move(by: number): Edit {
  return { is: 'move', path: '', by };
}
