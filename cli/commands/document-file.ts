/** Reads a document from a file, a pipe or standard input, and checks its size and encoding. */
import { open } from 'node:fs/promises';
import { unwrappedDocument } from '../../schemas/document/wrapped.ts';
import { MAX_BODY_BYTES, MAX_DOCUMENT_FILE_BYTES } from '../../schemas/limits.ts';
import { readText, withPlainLines } from '../../schemas/text.ts';
import { CliError, EXIT, unreadable } from '../exit.ts';
import { readAtMost } from '../io.ts';
import type { Setting } from '../setting.ts';

/** A document's text, and its name for messages. */
export interface Written {
  readonly name: string;
  readonly text: string;
}

/** @throws {CliError} `badConfiguration`; `usage` when there is no such file. */
export async function readDocument({ io }: Pick<Setting, 'io'>, file: string): Promise<Written> {
  const name = file === '-' ? 'standard input' : file;
  const bytes = file === '-' ? await readLimited(io.stdinBytes(), name) : await readBytes(file);
  const read = readText(bytes);
  if (!read.ok) throw unusableDocument(name, read.detail);
  // otherwise the plan would show CRLF as a change of every line
  const text = withPlainLines(unwrappedDocument(read.text));
  if (Buffer.byteLength(text) > MAX_BODY_BYTES) throw tooLarge(name);
  return { name, text };
}

async function readBytes(file: string): Promise<Uint8Array> {
  try {
    await using handle = await open(file);
    const found = await handle.stat();
    if (found.isFile() && found.size > MAX_DOCUMENT_FILE_BYTES) throw tooLarge(file, found.size);
    return await readLimited(handle.createReadStream({ end: MAX_DOCUMENT_FILE_BYTES, autoClose: false }), file);
  } catch (error) {
    throw error instanceof CliError ? error : unreadable(file, error);
  }
}

/** Stops reading when it is too large: the length of a pipe is unknown. */
async function readLimited(chunks: AsyncIterable<Uint8Array>, name: string): Promise<Uint8Array> {
  const bytes = await readAtMost(chunks, MAX_DOCUMENT_FILE_BYTES);
  if (bytes === undefined) throw tooLarge(name);
  return bytes;
}

function tooLarge(name: string, bytes?: number): CliError {
  const size = bytes === undefined ? '' : `, not ${bytes}`;
  return unusableDocument(name, `too large (at most ${MAX_BODY_BYTES} bytes${size})`);
}

export function unusableDocument(name: string, why: string): CliError {
  return new CliError(EXIT.badConfiguration, `${name} is ${why}; the configuration in force stays as it is`);
}
