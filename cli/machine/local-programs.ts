/**
 * The copy of the programs that the units of `holdfast units install` run. They do not run npm's own files: a user may own those, and npm
 * deletes them while it upgrades. Each build has a directory, and one link says which is in use.
 */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, readlinkSync } from 'node:fs';
import { chmod, mkdir, open, readdir, rename, rm, symlink, writeFile } from 'node:fs/promises';
import { basename, dirname, join, relative } from 'node:path';
import { syncDirectory, tolerating } from '../../node-agent/system/index.ts';
import { VERSION } from '../../node-agent/version.ts';
import { besideExecutable } from '../installed.ts';

export const LOCAL_PROGRAMS = '/usr/local/lib/holdfast';
const PARENT = dirname(LOCAL_PROGRAMS);
const PROGRAMS = ['holdfast', 'holdfast-guard', 'holdfast-drbd', 'holdfast-journal'];
/** Matches the directories that `copyPrograms` creates. An administrator's own have no hash in their name. */
const COPY = /^holdfast-.+-[0-9a-f]{12}(?:\.new)?$/;

/** Paths below the directory of the executable. */
async function filesToCopy(withCoordinator: boolean): Promise<string[]> {
  const files = [...PROGRAMS];
  for (const folder of withCoordinator ? ['units', 'coordinator'] : ['units'])
    for (const entry of await readdir(besideExecutable(folder), { recursive: true, withFileTypes: true }))
      if (entry.isFile()) files.push(relative(besideExecutable('.'), join(entry.parentPath, entry.name)));
  return files.toSorted();
}

/** Makes a directory and its parents readable by all, whatever the umask is. */
export async function makeOpenDirectory(path: string): Promise<void> {
  if (existsSync(path)) return;
  await makeOpenDirectory(dirname(path));
  await mkdir(path);
  await chmod(path, 0o755);
}

/** Copies this build unless it is there; nothing uses the copy yet. @returns its directory. */
export async function copyPrograms(withCoordinator: boolean): Promise<string> {
  const files = await filesToCopy(withCoordinator);
  const hash = createHash('sha256');
  for (const file of files) for await (const chunk of createReadStream(besideExecutable(file))) hash.update(chunk);
  const directory = `${LOCAL_PROGRAMS}-${VERSION}-${hash.digest('hex').slice(0, 12)}`;
  if (existsSync(directory)) return directory;
  const unfinished = `${directory}.new`;
  try {
    await rm(unfinished, { recursive: true, force: true });
    for (const file of files) await copyDurably(file, join(unfinished, file));
    await rename(unfinished, directory);
    return directory;
  } finally {
    await rm(unfinished, { recursive: true, force: true });
  }
}

/** Avoids copyFile, which would preserve the owner of the original. */
async function copyDurably(file: string, target: string): Promise<void> {
  await makeOpenDirectory(dirname(target));
  await using copy = await open(target, 'wx', 0o600);
  await writeFile(copy, createReadStream(besideExecutable(file)));
  await copy.chmod(PROGRAMS.includes(file) || file === 'coordinator/workerd' ? 0o755 : 0o644);
  await copy.sync();
}

/** Points the link at a copy, in one step. @returns whether it pointed elsewhere. */
export async function useCopy(directory: string): Promise<boolean> {
  if (tolerating(['ENOENT'], () => readlinkSync(LOCAL_PROGRAMS), undefined) === basename(directory)) return false;
  const unfinished = `${LOCAL_PROGRAMS}.new`;
  await rm(unfinished, { force: true });
  await symlink(basename(directory), unfinished);
  await rename(unfinished, LOCAL_PROGRAMS);
  await syncDirectory(PARENT);
  return true;
}

/** The directories of all copies. */
export async function copies(): Promise<string[]> {
  const names = await readdir(PARENT);
  return names.filter((name) => COPY.test(name)).map((name) => join(PARENT, name));
}
