/**
 * Makes the Debian packages out of what `npm run build` has made: holdfast_VERSION_ARCH.deb and holdfast-coordinator_VERSION_ARCH.deb.
 *
 *   npm run package                        builds, then writes them into dist/
 *   node scripts/package.ts [DIR]          only writes them
 *
 * The same dist/ gives the same packages, byte for byte: their files have the date SOURCE_DATE_EPOCH, or else that of the last commit.
 */

import { mkdir, stat } from 'node:fs/promises';
import { join, relative, resolve } from 'node:path';
import manifest from '../package.json' with { type: 'json' };
import { output, root } from './packaging/command.ts';
import { coordinatorPackage, nodePackage, type Release } from './packaging/contents.ts';
import { writeDeb } from './packaging/deb.ts';
import { PLATFORMS } from './packaging/platforms.ts';

/** @param level the compression level of `writeDeb`. @returns the package paths. @throws if an input is missing. */
export async function makePackages(dist: string, outDir: string, release?: Release, level?: number): Promise<string[]> {
  const { version, architecture, epoch } = release ?? (await currentRelease());
  await mkdir(outDir, { recursive: true });
  const made: string[] = [];
  for (const make of [nodePackage, coordinatorPackage]) {
    const spec = await make(dist, { version, architecture, epoch });
    const file = join(outDir, `${spec.control.Package}_${version}_${architecture}.deb`);
    await writeDeb(spec, file, epoch, level);
    made.push(file);
  }
  return made;
}

/** The release of this checkout, for this machine's architecture. */
export async function currentRelease(): Promise<Release> {
  const architecture = PLATFORMS.find(({ cpu }) => cpu === process.arch)?.architecture;
  if (architecture === undefined) throw new Error(`there is no package for ${process.arch}: build on x64 or arm64`);
  return { version: manifest.version.replaceAll('-', '~'), architecture, epoch: await sourceDate() };
}

async function sourceDate(): Promise<number> {
  const given = process.env.SOURCE_DATE_EPOCH;
  if (given !== undefined) {
    if (!/^\d{1,11}$/.test(given)) throw new Error(`SOURCE_DATE_EPOCH is not a number of seconds: ${given}`);
    return Number(given);
  }
  try {
    return Number(await output('git', ['log', '-1', '--format=%ct'], { cwd: root }));
  } catch {
    // not a clone but an unpacked archive, which keeps the dates of its files
    return Math.floor((await stat(join(root, 'package.json'))).mtimeMs / 1_000);
  }
}

if (import.meta.main) {
  const outDir = resolve(process.argv[2] ?? join(root, 'dist'));
  try {
    for (const file of await makePackages(join(root, 'dist'), outDir))
      console.log(`${relative(process.cwd(), file)}  ${((await stat(file)).size / 1e6).toFixed(1)} MB`);
  } catch (error) {
    console.error(`package: ${error instanceof Error ? error.message : error}`);
    process.exitCode = 1;
  }
}
