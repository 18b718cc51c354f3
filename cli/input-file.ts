/** Reads the files that users name. A disk image or an endless pipe, named by mistake, is refused at little cost. */
import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { CliError, EXIT, type ExitCode, whyUnreadable } from './exit.ts';
import type { Io } from './io.ts';

/** Tokens and keys. */
export const MAX_SECRET_FILE_BYTES = 16 * 1024;
/** Certificate chains and settings. */
export const MAX_SMALL_FILE_BYTES = 1024 * 1024;
const HEAD_BYTES = 256 * 1024;

export interface InputKind {
  /** Precedes the file's name in errors: `the token file`. */
  readonly what?: string;
  readonly maxBytes: number;
  /** Exit code and advice if the file is unreadable or too large. */
  readonly exit: ExitCode;
  readonly next: string;
  /** Replaces the default error. @param bytes undefined for a pipe or device. */
  readonly tooLarge?: (bytes?: number) => CliError;
  /** For formats that may be large: gets the beginning of a long file, and throws a CliError if it has another format. */
  readonly checkHead?: (head: Buffer) => void;
}

export const inputName = (file: string): string => (file === '-' ? 'standard input' : file);

/**
 * Reads a file, pipe or device.
 * @param io if given, `-` is its standard input.
 * @throws {CliError} with the system's error as its `cause`, if there is one.
 */
export async function readInput(file: string, kind: InputKind, io?: Pick<Io, 'stdinBytes'>): Promise<Buffer> {
  const { what, maxBytes, exit, next } = kind;
  const stdin = file === '-' ? io?.stdinBytes() : undefined;
  const name = what === undefined ? inputName(file) : `${what} ${stdin === undefined ? file : 'on standard input'}`;
  const tooLarge = (bytes?: number) =>
    kind.tooLarge?.(bytes) ?? new CliError(exit, `${name} is too large (at most ${maxBytes} bytes)`, { next });
  try {
    const found = stdin === undefined ? await stat(file) : undefined;
    if (found?.isFile() === true && found.size > maxBytes) throw tooLarge(found.size);
    const source: AsyncIterable<Uint8Array> = stdin ?? createReadStream(file);
    const chunks: Uint8Array[] = [];
    let length = 0;
    for await (const chunk of source) {
      chunks.push(chunk);
      const completesHead = length < HEAD_BYTES && length + chunk.length >= HEAD_BYTES;
      if (completesHead) kind.checkHead?.(Buffer.concat(chunks, HEAD_BYTES));
      length += chunk.length;
      if (length > maxBytes) throw tooLarge();
    }
    return Buffer.concat(chunks);
  } catch (cause) {
    if (cause instanceof CliError) throw cause;
    throw new CliError(exit, `cannot read ${name}: ${whyUnreadable(cause)}`, { next, cause });
  }
}

/** Warns if other users can read a file with a secret. */
export async function warnIfExposed(file: string, io: Pick<Io, 'note'>): Promise<void> {
  const found = file === '-' ? undefined : await stat(file);
  if (found?.isFile() === true && (found.mode & 0o077) !== 0)
    io.note(`warning: ${file} can be read by others; chmod 600 ${file}`);
}

/** @throws {CliError} if the value of a directory option exists, and is not a directory. */
export async function checkDirectory(option: string, path: string | undefined): Promise<void> {
  // the command reports other errors when it uses the directory
  const found = path === undefined ? undefined : await stat(path).catch(() => undefined);
  if (found?.isDirectory() === false)
    throw new CliError(EXIT.notSetUp, `${option}: ${path} is not a directory`, {
      next: 'name the directory, not a file in it',
    });
}
