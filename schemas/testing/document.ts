/** For tests: documents with one mistake each, and the error expected for it. */
import { equal } from 'node:assert/strict';
import { describe, test } from 'node:test';
import { isMap, isScalar, isSeq, parseDocument as parseYaml } from 'yaml';
import type { ProblemError } from '../api/api.ts';
import { parseDocument } from '../document/document.ts';

/** A document with a valid `cluster` and `nodes`, and these lines as its groups. */
export const withGroups = (lines: string): string => `cluster: shop\nnodes: [alice, bob]\ngroups:\n${lines}`;
export const withResource = (resource: string): string =>
  withGroups(`  db:\n    resources:\n      - ${resource.replaceAll('\n', '\n        ')}\n`);

/**
 * The error expected for a document with a mistake.
 * @param at `LINE[:COLUMN][ PATH]` of the problem; a path that begins with a dot is one inside the resource of `withResource`.
 */
type Expected<Written = string> = readonly [
  written: Written,
  at: string,
  pattern: RegExp,
  suggestion?: string | undefined,
];

/** Invalid documents, by the name of their mistake. */
export type Mistakes = Readonly<Record<string, Expected>>;

/** The same, where only a part of each document is given. */
export function inside<Written>(
  document: (written: Written) => string,
  mistakes: Readonly<Record<string, Expected<Written>>>,
): Mistakes {
  const whole = ([written, ...expected]: Expected<Written>): Expected => [document(written), ...expected];
  return Object.fromEntries(Object.entries(mistakes).map(([what, one]) => [what, whole(one)]));
}

/** Values that are wrong where `document` puts them; each is named `TITLE VALUE`. */
export function values(
  title: string,
  document: (value: string) => string,
  at: string,
  mistakes: readonly (readonly [value: string, pattern: RegExp, suggestion?: string])[],
): Mistakes {
  return Object.fromEntries(
    mistakes.map(([value, ...expected]) => [`${title} ${value}`, [document(value), at, ...expected]]),
  );
}

/** A test for each mistake. */
export function testRefusals(title: string, mistakes: Mistakes): void {
  describe(`a document is refused: ${title}`, () => {
    for (const [what, expected] of Object.entries(mistakes))
      test(`${what}, with line, reason and the nearest word`, () => equal(missedIn(expected), undefined));
  });
}

/** @returns how the parser's errors differ from the expected one; undefined if they match. */
function missedIn([text, at, pattern, suggestion]: Expected): string | undefined {
  const result = parseDocument(text);
  if (result.ok) return 'was accepted';
  const first = result.errors.find((error) => pattern.test(error.detail));
  if (first === undefined) return `no such problem in ${JSON.stringify(result.errors, null, 1)}`;
  const [, line, column, path] = /^(\d+)(?::(\d+))?(?: (.+))?$/.exec(at) ?? [];
  const right =
    first.line === Number(line) &&
    (column === undefined || first.column === Number(column)) &&
    (path === undefined || first.path === path.replace(/^\./, 'groups.db.resources[0].')) &&
    first.suggestion === suggestion;
  if (!right) return `found elsewhere or with another suggestion: ${JSON.stringify(first)}`;
  return isRepaired(text, first) ? undefined : `the suggestion does not repair it: ${JSON.stringify(first)}`;
}

/** True if the error disappears when the suggestion replaces its key, value, pair or line. */
function isRepaired(text: string, { line = 1, column = 1, suggestion, detail }: ProblemError): boolean {
  if (suggestion === undefined) return true;
  const start =
    text
      .split('\n')
      .slice(0, line - 1)
      .join('\n').length +
    (line === 1 ? 0 : 1) +
    column -
    1;
  const ends = new Set([text.indexOf('\n', start)]);
  const walk = (node: unknown, first = -1): void => {
    const range = (node as { range?: [number, number, number] } | null)?.range;
    if (range?.[0] === start) ends.add(range[1]);
    if (first === start && range !== undefined) ends.add(range[1]);
    if (isSeq(node)) for (const item of node.items) walk(item);
    if (!isMap(node)) return;
    for (const { key, value } of node.items) {
      walk(key);
      walk(value, isScalar(key) ? key.range?.[0] : undefined);
    }
  };
  walk(parseYaml(text, { logLevel: 'silent' }).contents);
  return [...ends].some((end) => {
    const result = parseDocument(
      `${text.slice(0, start)}${suggestion}${text.slice(end).replace(/^(?=\S)(?![,\]}:])/, '\n')}`,
    );
    return (
      result.ok ||
      !result.errors.some((error) => (error.line === line && error.column === column) || error.detail === detail)
    );
  });
}
