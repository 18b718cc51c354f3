/**
 * The tarballs for the npm registry. `holdfast` has the launcher and the documents, and names one optional package for each platform, of
 * which npm installs the one that fits. None has an install script.
 */
import { globSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import manifest from '../../package.json' with { type: 'json' };
import { output, root } from '../packaging/command.ts';
import { manuals, NODE, NODE_PROGRAMS, WORKERD } from '../packaging/contents.ts';
import { copyrightFile, IMPORTED_PACKAGES } from '../packaging/notices.ts';
import { PLATFORMS, type Platform } from '../packaging/platforms.ts';
import { type Entry, withStage } from '../packaging/stage.ts';

export interface NpmPackage {
  readonly manifest: { readonly name: string; readonly version: string } & Readonly<Record<string, unknown>>;
  /** Paths below /package. */
  readonly entries: readonly Entry[];
}

const LICENSE: Entry = { path: '/package/LICENSE', from: join(root, 'LICENSE') };

/** The launcher (packaging/npm/holdfast) knows these names too. */
const nameFor = ({ cpu }: Platform) => `${manifest.name}-linux-${cpu}`;

export function launcherPackage(version: string): NpmPackage {
  const { name, description, license, bin, engines } = manifest;
  const optionalDependencies = Object.fromEntries(PLATFORMS.map((platform) => [nameFor(platform), version]));
  const runsOn = { os: ['linux'], cpu: PLATFORMS.map(({ cpu }) => cpu) };
  return {
    manifest: { name, version, description, license, bin, engines, ...runsOn, optionalDependencies },
    entries: [
      { path: `/package/${bin.holdfast}`, from: join(root, bin.holdfast), mode: 0o755 },
      { path: '/package/CHANGELOG.md', from: join(root, 'CHANGELOG.md') },
      LICENSE,
      ...manuals('/package'),
    ],
  };
}

/** @param dist where the build for this platform has put the programs. */
export async function platformPackage(dist: string, platform: Platform, version: string): Promise<NpmPackage> {
  const programs = [...NODE_PROGRAMS, 'coordinator/workerd'];
  const others = globSync(['coordinator/**/*.*', 'units/*/*'], { cwd: dist });
  const notices = await copyrightFile([NODE, WORKERD, ...IMPORTED_PACKAGES]);
  return {
    manifest: {
      name: nameFor(platform),
      version,
      description: `The programs of Holdfast for Linux on ${platform.cpu}. Install the package ${manifest.name}.`,
      license: manifest.license,
      os: ['linux'],
      cpu: [platform.cpu],
      libc: ['glibc'],
    },
    entries: [
      ...programs.map((file) => ({ path: `/package/${file}`, from: join(dist, file), mode: 0o755 })),
      ...others.map((file) => ({ path: `/package/${file}`, from: join(dist, file) })),
      { path: '/package/copyright', content: notices },
      LICENSE,
    ],
  };
}

/** Writes NAME-VERSION.tgz into the directory. @param level of gzip, from 1 to 9. */
export async function writeTarball(npm: NpmPackage, directory: string, epoch: number, level = 6): Promise<void> {
  const own: Entry = { path: '/package/package.json', content: `${JSON.stringify(npm.manifest, null, 2)}\n` };
  const file = resolve(directory, `${npm.manifest.name}-${npm.manifest.version}.tgz`);
  await mkdir(directory, { recursive: true });
  await withStage([own, ...npm.entries], epoch, async (stage) => {
    // files only, as `npm pack` writes them
    const paths = [own, ...npm.entries].map(({ path }) => path.slice(1)).toSorted();
    const same = ['--format=ustar', '--owner=0', '--group=0', '--numeric-owner'];
    const compressed = `--use-compress-program=gzip --no-name -${level}`;
    await output('tar', ['--create', ...same, compressed, '--file', file, ...paths], { cwd: stage });
  });
}
