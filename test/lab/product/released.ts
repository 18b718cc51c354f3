/** The releases, built from the history of this repository: machines are upgraded one by one, so old and new have to work together. */
import { spawnSync } from 'node:child_process';
import { access, mkdir, rename, rm, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { mustRun } from '../tools/command.ts';
import { withLock } from '../tools/lock.ts';
import { cacheDir, repoRoot } from '../tools/paths.ts';

/** A release is identified by its commit, because the first two are both numbered 0.1.0. */
export const FIRST_RELEASE = { commit: '59d7a63', name: 'the first release' } as const;
export const SECOND_RELEASE = { commit: '8a97bfe', name: 'the second release' } as const;
/** Oldest first. */
export const RELEASES = [FIRST_RELEASE, SECOND_RELEASE] as const;
export type Release = (typeof RELEASES)[number];

/** The skip reason if the release cannot be built here. */
export function releaseUnavailable({ commit }: Release = FIRST_RELEASE): string | undefined {
  const found = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: repoRoot });
  if (found.status === 0) return undefined;
  return `needs the commit ${commit}, which this copy of the repository does not have (git fetch --unshallow)`;
}

/** Unpacks the release's source, with the current node_modules. @returns the directory. */
export async function releasedSource({ commit }: Release = FIRST_RELEASE): Promise<string> {
  const source = join(cacheDir, `source-${commit}`);
  return await once(commit, source, source, (building) =>
    symlink(join(repoRoot, 'node_modules'), join(building, 'node_modules')),
  );
}

/** Builds the release once, with the Node, workerd and libraries of its own lock file. @returns its `holdfast`; guard and coordinator are beside it. */
export async function releasedBinary({ commit }: Release = FIRST_RELEASE): Promise<string> {
  const built = join(cacheDir, `built-${commit}`);
  return await once(commit, join(built, 'dist/holdfast'), built, async (cwd) => {
    await mustRun(['npm', 'ci', '--include=dev', '--no-audit', '--no-fund'], { cwd });
    await mustRun([join(cwd, 'node_modules/node/bin/node'), 'scripts/build.ts'], { cwd });
  });
}

/** @param finish runs in the source directory before its final rename. @returns `wanted`, once it exists. */
async function once(
  commit: string,
  wanted: string,
  directory: string,
  finish: (unfinished: string) => Promise<unknown>,
): Promise<string> {
  const isThere = () =>
    access(wanted).then(
      () => true,
      () => false,
    );
  if (await isThere()) return wanted;
  await mkdir(cacheDir, { recursive: true });
  return await withLock('release', async () => {
    if (await isThere()) return wanted;
    const building = `${directory}.building`;
    await rm(building, { recursive: true, force: true });
    await mkdir(building);
    await mustRun(['sh', '-c', `git archive ${commit} | tar x -C "$1"`, 'sh', building], { cwd: repoRoot });
    await finish(building);
    await rename(building, directory);
    return wanted;
  });
}
