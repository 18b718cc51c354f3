/** Reads a document from a file, a pipe or standard input, and checks its size and encoding. */
import { unwrappedDocument } from '../../schemas/document/wrapped.ts';
import { MAX_BODY_BYTES, MAX_DOCUMENT_FILE_BYTES } from '../../schemas/limits.ts';
import { readText, withPlainLines } from '../../schemas/text.ts';
import { CliError, EXIT } from '../exit.ts';
import { inputName, readInput } from '../input-file.ts';
import type { Setting } from '../setting.ts';

const DOCUMENT_FILE = {
  maxBytes: MAX_DOCUMENT_FILE_BYTES,
  exit: EXIT.usage,
  next: 'name the cluster’s YAML or JSON document',
};

/** A document's text, and its name for messages. */
export interface Written {
  readonly name: string;
  readonly text: string;
}

/** @throws {CliError} `badConfiguration`; `usage` when there is no such file. */
export async function readDocument({ io }: Pick<Setting, 'io'>, file: string): Promise<Written> {
  const name = inputName(file);
  const read = readText(await readInput(file, { ...DOCUMENT_FILE, tooLarge: (bytes) => tooLarge(name, bytes) }, io));
  if (!read.ok) throw unusableDocument(name, read.detail);
  // otherwise the plan would show CRLF as a change of every line
  const text = withPlainLines(unwrappedDocument(read.text));
  if (Buffer.byteLength(text) > MAX_BODY_BYTES) throw tooLarge(name);
  return { name, text };
}

function tooLarge(name: string, bytes?: number): CliError {
  const size = bytes === undefined ? '' : `, not ${bytes}`;
  return unusableDocument(name, `too large (at most ${MAX_BODY_BYTES} bytes${size})`, DOCUMENT_FILE.next);
}

export function unusableDocument(name: string, why: string, next?: string): CliError {
  return new CliError(EXIT.badConfiguration, `${name} is ${why}; the configuration in force stays as it is`, { next });
}
