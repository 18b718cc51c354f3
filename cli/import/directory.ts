/** Writes the files of an import into a directory: all of them, or none. */
import { lstatSync, mkdirSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { OutputFile } from '../../importer/index.ts';
import { errnoOf } from '../../node-agent/system/index.ts';
import { someOf } from '../../schemas/phrases.ts';
import { CliError, EXIT, whyUnreadable } from '../exit.ts';

/** Agent parameters and script commands may contain passwords. */
const PRIVATE = 0o600;

/** @throws {CliError} `refused` if a file exists and `force` is not given; `unwritten` if one cannot be written. */
export function writeDirectory(directory: string, files: readonly OutputFile[], force: boolean): void {
  const undo: (() => void)[] = [];
  const makeDirectory = (path: string) => {
    const first = mkdirSync(path, { recursive: true });
    if (first !== undefined) undo.push(() => rmSync(first, { recursive: true }));
  };
  const move = (from: string, to: string) => {
    renameSync(from, to);
    undo.push(() => renameSync(to, from));
  };
  try {
    const existing = existingOf(directory, files, force);
    makeDirectory(directory);
    const staging = mkdtempSync(join(directory, '.import-'));
    undo.push(() => rmSync(staging, { recursive: true }));
    for (const [index, { text }] of files.entries()) writeFileSync(join(staging, `${index}`), text, { mode: PRIVATE });
    for (const [index, { name }] of files.entries()) {
      const path = join(directory, name);
      makeDirectory(dirname(path));
      if (existing.includes(path)) move(path, join(staging, `${index}.old`));
      move(join(staging, `${index}`), path);
    }
    rmSync(staging, { recursive: true });
  } catch (error) {
    for (const step of undo.reverse()) step();
    if (error instanceof CliError) throw error;
    const reason = REASONS[errnoOf(error) ?? ''] ?? whyUnreadable(error);
    throw new CliError(EXIT.unwritten, `cannot write into ${directory}: ${reason}; nothing was written`, {
      next: 'name another directory with --out',
      cause: error,
    });
  }
}

function existingOf(directory: string, files: readonly OutputFile[], force: boolean): string[] {
  const kindOf = (path: string) => lstatSync(path, { throwIfNoEntry: false });
  const existing = files.map(({ name }) => join(directory, name)).filter((path) => kindOf(path) !== undefined);
  const conflicts = existing.filter((path) => !force || kindOf(path)?.isDirectory());
  if (conflicts.length === 0) return existing;
  const message = `${someOf(conflicts, ', ')} exist${conflicts.length === 1 ? 's' : ''}; nothing was written`;
  const next = `name another directory${force ? ': --force replaces only files' : ', or replace them with --force'}`;
  throw new CliError(EXIT.refused, message, { next });
}

const REASONS: Readonly<Record<string, string>> = {
  ENOTDIR: 'a component of the path is not a directory',
  EEXIST: 'a component of the path is not a directory',
  ENOSPC: 'the disk is full',
  EROFS: 'the file system is read-only',
};
