/**
 * Parses a configuration document into a `Config`, or into errors with line, reason and suggestion. Used by both the
 * coordinator and the command line.
 */
import type * as z from 'zod';
import type { ProblemError } from '../api/api.ts';
import { nameSchema } from '../names.ts';
import { needSchema } from '../resources/conditions.ts';
import { check } from './checks.ts';
import { type Config, documentSchema, groupSchema, labelSchema, resourceSchema } from './config.ts';
import { type Incremental, runToCompletion } from './incremental.ts';
import { problemsOf } from './issues.ts';
import { withPlainStructure } from './lenient-yaml.ts';
import type { Parts, PartsOfGroup } from './parts.ts';
import { isMapping, type Path, property, readSource, type Source } from './source.ts';

type DocumentResult = { ok: true; config: Config } | { ok: false; errors: ProblemError[] };

/** Further errors appear once these are fixed. */
const MAX_PROBLEMS = 100;
/** How many errors are located before sorting by line. Each costs a search of the tree. */
const MAX_LOCATED = 500;

/**
 * Parses a YAML or JSON document. Never throws on bad input.
 * @returns the configuration with every default filled in, or the errors in line order.
 */
export function parseDocument(text: string): DocumentResult {
  return runToCompletion(parseIncrementally(text));
}

/**
 * Like `parseDocument`, but yields so that the coordinator stays responsive.
 * @param maxBytes for the text and its expanded groups together. Default: no limit.
 */
export function* parseIncrementally(text: string, maxBytes?: number): Incremental<DocumentResult> {
  const result = yield* parseAsWritten(text);
  const plain = result.ok ? text : withPlainStructure(text);
  const normalized = plain === text ? result : yield* parseAsWritten(plain);
  if (!normalized.ok) return { ok: false, errors: withUnfilled(normalized.errors, plain) };
  return maxBytes === undefined ? normalized : yield* checkSize(text, normalized.config, maxBytes);
}

/** Counts group by group, because aliases of long values can expand to tens of megabytes. */
function* checkSize(text: string, config: Config, maxBytes: number): Incremental<DocumentResult> {
  const encoder = new TextEncoder();
  let bytes = encoder.encode(text).length;
  for (const group of Object.entries(config.groups)) {
    bytes += encoder.encode(JSON.stringify(group)).length;
    if (bytes > maxBytes) {
      const detail = `with aliases and defaults expanded, the document exceeds ${maxBytes / 1e6} MB; shorten repeated values, or split the cluster`;
      return failed([{ path: 'groups', detail }]);
    }
    yield;
  }
  return { ok: true, config };
}

/** A template placeholder of Ansible, Helm or a shell. */
const UNFILLED = /\{\{.*?\}\}|\{%.*?%\}|\$\{\w+\}/;

/** Replaces all errors on a line that has a template placeholder with one error about the placeholder. */
function withUnfilled(errors: readonly ProblemError[], text: string): ProblemError[] {
  const lines = text.split('\n');
  const reported = new Set<number>();
  return errors.flatMap((error) => {
    const line = error.line ?? 0;
    const [template] = UNFILLED.exec(lines[line - 1] ?? '') ?? [];
    if (template === undefined) return [error];
    if (reported.has(line)) return [];
    reported.add(line);
    const { suggestion, ...place } = error;
    return [{ ...place, detail: `\`${template}\` was not filled in: render the template first` }];
  });
}

function* parseAsWritten(text: string): Incremental<DocumentResult> {
  const reading = yield* readSource(text);
  if (!reading.ok) return { ok: false, errors: reading.errors.slice(0, MAX_PROBLEMS) };
  const { source } = reading;
  if (source.value === null || source.value === undefined)
    return failed([
      { path: '', line: 1, column: 1, detail: 'the document is empty; it needs at least `cluster` and `nodes`' },
    ]);
  const value = withParametersAsWritten(source);
  yield;
  const parsed = documentSchema.safeParse(value);
  yield;
  const hidden = hiddenKeys(value, source);
  const parts = partsOf(value);
  const { errors, config } = yield* check(parts, source);
  if (parsed.success && hidden.length === 0 && errors.length === 0) return { ok: true, config };
  return failed([...(parsed.success ? [] : firstProblems(parsed.error.issues, source)), ...hidden, ...errors]);
}

function firstProblems(issues: Parameters<typeof problemsOf>[0], source: Source): ProblemError[] {
  const found: ProblemError[] = [];
  for (const issue of issues) {
    found.push(...problemsOf([issue], source));
    if (found.length >= MAX_LOCATED) break;
  }
  return found;
}

