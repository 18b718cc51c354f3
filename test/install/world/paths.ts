import { join } from 'node:path';
import { repoRoot } from '../../lab/index.ts';

/** Kept between runs: root file systems, and the packages of Debian and npm that the hosts install. Delete it to get newer ones. */
export const cacheDir = join(repoRoot, '.cache/install');

/** Recreated by each run: the release, its key and a git repository of the source. */
export const runDir = join(cacheDir, 'run');
export const releaseDir = join(runDir, 'release');
export const gnupgHome = join(runDir, 'gnupg');
export const sourceDir = join(runDir, 'source');
