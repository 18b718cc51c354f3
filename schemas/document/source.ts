/**
 * Parses the text of a document into a plain value with source positions. Accepts a subset of YAML 1.2, including JSON:
 * one document, string keys, no tags, and bounded alias expansion.
 */
import {
  Composer,
  type CST,
  type Document,
  isMap,
  isPair,
  isScalar,
  isSeq,
  Lexer,
  LineCounter,
  type Node,
  Parser,
  type YAMLError,
  type YAMLMap,
  YAMLParseError,
} from 'yaml';
import type { ProblemError } from '../api/api.ts';
import { MAX_BODY_BYTES } from '../limits.ts';
import { mistypedPair } from '../text.ts';
import type { Incremental } from './incremental.ts';
import { isBlank, isExtension, normalizeTree } from './lenient-yaml.ts';
import { expandAliases, MAX_DEPTH, MERGE } from './yaml-aliases.ts';

export type Path = readonly PropertyKey[];
export interface Position {
  readonly line?: number;
  readonly column?: number;
}

export interface Source {
  readonly value: unknown;
  /** The position of the value at `path` or, if it is missing, of its nearest ancestor. */
  readonly valueAt: (path: Path) => Position;
  readonly keyAt: (path: Path) => Position;
  /** A scalar exactly as it was written, before YAML made a number of it. */
  readonly writtenAt: (path: Path) => string | undefined;
}

