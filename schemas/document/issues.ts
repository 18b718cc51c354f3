/**
 * Translates zod issues into errors for the author of a document: position, expected value and suggestion. Most
 * knowledge of individual fields comes from the schema.
 */
import { stringify } from 'yaml';
import * as z from 'zod';
import type { ProblemError } from '../api/api.ts';
import { namesText } from '../phrases.ts';
import { RESOURCE_KINDS } from '../resources/index.ts';
import { nearest } from '../spelling.ts';
import { mistypedPair } from '../text.ts';
import { equivalentNeed, keepalivedHint } from './keepalived-hints.ts';
import { firstAccepted, firstAcceptedKey, isDuration, knownKeys, schemaAt, spellingsOf } from './keys.ts';
import { pacemakerHint } from './pacemaker-hints.ts';
import { isMapping, type Path, type Position, pathText, type Source } from './source.ts';

type Issue = z.core.$ZodIssue;
/** Creates an error at the current path. */
type ErrorAt = (detail: string, suggestion?: string) => ProblemError[];

/** Converts issues to errors. For a union, reports the issues of the branch that the author intended. */
export function problemsOf(issues: readonly Issue[], source: Source, base: Path = []): ProblemError[] {
  return issues.flatMap((issue) => problemsOfIssue(issue, [...base, ...issue.path], source));
}

function problemsOfIssue(issue: Issue, path: Path, source: Source): ProblemError[] {
  const value = valueAt(source.value, path);
  const here: ErrorAt = (detail, suggestion) => [problem(path, source.valueAt(path), detail, suggestion)];
  switch (issue.code) {
    case 'unrecognized_keys':
      return issue.keys.map((key) => unknownKey([...path, key], path, source));
    case 'invalid_key': {
      const [first] = issue.issues;
      const key = String(path.at(-1));
      const detail = `“${key}” is not a valid name: ${first?.message ?? 'not allowed'}`;
      return [problem(path, source.keyAt(path), detail, firstAcceptedKey(path.slice(0, -1), spellingsOf(key)))];
    }
    case 'invalid_union': {
      if (value === undefined) return [missing(path, source)];
      const forms = formsOf(issue.errors, path);
      if (value === null) return here(`\`${String(path.at(-1))}\` is empty; it must be ${forms}`);
      const branch = intendedBranch(issue.errors, value);
      if (branch !== undefined) return problemsOf(branch, source, path);
      const list = issue.errors.some(([first]) => first?.code === 'invalid_type' && first.expected === 'array');
      const fix = list && typeof value === 'string' ? listOf(value, path) : undefined;
      return here(`must be ${forms}, not ${described(value)}`, fix);
    }
    case 'invalid_type':
      if (value === undefined) return [missing(path, source)];
      return wrongType(issue.expected, path, value, source, here);
    case 'invalid_value': {
      const words = issue.values.map(String);
      const choice = words.length === 1 ? words[0] : `one of ${namesText(words, 'or')}`;
      return here(`must be ${choice}, not ${described(value)}`, nearest(String(value), words));
    }
    case 'too_big':
      // zod also reports this for a string in place of a list, which already has a type error
      if (typeof value === 'string' && schemaAt(path) instanceof z.ZodArray) return [];
      if (typeof value === 'string') return here(`“${shortened(value)}”: at most ${issue.maximum} characters`);
      if (typeof value === 'number') return here(`must be at most ${issue.maximum}, not ${value}`);
      return here(issue.message);
    case 'too_small':
      if (typeof value === 'number') return here(`must be at least ${issue.minimum}, not ${value}`);
      return here(issue.message);
    default:
      if (typeof value !== 'string') return here(issue.message);
      if (path.at(-1) === 'script' && /[\s/]/.test(value)) {
        const meant = path[2] === 'needs' ? equivalentNeed(value) : undefined;
        const instead = meant === undefined ? '' : `, or write \`${meant}\` in its place`;
        return here(`“${shortened(value)}”: ${issue.message}${instead}`);
      }
      return here(`“${shortened(value)}”: ${issue.message}`, firstAccepted(path, spellingsOf(value)));
  }
}

export function problem(path: Path, position: Position, detail: string, suggestion?: string): ProblemError {
  return { path: pathText(path), ...position, detail, ...(suggestion === undefined ? {} : { suggestion }) };
}

function missing(path: Path, source: Source): ProblemError {
  const parent = path.slice(0, -1);
  const position = parent.length === 0 ? { line: 1, column: 1 } : source.keyAt(parent);
  const where = parent.length === 0 ? 'the document' : pathText(parent);
  return problem(path, position, `${where} has no \`${String(path.at(-1))}\`, which it needs`);
}

