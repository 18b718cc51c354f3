/** Which command runs which test files. Everything else that tests has a program of its own: docs/development.md has them all. */
import { globSync } from 'node:fs';
import { relative, resolve } from 'node:path';
import { repoRoot } from './lab/tools/paths.ts';

/** What was typed cannot be meant: its message says all. */
export class UsageError extends Error {}

interface Tier {
  readonly files: readonly string[];
  readonly except?: readonly string[];
}

/** As those of `npm test`, but too long for it: `npm run test:slow`. */
export const SLOW: Tier = {
  files: [
    'test/browser/*.test.ts',
    'test/import/corpus.test.ts',
    'test/monitoring.test.ts',
    'test/sim/{forecast,model}.test.ts',
  ],
};

/** Right on a busy machine too: nothing in them depends on how fast they run. `npm test` runs them side by side. */
export const PURE: Tier = {
  files: [
    '{schemas,messages,scripts,worker,node-agent,cli,importer,playground}/**/*.test.ts',
    'test/*.test.ts',
    'test/{compatibility,import,sim,situations}/*.test.ts',
  ],
  except: ['node-agent/guard/*.test.ts', ...SLOW.files],
};

/** On real hosts, one scenario for each promise to users. `npm test` runs them after the others, one at a time. */
export const ACCEPTANCE: Tier = { files: ['test/lab/acceptance/*.test.ts'] };

/** What measures real time, one file at a time on a machine that does nothing else: `npm run test:lab`. */
export const LAB: Tier = { files: ['test/lab/{*,{observers,scenarios}/**/*}.test.ts', 'node-agent/guard/*.test.ts'] };

/** Scenarios on virtual machines: `npm run test:vm`. */
export const VM: Tier = { files: ['test/vm/*.vm.ts'] };

/** A release, installed on bare Debian: `npm run test:install`. */
export const INSTALL: Tier = { files: ['test/install/*.install.ts'] };

/** Files as they are typed, by paths or patterns from where `npm run` was typed. @returns paths from the root. @throws UsageError. */
export function filesNamed(words: readonly string[]): readonly string[] {
  const from = process.env.INIT_CWD ?? repoRoot;
  return words.flatMap((word) => {
    const found = globSync(word, { cwd: from }).toSorted();
    if (found.length === 0) throw new UsageError(`${word}: no such file in ${from}`);
    return found.map((path) => {
      if (!/\.(test|vm|install)\.ts$/.test(path))
        throw new UsageError(`${path} is no file of tests; all below a directory: '${path}/**/*.test.ts'`);
      return relative(repoRoot, resolve(from, path));
    });
  });
}

/** @returns paths from the root of the repository, in order. */
export function filesOf({ files, except = [] }: Tier): readonly string[] {
  return globSync(files, { cwd: repoRoot, exclude: except }).toSorted();
}
