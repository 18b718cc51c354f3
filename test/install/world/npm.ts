/** Tarballs of the npm registry, fetched by this machine's npm, for the registry of the laboratory. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun, repoRoot } from '../../lab/index.ts';
import { cacheDir } from './paths.ts';

const directory = join(cacheDir, 'npm');

type Wanted = readonly [name: string, version: string];

const fileOf = ([name, version]: Wanted) =>
  join(directory, `${name.replace('@', '').replace('/', '-')}-${version}.tgz`);

async function fetched(wanted: readonly Wanted[]): Promise<string[]> {
  const missing = wanted.filter((one) => !existsSync(fileOf(one))).map((one) => one.join('@'));
  await mkdir(directory, { recursive: true });
  if (missing.length > 0)
    await mustRun(['npm', 'pack', '--silent', '--prefer-offline', ...missing], { cwd: directory });
  return wanted.map(fileOf);
}

export async function npmTarball(name: string, version: string): Promise<string> {
  await fetched([[name, version]]);
  return fileOf([name, version]);
}

/** The tarballs that an installation from git needs: this checkout's installed packages, and the Node binary. */
export async function lockedTarballs(): Promise<string[]> {
  const lock = JSON.parse(readFileSync(join(repoRoot, 'package-lock.json'), 'utf8'));
  const packages: Record<string, { readonly version: string }> = lock.packages;
  const installed = Object.entries(packages)
    .filter(([path]) => path !== '' && existsSync(join(repoRoot, path)))
    .map(([path, { version }]): Wanted => [path.replace(/.*node_modules\//, ''), version]);
  return await fetched([...installed, [`node-linux-${process.arch}`, process.versions.node]]);
}
