/** Which files of the laboratory concern a change. Imports do not tell: the laboratory runs the built program. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { UsageError } from '../tiers.ts';
import { repoRoot } from './tools/paths.ts';

/** In the head of each file: ` * Covers: PATH …`, beginnings of paths what it is there to test. */
const COVERS = /^ \* Covers: (.+)$/m;

/** What tests the laboratory itself names it; that does not mean that a change of it concerns nothing else. */
const LABORATORY = 'test/lab';

/** Tests of other commands, and their helpers. */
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
  const told = [
    ['diff', '--name-only', '--no-renames', '-z', commit, '--'],
    ['ls-files', '--others', '--exclude-standard', '-z'],
  ].map((args) => spawnSync('git', args, { cwd: repoRoot, encoding: 'utf8' }));
  const failed = told.find(({ status }) => status !== 0);
  if (failed !== undefined) throw new UsageError(`${commit}: ${failed.error?.message ?? failed.stderr.trim()}`);
  return told.flatMap(({ stdout }) => stdout.split('\0')).filter((path) => path !== '');
}

export interface Concerned {
  /** In words: what was chosen, and for which change. */
  readonly because: string;
  readonly chosen: readonly string[];
}

/**
 * The files that name a changed path. Where several beginnings of it are named the longest counts. A path that nobody names may concern
 * every file, unless nothing of it gets into the laboratory.
 */
export function concerned(
  changed: readonly string[],
  files: readonly string[],
  covers: (file: string) => readonly string[] = coveredBy,
): Concerned {
  const covered = new Map(files.map((file) => [file, covers(file)]));
  const named = [...new Set([...covered.values()].flat())].filter((start) => start !== LABORATORY);
  const chosen = new Set<string>();
  const fits = (path: string, patterns: readonly RegExp[]) => patterns.some((pattern) => pattern.test(path));
  for (const path of changed) {
    const [longest] = named.filter((start) => path.startsWith(start)).sort((a, b) => b.length - a.length);
    if (files.includes(path)) chosen.add(path);
    else if (fits(path, OTHER_TESTS)) continue;
    else if (longest !== undefined) {
      for (const [file, starts] of covered) if (starts.includes(longest)) chosen.add(file);
    } else if (!fits(path, NOT_BUILT))
      return { because: `all ${files.length} files: ${path} has changed`, chosen: files };
  }
  return {
    because: `${chosen.size} of ${files.length} files concern what has changed`,
    chosen: files.filter((file) => chosen.has(file)),
  };
}
