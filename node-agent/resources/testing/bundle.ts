import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { buildSync } from 'esbuild';

/**
 * Bundles a script that is started once for each scenario: a bundle loads in a quarter of the time.
 * @returns the bundle's path. It is removed after the tests of the calling file.
 */
export function bundled(script: string): string {
  const directory = mkdtempSync(join(tmpdir(), 'holdfast-scenarios-'));
  after(() => rmSync(directory, { recursive: true, force: true }));
  const outfile = join(directory, 'scenarios.mjs');
  buildSync({ entryPoints: [script], outfile, bundle: true, platform: 'node', format: 'esm' });
  return outfile;
}
