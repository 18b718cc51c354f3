/** The copyright file of a package: the licence of Holdfast, and those of the packages in its programs. */

import { globSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { output, root } from './command.ts';

export interface BuiltIn {
  readonly name: string;
  /** A glob, relative to the repository, that matches exactly one licence file. The alternative is `terms`. */
  readonly licenseFile?: string;
  /** The package whose install script has fetched that file. A second `npm install` removes it. */
  readonly installedBy?: string;
  readonly terms?: string;
}

/** The packages that are bundled into the executable and the Worker. */
export const IMPORTED_PACKAGES: readonly BuiltIn[] = Object.keys(manifest.dependencies)
  .toSorted()
  .map((name) => ({ name, licenseFile: `node_modules/${name}/LICENSE*` }));

export async function copyrightFile(builtIn: readonly BuiltIn[]): Promise<string> {
  const own = await readFile(join(root, 'packaging/copyright'), 'utf8');
  const parts = await Promise.all(builtIn.map(paragraph));
  return [own.trimEnd(), ...parts].join('\n\n').concat('\n');
}

async function paragraph({ name, licenseFile, installedBy, terms }: BuiltIn): Promise<string> {
  const isMissing = installedBy !== undefined && globSync(licenseFile ?? '', { cwd: root }).length === 0;
  if (isMissing) await output('npm', ['rebuild', installedBy], { cwd: root });
  const text = terms ?? (licenseFile === undefined ? '' : await readFile(onlyMatch(licenseFile), 'utf8'));
  if (text.trim() === '') throw new Error(`${name}: no licence was found`);
  // the continuation lines of a field: a blank line is a dot
  const body = text
    .trim()
    .split('\n')
    .map((line) => (line.trim() === '' ? ' .' : `  ${line.trimEnd()}`))
    .join('\n');
  return `Comment: ${name} is part of the programs of this package. Its terms:\n .\n${body}`;
}

function onlyMatch(pattern: string): string {
  const found = globSync(pattern, { cwd: root });
  const [only] = found;
  if (only === undefined || found.length > 1)
    throw new Error(`${pattern} matches ${found.length} files, not one: run npm rebuild node`);
  return join(root, only);
}
