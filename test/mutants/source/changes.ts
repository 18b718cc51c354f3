/** Resolves edits to changes of source text, and applies them. */
import type { Edit } from './edits.ts';
import type { Marker, Source } from './markers.ts';
import { staleNames } from './names.ts';
import { descendants, type Node, type Range, type Role, select } from './tree.ts';

interface Splice extends Range {
  readonly replacement: string;
}

export interface Change extends Splice {
  readonly source: Source;
  readonly anchor: Node;
}

const PLACEHOLDER = /\$\(([^)]*)\)/g;
const SEPARATED: readonly Role[] = ['operand', 'argument', 'element', 'property'];
const INSIDE_OPERATION: readonly Role[] = ['operand', 'left', 'right', 'receiver', 'other'];

/** Tests compile with -Werror, and removing a check often leaves a name unused. */
const C_PRELUDE = ['function', 'variable', 'const-variable', 'parameter', 'but-set-variable', 'but-set-parameter']
  .map((warning) => `#pragma GCC diagnostic ignored "-Wunused-${warning}"\n`)
  .join('');

/** @throws if the marker is missing or ambiguous, or the edit does not fit the marked code. */
export function resolveEdit(markers: readonly Marker[], name: string, edit: Edit): Change {
  const [marker, duplicate] = markers.filter((one) => one.name === name);
  if (marker === undefined) throw new Error(`marker ${name} is missing`);
  if (duplicate !== undefined) throw new Error(`marker ${name} occurs more than once`);
  const { source, anchor } = marker;
  if (anchor === undefined) throw new Error(`marker ${name} in ${source.file} anchors no code`);
  const node = select(anchor, edit.path);
  const stale = edit.is === 'set' ? staleNames(edit.code.replaceAll(PLACEHOLDER, '()'), node, marker) : [];
  if (stale.length > 0) throw new Error(`the replacement names ${stale.join(', ')}, not found from ${source.file}`);
  const splice = spliceOf(edit, node, source);
  if (splice.replacement === codeOf(splice, source)) throw new Error('the edit changes nothing');
  return { ...splice, source, anchor };
}

/** @returns the mutated text of each source. The changes must not overlap. */
export function applyChanges(changes: readonly Change[]): Map<Source, string> {
  const texts = new Map<Source, string>();
  for (const { source, start, end, replacement } of changes.toSorted((a, b) => b.start - a.start)) {
    const text = texts.get(source) ?? source.text;
    texts.set(source, text.slice(0, start) + replacement + text.slice(end));
  }
  for (const [source, text] of texts) if (source.file.endsWith('.c')) texts.set(source, C_PRELUDE + text);
  return texts;
}

/** The marked code before and after the change, each on one line. */
export function preview({ source: { code }, anchor, start, end, replacement }: Change) {
  const around = (middle: string) =>
    (code.slice(anchor.start, start) + middle + code.slice(end, anchor.end)).replaceAll(/\s+/g, ' ').trim();
  return { before: around(code.slice(start, end)), after: around(replacement) };
}

function spliceOf(edit: Edit, node: Node, source: Source): Splice {
  switch (edit.is) {
    case 'remove':
      return removal(node, source);
    case 'set':
      return { start: node.start, end: node.end, replacement: expand(edit.code, node, source) };
    case 'move':
      return reordering(node, edit.by, source);
    default:
      return edit satisfies never;
  }
}

function codeOf({ start, end }: Range, { code }: Source): string {
  return code.slice(start, end);
}

function siblingOf(node: Node, offset: number, { root }: Source): Node | undefined {
  const parent = descendants(root).find(({ children }) => children.includes(node)) ?? root;
  const siblings = parent.children.filter(({ role }) => role === node.role);
  return siblings[siblings.indexOf(node) + offset];
}

function removal(node: Node, source: Source): Splice {
  const { start, end, role, kind } = node;
  if (kind === 'statement') return { start, end, replacement: role === 'statement' ? '' : '{}' };
  if (!SEPARATED.includes(role)) throw new Error(`a node with the role "${role}" cannot be removed`);
  const next = siblingOf(node, 1, source);
  if (next !== undefined) return { start, end: next.start, replacement: '' };
  return { start: siblingOf(node, -1, source)?.end ?? start, end, replacement: '' };
}

function reordering(node: Node, by: number, source: Source): Splice {
  const last = siblingOf(node, by, source);
  if (node.role !== 'statement' || last === undefined) throw new Error(`the marked code cannot move by ${by}`);
  const [start, middle, end] = by > 0 ? [node.start, node.end, last.end] : [last.start, node.start, node.end];
  return { start, end, replacement: `${source.code.slice(middle, end)} ${source.code.slice(start, middle)}` };
}

/** Fills in the placeholders, with parentheses wherever precedence could change the meaning. */
function expand(template: string, node: Node, source: Source): string {
  const code = template.replaceAll(PLACEHOLDER, (placeholder, path: string) => {
    const part = select(node, path);
    return part.kind === 'operation' && placeholder !== template ? `(${codeOf(part, source)})` : codeOf(part, source);
  });
  if (node.kind === 'statement') return code;
  if (node.kind === 'shorthand') return `${codeOf(node, source)}: ${code}`;
  const isAmbiguous =
    node.role === 'body' ? code.startsWith('{') : INSIDE_OPERATION.includes(node.role) && /\s/.test(code);
  return isAmbiguous ? `(${code})` : code;
}