function unknownKey(path: Path, parent: Path, source: Source): ProblemError {
  const key = String(path.at(-1));
  const known = knownKeys(parent);
  const where = parent.length === 0 ? 'the document' : pathText(parent);
  const here = (detail: string, suggestion?: string) => problem(path, source.keyAt(path), detail, suggestion);
  const typo = mistypedPair(key, known);
  if (typo !== undefined) return here(typo.detail, typo.suggestion);
  const hint =
    keepalivedHint(key, valueAt(source.value, path), parent) ?? pacemakerHint(key, valueAt(source.value, path), parent);
  if (hint !== undefined) return here(hint);
  if (known.includes('resources') && RESOURCE_KINDS.some((kind) => kind === key))
    return here(`\`${key}\` is a resource: write it as an item of \`resources\`, as in \`- ${key}: …\``);
  if (known.includes('resources') && knownKeys([...parent, 'resources', 0]).includes(key))
    return here(`\`${key}\` belongs to a resource: beside its \`vip\`, \`drbd\`, \`mount\`, \`service\` or \`ocf\``);
  const used = Object.keys((valueAt(source.value, parent) ?? {}) as object);
  const inside = siblingFor(key, parent, used, source);
  if (inside !== undefined) return here(`\`${key}\` belongs inside ${inside}`);
  const unused = known.filter((word) => !used.includes(word));
  const meant = nearest(key, unused);
  const elsewhere = meant === undefined ? levelFor(key, parent) : undefined;
  if (elsewhere !== undefined) return here(`\`${key}\` belongs to ${elsewhere}`);
  const open = known.find((word) => schemaAt([...parent, word]) instanceof z.ZodRecord);
  const own = meant === undefined && open !== undefined ? `; does it belong inside \`${open}\`?` : '';
  return here(`unknown key \`${key}\`; ${where} knows ${namesText(known)}${own}`, meant);
}

const keysAccepting = (key: string, parent: Path) =>
  knownKeys(parent).filter((word) => knownKeys([...parent, word]).includes(key));

/** The sibling key under which `key` belongs. Among several, prefers one that is present. */
function siblingFor(key: string, parent: Path, used: readonly string[], source: Source): string | undefined {
  const homes = keysAccepting(key, parent);
  const present = homes.find((word) => used.includes(word));
  if (present === undefined && homes.length === 1 && levelFor(key, parent) !== undefined) return undefined;
  const home = homes.length === 1 ? homes[0] : present;
  if (home === undefined) return homes.length === 0 ? undefined : quoted(homes);
  const isShort = typeof valueAt(source.value, [...parent, home]) === 'string';
  return `\`${home}\`${isShort ? `, written as ${typeName('object', [...parent, home])}` : ''}`;
}

/** Where `key` belongs if it is nested too high (in the document or a group) or too deep. */
function levelFor(key: string, parent: Path): string | undefined {
  const kinds = parent.length > 2 ? [] : keysAccepting(key, ['groups', '', 'resources', 0]);
  if (kinds.length > 0) return `a resource: inside its ${quoted(kinds)}`;
  return knownKeys(['groups', '']).includes(key) ? 'a group: beside its `resources`' : undefined;
}

const quoted = (words: readonly string[]) => {
  const each = words.map((word) => `\`${word}\``);
  return namesText(each, 'or');
};

const DURATION_PATTERN_HINT = 'a duration with its unit: 250ms, 5s, 2m or 1h';

function wrongType(expected: string, path: Path, value: unknown, source: Source, here: ErrorAt): ProblemError[] {
  if (value === null)
    return here(`\`${String(path.at(-1) ?? 'the document')}\` is empty; it must be ${typeName(expected, path)}`);
  if (expected === 'string' && isDuration(path)) {
    const fix = typeof value === 'number' && value > 0 ? `${value}s` : undefined;
    return here(`must be ${DURATION_PATTERN_HINT}, not ${described(value)}`, fix);
  }
  if (expected === 'string' && (typeof value === 'number' || typeof value === 'boolean')) {
    const written = source.writtenAt(path) ?? String(value);
    if (path.at(-1) === 'tcp') return here('write the address before the port', `127.0.0.1:${written}`);
    return here(`must be text, but YAML reads ${written} as ${described(value)}; quote it`, `"${written}"`);
  }
  if (expected === 'string' && path.length === 2 && path[0] === 'nodes' && typeof value === 'object')
    return here(
      'in a list a node is a bare name; to give nodes labels, write `nodes` without dashes: `alice: { labels: [disk=ssd] }`',
    );
  if (expected === 'boolean') return here(`must be true or false, not ${described(value)}`, asBoolean(value));
  const typo = typeof value === 'string' ? mistypedPair(value, knownKeys(path)) : undefined;
  if (typo !== undefined) return here(typo.detail, typo.suggestion);
  if (expected === 'array' && path.at(-1) === 'resources' && isMapping(value))
    return here(...withoutDashes(value, path));
  const fix = expected === 'array' ? asList(value, path) : asMapping(value, path);
  return here(`must be ${typeName(expected, path)}, not ${described(value)}`, fix);
}

/** Suggests `true` or `false` for a YAML 1.1 boolean. */
function asBoolean(value: unknown): string | undefined {
  const word = String(value).toLowerCase();
  if (['yes', 'on', 'y', 'true', '1'].includes(word)) return 'true';
  return ['no', 'off', 'n', 'false', '0'].includes(word) ? 'false' : undefined;
}

