/**
 * Normalizes unambiguous variants from chats, web pages and YAML 1.1 tools. Works on the syntax tree, so that every
 * node keeps its source position.
 */
import { type Document, isMap, isPair, isScalar, isSeq, type Pair, type Scalar, YAMLMap, YAMLSeq } from 'yaml';
import { hasOddBlanks, plainValue, withPlainBlanks } from '../text.ts';

/** The role of a mapping in the document, or of each item of a list. */
type Role = 'document' | 'nodes' | 'node' | 'groups' | 'group' | 'resource' | 'ocf' | 'failures' | 'other';

interface Layout {
  /** The role of the value under each key. `*` matches all other keys. */
  readonly places?: Readonly<Record<string, Role>>;
  /** Keys that may be empty, as when all their lines are commented out. */
  readonly maps?: readonly string[];
  readonly lists?: readonly string[];
}

const LAYOUTS: Readonly<Record<Role, Layout>> = {
  document: { places: { nodes: 'nodes', groups: 'groups' }, maps: ['groups'] },
  nodes: { places: { '*': 'node' } },
  node: { lists: ['labels'] },
  groups: { places: { '*': 'group' } },
  group: { places: { resources: 'resource' } },
  resource: { places: { ocf: 'ocf', failures: 'failures' }, maps: ['timeouts'] },
  ocf: { maps: ['params'] },
  failures: {},
  other: {},
};

/** Matches quoted text, which is kept, or a run of whitespace and invisible characters. */
const QUOTED_OR_BLANK = /"(?:[^"\\\n]|\\.)*"?|'[^'\n]*'?|[\s\u00ad\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff]+/g;

/**
 * Removes artifacts of editors, chats and other formats: unusual whitespace at line ends and beside YAML punctuation,
 * CR line endings, Markdown fences, `//` comments, and the tag that `yq` and `yamlfmt` put on merge keys. Meant for a
 * document that fails to parse as written, since a parameter may contain any of these. Preserves line numbers.
 */
export function withPlainStructure(text: string): string {
  const lines = text.replaceAll(/\r(?!\n)/g, '\n');
  const fenced = /^\s*```/.test(lines) ? lines.replaceAll(/^[ \t]*```/gm, '#') : lines;
  const commented = fenced.replaceAll(/^([ \t]*)\/\//gm, '$1#');
  const untagged = commented.replaceAll(/!!merge (<< *:)/g, '$1');
  return hasOddBlanks(untagged) ? untagged.replaceAll(QUOTED_OR_BLANK, plainBlank) : untagged;
}

function plainBlank(run: string, offset: number, text: string): string {
  if (/^["']/.test(run) || !hasOddBlanks(run)) return run;
  const before = text[offset - 1] ?? '\n';
  const after = text[offset + run.length] ?? '\n';
  const isStructure = '\n-:?,[{'.includes(before) || run.includes('\n') || '\n:,]}#'.includes(after);
  return isStructure ? withPlainBlanks(run) : run;
}

export function normalizeTree(document: Document): void {
  visit(document.contents, 'document');
}

function visit(node: unknown, role: Role): void {
  if (isScalar(node) && typeof node.value === 'string') node.value = plainValue(node.value);
  else if (isSeq(node)) for (const item of node.items) visit(item, role);
  else if (isMap(node)) {
    const { places = {}, maps = [], lists = [] } = LAYOUTS[role];
    if (!NAMED.includes(role)) node.items = node.items.filter(({ value }) => !isUnset(value));
    for (const pair of node.items) {
      if (!isPair(pair) || !isScalar(pair.key)) continue;
      normalizeKey(pair.key, node, role);
      const key = String(pair.key.value);
      if (role === 'ocf' && key === 'params' && isMap(pair.value)) {
        pair.value.items = pair.value.items.filter(({ value }) => !isUnset(value));
        for (const { value } of pair.value.items) trimParameter(value);
        continue;
      }
      if (maps.includes(key)) fillEmpty(pair, new YAMLMap());
      else if (lists.includes(key)) fillEmpty(pair, new YAMLSeq());
      if (isScalar(pair.value)) coerceScalar(pair.value, role, key);
      visit(pair.value, (Object.hasOwn(places, key) ? places[key] : places['*']) ?? 'other');
    }
  }
}

/** Mappings whose keys are names, which count even with a null value. */
const NAMED: readonly Role[] = ['nodes', 'groups'];

/** An explicit `null` means absent, as Terraform writes it. An empty value does not: it may be an oversight. */
export function isUnset(value: unknown): boolean {
  return isScalar(value) && value.value === null && (value.source ?? '') !== '';
}

/** Strips only the trailing newline that block scalars, files and templates leave on an OCF parameter. */
export function trimParameter(value: unknown): void {
  if (isScalar(value) && typeof value.value === 'string') value.value = value.value.replace(/[\r\n]+$/, '');
}

/** Normalizes a key. YAML 1.1 tools rewrite the key `on` as `true`. */
function normalizeKey(key: Scalar, map: YAMLMap, role: Role): void {
  const written = String(key.value);
  const normalized = role === 'group' && /^true$/i.test(written) ? 'on' : plainValue(written);
  if (normalized !== written && !map.has(normalized)) key.value = normalized;
}

function fillEmpty(pair: Pair, empty: YAMLMap | YAMLSeq): void {
  if (!isScalar(pair.value) || pair.value.value !== null) return;
  empty.range = pair.value.range ?? null;
  pair.value = empty;
}

const BOOLEANS = new Map([
  ...['yes', 'on', 'true', 'y'].map((word) => [word, true] as const),
  ...['no', 'off', 'false', 'n'].map((word) => [word, false] as const),
]);

/** Reads a boolean of YAML 1.1 or 1.2, in any case. */
export const booleanOf = (word: string): boolean | undefined => BOOLEANS.get(word.toLowerCase());

/** True for a top-level key that is ignored. As in Compose files, such keys usually hold anchors. */
export const isExtension = (key: string): boolean => key.startsWith('x-');

/** True for a document of comments only, as Helm emits for an empty template. */
export const isBlank = ({ contents, errors }: Document.Parsed): boolean =>
  errors.length === 0 && (contents === null || (isScalar(contents) && contents.value === null));

/** Converts YAML 1.1 booleans, and numbers and booleans that a template has quoted. */
function coerceScalar(scalar: Scalar, role: Role, key: string): void {
  const { value } = scalar;
  if (typeof value !== 'string') return;
  if (role === 'resource' && key === 'critical') scalar.value = booleanOf(value) ?? value;
  const isNumber =
    (role === 'resource' && (key === 'fall' || key === 'rise')) || (role === 'failures' && key === 'count');
  if (isNumber && /^\d{1,9}$/.test(value)) scalar.value = Number(value);
}
