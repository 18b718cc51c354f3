/**
 * `// mutant: NAME[, NAME]` comments. After code, a marker anchors the outermost node that ends there; on a line of its
 * own, the outermost node that starts next. Neither depends on how that node is wrapped.
 */
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parseC } from './c.ts';
import { descendants, type Node, type Range, type Tree } from './tree.ts';
import { parseTypeScript } from './typescript.ts';

const PREFIX = '// mutant: ';

/** The folders that may hold markers. */
export const PRODUCT = ['node-agent', 'schemas', 'messages', 'cli', 'importer', 'worker'];

export interface Source extends Tree {
  readonly file: string;
  readonly text: string;
  /** The text with spaces in place of its comments. */
  readonly code: string;
}

export interface Marker {
  readonly name: string;
  readonly source: Source;
  readonly anchor: Node | undefined;
  /** The text of every product file, for the check of names. */
  readonly product: readonly string[];
}

/** @throws on a syntax error. */
export function parse(file: string, text: string): Source {
  const tree = file.endsWith('.c') ? parseC(text) : parseTypeScript(text);
  let code = '';
  for (const { start, end } of tree.comments) code += text.slice(code.length, start) + ' '.repeat(end - start);
  return { ...tree, file, text, code: code + text.slice(code.length) };
}

export function markersIn(source: Source, product: readonly string[] = [source.code]): Marker[] {
  return source.comments.flatMap((comment) => {
    if (!source.text.startsWith(PREFIX, comment.start)) return [];
    const anchor = anchorOf(source, comment);
    const names = source.text.slice(comment.start + PREFIX.length, comment.end).split(',');
    return names.map((name) => ({ name: name.trim(), source, anchor, product }));
  });
}

/** Every marker of the product in this directory. */
export function findMarkers(directory: string): Marker[] {
  const files = globSync(`{${PRODUCT.join()}}/**/*.{ts,c}`, { cwd: directory })
    .filter((file) => !file.endsWith('.test.ts'))
    .map((file) => ({ file, text: readFileSync(join(directory, file), 'utf8') }));
  const product = files.map(({ text }) => text);
  return files.flatMap(({ file, text }) => (text.includes(PREFIX) ? markersIn(parse(file, text), product) : []));
}

function anchorOf({ root, code }: Source, comment: Range): Node | undefined {
  const nodes = descendants(root).filter(({ role }) => role !== 'other');
  const lineStart = code.lastIndexOf('\n', comment.start) + 1;
  const before = code.slice(lineStart, comment.start).replace(/\s*(,|&&|\|\||\?\?)?\s*$/, '');
  if (before !== '') return nodes.find(({ end }) => end === lineStart + before.length);
  const next = comment.end + code.slice(comment.end).search(/\S/);
  return nodes.find(({ start }) => start === next);
}
