/** Reads and writes backup files and their keys. */
import { open, readlink, realpath, stat } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { errnoOf, FileWriteError, writeFileDurably } from '../../node-agent/system/index.ts';
import { CliError, EXIT, whyUnreadable } from '../exit.ts';
import { inputName, readInput, warnIfExposed } from '../input-file.ts';
import type { Io } from '../io.ts';
import { beginsAsBackup, type Fault, MAGIC, MAX_UNPACKED_BYTES, type Unpacked, unpack } from './format.ts';

const KEY_BYTES = { least: 16, most: 4_096 };
/** Enough to contain the cluster's name in a backup's header. */
const HEAD_BYTES = 256;
const MAKE_KEY = 'create one: (umask 077; head -c 32 /dev/urandom | base64 > FILE)';

const FAULTS: Readonly<Record<Fault, readonly [what: string, next: string]>> = {
  foreign: ['is not a Holdfast backup', '`holdfast cluster backup FILE` writes one; unpack a compressed one first'],
  newer: ['was written by a newer release, in a format that this one cannot read', 'upgrade this command'],
  truncated: ['is truncated: it ends before its checksum', 'copy it again, or take another backup'],
  altered: ['is damaged or was altered: it does not match its checksum', 'copy it again, or take another backup'],
  'key-needed': ['is encrypted', 'give its key: --key-file FILE'],
  'key-wrong': [
    'cannot be decrypted: the key is not the one that it was written with, or somebody has altered the file and its checksum',
    'give the right key: --key-file FILE',
  ],
  'not-encrypted': ['is not encrypted, so the key cannot prove who wrote it', 'if you trust it, omit --key-file'],
};

const KEY_FILE = {
  what: 'the key file',
  maxBytes: KEY_BYTES.most,
  exit: EXIT.refused,
  next: `name the backup’s key, or ${MAKE_KEY}`,
};
const BACKUP_FILE = {
  what: 'the backup',
  maxBytes: MAX_UNPACKED_BYTES,
  exit: EXIT.refused,
  next: 'name a file that `holdfast cluster backup` wrote',
};

/** Strips trailing line breaks, which editors and `echo` add. @param file `-` for standard input. */
export async function readKey(io: Io, file: string | undefined): Promise<Uint8Array | undefined> {
  if (file === undefined) return undefined;
  const bytes = await readInput(file, KEY_FILE, io);
  const key = Buffer.from(bytes.toString('latin1').replace(/[\r\n]+$/, ''), 'latin1');
  if (key.length < KEY_BYTES.least)
    throw new CliError(EXIT.refused, `the key in ${file} has ${key.length} bytes, and needs ${KEY_BYTES.least}`, {
      next: MAKE_KEY,
    });
  await warnIfExposed(file, io);
  return key;
}

/** @param file `-`: standard input. @throws {CliError} that names the fault. */
export async function readBackupFile(io: Io, file: string, key?: Uint8Array): Promise<Unpacked & { ok: true }> {
  const refusal = (fault: Fault) => {
    const [what, next] = FAULTS[fault];
    return new CliError(EXIT.refused, `${inputName(file)} ${what}; nothing was changed`, { next });
  };
  const checkHead = (head: Buffer) => {
    if (!beginsAsBackup(head)) throw refusal('foreign');
  };
  const unpacked = unpack(await readInput(file, { ...BACKUP_FILE, checkHead }, io), key);
  if (!unpacked.ok) throw refusal(unpacked.fault);
  return unpacked;
}

/**
 * A backup may replace only an empty file or an earlier backup of its cluster, never a file named by mistake.
 * @returns the path to write to, behind symbolic links.
 */
export async function targetOf(file: string, cluster: string): Promise<string> {
  let what: string | undefined;
  try {
    const path = await realpath(file);
    what = await occupant(path, cluster);
    if (what === undefined) return path;
  } catch (error) {
    if (errnoOf(error) !== 'ENOENT')
      throw new CliError(EXIT.refused, `cannot write ${file}: ${whyUnreadable(error)}`, { cause: error });
    const link = await readlink(file).catch(() => undefined);
    return link === undefined ? file : await targetOf(resolve(await realpath(dirname(file)), link), cluster);
  }
  throw new CliError(EXIT.refused, `${file} exists and is ${what}, so it is not replaced`, {
    next: 'name another file, or - for standard output',
  });
}

/** Describes a file that must not be replaced; undefined if it may be. */
async function occupant(path: string, cluster: string): Promise<string | undefined> {
  if (!(await stat(path)).isFile()) return 'not a backup';
  await using existing = await open(path);
  const { buffer, bytesRead } = await existing.read(Buffer.alloc(HEAD_BYTES));
  const top = buffer.toString('latin1', 0, bytesRead);
  if (bytesRead > 0 && !top.startsWith(MAGIC)) return 'not a backup';
  const [, of = cluster] = /"cluster":"([^"]+)"/.exec(top) ?? [];
  return of === cluster ? undefined : `a backup of the cluster ${of}`;
}

/** Writes atomically, with access for the owner only. */
export async function writeBackupFile(path: string, text: string): Promise<void> {
  await writeFileDurably(path, text, 0o600).catch((error: unknown) => {
    throw error instanceof FileWriteError ? new CliError(EXIT.unwritten, error.message, { cause: error }) : error;
  });
}
