/** Selects the laboratory tests that a change affects. Imports do not show that: the tests run the built program. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../tiers.ts';
import { repoRoot } from './tools/paths.ts';

/** In the head of each test file: ` * Covers: PATH …`, the path prefixes that it tests. */
const COVERS = /^ \* Covers: (.+)$/m;

/** The laboratory's self-test covers this prefix, but a change under it may affect every other test too. */
const LABORATORY = 'test/lab';

/** Tests of other tiers, and their helpers. */
const OTHER_TESTS = [
  /^(?!node-agent\/guard\/).*[./-](test|testing)\.ts$/,
  /^test\/(?!lab\/)/,
  /^test\/lab\/acceptance\//,
];

/** Neither in the built program nor in the laboratory, unless a file there names it. */
const NOT_BUILT = [
  /^(docs|bench|packaging|scripts\/packaging)\//,
  /\.md$/,
  /^(LICENSE|biome\.json|\.(gitignore|editorconfig|clang-format)|\.(ci|github)\/.*)$/,
];

export function coveredBy(file: string): readonly string[] {
  const [, paths] = COVERS.exec(readFileSync(join(repoRoot, file), 'utf8')) ?? [];
  if (paths === undefined) throw new Error(`${file} has no line " * Covers: PATH …" in its head`);
  return paths.split(' ');
}

/** Paths that differ from the commit, whether committed since, staged or neither, and new files. @throws UsageError. */
export function changedSince(commit: string): readonly string[] {
  const results = [
    ['diff', '--name-only', '--no-renames', '-z', commit, '--'],
    ['ls-files', '--others', '--exclude-standard', '-z'],
  ].map((args) => spawnSync('git', args, { cwd: repoRoot, encoding: 'utf8' }));
  const failed = results.find(({ status }) => status !== 0);
  if (failed !== undefined) throw new UsageError(`${commit}: ${failed.error?.message ?? failed.stderr.trim()}`);
  return results.flatMap(({ stdout }) => stdout.split('\0')).filter((path) => path !== '');
}

export interface Selection {
  /** A summary of the selection and its reason. */
  readonly because: string;
  readonly chosen: readonly string[];
}

/**
 * The test files that cover a changed path; the longest matching prefix wins. A path that no file covers selects all
 * files, unless the laboratory does not use it.
 */
export function concerned(
  changed: readonly string[],
  files: readonly string[],
  covers: (file: string) => readonly string[] = coveredBy,
): Selection {
  const covered = new Map(files.map((file) => [file, covers(file)]));
  const named = [...new Set([...covered.values()].flat())].filter((prefix) => prefix !== LABORATORY);
  const chosen = new Set<string>();
  const matches = (path: string, patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(path));
  for (const path of changed) {
    const [longest] = named.filter((prefix) => path.startsWith(prefix)).sort((a, b) => b.length - a.length);
    if (files.includes(path)) chosen.add(path);
    else if (matches(path, OTHER_TESTS)) continue;
    else if (longest !== undefined) {
      for (const [file, prefixes] of covered) if (prefixes.includes(longest)) chosen.add(file);
    } else if (!matches(path, NOT_BUILT))
      return { because: `all ${files.length} files: ${path} has changed`, chosen: files };
  }
  return {
    because: `${chosen.size} of ${files.length} files cover the changed paths`,
    chosen: files.filter((file) => chosen.has(file)),
  };
}