export function isMapping(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** @returns undefined if the key is absent or the value is not a mapping. */
export function property(value: unknown, key: string): unknown {
  return isMapping(value) && Object.hasOwn(value, key) ? value[key] : undefined;
}

/** No valid document exceeds this limit, and parsing time grows quadratically with the entries. */
const MAX_ENTRIES = 250;
/**
 * Limits lines, commas and brackets, which cost the parser the same whether valid or not. This many block a self-hosted
 * coordinator for a few hundred milliseconds at most. The largest cluster has a third as many lines.
 */
const MAX_MARKS = 25_000;
/** `- - - …`: one level each. */
const COMPACT_NESTING = /(?:[-?:][ \t]+){40}/;
const TOO_DEEP = { detail: 'the document is nested too deeply' };

type Reading = { ok: true; source: Source } | { ok: false; errors: ProblemError[] };

/** Reads YAML. Every syntax error is returned with its line; nothing is thrown. */
export function* readSource(text: string): Incremental<Reading> {
  if (new TextEncoder().encode(text).length > MAX_BODY_BYTES)
    return refused({ detail: `the document is larger than ${MAX_BODY_BYTES / 1024} KiB` });
  if (text.includes('\0'))
    return refused({ line: 1, detail: 'the document is not text in UTF-8, perhaps UTF-16; save it as UTF-8' });
  const marks = text.match(/[,\n[\]{}]/g)?.length ?? 0;
  if (marks > MAX_MARKS)
    return refused({
      detail: `the document has ${marks} lines, commas and brackets; at most ${MAX_MARKS} are read: YAML, or JSON without line breaks, has fewer`,
    });
  if (isNestedTooDeeply(text)) return refused(TOO_DEEP);
  const lines = new LineCounter();
  let document: Document.Parsed;
  try {
    document = yield* yamlInParts(text, lines);
  } catch (error) {
    if (error instanceof RangeError) return refused(TOO_DEEP);
    throw error;
  }
  yield;
  const at = (offset: number): Position => {
    const { line, col } = lines.linePos(offset);
    return { line, column: col };
  };
  const syntax = withoutFollowUps([...document.errors, ...document.warnings], text)
    .map(({ code, message, offset }) => ({
      path: '',
      ...at(offset),
      ...(keyTypo(code, text, offset) ?? { detail: explained(code, message) }),
    }))
    // the parser may report one error twice
    .filter(({ line, detail }, index, all) => {
      const before = all[index - 1];
      return before?.line !== line || before?.detail !== detail;
    });
  if (syntax.length > 0) return { ok: false, errors: syntax };
  if (document.directives.yaml.version !== '1.2')
    return refused({ line: 1, column: 1, detail: 'the document must be YAML 1.2; leave the %YAML line out' });
  const structure = structureProblems(document, at);
  if (structure.length > 0) return { ok: false, errors: structure };
  const aliasError = expandAliases(document);
  if (aliasError !== undefined) return refused({ ...positionOf(aliasError.node, at), detail: aliasError.detail });
  normalizeTree(document);
  return { ok: true, source: located(document, withoutExtensions(document.toJS()), at) };
}

function withoutExtensions(value: unknown): unknown {
  if (!isMapping(value)) return value;
  return Object.fromEntries(Object.entries(value).filter(([key]) => !isExtension(key)));
}

/** A cheap test before parsing. The parser would take a second to find out, during which no lease is renewed. */
function isNestedTooDeeply(text: string): boolean {
  let depth = 0;
  for (const [bracket] of text.matchAll(/[[\]{}]/g)) {
    depth += bracket === '[' || bracket === '{' ? 1 : -1;
    if (depth > MAX_DEPTH) return true;
  }
  return COMPACT_NESTING.test(text);
}

/** Reports duplicate keys and oversized collections, which later steps assume to be absent. */
function structureProblems(document: Document.Parsed, at: (offset: number) => Position): ProblemError[] {
  const problems: ProblemError[] = [];
  const report = (node: unknown, detail: string) => {
    problems.push({ path: '', ...positionOf(node, at), detail });
  };
  const walk = (node: unknown): void => {
    if (!isMap(node) && !isSeq(node)) return;
    const { length } = node.items;
    if (length > MAX_ENTRIES)
      report(node, `${isMap(node) ? 'a mapping' : 'a list'} of ${length} entries; the limit is ${MAX_ENTRIES}`);
    if (isMap(node)) keysOf(node);
    for (const item of node.items) walk(isPair(item) ? item.value : item);
  };
  const keysOf = (map: YAMLMap): void => {
    const seen = new Set<string>();
    for (const { key } of map.items) {
      const name = isScalar(key) ? String(key.value) : '';
      if (seen.has(name))
        report(
          key,
          name === MERGE
            ? '`<<` appears twice in the same mapping; write both as one list: `<<: [*a, *b]`'
            : 'this key appears twice in the same mapping; keep one of them',
        );
      seen.add(name);
    }
  };
  walk(document.contents);
  return problems;
}

function refused(problem: Omit<ProblemError, 'path'>): Reading {
  return { ok: false, errors: [{ path: '', ...problem }] };
}

/**
 * Drops follow-up errors: the parser takes a misindented block for a key, and then finds more errors in that key. Also
 * moves the error for a misindented list from the end of the previous line to the list.
 */
function withoutFollowUps(errors: readonly YAMLError[], text: string) {
  const reported = new Set<number>();
  return errors.flatMap(({ code, message, pos: [offset] }) => {
    if (reported.has(offset)) return [];
    if (code !== 'BLOCK_AS_IMPLICIT_KEY') return [{ code, message, offset }];
    UP_TO_A_LIST.lastIndex = offset;
    const [between] = UP_TO_A_LIST.exec(text) ?? [];
    const start = offset + (between?.length ?? 0);
    reported.add(start);
    return [{ code: between === undefined ? code : 'MISPLACED_LIST', message, offset: start }];
  });
}

/** Blanks and comments. */
const UP_TO_A_LIST = /(?:\s|#[^\n]*\n)*(?=-\s)/y;

/** The parser's error codes for a missing key. */
const NO_KEY = new Set(['MULTILINE_IMPLICIT_KEY', 'BLOCK_AS_IMPLICIT_KEY', 'MISSING_CHAR']);

/** Bounds the text scanned per error, because a document may have an error every few characters. */
const LINE_LENGTH = 120;

/** Detects a key with wrong punctuation, which makes YAML read the line as text. */
function keyTypo(code: string, text: string, offset: number): { detail: string; suggestion?: string } | undefined {
  if (!NO_KEY.has(code)) return undefined;
  const preceding = text.slice(Math.max(0, offset - LINE_LENGTH), offset);
  const before = preceding.slice(preceding.lastIndexOf('\n') + 1);
  const [rest = ''] = text.slice(offset, offset + LINE_LENGTH).split(/\r?\n/);
  if (!/^[ -]*$/.test(before)) return undefined;
  const [, key] = /^([\w-]+)\s*(?:#.*)?$/.exec(rest) ?? [];
  return key === undefined
    ? mistypedPair(rest)
    : { detail: `a colon is missing after \`${key}\``, suggestion: `${key}:` };
}

const EXPLANATIONS: Readonly<Record<string, string>> = {
  MULTIPLE_DOCS: 'a second document begins here; a file holds one document',
  TAB_AS_INDENT: 'a tab cannot indent YAML; use spaces',
  NON_STRING_KEY: 'a key must be plain text',
  TAG_RESOLVE_FAILED: 'tags (`!…`) are not used here; leave it out',
  MISPLACED_LIST: 'this list is wrongly indented: indent each `-` of a list alike, and no less than its key',
};

/** Turns an error of the YAML parser into a message with a fix. */
function explained(code: string, message: string): string {
  const isMisindented = code === 'BLOCK_AS_IMPLICIT_KEY' || code === 'MULTILINE_IMPLICIT_KEY';
  const hint = isMisindented ? '; is the line indented as its neighbours are?' : '';
  return EXPLANATIONS[code] ?? `not YAML: ${message.charAt(0).toLowerCase()}${message.slice(1)}${hint}`;
}

function positionOf(node: unknown, at: (offset: number) => Position): Position {
  const offset = (node as Partial<Node> | null | undefined)?.range?.[0];
  return offset === undefined ? {} : at(offset);
}

function located(document: Document.Parsed, value: unknown, at: (offset: number) => Position): Source {
  const find = (path: Path) => {
    let node: unknown = document.contents;
    let key: Node | undefined;
    let last = node;
    for (const step of path) {
      const found = child(node, step);
      if (found === undefined) return { key, node: undefined, last };
      key = found.key ?? undefined;
      node = found.value;
      last = node ?? key;
    }
    return { key, node, last };
  };
  const start = (node: unknown) => positionOf(node, at);
  return {
    value,
    valueAt(path) {
      const { key, node, last } = find(path);
      if (node === undefined || node === null) return start(key ?? last);
      return start(isScalar(node) && node.value === null && key !== undefined ? key : node);
    },
    keyAt(path) {
      const { key, node, last } = find(path);
      return start(key ?? node ?? last);
    },
    writtenAt(path) {
      const { node } = find(path);
      return isScalar(node) ? node.source : undefined;
    },
  };
}

function child(node: unknown, step: PropertyKey): { key: Node | null; value: unknown } | undefined {
  if (isMap(node)) {
    const pair = node.items.find((item) => isScalar(item.key) && String(item.key.value) === String(step));
    return pair === undefined ? undefined : { key: pair.key as Node, value: pair.value };
  }
  if (isSeq(node) && typeof step === 'number' && step < node.items.length) {
    return { key: null, value: node.items[step] };
  }
  return undefined;
}

/** `groups.db.on[1]`; a name that is more than one word is quoted. */
export function pathText(path: Path): string {
  let text = '';
  for (const step of path) {
    if (typeof step === 'number') text += `[${step}]`;
    else if (!/^[A-Za-z0-9_-]+$/.test(String(step))) text += `[${JSON.stringify(String(step))}]`;
    else text += text === '' ? String(step) : `.${String(step)}`;
  }
  return text;
}

// Incremental parsing: most of the time goes into the tokens, which the parser accepts one at a time.

/** Tokens parsed between two yields: 1 to 3 ms of work. */
const TOKENS_PER_PART = 1_000;

const OPTIONS = {
  prettyErrors: false,
  stringKeys: true,
  resolveKnownTags: false,
  // the library's check is quadratic; `structureProblems` replaces it
  uniqueKeys: false,
} as const;

/** An incremental version of the library's `parseDocument`. @throws RangeError if the nesting is too deep. */
function* yamlInParts(text: string, lines: LineCounter): Incremental<Document.Parsed> {
  const tokens: CST.Token[] = [];
  const parser = new Parser(lines.addNewLine);
  lines.addNewLine(0);
  let pieces = 0;
  for (const piece of new Lexer().lex(text)) {
    tokens.push(...parser.next(piece));
    if (++pieces % TOKENS_PER_PART === 0) yield;
  }
  tokens.push(...parser.end());
  yield;
  const documents = withoutStacks(() => [
    ...new Composer(OPTIONS).compose(tokens, true, text.length),
  ]) as Document.Parsed[];
  const [document = documents[0], second] = documents.filter((one) => !isBlank(one));
  if (document === undefined) throw new Error('the reader of YAML always returns a document');
  if (second !== undefined)
    document.errors.push(new YAMLParseError([second.range[0], second.range[1]], 'MULTIPLE_DOCS', 'a second document'));
  return document;
}

/** Disables stack traces, which dominate the time to parse a text with an error every few characters. */
function withoutStacks<T>(work: () => T): T {
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 0;
  try {
    return work();
  } finally {
    Error.stackTraceLimit = limit;
  }
}
