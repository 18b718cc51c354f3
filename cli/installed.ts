/** Paths of the other programs of Holdfast. */
import { dirname, resolve } from 'node:path';
import { isSea } from 'node:sea';

/** A file beside the executable; in dist/ when run from the sources, or by Node from a bundle two folders below the root. */
export function besideExecutable(name: string): string {
  const home = isSea() ? dirname(process.execPath) : resolve(import.meta.dirname, '../dist');
  return resolve(home, name);
}
