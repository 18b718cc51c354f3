/** The syntax tree that TypeScript and C have in common here, and paths into it. */

/** What a node is to its parent. A path adds a position, from 1, or a key: `argument 2`, `property epoch`. */
export type Role =
  | ('operand' | 'argument' | 'element' | 'property' | 'statement')
  | ('condition' | 'then' | 'else' | 'body' | 'value' | 'left' | 'operator' | 'right' | 'receiver' | 'member')
  | 'other';

export interface Range {
  readonly start: number;
  readonly end: number;
}

/** The range of an expression includes its parentheses. */
export interface Node extends Range {
  readonly role: Role;
  /** An `operation` needs parentheses inside another expression. A `shorthand` is the value in `{ name }`. */
  readonly kind: 'statement' | 'operation' | 'shorthand' | 'function' | 'other';
  readonly key?: string | undefined;
  readonly children: readonly Node[];
}

export interface Tree {
  readonly root: Node;
  readonly comments: readonly Range[];
}

/** Breadth first, so outer nodes come before inner ones. */
export function descendants(node: Node): Node[] {
  const found = [...node.children];
  for (const { children } of found) found.push(...children);
  return found;
}

export function contains(outer: Range, inner: Range): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

/**
 * Follows a path such as `condition > operand 2`. Each step goes to the outermost descendant with that role.
 * @throws if a step finds no node.
 */
export function select(from: Node, path: string): Node {
  if (path === '') return from;
  return path.split(' > ').reduce((node, step) => {
    const [role, which = '1'] = step.split(' ');
    const lists = [node, ...descendants(node)].map(({ children }) => children.filter((child) => child.role === role));
    const list = lists.find(({ length }) => length > 0) ?? [];
    const found = list[Number(which) - 1] ?? list.find(({ key }) => key === which);
    if (found === undefined) throw new Error(`the marked code has no ${step}`);
    return found;
  }, from);
}