function failed(errors: ProblemError[]): DocumentResult {
  const place = (error: ProblemError) => (error.line ?? 0) * 100_000 + (error.column ?? 0);
  const reported = new Set<string>();
  // report a typo in a shared anchor only once
  const isNew = (error: ProblemError) => {
    if (error.line === undefined || error.suggestion === undefined) return true;
    const key = `${place(error)} ${error.suggestion}`;
    const isKnown = reported.has(key);
    reported.add(key);
    return !isKnown;
  };
  const sorted = errors.toSorted((a, b) => place(a) - place(b));
  return { ok: false, errors: sorted.filter(isNew).slice(0, MAX_PROBLEMS) };
}

/** Extracts the well-formed parts of a possibly invalid document. */
function partsOf(value: unknown): Parts {
  const shape = documentSchema.shape;
  const groups = property(value, 'groups');
  const nodes = property(value, 'nodes');
  return {
    cluster: nameSchema.safeParse(property(value, 'cluster')).data,
    // a list of names, or a mapping whose keys are names
    nodes: itemsOf(isMapping(nodes) ? Object.keys(nodes) : nodes, nameSchema),
    labels: labelsOf(nodes),
    lease: shape.lease.safeParse(property(value, 'lease')).data,
    outage: shape.outage.safeParse(property(value, 'outage')).data,
    groups: isMapping(groups) ? Object.entries(groups).map(([name, group]) => partsOfGroup(name, group)) : [],
  };
}

const RULES = Object.entries(groupSchema.shape).filter(([key]) => !['on', 'resources', 'needs'].includes(key));

function partsOfGroup(name: string, group: unknown): PartsOfGroup {
  return {
    name,
    on: itemsOf(property(group, 'on'), nameSchema),
    resources: itemsOf(property(group, 'resources'), resourceSchema) ?? [],
    needs: itemsOf(property(group, 'needs'), needSchema) ?? [],
    rules: Object.fromEntries(RULES.map(([key, schema]) => [key, schema.safeParse(property(group, key)).data])),
  };
}

function labelsOf(value: unknown): Parts['labels'] {
  if (!isMapping(value)) return {};
  const labels: Record<string, (string | undefined)[]> = {};
  for (const [name, node] of Object.entries(value)) {
    const read = itemsOf(property(node, 'labels'), labelSchema) ?? [];
    if (read.length > 0) labels[name] = read;
  }
  return labels;
}

/** Parses each item of a list; a malformed item becomes undefined. @returns undefined unless the value is a list. */
function itemsOf<Schema extends z.ZodType>(value: unknown, schema: Schema) {
  return Array.isArray(value) ? value.map((item) => schema.safeParse(item).data) : undefined;
}

/** Turns numeric and boolean OCF parameters into their source text, so that `0080` and `1.10` keep their digits. */
function withParametersAsWritten(source: Source): unknown {
  const groups = property(source.value, 'groups');
  if (!isMapping(groups)) return source.value;
  for (const [name, group] of Object.entries(groups)) {
    const resources = property(group, 'resources');
    if (!Array.isArray(resources)) continue;
    resources.forEach((resource, index) => {
      const params = property(property(resource, 'ocf'), 'params');
      if (!isMapping(params)) return;
      const path: Path = ['groups', name, 'resources', index, 'ocf', 'params'];
      for (const [key, parameter] of Object.entries(params)) {
        if (typeof parameter !== 'number' && typeof parameter !== 'boolean') continue;
        const written = source.writtenAt([...path, key]);
        if (written !== undefined) params[key] = written;
      }
    });
  }
  return source.value;
}

/** Finds errors that zod skips: `__proto__` as a key, and errors inside a group with an invalid name. */
function hiddenKeys(value: unknown, source: Source): ProblemError[] {
  const found: ProblemError[] = [];
  const walk = (part: unknown, path: Path) => {
    if (typeof part !== 'object' || part === null) return;
    for (const [key, inner] of Object.entries(part)) {
      const here = [...path, Array.isArray(part) ? Number(key) : key];
      if (key === '__proto__') found.push({ path: key, ...source.keyAt(here), detail: `\`${key}\` cannot be a key` });
      walk(inner, here);
    }
  };
  walk(value, []);
  const groups = property(value, 'groups');
  for (const [name, group] of Object.entries(isMapping(groups) ? groups : {})) {
    if (nameSchema.safeParse(name).success) continue;
    const parsed = groupSchema.safeParse(group);
    if (!parsed.success) found.push(...problemsOf(parsed.error.issues, source, ['groups', name]));
  }
  return found;
}
