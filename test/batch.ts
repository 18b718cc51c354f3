/**
 * Runs the test files given as arguments in one process, so that their imports are loaded once. Each file becomes a
 * suite, which scopes its top-level hooks, and is loaded after the previous file has finished.
 */
import { resolve } from 'node:path';
import { describe } from 'node:test';
import { fileTimeout } from './file-limit.ts';

for (const file of process.argv.slice(2)) {
  fileTimeout.refresh();
  await describe(file, () => import(resolve(file)));
}
