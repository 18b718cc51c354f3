/** Stages the files of a package in a directory, with modes and dates that do not depend on the machine. */
import { chmod, copyFile, lutimes, mkdir, mkdtempDisposable, readdir, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { makeOpenDirectory } from '../../cli/machine/local-programs.ts';

/** A file, link or directory of a package. All belong to root. */
export type Entry =
  | { readonly path: string; readonly content: string | Buffer; readonly mode?: number }
  | { readonly path: string; readonly from: string; readonly mode?: number }
  | { readonly path: string; readonly link: string }
  | { readonly path: string; readonly directory: true; readonly mode: number };

/** Lays the entries out in a temporary directory for `use`. @param epoch the date of every file, in seconds. */
export async function withStage(entries: readonly Entry[], epoch: number, use: (stage: string) => Promise<void>) {
  await using stage = await mkdtempDisposable(join(tmpdir(), 'holdfast-stage-'));
  await chmod(stage.path, 0o755);
  for (const entry of entries) await place(entry, stage.path);
  await dateAll(stage.path, epoch);
  await use(stage.path);
}

async function place(entry: Entry, stage: string): Promise<void> {
  const path = join(stage, entry.path);
  await makeOpenDirectory(dirname(path));
  if ('link' in entry) return await symlink(entry.link, path);
  if ('directory' in entry) await mkdir(path);
  else if ('from' in entry) await copyFile(entry.from, path);
  else await writeFile(path, entry.content);
  // whatever the umask and the mode of the source
  await chmod(path, entry.mode ?? 0o644);
}

/** Gives every file the same date. dpkg-deb only clamps dates that are newer than SOURCE_DATE_EPOCH. */
async function dateAll(directory: string, epoch: number): Promise<void> {
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) await dateAll(path, epoch);
    else await lutimes(path, epoch, epoch);
  }
  await lutimes(directory, epoch, epoch);
}
