import { constants, watch } from 'node:fs';
import { access, type FileHandle, open, readFile, rename, rm, statfs } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { errnoOf, ignoring, textOf } from './errors.ts';

/** Editors write a file in several steps. */
const SETTLE_MS = 200;

/** With more than this free, the files of a node always fit. */
const ROOM = { bytes: 1 << 20, files: 8 } as const;
/** More than the epochs of all groups need. */
const TRIAL_BYTES = 64 << 10;

/** A file could not be made durable. The file that was there before is untouched. */
export class FileWriteError extends Error {
  /** errno name such as `ENOSPC`, `EROFS`, `EACCES`; `UNKNOWN` where the system gave none. */
  readonly code: string;

  constructor(path: string, cause: unknown) {
    const code = errnoOf(cause) ?? 'UNKNOWN';
    super(`cannot write ${path}: ${explain(code, cause)}; the previous content is unchanged`, { cause });
    this.name = 'FileWriteError';
    this.code = code;
  }
}

const WRITE_ERRORS: Readonly<Record<string, string>> = {
  ENOSPC: 'no space left on the device; free some (df, df -i)',
  EDQUOT: 'the disk quota is used up',
  EROFS: 'the file system is read-only; look for disk errors in the kernel log',
  ENOENT: 'the directory does not exist',
};

const explain = (code: string, cause: unknown) => WRITE_ERRORS[code] ?? textOf(cause);

/** @returns undefined if there is no such file. */
export async function readIfThere(path: string): Promise<string | undefined> {
  return await readFile(path, 'utf8').catch(ignoring(['ENOENT']));
}

const pending = new Map<string, Promise<void>>();

/**
 * Replaces a file so that after a power cut there is either the whole old content or the whole new one, and after this
 * has resolved only the new one. Writes to one path are carried out one after the other.
 * @throws {FileWriteError}
 */
export function writeFileDurably(path: string, content: string | Uint8Array, mode = 0o600): Promise<void> {
  return enqueue(path, (absolute) => replace(absolute, content, mode));
}

/** Removes a file, if it exists, in order with the writes to its path. Works on a full disk. */
export function removeFileDurably(path: string): Promise<void> {
  return enqueue(path, async (absolute) => {
    await rm(absolute, { force: true });
    await syncDirectory(dirname(absolute));
  });
}

function enqueue(path: string, change: (absolute: string) => Promise<void>): Promise<void> {
  const key = resolve(path);
  const before = pending.get(key) ?? Promise.resolve();
  const done = before.catch(() => undefined).then(() => change(key));
  pending.set(key, done);
  const forget = () => {
    if (pending.get(key) === done) pending.delete(key);
  };
  done.then(forget, forget);
  return done;
}

async function replace(path: string, content: string | Uint8Array, mode: number): Promise<void> {
  // One fixed name: what a power cut leaves behind is overwritten by the next write instead of piling up.
  const temporary = join(dirname(path), `.${basename(path)}.new`);
  let file: FileHandle | undefined;
  try {
    await rm(temporary, { force: true });
    file = await open(temporary, constants.O_WRONLY | constants.O_CREAT | constants.O_EXCL, mode);
    await file.writeFile(content);
    await file.sync(); // mutant: highest-durable/sync
    await file.close();
    file = undefined;
    await rename(temporary, path);
    await syncDirectory(dirname(path)); // mutant: highest-durable/directory
  } catch (error) {
    await file?.close();
    await rm(temporary, { force: true }).catch(() => {
      // The error that matters is the one being thrown; the next write removes the file.
    });
    throw new FileWriteError(path, error);
  }
}

/** @returns why the directory is not writable, or undefined. A test write costs a sync, so it is made only in doubt. */
export async function whyUnwritable(directory: string): Promise<string | undefined> {
  const { bavail, bsize, files, ffree } = await statfs(directory);
  const writable = await access(directory, constants.W_OK).then(
    () => true,
    () => false,
  );
  if (writable && bavail * bsize > ROOM.bytes && (files === 0 || ffree > ROOM.files)) return undefined;
  const trial = join(directory, '.room');
  try {
    await writeFileDurably(trial, new Uint8Array(TRIAL_BYTES));
    await rm(trial, { force: true });
    return undefined;
  } catch (error) {
    const cause = error instanceof FileWriteError ? explain(error.code, error.cause) : textOf(error);
    return `nothing can be written in ${directory}: ${cause}`;
  }
}

/** Makes renames in a directory survive a power cut. */
export async function syncDirectory(path: string): Promise<void> {
  await using directory = await open(path, constants.O_RDONLY | constants.O_DIRECTORY);
  await directory.sync();
}

/** Calls back when the file was written or replaced, once for several quick changes. @returns a function that ends the watch. */
export function watchForFile(directory: string, name: string, changed: () => void): () => void {
  let settle: NodeJS.Timeout | undefined;
  const watcher = watch(directory, (_kind, file) => {
    if (file !== name) return;
    clearTimeout(settle);
    settle = setTimeout(changed, SETTLE_MS);
    settle.unref();
  });
  watcher.unref();
  return () => {
    clearTimeout(settle);
    watcher.close();
  };
}
