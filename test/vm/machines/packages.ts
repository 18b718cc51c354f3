/** The packages that the machines get. */
import { globSync, rmSync } from 'node:fs';
import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { currentRelease } from '../../../scripts/package.ts';
import { NODE_PROGRAMS, nodePackage } from '../../../scripts/packaging/contents.ts';
import { writeDeb } from '../../../scripts/packaging/deb.ts';
import { repoRoot } from '../../lab/index.ts';
import { runNode } from '../../runner.ts';
import { distDir } from './paths.ts';
import { vmUnavailable } from './tools.ts';

/** Builds and packages, unless they are given or nothing can run. @returns the failed step, if any. */
export async function packagesBuilt(): Promise<string | undefined> {
  if (process.env.HOLDFAST_VM_DIST !== undefined || (await vmUnavailable()) !== undefined) return undefined;
  const dist = join(repoRoot, 'dist');
  if ((await runNode([join(repoRoot, 'scripts/build.ts')])) !== 0) return 'the build';
  // a package of another version would remain beside the new one
  for (const old of globSync('holdfast*.deb', { cwd: dist })) rmSync(join(dist, old));
  if ((await runNode([join(repoRoot, 'scripts/package.ts')])) !== 0) return 'making the packages';
  return undefined;
}

/** @returns the path of a package. Throws if it has not been made, or is there in several versions. */
export function debFile(name: 'holdfast' | 'holdfast-coordinator'): string {
  const files = globSync(`${name}_*_amd64.deb`, { cwd: distDir });
  const [file] = files;
  if (file === undefined || files.length > 1)
    throw new Error(`${files.length} packages of ${name} are in ${distDir}, not one: run "npm run package" first`);
  return join(distDir, file);
}

let made = 0;

/**
 * The node's package once more, in a version that comes after all so far, with a guard of another build: scenarios share their machines.
 * @returns its path, in this directory.
 */
export async function newerPackage(dir: string): Promise<string> {
  const release = await currentRelease();
  const programs = join(dir, 'programs');
  await mkdir(programs);
  for (const name of NODE_PROGRAMS.filter((one) => one !== 'holdfast-guard'))
    await symlink(join(distDir, name), join(programs, name));
  const guard = await readFile(join(distDir, 'holdfast-guard'), 'latin1');
  const build = /holdfast-guard [\w.~+-]+ ([\w-]+)\n\0/.exec(guard)?.[1];
  if (build === undefined) throw new Error('the guard does not name its build');
  made += 1;
  const another = build.slice(made) + build.slice(0, made);
  await writeFile(join(programs, 'holdfast-guard'), guard.replaceAll(build, another), 'latin1');
  const newer = { ...release, version: `${release.version}+newer${made}` };
  const file = join(dir, `holdfast_${newer.version}_${newer.architecture}.deb`);
  await writeDeb(await nodePackage(programs, newer), file, newer.epoch);
  return file;
}