/** Handles resources written as one mapping. @returns the error and the intended list. */
function withoutDashes(
  value: Readonly<Record<string, unknown>>,
  path: Path,
): [detail: string, suggestion: string | undefined] {
  const kinds: readonly string[] = RESOURCE_KINDS;
  const items: Record<string, unknown>[] = [];
  for (const [key, inner] of Object.entries(value)) {
    const last = items.at(-1);
    if (last === undefined || kinds.includes(key)) items.push({ [key]: inner });
    else last[key] = inner;
  }
  const [[key = 'vip', first] = []] = Object.entries(value);
  const example = `- ${key}: ${typeof first === 'string' ? shortened(first) : '…'}`;
  const list = inFlow(items);
  return [
    `each resource begins with a dash: \`${example}\``,
    list.length > MAX_SUGGESTION ? undefined : firstAccepted(path, [list]),
  ];
}

const inFlow = (value: unknown): string => stringify(value, { collectionStyle: 'flow', lineWidth: 0 }).trim();

/** Suggests a list for items written without brackets, or as a mapping. */
function asList(value: unknown, path: Path): string | undefined {
  if (typeof value === 'string') return listOf(value, path);
  if (!isMapping(value)) return undefined;
  const pairs = Object.entries(value).map(([key, inner]) => (inner === null ? key : `${key}=${inner}`));
  return firstAccepted(path, [
    `[${pairs.join(', ')}]`,
    inFlow(Object.entries(value).map(([key, inner]) => ({ [key]: inner }))),
  ]);
}

/** A bare word in `needs` that is probably a unit rather than the name of a `vrrp_script`. */
const UNIT = /^(?!chk|check)[a-z][\w@-]*(\.service)?$/;

/** Suggests a mapping for a bare value, if exactly one key accepts the value. */
function asMapping(value: unknown, path: Path): string | undefined {
  if (typeof value !== 'string') return undefined;
  if (path.length === 4 && path[2] === 'needs' && UNIT.test(value)) return `{ service: ${value} }`;
  const fitting = knownKeys(path).flatMap((key) => firstAccepted(path, [`{ ${key}: ${value} }`]) ?? []);
  return fitting.length === 1 ? fitting[0] : undefined;
}

function listOf(text: string, path: Path): string | undefined {
  const pair = mistypedPair(text, knownKeys([...path, 0]))?.suggestion;
  if (path.length === 3 && path[2] === 'needs' && UNIT.test(text)) return `[{ service: ${text} }]`;
  const spellings = [`[${text}]`, `[${text.split(/[\s,;]+/).join(', ')}]`];
  return firstAccepted(path, pair === undefined ? spellings : [...spellings, `[{ ${pair} }]`]);
}

/** The branch of a union that matches the type of the value, if any. */
function intendedBranch(branches: readonly (readonly Issue[])[], value: unknown): readonly Issue[] | undefined {
  return branches.find((issues) =>
    issues.every((issue) => {
      if (issue.path.length > 0) return true;
      if (issue.code === 'invalid_type') return false;
      return issue.code !== 'invalid_value' || typeof value === 'string';
    }),
  );
}

function formsOf(branches: readonly (readonly Issue[])[], path: Path): string {
  const forms = branches.map(([first]) => (first === undefined ? 'another form' : formOf(first, path)));
  return namesText([...new Set(forms)], 'or');
}

function formOf(issue: Issue, path: Path): string {
  if (issue.code === 'invalid_value') return `one of ${issue.values.map(String).join(', ')}`;
  return issue.code === 'invalid_type' ? typeName(issue.expected, path) : issue.message;
}

const TYPE_NAMES: Readonly<Record<string, string>> = {
  string: 'text',
  array: 'a list',
  object: 'a mapping',
  record: 'a mapping',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
};

function typeName(expected: string, path: Path): string {
  const keys = expected === 'object' ? knownKeys(path) : [];
  return keys.length === 0 ? (TYPE_NAMES[expected] ?? expected) : `a mapping with ${namesText(keys)}`;
}

function described(value: unknown): string {
  if (value === null || value === undefined) return 'empty';
  if (Array.isArray(value)) return 'a list';
  if (typeof value === 'object') return 'a mapping';
  if (typeof value === 'string') return `“${shortened(value)}”`;
  return typeof value === 'number' ? `the number ${value}` : `the word ${String(value)}`;
}

/** Longer suggestions are unreadable on a terminal. */
const MAX_SUGGESTION = 200;
const shortened = (text: string) => (text.length > 60 ? `${text.slice(0, 57)}…` : text);

function valueAt(value: unknown, path: Path): unknown {
  let here = value;
  for (const step of path) {
    if (typeof here !== 'object' || here === null || !Object.hasOwn(here, step)) return undefined;
    here = Reflect.get(here, step);
  }
  return here;
}
